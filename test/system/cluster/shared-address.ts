/** The API server's virtual IP (VIP), while its holder is killed and paused. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import * as assert from 'uvu/assert';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { LabNetwork } from '../../../src/local-cluster/network.ts';
import { externalAddressesAnnotation } from '../../../src/machinery/network/external-addresses.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';

/** Unused in the nodes' subnet. */
const address = '10.77.0.200';

/**
 * Writes through the VIP from the nodes' bridge, on a new connection each time. Prints a line per acknowledged write: start, end,
 * and whose certificate was presented. An unanswered write does not block the next.
 */
const writing = `const { request } = require('node:https');
const { ca, cert, key } = JSON.parse(process.argv[1]);
const write = () => {
  const began = Date.now();
  let isNext = false;
  const next = () => isNext || setTimeout(write, 50, (isNext = true));
  setTimeout(next, 250);
  const options = { host: '${address}', port: 6443, path: '/api/v1/namespaces/default/configmaps', method: 'POST', agent: false, ca, cert, key, timeout: 2000 };
  const call = request({ ...options, headers: { 'content-type': 'application/json' } }, (answer) => {
    const node = answer.socket.getPeerCertificate().subject.CN;
    answer.resume().on('end', () => answer.statusCode === 201 && console.log(JSON.stringify({ began, ended: Date.now(), node })));
  });
  call.on('timeout', () => call.destroy()).on('error', () => {}).on('close', next);
  call.end(JSON.stringify({ metadata: { generateName: 'shared-' } }));
};
write();`;

interface Write {
  began: number;
  ended: number;
  node: string;
}

/** A period in which a node held the VIP, according to its kernel. */
interface Span {
  node: string;
  from: number;
  to: number;
}

export function addSharedAddressTests(test: AddTest, lab: Lab): void {
  const set = (api: object) =>
    lab.kubectl(['patch', 'clustersettings', 'cluster', '--type=merge', '-p', JSON.stringify({ spec: { api } })]);

  const newKubeconfig = (peer: number) => {
    const { dataDir } = lab.state.peers[peer - 1]!;
    return callDaemon(pathsOf(dataDir).controlSocket, 'POST /kubeconfig', {});
  };

  test("a VIP that is a node's address or outside the nodes' subnets is rejected with the fix, and has no effect", async () => {
    for (const [wrong, why] of [
      [
        '10.77.0.2',
        '10.77.0.2 is the IP address of node peer-2: choose an unused IP address, or give kontiki setup addresses a DNS name',
      ],
      ['10.77.0.254', /10\.77\.0\.254 is in use by the device with MAC address [0-9a-f:]{17}: choose an unused IP address/],
      ['192.0.2.9', /192\.0\.2\.9 is not in a subnet of node peer-\d: choose an unused IP address in 10\.77\.0\.0\/24/],
    ] as const) {
      const { code, stderr } = await set({ sharedAddress: wrong });
      assert.is(code, 1);
      assert.match(stderr, why);
    }
    assert.is(await lab.ok(['get', 'clustersettings', 'cluster', '-o', 'jsonpath={.spec.api}']), '');
    const { kubeconfig, only } = await newKubeconfig(1);
    assert.match(kubeconfig, 'server: https://10.77.0.1:6443\n');
    assert.is(only, 'peer-1', 'kontiki kubeconfig says that it depends on this node');
  });

  test("the API's external address gets into its certificate and into new kubeconfigs, without a restart", async () => {
    const annotate = (change: string) =>
      lab.ok(['annotate', 'clustersettings', 'cluster', `${externalAddressesAnnotation}${change}`]);
    const socket = pathsOf(lab.state.peers[0]!.dataDir).controlSocket;
    const kubeconfigFor = async (isCallersUrl: boolean) =>
      (await callDaemon(socket, 'POST /kubeconfig', { server: 'https://caller.test', isCallersUrl })).kubeconfig;

    await annotate('={"api": ["api.test"]}');
    try {
      await lab.eventually('the name is in the certificate', async () =>
        (await lab.kubectl(['--tls-server-name=api.test', 'get', '--raw=/readyz'])).code === 0 ? true : undefined,
      );
      await lab.eventually('the name is in kubeconfigs', async () =>
        (await kubeconfigFor(true)).includes('server: https://api.test:6443\n') ? true : undefined,
      );
      assert.match(await kubeconfigFor(false), 'server: https://caller.test\n');
    } finally {
      await annotate('-');
    }
    await lab.eventually('the name is gone', async () => (await newKubeconfig(1)).only);
  });

  test('the VIP moves when its node is killed or paused, and no two nodes ever hold it', async () => {
    const { stop, writes, spans } = await watch(lab);
    try {
      assert.is((await set({ sharedAddress: address })).code, 0);
      const next = (former: string | undefined, sinceMs: number) =>
        lab.eventually('a write through the address', async () =>
          writes.find(({ began, node }) => began >= sinceMs && node !== former),
        );
      let holder = (await next(undefined, Date.now())).node;
      const { kubeconfig, only } = await newKubeconfig(1);
      assert.match(kubeconfig, `server: https://${address}:6443\n`);
      assert.is(only, undefined);
      const { dataDir } = lab.state.peers[0]!;
      const { sharedAddress } = await callDaemon(pathsOf(dataDir).controlSocket, 'GET /status');
      assert.equal(sharedAddress, { address, node: holder });
      const follower = lab.state.peers[holder === 'peer-1' ? 1 : 0]!;
      const { items, unknown } = await callDaemon(pathsOf(follower.dataDir).controlSocket, 'GET /problems');
      assert.not(items.some(({ name }) => name === 'VirtualIpDown') || unknown.some(({ check }) => check === 'virtual IP'));
      const number = () => holder.replace('peer-', '');
      for (const [fault, fix] of [
        [() => lab.dev('kill', number()), () => lab.startPeer(number())],
        [() => lab.dev('pause', number()), () => lab.dev('resume', number())],
      ] as const) {
        const former = holder;
        const brokenMs = Date.now();
        await fault();
        const { node } = await next(former, brokenMs);
        await fix();
        await lab.eventually('all nodes ready', async () =>
          (await lab.status()).every(({ alive, role }) => alive && role !== undefined) ? true : undefined,
        );
        holder = node;
      }
    } finally {
      await set({ sharedAddress: null });
      await stop();
    }
    const ordered = spans().sort((a, b) => a.from - b.from);
    assert.ok(ordered.length > 2, JSON.stringify(ordered));
    for (const [index, { node, from }] of ordered.entries()) {
      const before = ordered[index - 1];
      assert.ok(!before || before.to <= from, `${before?.node} had it until ${before?.to}, ${node} from ${from}`);
    }
  });
}

async function watch(lab: Lab) {
  const network = new LabNetwork(lab.state.id);
  const children: ChildProcess[] = [];
  const run = (netnsFile: string, command: string[], onLine: (line: string) => void) => {
    const child = spawn('nsenter', [`--net=${netnsFile}`, ...command], { stdio: ['ignore', 'pipe', 'inherit'] });
    createInterface(child.stdout!).on('line', onLine);
    children.push(child);
  };
  const kubeconfig = readFileSync(`${lab.dir}/kubeconfig`, 'utf8');
  const [ca, cert, key] = ['certificate-authority', 'client-certificate', 'client-key'].map((name) =>
    Buffer.from(new RegExp(`${name}-data: (\\S+)`).exec(kubeconfig)?.[1] ?? '', 'base64').toString(),
  );
  const writes: Write[] = [];
  run(network.bridgeFile, [process.execPath, '-e', writing, JSON.stringify({ ca, cert, key })], (line) =>
    writes.push(JSON.parse(line)),
  );
  const found: Span[] = [];
  for (const { name, number } of lab.state.peers) {
    run(network.peer(number).netnsFile, ['ip', '-ts', 'monitor', 'address'], (line) => {
      const [, time = '', deleted] = /^\[(\S+)\] (Deleted )?.*inet 10\.77\.0\.200\/32/.exec(line) ?? [];
      if (!time) return;
      const ms = Date.parse(`${time.slice(0, 23)}Z`);
      const last = found.findLast(({ node }) => node === name);
      if (deleted && last) last.to = ms;
      else if (!deleted && (!last || last.to !== Number.POSITIVE_INFINITY)) {
        found.push({ node: name, from: ms, to: Number.POSITIVE_INFINITY });
      }
    });
  }
  return {
    writes,
    spans: () => found,
    async stop() {
      for (const child of children) child.kill();
      await Promise.all(children.map((child) => child.exitCode ?? child.signalCode ?? once(child, 'exit')));
    },
  };
}

/** NetworkPolicies in the kernel: nine pods on two nodes, all 81 connections between them, and further properties of each. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface, type Interface } from 'node:readline';
import * as assert from 'uvu/assert';
import { poll } from '../../../src/lib/async/poll.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { NetworkPolicy } from '../../../src/machinery/kinds/kind-types.ts';
import { isolationsOf, type PodWithIp } from '../../../src/network/policies/isolation.ts';
import type { End } from '../../../src/why/diagnosis/policy-verdict.ts';
import { judge } from '../../../src/why/diagnosis/policy-verdict.ts';
import { test } from '../../support/uvu.ts';
import { namespaces, packetCases, placedPod, podNames } from '../../unit/network/policies/policy-cases.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

interface RunningPod extends PodWithIp {
  name: string;
  host: TestNode;
  process: ChildProcess;
  answers: Interface;
}

/** Listens on two ports, connects to the target on each input line, and prints `open` or the error. */
const program = `
const net = require('node:net');
const connect = ([host, port]) => new Promise((resolve) => {
  const socket = net.connect({ host, port }).setTimeout(60_000, () => socket.destroy(new Error('silence')));
  socket.on('data', () => { resolve('open'); socket.destroy(); }).on('error', (error) => resolve(error.code ?? error.message));
});
require('node:readline').createInterface(process.stdin).on('line', async (line) => {
  console.log(JSON.stringify(await Promise.all(JSON.parse(line).map(connect))));
});
const serve = (port, then) => net.createServer((socket) => socket.on('error', () => {}).write('hello')).listen(port, '0.0.0.0', then);
serve(80, () => serve(81, () => console.log('up')));`;

let nodes: TestNodes;
let members: TestNode[] = [];
let outside: TestNode;
const pods = new Map<string, RunningPod>();
const podOf = (name: string) => pods.get(name) as RunningPod;

test.before(async () => {
  nodes = new TestNodes();
  const [one, two, three] = await nodes.make(3);
  members = [one!, two!];
  outside = three!;
  await Promise.all(members.map((node) => node.network.start(node.podCidr, node.nodeIp)));
  const peers = members.map(({ name, nodeIp, podCidr }) => ({ nodeName: name, nodeIp, podCidr }));
  await Promise.all(members.map(({ network }) => network.setPeers(peers)));
  for (const [index, name] of podNames.entries()) {
    const node = members[index % 2] as TestNode;
    const netnsFile = nodes.pod(name.replace('/', '-'));
    const { ip } = await node.network.attach(name, netnsFile);
    const process = spawn('nsenter', [`--net=${netnsFile}`, globalThis.process.execPath, '-e', program], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const answers = createInterface(process.stdout);
    pods.set(name, { ...placedPod(name, ip), name, host: node, process, answers });
    await once(answers, 'line');
  }
});
test.after(async () => {
  await Promise.all([...pods.values()].map(({ process }) => process.kill() && once(process, 'exit')));
  await nodes.remove();
});

/** The results of concurrent connections from a pod. */
async function request({ process, answers }: RunningPod, targets: [host: string, port: number][]): Promise<string[]> {
  const response = once(answers, 'line');
  process.stdin?.write(`${JSON.stringify(targets)}\n`);
  return JSON.parse((await response)[0]) as string[];
}

/** The verdict of `kontiki why connection`. */
function explained(from: string, to: string, policies: NetworkPolicy[]) {
  const [source, target] = [podOf(from), podOf(to)].map(({ name, pod, ip, host }) => ({ name, pod, ip, node: host.name }));
  return judge(source as End, target as End, { protocol: 'tcp', port: 80 }, { policies, namespaces, pods: [...pods.values()] });
}

async function enforce(policies: NetworkPolicy[]): Promise<void> {
  const all = [...pods.values()];
  for (const node of members) {
    const own = all.filter((pod) => pod.host === node);
    await node.network.setPolicies(isolationsOf(own, { policies, namespaces, pods: all }));
  }
}

test('81 connections match the policies and `why`, and denied ones are refused', async () => {
  for (const { name, policies, allowed } of packetCases(new Map([...pods].map(([pod, { ip }]) => [pod, ip])))) {
    await enforce(policies);
    const tables = await Promise.all(
      podNames.map(async (from) => {
        const responses = await request(
          podOf(from),
          podNames.map((to) => [podOf(to).ip, 80]),
        );
        return responses.flatMap((response, index) => {
          const to = podNames[index] as string;
          const expected = from === to || allowed(from, to) ? 'open' : 'ECONNREFUSED';
          const verdict = explained(from, to, policies).state;
          const isVerdictRight = verdict === (response === 'open' ? 'passes' : 'refused');
          return response === expected && isVerdictRight ? [] : [`${from} → ${to}: ${response}, told: ${verdict}`];
        });
      }),
    );
    assert.equal(tables.flat(), [], name);
  }
});

const denyAllCases = packetCases(new Map()).filter(({ name }) => name.startsWith('nobody gets'));
const closed = denyAllCases.flatMap(({ policies }) => policies);

test('policies apply to the pod behind a Service; a pod reaches itself, and nodes reach all pods, also on other nodes', async () => {
  const backend = podOf('x/a');
  const frontend = { ip: '10.43.0.10', protocol: 'tcp', port: 8000, backends: [{ ip: backend.ip, port: 80 }] } as const;
  for (const { network } of members) await network.setServices([frontend], ['10.43.0.0/16']);
  await enforce(closed);
  const service: [string, number][] = [['10.43.0.10', 8000]];
  assert.equal(await request(podOf('z/a'), service), ['ECONNREFUSED']);
  assert.equal(await request(backend, service), ['open'], 'itself');
  const probe = ({ netnsFile }: TestNode, host: string, port: number) => {
    const script = `exec 3<>/dev/tcp/${host}/${port} && head -c 5 <&3; true`;
    return execFileSync('nsenter', [`--net=${netnsFile}`, 'bash', '-c', script], { encoding: 'utf8', stdio: 'pipe' });
  };
  for (const host of members) {
    assert.is(probe(host, backend.ip, 80), 'hello', host.name);
    assert.is(probe(host, '10.43.0.10', 8000), 'hello', host.name);
    const node: End = { name: host.name, node: host.name };
    const end: End = { name: backend.name, pod: backend.pod, ip: backend.ip, node: backend.host.name };
    const view = { policies: closed, namespaces, pods: [...pods.values()] };
    assert.is(judge(node, end, { protocol: 'tcp', port: 80 }, view).state, 'passes');
  }
  // The other node forwards external traffic with its own source address.
  const nodePort = { protocol: 'tcp', port: 30_080, public: true, backends: frontend.backends } as const;
  for (const { network } of members) await network.setServices([frontend, nodePort], ['10.43.0.0/16']);
  for (const { nodeIp } of members) assert.is(probe(outside, nodeIp, 30_080), '', nodeIp);
  await enforce([]);
  assert.equal(await request(podOf('z/a'), service), ['open']);
  for (const { nodeIp } of members) assert.is(probe(outside, nodeIp, 30_080), 'hello', nodeIp);
});

test("egress rules hold towards all nodes, also the pod's own and through a Service, and `why` agrees", async () => {
  const source = podOf('y/a');
  const { name, pod, ip, host } = source;
  const servers = members.map(({ netnsFile }) =>
    spawn('nsenter', [`--net=${netnsFile}`, process.execPath, '-e', program], { stdio: ['pipe', 'pipe', 'inherit'] }),
  );
  const backends = [{ ip: host.nodeIp, port: 80 }];
  const frontends = [
    { ip: '10.43.0.1', protocol: 'tcp', port: 443, backends },
    { protocol: 'tcp', port: 30_443, public: true, backends },
  ] as const;
  const targets: [string, number][] = [
    [host.nodeIp, 80],
    ['10.43.0.1', 443],
    [host.nodeIp, 30_443],
    [host.nodeIp, 81],
    [host.podCidr.replace('0/24', '1'), 80],
    [members.find((one) => one !== host)!.nodeIp, 80],
  ];
  const egress = [{ to: [{ ipBlock: { cidr: `${host.nodeIp}/32` } }], ports: [{ port: 80 }] }];
  const spec = { podSelector: {}, policyTypes: ['Egress'], egress };
  const toNode = { metadata: { name: 'node', namespace: 'y' }, spec } as unknown as NetworkPolicy;

  try {
    await Promise.all(servers.map(({ stdout }) => once(stdout, 'data')));
    await host.network.setServices(frontends, ['10.43.0.0/16']);
    for (const [policies, openCount] of [
      [[], targets.length],
      [closed, 0],
      [[...closed, toNode], 3],
    ] as [NetworkPolicy[], number][]) {
      await enforce(policies);
      const expected = targets.map((_, index) => (index < openCount ? 'open' : 'ECONNREFUSED'));
      assert.equal(await request(source, targets), expected);

      const view = { policies, namespaces, pods: [...pods.values()] };
      const node = { name: host.name, ip: host.nodeIp, node: host.name };
      const verdict = judge({ name, pod, ip, node: host.name }, node, { protocol: 'tcp', port: 80 }, view);
      assert.is(verdict.state, openCount > 0 ? 'passes' : 'refused');
    }
  } finally {
    for (const server of servers) server.kill();
  }
});

test("a pod's first connection waits until the other node knows its address", async () => {
  const [target, source] = [podOf('x/a'), podOf('x/b')];
  const spec = { podSelector: {}, policyTypes: ['Ingress'], ingress: [{ from: [{ podSelector: {} }] }] };
  const policies = [{ metadata: { name: 'own', namespace: 'x' }, spec } as unknown as NetworkPolicy];
  const { host } = target;
  // The earlier tests have made this address an old one.
  host.run('nft', 'delete', 'table', 'ip', 'kontiki');
  await host.network.restore!(new Set(['unknown']));
  await host.network.setPolicies(isolationsOf([target], { policies, namespaces, pods: [target] }));

  let hasResponse = false;
  const pending = request(source, [[target.ip, 80]]).finally(() => {
    hasResponse = true;
  });
  const isDenied = () => hasResponse || host.run('nft', 'list', 'table', 'ip', 'kontiki').includes(`${source.ip} expires`);
  assert.ok(await poll({ clock: systemClock, intervalMs: 20, timeoutMs: 30_000 }, isDenied));
  await enforce(policies);
  assert.equal(await pending, ['open']);
});

test('a new agent takes over what stands; rules that another program has deleted come back', async () => {
  const [node] = members as [TestNode];
  const target: [string, number][] = [[podOf('x/a').ip, 80]];
  await enforce(closed);
  node.restart();
  await node.network.start(node.podCidr, node.nodeIp);
  assert.equal(await request(podOf('z/a'), target), ['ECONNREFUSED'], 'before the new agent knows of any policy');
  await enforce(closed);
  node.run('nft', 'delete', 'table', 'ip', 'kontiki');
  await node.network.restore!(new Set(['unknown']));
  assert.equal(await request(podOf('z/a'), target), ['ECONNREFUSED']);
});

test.run();

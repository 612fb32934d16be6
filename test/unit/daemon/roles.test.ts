/** The shipped roles, several times in one process and under virtual time. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { MessageChannel } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import type { Api } from '../../../src/api/types.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { parseConfig } from '../../../src/config/linux/load.ts';
import { Daemon, type DaemonOptions } from '../../../src/daemon/daemon.ts';
import { startControllerManager } from '../../../src/daemon/leader/controller-manager.ts';
import { linuxPlatform } from '../../../src/daemon/linux/platform.ts';
import { createScope, type Scope } from '../../../src/daemon/role.ts';
import { witnessClient } from '../../../src/daemon/witness/calls.ts';
import type { Host } from '../../../src/host/host.ts';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { Role } from '../../../src/lib/process/role.ts';
import { namespaces, serviceAccounts } from '../../../src/machinery/resources/resources.ts';
import { Store } from '../../../src/store/index.ts';
import type { RequestHandler, Transport } from '../../../src/transport/types.ts';
import { hostWith } from '../../support/host.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { MemoryDirectory } from '../history/memory-directory.ts';
import { inThisThread, MemoryLog, memoryHost } from '../peer/memory-peer.ts';
import { MemoryNetwork } from '../peer/memory-transport.ts';

test('parts start in order, get what earlier ones provide, and stop in reverse', async () => {
  const stopped: string[] = [];
  const first = ({ defer }: Scope) => {
    defer(() => stopped.push('first'));
    return { port: 1, handlers: { a: 1 } };
  };
  const second = ({ defer, port }: Scope & { port: number }) => {
    defer(() => stopped.push('second'));
    return { handlers: { b: port + 1 } };
  };
  const node = await new Role<Scope>().add(first).add(second).start(createScope());
  assert.equal(node.handlers, { a: 1, b: 2 });
  await node.close();
  assert.equal(stopped, ['second', 'first']);
});

const root = mkdtempSync(`${tmpdir()}/kontiki-roles-`);
test.after(() => rmSync(root, { recursive: true }));
const clock = new ManualClock();
const network = new MemoryNetwork(clock);
const { signal } = new AbortController();
const failures: string[] = [];
const nothing = () => undefined;
const done = async () => undefined;

/** Advances the clock until the promise settles. */
async function finish<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const settled = () => (isSettled = true);
  promise.then(settled, settled);
  await clock.until(() => isSettled, 'a call returns', 300_000);
  return promise;
}

async function eventually(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (let seconds = 0; !(await finish(holds().catch(() => false))); seconds++) {
    assert.ok(seconds < 300, what);
    await clock.advance(1_000);
  }
}

const requestHandlers = new Map<string, { id: string; respond: RequestHandler }>();

/** A joining node connects by address, before it is a member. */
function transportAt(ip: string, id: string): Transport {
  const address = `/ip4/${ip}/tcp/7420`;
  const transport = network.transport(id);
  return {
    ...transport,
    addresses: () => [address],
    onRequest(respond) {
      requestHandlers.set(address, { id, respond });
      transport.onRequest(respond);
    },
    async request(to, request) {
      const other = requestHandlers.get(to)!;
      return { from: other.id, response: await other.respond(id, request) };
    },
  };
}

/** Only small files are real. Backups, GitOps and alerts are not configured, so their real platform stays unused. */
async function startNode(number: number, join?: DaemonOptions['join']) {
  const [name, ip] = [`node${number}`, `192.0.2.${number}`];
  const config = parseConfig(`dataDir: ${root}/${name}\nnodeName: ${name}\nnodeIp: ${ip}`, 'test');
  Object.assign(config, {
    noteFile: `${root}/${name}.note`,
    backupTargetFile: `${root}/${name}.place`,
    manifestsPath: `${root}/none`,
  });
  const paths = pathsOf(config.dataDir);
  const { sockets, random } = memoryHost(clock, number);
  const host: Host = {
    ...hostWith(clock),
    sockets,
    random,
    network: {
      devices: () => ({}),
      defaultDevice: nothing,
      secondAddress: nothing,
      subnets: () => [],
      routes: () => [],
      addresses: () => [ip],
      resolve: async () => [],
      probe: async () => 'open' as const,
    },
  };
  const listening = Promise.withResolvers<Api>();
  const fail = (message = 'replaced') => void failures.push(`${name}: ${message}`);
  const daemon = new Daemon({
    ...linuxPlatform(),
    config,
    paths,
    host,
    clock,
    logger,
    onFatal: fail,
    onRemoved: fail,
    onReplaced: fail,
    ...(join ? { join } : { newCluster: true }),
    disk: { state: { totalBytes: 2 ** 40, freeBytes: 2 ** 39, lowBytes: 0, reserveBytes: 0, low: false }, check: nothing },
    openStore: (_, options) => Store.open(options),
    openHistoryDirectory: () => new MemoryDirectory(),
    loadPeer: () => ({
      start: (options, ...rest) => inThisThread(host, transportAt(ip, options.id), new MemoryLog()).start(options, ...rest),
      terminate: done,
    }),
    controllerRunner(options) {
      const { port1, port2 } = new MessageChannel();
      const term = new AbortController();
      startControllerManager(port2, options, { clock, random, logger, signal: term.signal });
      const stop = async () => {
        term.abort();
        port1.close();
      };
      return { port: port1, stack: done, stop };
    },
    createAgent: () => ({
      pid: undefined,
      silentMs: 0,
      executorSilentMs: 0,
      prepare: nothing,
      start: nothing,
      stop: done,
      endPods: done,
      renewTls: nothing,
      signTokensWith: nothing,
      balanceAt: nothing,
      trustProxies: nothing,
      disable: nothing,
      tryPod: done,
    }),
    createVipAssigner: () => ({
      prepare: nothing,
      linkTo: done,
      ownersOf: async () => new Map(),
      responderOf: done,
      assign: done,
      release: done,
      announce: done,
      close: done,
    }),
    listenApi: async (api) => listening.resolve(api),
    listenTcp: async () => ({ close: nothing }),
    listenApiSocket: done,
    chooseNodeIp: done,
    checkStart: done,
    endContainers: done,
    limitHeapGrowth: nothing,
    clampMss: done,
  });
  await finish(daemon.start(undefined));
  const rpc = witnessClient(() => sockets.dial(paths.controlSocket));
  return { daemon, rpc, address: `${ip}:7420`, client: async () => (await listening.promise).client() };
}

test('three nodes form a cluster, and its controllers continue on another node when the leader stops', async () => {
  const first = await startNode(1);
  const { token } = await finish(first.rpc.call('POST /tokens', { nodes: 2 }, signal));
  const second = await startNode(2, { address: first.address, token });
  const third = await startNode(3, { address: first.address, token });
  const roles = async () => (await second.rpc.call('GET /members', undefined, signal)).map(({ role }) => role).join();
  await eventually('all three vote', async () => (await roles()) === 'leader,voter,voter');

  await finish(first.daemon.stop());
  const [writer, reader] = await finish(Promise.all([second.client(), third.client()]));
  await finish(writer.create(namespaces, { metadata: { name: 'shop' } }));
  await eventually('a controller creates the default ServiceAccount', async () =>
    Boolean(await reader.get(serviceAccounts, 'default', { namespace: 'shop' })),
  );
  await finish(Promise.all([second.daemon.stop(), third.daemon.stop()]));
  assert.equal(failures, []);
});

test.run();

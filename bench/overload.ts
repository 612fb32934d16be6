/**
 * `npm run bench -- overload [--seconds N] [LOAD…]`: what a local cluster of three nodes suffers under each load, which lasts 300 s
 * by default. Then, still under load, the nodes are upgraded to a copy of this build with a higher version, and a node is frozen. Exits with 1 if a live node was
 * declared dead, a pod was replaced or restarted, a daemon or agent exited, or the lost node was not found within 15 s.
 */
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import { busyboxImage, writeImageArchive } from '../scripts/image-archive.ts';
import { version } from '../src/lib/version.ts';
import { isAlive, pidOf } from '../src/local-cluster/state/state.ts';
import { isReady } from '../src/machinery/objects/conditions.ts';
import { configMaps, nodes, pods } from '../src/machinery/resources/resources.ts';
import { keepLogs } from '../test/long/upgrade/rolling.ts';
import { Lab } from '../test/support/lab.ts';
import { copyAsVersion } from '../test/support/programs.ts';
import { credentialsOf } from './credentials.ts';
import { FleetProcesses } from './fleet-processes.ts';
import { closedLoop, runConcurrently } from './measure.ts';
import type { Flood } from './overload-flood.ts';
import { memoryMb } from './process-usage.ts';

const namespace = 'default';
const objects = 500;
const foundMsMax = 15_000;
const recoveryMs = 30_000;
const peers = [1, 2, 3];
/** Simulated workers share the host's cores with the voters. */
const workers = 40;
const reconnectEveryMs = 5_000;
const nextVersion = version.replace(/\d+$/, (patch) => String(Number(patch) + 1));

/** Starts a load, and returns the function that ends it and describes it. */
type Load = (lab: Lab, fleet: FleetProcesses) => Promise<() => Promise<string>>;

const flood =
  (kind: Flood['kind']): Load =>
  async (lab) => {
    const urls = lab.state.peers.map(({ localPort }) => `https://127.0.0.1:${localPort}`);
    const workerData: Flood = { kind, urls, connect: credentialsOf(lab.dir), objects };
    const worker = new Worker(new URL('overload-flood.ts', import.meta.url), { workerData });
    await once(worker, 'message');
    return async () => {
      worker.postMessage('stop');
      const [outcomes] = (await once(worker, 'message')) as [Record<string, number>];
      await worker.terminate();
      return Object.entries(outcomes)
        .map(([outcome, count]) => `${count} × ${outcome}`)
        .join(', ');
    };
  };

const burn: Load = async (lab) => {
  const loops = 4 * availableParallelism();
  const spec = templateOf('burn', `for i in $(seq ${loops}); do (while :; do :; done) & done; wait`);
  await apply(lab, { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { name: 'burn' }, spec });
  await running(lab, 'burn');
  return async () => {
    await lab.ok(['delete', 'daemonset', 'burn', '--wait=false']);
    return `${loops} busy loops per node`;
  };
};

const reconnects: Load = async (lab, fleet) => {
  await fleet.start(lab, workers);
  let rounds = 0;
  const timer = setInterval(() => {
    fleet.reconnect();
    rounds++;
  }, reconnectEveryMs).unref();
  return async () => {
    clearInterval(timer);
    return `${workers} workers, ${rounds} times`;
  };
};

const loads: Record<string, Load> = { requests: flood('requests'), relists: flood('relists'), reconnects, burn };

function templateOf(app: string, script: string) {
  const containers = [{ name: 'main', image: 'busybox:test', command: ['sh', '-c', script] }];
  const template = { metadata: { labels: { app } }, spec: { terminationGracePeriodSeconds: 0, containers } };
  return { selector: { matchLabels: { app } }, template };
}

const apply = (lab: Lab, object: object) => lab.ok(['apply', '-f', '-'], { input: JSON.stringify(object) });

/** The container IDs of the application's three pods, once they are ready. */
function running(lab: Lab, app: string): Promise<string[]> {
  return lab.eventually(`three ready pods of ${app}`, async () => {
    const { items } = await lab.request((client) => client.list(pods, { namespace, labelSelector: `app=${app}` }));
    const ids = items.filter(isReady).map(({ status }) => status?.containerStatuses?.[0]?.containerID ?? '');
    return ids.length === 3 ? ids : undefined;
  });
}

async function prepare(lab: Lab): Promise<void> {
  await lab.up(3);
  const archive = join(lab.dir, 'image.tar');
  writeImageArchive(archive, busyboxImage('busybox:test'));
  await lab.kontiki('dev', 'image', 'import', archive);
  const spec = { ...templateOf('db', 'sleep 100000'), replicas: 3, podManagementPolicy: 'Parallel' };
  await apply(lab, { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: 'db' }, spec });
  await lab.ok(['create', 'clusterrolebinding', 'bench', '--clusterrole=edit', '--group=system:serviceaccounts']);
  const data = { value: 'x'.repeat(1024) };
  await lab.request((client) =>
    runConcurrently(
      16,
      objects,
      async (number) => void (await client.create(configMaps, { metadata: { name: `map-${number}`, namespace }, data })),
    ),
  );
}

/** The latency of an administrator's reads, ten a second. */
function latency(lab: Lab, ms: number): Promise<string> {
  return lab.request(async (client) => {
    const pauseMs = 100;
    const { p50, p99 } = await closedLoop(1, ms, async () => {
      await client.get(configMaps, 'map-0', { namespace });
      await wait(pauseMs);
    });
    return `${Math.round(p50 - pauseMs)} / ${Math.round(p99 - pauseMs)} ms`;
  });
}

const deaths = (lab: Lab, peer: number) => lab.logged(peer, 'LivenessChanged').filter(({ to }) => to === 'dead').length;
const total = (count: (peer: number) => number) => peers.reduce((sum, peer) => sum + count(peer), 0);

/** Upgrades each daemon and its agent, the leader's last. Returns how often a node was declared dead while it restarted. */
async function upgrade(lab: Lab): Promise<number> {
  const leader = await lab.leader();
  const program = copyAsVersion(nextVersion, join(lab.dir, 'next'));
  let expectedDeaths = 0;
  for (const restarted of [...peers.filter((peer) => peer !== leader), leader]) {
    const before = peers.map((peer) => deaths(lab, peer));
    await lab.dev('stop', String(restarted));
    await lab.startPeer(String(restarted), {}, [program]);
    await lab.eventually('its agent', () => lab.ok(['get', '--raw', `/api/v1/nodes/peer-${restarted}/proxy/healthz`]));
    await running(lab, 'db');
    expectedDeaths += total((peer) => (peer === restarted ? 0 : Math.min(1, deaths(lab, peer) - before[peer - 1]!)));
  }
  await lab.eventually('the new version on all nodes', async () => {
    const { items } = await lab.request((client) => client.list(nodes, { labelSelector: '!simulated' }));
    return items.every(({ status }) => status?.nodeInfo?.containerRuntimeVersion?.includes(nextVersion)) || undefined;
  });
  return expectedDeaths;
}

/** Freezes a follower, and returns how long it takes until another node declares it dead. */
async function loseNode(lab: Lab): Promise<number> {
  const lost = ((await lab.leader()) % 3) + 1;
  const seen = () => total((peer) => (peer === lost ? 0 : deaths(lab, peer)));
  const before = seen();
  // A partition would leave its links to the workers.
  await lab.dev('pause', String(lost));
  const startMs = performance.now();
  await lab.eventually('the verdict', async () => seen() > before || undefined);
  const foundMs = performance.now() - startMs;
  await lab.dev('resume', String(lost));
  return foundMs;
}

async function measure(lab: Lab, start: () => ReturnType<Load>, seconds: number): Promise<string[]> {
  const containers = await running(lab, 'db');
  const before = await latency(lab, 3_000);
  const deathsBefore = total((peer) => deaths(lab, peer));
  const stop = await start();
  const during = await latency(lab, seconds * 1_000);
  const harm = async (expectedDeaths: number) => [
    total((peer) => deaths(lab, peer)) - deathsBefore - expectedDeaths,
    (await running(lab, 'db')).filter((id) => !containers.includes(id)).length,
  ];
  const harmOfLoad = await harm(0);
  const peakMb = Math.max(...lab.state.peers.filter(isAlive).map((peer) => memoryMb(pidOf(peer)!, 'most')));
  const crashed = peers.length - lab.state.peers.filter(isAlive).length;
  const harmOfBoth = await harm(await upgrade(lab));
  const foundMs = await loseNode(lab);
  const described = await stop();
  await wait(recoveryMs);
  const after = await latency(lab, 3_000);
  const exits = crashed + total((peer) => Number(!isAlive(lab.state.peers[peer - 1]!)) + lab.logged(peer, 'AgentExited').length);
  if ([...harmOfBoth, exits].some((count) => count > 0) || foundMs > foundMsMax) process.exitCode = 1;
  const found = `${(foundMs / 1_000).toFixed(1)} s`;
  return [
    described,
    `${before}; ${during}; ${after}`,
    `${harmOfLoad.join(', ')}; ${harmOfBoth.join(', ')}`,
    String(exits),
    `${Math.round(peakMb)} MB`,
    found,
  ];
}

const { values, positionals } = parseArgs({ allowPositionals: true, options: { seconds: { type: 'string', default: '300' } } });
const seconds = Number(values.seconds);
const names = positionals.length > 0 ? positionals : Object.keys(loads);
if (!(seconds > 0) || names.some((name) => !Object.hasOwn(loads, name)))
  throw new Error(`usage: npm run bench -- overload [--seconds N] [${Object.keys(loads).join('|')}]…`);

console.log(
  '| load | a get before; during; 30 s after, p50 / p99 | live nodes declared dead and pods replaced; the same after an upgrade | exits | peak memory of a daemon | a lost node is found after |',
);
console.log('|---|---|---|---|---|---|');
for (const name of names) {
  const [lab, fleet] = [new Lab(), new FleetProcesses()];
  try {
    await prepare(lab);
    console.log(`| ${name}: ${(await measure(lab, () => loads[name]!(lab, fleet), seconds)).join(' | ')} |`);
  } finally {
    if (process.exitCode) console.error(`the daemons' logs are in ${keepLogs(lab)}`);
    await fleet.close();
    await lab.down();
  }
}

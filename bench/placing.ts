/**
 * Scheduling throughput and its cost to the leader. cluster.ts runs it in the network of a one-peer local cluster whose directory
 * is the first argument; each further argument is a round of `pods/nodes`. Prints Markdown rows.
 * 16 clients create the pods; with `/replicaset`, one ReplicaSet does. With `/waiting` all pods exist and are unschedulable
 * because one pod excludes them; timing starts at its deletion, and so covers only decisions and bindings.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { Pool } from 'undici';
import { createLogger } from '../src/lib/logging/logger.ts';
import { systemRandom as random } from '../src/lib/random.ts';
import { systemClock as clock } from '../src/lib/time/clock.ts';
import { LabNetwork } from '../src/local-cluster/network.ts';
import { peerApiPort, pidOf, readLab } from '../src/local-cluster/state/state.ts';
import { createHttpClient } from '../src/machinery/client/http-client.ts';
import { Informer } from '../src/machinery/client/informer.ts';
import type { Pod } from '../src/machinery/kinds/types.ts';
import { pods } from '../src/machinery/resources/resources.ts';
import { credentialsOf } from './credentials.ts';
import { LeanClient } from './lean-client.ts';
import { cpuMs, memoryMb } from './process-usage.ts';
import { SimulatedNodes } from './simulated-nodes.ts';

const [dir = '', ...rounds] = process.argv.slice(2);
const lab = readLab(dir);
const peer = lab.peers[0] as (typeof lab.peers)[0];
const pid = pidOf(peer) as number;
const url = `https://${new LabNetwork(lab.id).peer(peer.number).address}:${peerApiPort}`;
const tls = credentialsOf(lab.dir);
const client = createHttpClient({ url, ...tls });
const pool = new Pool(url, { connect: tls, allowH2: false, connections: 1 });
const nodes = new SimulatedNodes(client);
const threads = ['control-loops', 'peer-thread'];
const namespace = 'default';
const path = `/api/v1/namespaces/${namespace}/pods`;
const headers = { 'content-type': 'application/json' };
const send = async (method: 'POST' | 'DELETE', path: string, object?: object) => {
  const { statusCode, body } = await pool.request({ method, path, headers, body: object ? JSON.stringify(object) : null });
  const response = await body.text();
  if (statusCode >= 300) throw new Error(`${method} ${path} was answered ${statusCode}: ${response}`);
};

const waits = (pod: Pod | undefined) => pod !== undefined && !pod.spec?.nodeName;
const isRefused = (pod: Pod | undefined) =>
  pod?.status?.conditions?.some(({ type, status }) => type === 'PodScheduled' && status === 'False') ?? false;

/** Maintained by a single watch: how many pods exist, are unbound, and are unschedulable. */
const left = { there: 0, unbound: 0, refused: 0, changed: () => {} };
const informer = new Informer({ client, resource: pods, namespace, clock, random, logger: createLogger('bench', 'warn') });
informer.onChange(({ type, object, previous }) => {
  const now = type === 'deleted' ? undefined : object;
  left.there += Number(now !== undefined) - Number(previous !== undefined);
  left.unbound += Number(waits(now)) - Number(waits(previous));
  left.refused += Number(isRefused(now)) - Number(isRefused(previous));
  left.changed();
});
const until = (reached: () => boolean) =>
  new Promise<void>((resolve) => {
    left.changed = () => reached() && resolve();
    left.changed();
  });

const requests = { cpu: '10m', memory: '16Mi' };
const spec = {
  nodeSelector: { simulated: 'yes' },
  terminationGracePeriodSeconds: 0,
  containers: [{ name: 'c', image: 'none:1', resources: { requests } }],
};

const clientCount = 16;

async function createByClients(creator: LeanClient, podCount: number, nodeCount: number): Promise<void> {
  let next = 0;
  const create = async () => {
    while (next < podCount) {
      const number = next++;
      const metadata = { name: `p-${podCount}-${nodeCount}-${number}`, labels: { app: `app-${number % 50}` } };
      await creator.create(path, { apiVersion: 'v1', kind: 'Pod', metadata, spec });
    }
  };
  await Promise.all(Array.from({ length: clientCount }, create));
}

const replicaSets = `/apis/apps/v1/namespaces/${namespace}/replicasets`;

async function createByReplicaSet(podCount: number): Promise<void> {
  const labels = { app: 'many' };
  const template = { metadata: { labels }, spec };
  const object = { replicas: podCount, selector: { matchLabels: labels }, template };
  await send('POST', replicaSets, { apiVersion: 'apps/v1', kind: 'ReplicaSet', metadata: { name: 'many' }, spec: object });
  await until(() => left.there === podCount);
}

/** A pod that excludes all others from every simulated node: its deletion, a single write, frees all nodes. */
const loner = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'loner' },
  spec: {
    ...spec,
    affinity: {
      podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ labelSelector: {}, topologyKey: 'simulated' }] },
    },
  },
};
/** An unschedulable pod is not retried within a second, whatever changes. */
const backoffMs = 1_000;
const idleSampleMs = 600;

async function createWaiting(creator: LeanClient, podCount: number, nodeCount: number): Promise<void> {
  await send('POST', path, loner);
  await until(() => left.there === 1 && left.unbound === 0);
  await createByClients(creator, podCount, nodeCount);
  await until(() => left.refused === podCount);
  await wait(backoffMs);
}

/** Resolves when the leader has cleaned up after the previous round, and uses less than a third of a CPU. */
async function untilIdle(): Promise<void> {
  const usedMs = () => [...cpuMs(pid, []).values()].reduce((sum, ms) => sum + ms, 0);
  for (let before = Number.NEGATIVE_INFINITY; ;) {
    const now = usedMs();
    if (now - before < idleSampleMs / 3) return;
    before = now;
    await wait(idleSampleMs);
  }
}

/** How the pods are created, with the label for each mode. */
const modeLabels = { clients: '', replicaset: 'of a ReplicaSet ', waiting: 'that waited ' };
type CreationMode = keyof typeof modeLabels;

async function measureScheduling(podCount: number, nodeCount: number, mode: CreationMode): Promise<void> {
  await nodes.growTo(nodeCount);
  await untilIdle();
  const creator = await LeanClient.open(url, tls, clientCount);
  if (mode === 'waiting') await createWaiting(creator, podCount, nodeCount);
  const before = cpuMs(pid, threads);
  const startMs = performance.now();
  if (mode === 'waiting') await send('DELETE', `${path}/loner?gracePeriodSeconds=0`);
  else await (mode === 'replicaset' ? createByReplicaSet(podCount) : createByClients(creator, podCount, nodeCount));
  const createdMs = performance.now() - startMs;
  creator.close();
  await until(() => left.there === podCount && left.unbound === 0);
  const boundMs = performance.now() - startMs;
  const after = cpuMs(pid, threads);
  const used = [...after].map(([name, ms]) => `${name} ${((ms - (before.get(name) ?? 0)) / podCount).toFixed(2)}`);
  const rate = (ms: number) => `${((podCount * 1000) / ms).toFixed(0)} per s`;
  const what = `${podCount} pods ${modeLabels[mode]}on ${nodeCount} nodes`;
  if (mode === 'waiting') console.log(`| ${what}: bound | ${rate(boundMs)} |`);
  else console.log(`| ${what}: created / bound | ${rate(createdMs)} / ${rate(boundMs)} |`);
  console.log(`| CPU time of the leader for each, ms | ${used.join(', ')} |`);
  console.log(`| its memory, MB | ${memoryMb(pid).toFixed(0)} |`);
  if (mode === 'replicaset') await send('DELETE', `${replicaSets}/many?propagationPolicy=Orphan`);
  await send('DELETE', `${path}?gracePeriodSeconds=0`);
  await until(() => left.there === 0);
}

const end = new AbortController();
const watching = informer.start(end.signal);
await informer.synced();
for (const round of rounds) {
  const [podCount, nodeCount, mode = 'clients'] = round.split('/');
  if (!(mode in modeLabels)) throw new Error(`${round}: the ways are ${Object.keys(modeLabels).join(', ')}`);
  await measureScheduling(Number(podCount), Number(nodeCount), mode as CreationMode);
}
await nodes.stop();
end.abort(new Error('done'));
await watching;
client.close();
await pool.close();

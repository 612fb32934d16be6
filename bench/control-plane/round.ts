/** Measures the local cluster in the directory of the first argument, or else a new Kubernetes. Prints its figures as JSON. */
import { readFileSync } from 'node:fs';
import { setTimeout as wait } from 'node:timers/promises';
import { createHttpClient } from '../../src/machinery/client/http-client.ts';
import { configMaps } from '../../src/machinery/resources.ts';
import { LeanClient } from '../lean-client.ts';
import { closedLoop, median, runConcurrently } from '../measure.ts';
import { cpuNs } from '../process-usage.ts';
import { kontikiIn } from './kontiki.ts';
import { startKubernetes } from './kubernetes.ts';
import type { ControlPlane } from './types.ts';

export interface Figure {
  what: string;
  value: number;
  /** More is better. */
  isRate?: true;
}

const settleMs = 20_000;
const loadMs = 5_000;
/** Both get the same objects, so that their memory compares. */
const warmUpCreates = 10_000;
const clients = 32;
const failovers = 5;
const attemptEveryMs = 20;
const gapMsMax = 60_000;
const data = { value: 'x'.repeat(1024) };
let created = 0;
const nextMap = () => ({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: `map-${created++}` }, data });

/** The sum of the PSS, so that each binary counts once. */
function memoryMb(plane: ControlPlane): number {
  const pssKb = (pid: number) => Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1]);
  return plane.pids().reduce((sum, pid) => sum + pssKb(pid) / 1024, 0);
}

async function measureWrites(plane: ControlPlane): Promise<Figure[]> {
  const pools = await Promise.all(plane.urls.map((url) => LeanClient.open(url, plane.credentials, clients)));
  const create = (node: number) => pools[node % pools.length]!.create('/api/v1/namespaces/default/configmaps', nextMap());
  const usedMs = () => plane.pids().reduce((sum, pid) => sum + cpuNs(pid) / 1e6, 0);
  await runConcurrently(clients, warmUpCreates, create);
  const filledMb = memoryMb(plane);
  const follower = (await plane.leader()) + 1;
  const one = await closedLoop(1, loadMs, () => create(follower));
  const beforeMs = usedMs();
  const many = await closedLoop(clients, loadMs, create);
  const cpuUs = ((usedMs() - beforeMs) * 1_000) / many.count;
  for (const pool of pools) pool.close();
  return [
    { what: 'create of 1 KiB through a follower, one client, p50, ms', value: one.p50 },
    { what: 'the same, p99', value: one.p99 },
    { what: `creates per second, ${clients} clients on all three`, value: many.ratePerSecond, isRate: true },
    { what: 'CPU time of all three for one of these, µs', value: cpuUs },
    { what: `memory of all three after ${warmUpCreates.toLocaleString('en')} creates, MB`, value: filledMb },
  ];
}

/** From SIGKILL to the leader's node until another one acknowledges a create. A create does not wait for the one before. */
async function gapMs(plane: ControlPlane): Promise<number> {
  const leader = await plane.leader();
  const client = createHttpClient({ url: plane.urls[(leader + 1) % plane.urls.length]!, ...plane.credentials });
  const over = new AbortController();
  const create = () => client.create(configMaps, nextMap(), { namespace: 'default', signal: over.signal });
  await create();
  plane.kill(leader);
  const killedMs = performance.now();
  let writtenMs: number | undefined;
  while (writtenMs === undefined) {
    if (performance.now() - killedMs > gapMsMax) throw new Error('no write after the leader was killed');
    create().then(
      () => (writtenMs ??= performance.now()),
      () => undefined, // Expected until there is a leader.
    );
    await wait(attemptEveryMs);
  }
  over.abort();
  client.close();
  await plane.restart(leader);
  return writtenMs - killedMs;
}

const plane = process.argv[2] ? kontikiIn(process.argv[2]) : await startKubernetes();
try {
  await wait(settleMs);
  const figures: Figure[] = [{ what: 'memory of all three, idle, MB', value: memoryMb(plane) }];
  const gaps: number[] = [];
  // While the state is small: a restart of kube-apiserver takes long with many objects.
  for (let count = 0; count < failovers; count++) gaps.push(await gapMs(plane));
  figures.push(...(await measureWrites(plane)));
  figures.push({ what: `gap in writes after \`kill -9\` of the leader's node, p50 of ${failovers}, ms`, value: median(gaps) });
  console.log(JSON.stringify(figures));
} finally {
  plane.close();
}

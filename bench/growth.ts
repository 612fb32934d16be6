/**
 * `bash scripts/bench.sh growth [COUNT] [CASE…]`: whether one more Job, route or namespace costs a node more when it already has
 * thousands. Prints a Markdown row per case. Pods are on simulated nodes, and report Running as soon as they are bound.
 */
import { setTimeout as wait } from 'node:timers/promises';
import { pidOf } from '../src/local-cluster/state/state.ts';
import type { Client } from '../src/machinery/client/client.ts';
import type { Pod } from '../src/machinery/kinds/types.ts';
import { namespaces, pods } from '../src/machinery/resources/resources.ts';
import { unless } from '../src/machinery/values/status.ts';
import { timestamp } from '../src/machinery/values/timestamps.ts';
import { type Case, cases, createAll, shared } from '../test/support/growth-cases.ts';
import { Lab } from '../test/support/lab.ts';
import { cpuMs, familyMs, memoryMb } from './process-usage.ts';
import { SimulatedNodes } from './simulated-nodes.ts';

const total = Number(process.argv[2] ?? 2_000);
const chosen = process.argv.length > 3 ? process.argv.slice(3) : Object.keys(cases);
/** The count before the first measurement, so that V8 has compiled the code path. */
const few = 100;
/** The count added sequentially in each measurement. */
const sample = 40;
const pauseMs = 50;
const atOnce = 8;
/** Work that a node defers begins within this time, such as a reload of haproxy. */
const deferredMs = 10_000;
/** Autoscalers sync every 15 s. */
const restMs = 15_000;

/** Acts as the node of each pod, until the signal is aborted. A pod that is never restarted succeeds at once. */
async function playNodes(client: Client, signal: AbortSignal): Promise<void> {
  let count = 0;
  const play = async ({ metadata: { name, namespace = '', deletionTimestamp }, spec, status }: Pod) => {
    if (deletionTimestamp) return client.delete(pods, name, { namespace, gracePeriodSeconds: 0 });
    if (!spec?.nodeName || status?.phase !== 'Pending') return;
    const podIP = `100.64.${++count >> 7}.${1 + (count & 127)}`;
    const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: timestamp(Date.now()) }];
    const now =
      spec.restartPolicy === 'Never' ? { phase: 'Succeeded' } : { phase: 'Running', podIP, podIPs: [{ ip: podIP }], conditions };
    await client.patch(pods, name, 'strategic', { status: now }, { namespace, subresource: 'status' });
  };
  for await (const { type, object } of client.watch(pods, { signal })) {
    if (type === 'ADDED' || type === 'MODIFIED') void unless('NotFound', play(object));
  }
}

/** CPU milliseconds of the main thread, of the controllers, and of the agent with its child processes. */
async function usedBy(daemon: number, work: () => Promise<unknown>): Promise<number[]> {
  const now = () => {
    const threads = cpuMs(daemon, ['control-loops']);
    const own = [...threads.values()].reduce((sum, ms) => sum + ms, 0);
    return [threads.get('main')!, threads.get('control-loops')!, familyMs(daemon) - own];
  };
  const before = now();
  await work();
  return now().map((ms, index) => ms - before[index]!);
}

/** Resolves when the node has processed its backlog, or after `secondsMax`. */
async function untilIdle(daemon: number, secondsMax = 30): Promise<void> {
  const sampleMs = 1_000;
  for (let attempt = 0; attempt < secondsMax; attempt++)
    if (Math.max(...(await usedBy(daemon, () => wait(sampleMs)))) < sampleMs / 5) return;
}

/** Resolves when every pod that can run does. */
async function started(client: Client): Promise<void> {
  const pending = async () => (await client.list(pods, { fieldSelector: 'status.phase=Pending' })).items.length;
  for (let before = -1, now = await pending(); now !== before && now > 0; [before, now] = [now, await pending()])
    await wait(3_000);
}

async function measure(client: Client, daemon: number, { before = [], each }: Case): Promise<string[]> {
  let count = 0;
  const addOne = async () => {
    const name = `n-${count++}`;
    await createAll(client, name, await each(name));
  };
  const costAt = async (present: number) => {
    const fill = async () => {
      while (count < present) await addOne();
    };
    await Promise.all(Array.from({ length: atOnce }, fill));
    await started(client);
    await untilIdle(daemon);
    await wait(deferredMs);
    await untilIdle(daemon);
    console.error(`${new Date().toISOString()} there are ${count}`);
    const used = await usedBy(daemon, async () => {
      while (count < present + sample) await Promise.all([addOne(), wait(pauseMs)]);
      await untilIdle(daemon, 5);
    });
    return used.map((ms) => Math.round(ms / sample)).join(' / ');
  };
  await createAll(client, shared, [[namespaces, {}], ...before]);
  await untilIdle(daemon);
  const costs = [await costAt(few), await costAt(total)];
  const resting = await usedBy(daemon, () => wait(restMs));
  const memory = `${memoryMb(daemon).toFixed(0)} MB`;
  console.error(`${new Date().toISOString()} the namespace is deleted`);
  const deletedMs = performance.now();
  await client.delete(namespaces, shared);
  while (await unless('NotFound', client.get(namespaces, shared))) await wait(100);
  const deletion = `${((performance.now() - deletedMs) / 1_000).toFixed(1)} s`;
  return [...costs, resting.map((ms) => ((100 * ms) / restMs).toFixed(0)).join(' / '), memory, deletion];
}

async function inNewCluster(one: Case): Promise<string[]> {
  const lab = new Lab();
  try {
    await lab.up(1);
    return await lab.request(async (client) => {
      const nodes = new SimulatedNodes(client);
      await nodes.growTo(Math.ceil(total / 100));
      const over = new AbortController();
      const played = playNodes(client, over.signal).catch((error) => over.signal.aborted || Promise.reject(error));
      try {
        return await measure(client, pidOf(lab.state.peers[0]!)!, one);
      } finally {
        over.abort();
        await Promise.all([played, nodes.stop()]);
      }
    });
  } finally {
    await lab.down();
  }
}

const unknown = chosen.find((name) => !(name in cases));
if (unknown) throw new Error(`there is no case "${unknown}": name some of ${Object.keys(cases).join(', ')}`);
console.log(
  `| main thread / loops / agent | one more among ${few}, ms | among ${total}, ms | at rest, % | memory | their namespace is deleted in |`,
);
console.log('|---|---|---|---|---|---|');
for (const name of chosen) console.log(`| ${name} | ${(await inNewCluster(cases[name]!)).join(' | ')} |`);

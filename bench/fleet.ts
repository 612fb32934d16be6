/**
 * Measures the leader's cost for many simulated nodes that speak the real protocol (fleet-node.ts) to real voters: NODES PODS
 * DAYS VOTERS. Prints Markdown rows. Run by `bash scripts/bench.sh fleet 1000 50000 1`.
 */

import { setTimeout as wait } from 'node:timers/promises';
import { type LabPeer, pidOf } from '../src/local-cluster/state/state.ts';
import type { Client } from '../src/machinery/client/client.ts';
import { regroupMs } from '../src/machinery/client/watch-bundles.ts';
import type { Event } from '../src/machinery/kinds/types.ts';
import { configMaps, events, nodes, pods } from '../src/machinery/resources/resources.ts';
import { unless } from '../src/machinery/values/status.ts';
import { Lab } from '../test/support/lab.ts';
import { createDaemonSet, isObserved, isRolledOut, namespace, podsPerApp, prepareApp, rollOut } from './fleet-apps.ts';
import { isReady } from './fleet-node.ts';
import { FleetProcesses } from './fleet-processes.ts';
import { percentile } from './measure.ts';
import { cpuMs, memoryMb, sentMb } from './process-usage.ts';

const nodeCount = Number(process.argv[2] ?? 1000);
const podCount = Number(process.argv[3] ?? 10 * nodeCount);
/** Every Deployment rolls once per day. Days run back to back. */
const days = Number(process.argv[4] ?? 0);
const voters = Number(process.argv[5] ?? 1);
const apps = Math.ceil(podCount / podsPerApp);
const rolloutsAtOnce = 5;
const probeMs = 100;
const quietMs = 20_000;

const lab = new Lab();
const row = (what: string, figure: string) => console.log(`| ${what} | ${figure} |`);
const seconds = (sinceMs: number) => `${((performance.now() - sinceMs) / 1000).toFixed(1)} s`;
const isOfFleet = ({ involvedObject }: Event) => involvedObject.name?.startsWith('sim-');
const threads = ['control-loops', 'peer-thread'];
let leader = 1;
const peer = () => lab.state.peers[leader - 1] as LabPeer;
const pid = () => pidOf(peer()) as number;

async function usage(what: string): Promise<void> {
  const before = cpuMs(pid(), threads);
  await wait(quietMs);
  const after = cpuMs(pid(), threads);
  const shares = [...after].map(([name, ms]) => `${name} ${(((ms - (before.get(name) ?? 0)) * 100) / quietMs).toFixed(1)} %`);
  row(`${what}: CPU`, shares.join(', '));
  row(`${what}: memory, now / the most so far`, `${memoryMb(pid()).toFixed(0)} / ${memoryMb(pid(), 'most').toFixed(0)} MB`);
}

/** The latencies of a client's creates, until the signal is aborted. */
async function probe(client: Client, signal: AbortSignal): Promise<number[]> {
  const samples: number[] = [];
  while (!signal.aborted) {
    const beganMs = performance.now();
    const { metadata } = await client.create(configMaps, { metadata: { generateName: 'probe-' } }, { namespace });
    samples.push(performance.now() - beganMs);
    await client.delete(configMaps, metadata.name, { namespace });
    await wait(probeMs);
  }
  return samples.sort((a, b) => a - b);
}

/** Rolls all Deployments out, a few at a time. */
async function runPods(client: Client, day: number): Promise<void> {
  const what = day === 0 ? `${podCount} pods` : `day ${day}, ${podCount} pods replaced`;
  const startedMs = performance.now();
  const before = { used: cpuMs(pid(), threads), sentMb: sentMb(pid()) };
  const waiting = Array.from({ length: apps }).keys();
  const rollSome = async () => {
    for (const app of waiting) {
      await rollOut(client, app, day);
      while (!(await isRolledOut(client, app))) await wait(250);
    }
  };
  const done = new AbortController();
  const [samples] = await Promise.all([
    probe(client, done.signal),
    Promise.all(Array.from({ length: rolloutsAtOnce }, rollSome)).finally(() => done.abort()),
  ]);
  row(`${what}: all run`, seconds(startedMs));
  row(
    `${what}: a create meanwhile, p50 / p99`,
    `${percentile(samples, 0.5).toFixed(1)} / ${percentile(samples, 0.99).toFixed(0)} ms`,
  );
  const used = [...cpuMs(pid(), threads)].map(([name, ms]) => `${name} ${((ms - before.used.get(name)!) / podCount).toFixed(1)}`);
  row(`${what}: CPU time for each, ms`, used.join(', '));
  row(`${what}: sent for each`, `${(((sentMb(pid()) - before.sentMb) * 1024) / podCount).toFixed(0)} KB`);
  const listMs = performance.now();
  const { items } = await client.list(pods, { namespace });
  row(`${what}: list of all ${items.length}`, seconds(listMs));
  row(`${what}: events`, String((await client.list(events, { namespace })).items.length));
  await wait(regroupMs);
  await usage(what);
}

/** Kills the leader. A single voter restarts at once; one of several after the new leader has rolled out another Deployment. */
async function loseLeader(): Promise<void> {
  const lost = leader;
  const client = lab.client((lost % voters) + 1);
  const deaths = async () => (await client.list(events, { fieldSelector: 'reason=NodeNotReady' })).items.filter(isOfFleet).length;
  try {
    await prepareApp(client, apps);
    const before = { deaths: await deaths(), pods: (await client.list(pods, { namespace })).items };
    const beforeMb = sentMb(pid());
    await lab.kontiki('dev', 'kill', String(lost));
    const lostMs = performance.now();
    if (voters === 1) await lab.kontiki('dev', 'start', String(lost));
    await lab.eventually('a write', () => unless('AlreadyExists', rollOut(client, apps, 0)).then(() => true));
    row('the leader is killed, until a write succeeds', seconds(lostMs));
    while (!(await isObserved(client, apps))) await wait(250);
    row('the same, until the controllers run', seconds(lostMs));
    while (!(await isRolledOut(client, apps))) await wait(250);
    row(`the same, until ${podsPerApp} new pods run`, seconds(lostMs));
    leader = await lab.leader();
    if (voters > 1) await lab.kontiki('dev', 'start', String(lost));
    await usage('the next leader');
    if (voters === 1) row('sent per node since the kill', `${(((sentMb(pid()) - beforeMb) * 1024) / nodeCount).toFixed(0)} KB`);
    const left = new Set((await client.list(pods, { namespace })).items.map(({ metadata }) => metadata.uid));
    const replaced = before.pods.filter(({ metadata }) => !left.has(metadata.uid)).length;
    row('living nodes called dead meanwhile, and pods replaced', `${(await deaths()) - before.deaths}, ${replaced}`);
  } finally {
    client.close();
  }
}

async function main(): Promise<void> {
  await lab.up(voters);
  leader = await lab.leader();
  const client = lab.client(leader);
  const fleet = new FleetProcesses();
  try {
    await usage('alone');
    const startedMs = performance.now();
    await fleet.start(lab, nodeCount);
    const ready = async () => (await client.list(nodes)).items.filter(isReady).length;
    while ((await ready()) < nodeCount + voters) await wait(500);
    row(`${nodeCount} nodes join, until all are Ready`, seconds(startedMs));
    await usage(`${nodeCount} nodes at rest`);

    const createdMs = performance.now();
    const runsEverywhere = await createDaemonSet(client, nodeCount);
    while (!(await runsEverywhere())) await wait(250);
    row('a DaemonSet runs on all', seconds(createdMs));

    for (let app = 0; app < apps; app++) await prepareApp(client, app);
    await runPods(client, 0);
    for (let day = 1; day <= days; day++) await runPods(client, day);

    const [lostMs, beforeMb] = [performance.now(), sentMb(pid())];
    fleet.stopNode('sim-1');
    while (isReady(await client.get(nodes, 'sim-1'))) await wait(50);
    row('a node is lost, until its Node is not ready', seconds(lostMs));
    await usage('after that');
    row('sent since the loss', `${(sentMb(pid()) - beforeMb).toFixed(0)} MB`);
    await loseLeader();
  } finally {
    await fleet.close();
    client.close();
    await lab.down();
  }
}

await main();

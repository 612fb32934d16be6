/**
 * `npm run bench -- pod-cost [--rounds N] [--apps N] [--voters N] [--other CHECKOUT]`: the log entries, writes and leader's CPU time
 * for a new pod. Each app is a Deployment of 100 with a Service and a disruption budget, on eight simulated workers.
 */
import { text } from 'node:stream/consumers';
import { setTimeout as wait } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { pidOf } from '../src/local-cluster/state/state.ts';
import type { HttpClient } from '../src/machinery/client/http-client.ts';
import { deployments, events } from '../src/machinery/resources/resources.ts';
import type { Lab } from '../test/support/lab.ts';
import { type Build, codeCacheWrittenMs, copyBuilds, withCluster } from './builds.ts';
import { isRolledOut, namespace, podsPerApp, prepareApp, rollOut } from './fleet-apps.ts';
import { FleetProcesses } from './fleet-processes.ts';
import { ageMs, cpuMs } from './process-usage.ts';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    apps: { type: 'string', default: '4' },
    voters: { type: 'string', default: '1' },
    other: { type: 'string' },
  },
});
const apps = Number(values.apps);
const workers = 8;
const threads = ['main', 'control-loops', 'peer-thread'];
/** Longer than the longest pause between Events. */
const quietMs = 1_200;

async function revisionOf(client: HttpClient): Promise<number> {
  return Number((await client.list(deployments, { namespace: 'kube-public' })).resourceVersion);
}

async function countsOf(client: HttpClient): Promise<number[]> {
  const metrics = await text(await client.stream('GET', '/metrics'));
  const entries = Number(/^kontiki_raft_commit_index (\d+)/m.exec(metrics)?.[1]);
  return [entries, await revisionOf(client), (await client.list(events, { namespace })).items.length];
}

/** Resolves when the app is available and its Events are written. */
async function runApp(client: HttpClient, app: number): Promise<void> {
  await rollOut(client, app, 0);
  while (!(await isRolledOut(client, app))) await wait(250);

  let revision: number;
  do {
    revision = await revisionOf(client);
    await wait(quietMs);
  } while ((await revisionOf(client)) !== revision);
}

async function measure(build: Build, lab: Lab): Promise<void> {
  const leader = await lab.leader();
  const pid = pidOf(lab.state.peers[leader - 1]!)!;
  const client = lab.client(leader);
  const fleet = new FleetProcesses(build.checkout);
  try {
    await fleet.start(lab, workers);
    for (let app = 0; app <= apps; app++) await prepareApp(client, app);
    // The first app only warms the code up.
    await runApp(client, 0);
    await wait(Math.max(0, codeCacheWrittenMs - ageMs(pid)));

    const countsBefore = await countsOf(client);
    const cpuBefore = cpuMs(pid, threads);
    for (let app = 1; app <= apps; app++) await runApp(client, app);
    const cpu = [...cpuMs(pid, threads)].map(([thread, ms]) => ms - cpuBefore.get(thread)!);
    const counts = (await countsOf(client)).map((count, index) => count - countsBefore[index]!);

    const perPod = (total: number) => (total / (apps * podsPerApp)).toFixed(2);
    const totals = [...counts, cpu.reduce((total, ms) => total + ms)];
    console.log(`| ${build.name} | ${totals.map(perPod).join(' | ')} | ${cpu.map(perPod).join(' / ')} |`);
  } finally {
    client.close();
    await fleet.close();
  }
}

const builds = copyBuilds(values.other);
console.log(`| build | log entries | writes | Events | CPU, ms | ${threads.join(' / ')} / others |\n|---|---|---|---|---|---|`);
for (let round = 0; round < Number(values.rounds); round++) {
  for (const build of builds) await withCluster(build, Number(values.voters), (lab) => measure(build, lab));
}

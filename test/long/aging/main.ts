/**
 * Ages three lived-in nodes of 1 GiB until their bounded structures are full. After that, the heaps, descriptors and disk use of
 * the leader, a follower and their agents must stay flat, while the third node restarts.
 */

import { globSync, mkdirSync } from 'node:fs';
import { parseArgs } from 'node:util';
import * as assert from 'uvu/assert';
import { createHelmSecrets, fill, usualSecrets } from '../../../bench/lived-in/fill.ts';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { retentionLimits } from '../../../src/agent/layout/retention.ts';
import { callDaemon } from '../../../src/cli/client/control-client.ts';
import { pathsOf } from '../../../src/config/config.ts';
import { eventsMax } from '../../../src/daemon/leader/event-expiry.ts';
import { labAccess } from '../../../src/local-cluster/api.ts';
import { clusterSettings } from '../../../src/machinery/resources/resources.ts';
import { execute, Lab } from '../../support/lab.ts';
import { failureOf } from '../../unit/api/widgets.ts';
import { fillMetricSeries, fillSchemaCaches, sendAcceptHeaders } from './caches.ts';
import { fillAccessLog, templatesMax, writeAgedFiles } from './files.ts';
import { type Sample, seriesOf } from './growth.ts';
import { nodeConfig, SmallNode } from './small-node.ts';
import { isAtLimit, type Level } from './structures.ts';
import { image, Workload } from './workload.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '8' }, scale: { type: 'string', default: '1' } } });
const scaled = (count: number) => Math.ceil(count * Number(values.scale));

const releases = scaled(usualSecrets / 10);
const historyMiB = 32 + scaled(288);
/** The full state just fits the default of 256 MiB, but not while surplus Events and pods await their deletion. */
const budgetMiB = 280;
/** More objects than an Event recorder remembers. */
const objectsToFill = scaled(4_200);
const terminatedPodsMax = 12_500;
/** The leader's logs of deleted pods reach their limit in bytes, the follower's that in pods. */
const largeLogKiB = 4_096;

const lab = new Lab();
const backup = { to: `${lab.dir}/backups`, onRootDisk: true, keep: 28 };
const nodes: SmallNode[] = [];
let upgrades = 0;

const report = (text: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
const workloadOn = ({ peer }: SmallNode) => new Workload(lab, peer);

async function roles(): Promise<Record<'leader' | 'follower' | 'third', SmallNode>> {
  const leader = nodes[(await lab.leader()) - 1]!;
  const [follower, third] = nodes.filter((node) => node !== leader) as [SmallNode, SmallNode];
  return { leader, follower, third };
}

async function upgradeReleases(node: SmallNode, count: number): Promise<void> {
  for (let left = count; left > 0; left--) await workloadOn(node).upgradeRelease(upgrades++ % releases);
}

async function killLeader(): Promise<void> {
  const { leader, follower } = await roles();
  await leader.restart('SIGKILL', () => workloadOn(follower).untilControllersRun());
  report(`killed the leader, ${leader.peer.name}`);
}

async function setUp(): Promise<void> {
  await lab.up(3, nodeConfig);
  writeImageArchive(`${lab.dir}/image.tar`, busyboxImage(image));
  await lab.dev('image', 'import', `${lab.dir}/image.tar`);
  for (const peer of lab.state.peers) nodes.push(new SmallNode(lab, peer));
  for (const node of nodes) await node.restart('SIGTERM', () => writeAgedFiles(node.peer));
  await administer();

  await lab.request(async (client) => {
    const spec = { history: { maxSizeMiB: historyMiB }, state: { budgetMiB } };
    await client.patch(clusterSettings, 'cluster', 'merge', { spec });
    await fill(client, 10 * releases);
  }, 1);
  report('the cluster is lived in');
}

/** Before the state is large, since each backup and undo reads it. */
async function administer(): Promise<void> {
  const { leader } = await roles();
  const { controlSocket } = pathsOf(leader.peer.dataDir);
  await workloadOn(leader).untilControllersRun();

  mkdirSync(backup.to);
  await lab.request((client) => client.patch(clusterSettings, 'cluster', 'merge', { spec: { backup } }));
  for (let left = scaled(backup.keep + 1); left > 0; left--) {
    await lab.eventually('a backup', () => callDaemon(controlSocket, 'POST /backup'));
  }

  for (let left = 4; left > 0; left--) await callDaemon(controlSocket, 'POST /service-account-keys');
  await workloadOn(leader).undoChanges(101);
  report('filled the backups, the signing keys and the restore records');
}

async function age(): Promise<void> {
  for (let left = 2; left > 0; left--) {
    await upgradeReleases(nodes[0]!, releases);
    await killLeader();
  }

  // A restart empties what is in memory, so this comes last. The third node misses so much that it needs a snapshot.
  const { leader, follower, third } = await roles();
  await third.restart('SIGKILL', async () => {
    await useFeatures(leader, follower);

    // Before the heaps are large, since the inspector lists all objects.
    await Promise.all([leader.seed(true), follower.seed(false)]);
    report(`seeded: the leader uses ${leader.usedMiB} MiB, the follower ${follower.usedMiB} MiB`);
    await fillWithPods(workloadOn(leader), workloadOn(follower));

    // These writes also overflow the watch cache, the request window and the Raft log.
    await workloadOn(leader).createEvents(scaled(eventsMax + 1_000) - (await workloadOn(leader).countStored('events')));
    await workloadOn(leader).createOrphans(scaled(1_100));
    report('filled the Events');

    for (const node of [leader, follower]) {
      await upgradeReleases(node, 2);
      await workloadOn(node).operate(scaled(2_000));
      await node.fillCaches();
      await sendAcceptHeaders(labAccess({ ...lab.state, port: node.peer.localPort }));
      await lab.request(fillSchemaCaches, node.peer.number);
      await lab.request((client) => fillMetricSeries(client, scaled(5_000)), node.peer.number);
    }
  });
  report('filled the caches and the metric series');
}

async function useFeatures(leader: SmallNode, follower: SmallNode): Promise<void> {
  for (const node of [leader, follower]) {
    await workloadOn(node).startServer();
    await workloadOn(node).useVolumes(templatesMax + 1);
    await fillAccessLog(node.peer);
  }
  report('filled the volume templates and the access logs');

  await workloadOn(leader).failAllocation(50);
  await workloadOn(leader).failProvisioning(objectsToFill);
  report("filled the device selectors, and the controllers' Event recorders");
}

async function fillWithPods(leader: Workload, follower: Workload): Promise<void> {
  await Promise.all([
    leader.runPods(scaled(retentionLimits.bytes / 1024 / largeLogKiB), largeLogKiB),
    follower.runPods(scaled(retentionLimits.pods + 10)),
  ]);
  report('filled the logs of deleted pods');

  await leader.failAdmission(objectsToFill);
  await follower.failAdmission(objectsToFill);
  report("filled the agents' Event recorders");

  // The oldest are deleted. They are the leader's, whose agent remembers a thousand deleted pods.
  await leader.failScheduling(scaled(terminatedPodsMax + 1_000) - 2 * objectsToFill);
  report("filled the scheduler's Event recorder, and the terminated pods");
}

async function storedLevels(): Promise<Level[]> {
  const { leader } = await roles();
  const levels: Level[] = [];
  await workloadOn(leader).scrapeMetrics();

  for (const [name, limit] of Object.entries({ events: eventsMax, pods: terminatedPodsMax })) {
    const share = await lab.eventually(`the surplus ${name} are deleted`, async () => {
      const share = (await workloadOn(leader).countStored(name)) / limit;
      return share < 1.005 ? share : undefined;
    });
    levels.push({ name: `stored ${name}`, share });
  }
  return levels;
}

/** Returns the names of the structures that are not at their limits. */
async function checkLevels(): Promise<string[]> {
  const { leader, follower } = await roles();
  const levels = await storedLevels();
  levels.push({ name: 'backups', share: globSync(`${backup.to}/*.snapshot`).length / backup.keep });

  for (const [role, node] of Object.entries({ leader, follower })) {
    const own = [...(await node.levelsInMemory(node === leader)), ...(await node.levelsOnDisk())];
    levels.push(...own.map((level) => ({ ...level, name: `${role} ${level.name}` })));
  }

  for (const level of levels) {
    console.log(level.name.padEnd(56), `${(100 * level.share).toFixed(1)} %`, isAtLimit(level) ? '' : 'NOT AT ITS LIMIT');
  }
  return levels.filter((level) => !isAtLimit(level)).map(({ name }) => name);
}

/** Returns the names of the figures that grow. */
async function measure(): Promise<string[]> {
  const { leader, follower, third } = await roles();
  const processes = async () => [await lab.leader(), await leader.pids(), await follower.pids()];
  const before = await processes();
  const samples = { leader: [] as Sample[], follower: [] as Sample[] };

  for (let round = 1; round <= Number(values.rounds); round++) {
    await third.restart(round % 2 ? 'SIGTERM' : 'SIGKILL');
    await workloadOn(follower).runPods(20);
    await workloadOn(leader).runPods(3, largeLogKiB);
    await workloadOn(leader).createEvents(200);
    await upgradeReleases(follower, scaled(5));
    await Promise.all([leader, follower].map((node) => workloadOn(node).deploy()));
    await Promise.all([leader, follower].map((node) => workloadOn(node).operate(scaled(600))));
    await Promise.all([leader, follower].map((node) => node.fillCaches()));
    await Promise.all([leader, follower].map((node) => workloadOn(node).scrapeMetrics()));

    samples.leader.push(await leader.sample());
    samples.follower.push(await follower.sample());
    assert.equal(await processes(), before, 'an election or a crash has reset what is measured');
    report(`round ${round}: the leader uses ${leader.usedMiB} MiB, the follower ${follower.usedMiB} MiB`);
  }

  // The first round still holds what the filling has left, and that peak would hide a leak.
  const series = Object.entries(samples).flatMap(([role, all]) =>
    seriesOf(all.slice(1)).map((one) => ({ ...one, name: `${role} ${one.name}` })),
  );
  for (const { name, values, isFlat } of series) console.log(name.padEnd(46), values.join(' '), isFlat ? '' : 'GROWS');
  return series.filter(({ isFlat }) => !isFlat).map(({ name }) => name);
}

/** The budget must refuse Secrets before the nodes can no longer start or lead. */
async function exhaustBudget(): Promise<void> {
  const refusal = await failureOf(lab.request((client) => createHelmSecrets(client, 10 * releases, 1_000), 1));
  assert.is(refusal.code, 507);
  report(refusal.message);
  await killLeader();
  console.log((await execute('./kontiki', ['alert', 'list', '--config', nodes[0]!.peer.configFile])).stdout);
}

try {
  await setUp();
  await age();
  await storedLevels();
  const growing = await measure();

  // Reading the levels inflates the processes, so it follows the measurement, and they restart afterwards.
  const notFull = await checkLevels();
  for (const node of nodes) await node.restart('SIGKILL');
  await exhaustBudget();

  if (Number(values.scale) >= 1) assert.equal(notFull, []);
  assert.equal(growing, []);
  assert.ok(
    nodes.every(({ oomKills }) => oomKills === 0),
    'a node ran out of memory',
  );
  report('heaps, descriptors and disk use are flat');
} catch (error) {
  console.error(`${lab.logs()}\nOOM kills: ${nodes.map(({ oomKills }) => oomKills)}`);
  throw error;
} finally {
  await lab.down();
  for (const node of nodes) node.removeCgroup();
}

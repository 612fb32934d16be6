/**
 * `npm run test:long -- compose-releases [--seed 7 --releases 33 --verbose]`: a namespace's user releases a Compose project under
 * load. A third of the releases are broken, some are interrupted, and some run at once. After each failed one a node is killed.
 * Requests may fail only from that kill until the project has recovered without the node.
 */
import assert from 'node:assert/strict';
import { setTimeout as passed } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { serviceLabel } from '../../../src/compose/names.ts';
import { goodReleasesMax } from '../../../src/compose-engine/releases/history.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import { isReady } from '../../../src/machinery/objects/conditions.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { mirroredClassName } from '../../../src/machinery/volumes/mirrored.ts';
import { execute, Lab } from '../../support/lab.ts';
import { Node } from '../../support/lab-node.ts';
import { healed } from '../postgres/mirrored-faults.ts';
import { Load } from './load.ts';
import { faults, isGood, parts, planRounds, type Release, type Round, releasesMin, type Version, versionAfter } from './plan.ts';
import { buildMark, namespace, neverHealthy, replicas } from './project.ts';
import { User } from './user.ts';

const { values } = parseArgs({
  options: { seed: { type: 'string' }, releases: { type: 'string', default: '33' }, verbose: { type: 'boolean' } },
});
const seed = Number(values.seed ?? Date.now() % 100_000);
const count = Number(values.releases);
assert.ok(Number.isInteger(seed), '--seed must be an integer');
assert.ok(Number.isInteger(count) && count >= releasesMin, `--releases must be an integer of at least ${releasesMin}`);

const random = seededRandom(seed);
const rounds = planRounds(random, count);
const lab = new Lab();
const user = new User();
/** The versions of the good releases, oldest first. */
const history: Version[] = [];
let violations = 0;

/** Enough for a write through every node. */
const recoveredStreakMin = 21;

const say = (text: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
const since = (startMs: number) => `${Math.round((performance.now() - startMs) / 1_000)} s`;
const serviceOf = ({ metadata }: Pod) => metadata.labels?.[serviceLabel];

/** The test goes on, so that one run shows them all. */
function violation(text: string): void {
  violations++;
  say(`VIOLATION: ${text}`);
}

async function activePods(peer: number): Promise<Pod[]> {
  const { items } = await lab.request((client) => client.list(r.pods, { namespace }), peer);
  return items.filter(({ status }) => status?.phase !== 'Succeeded' && status?.phase !== 'Failed');
}

/** Waits until the live nodes run just the project's pods, and all services work in the last good version. */
async function settle(load: Load): Promise<void> {
  const version = history.at(-1)!;
  const wanted = Object.entries(replicas).flatMap(([service, pods]) =>
    Array(pods).fill(`${service} ${service === neverHealthy ? 'unready' : 'ready'}`),
  );
  const isOnDeadNode = ({ spec }: Pod) => spec?.nodeName && !load.peers.some((peer) => spec.nodeName === `peer-${peer}`);
  const stateOf = (pod: Pod) => `${serviceOf(pod)} ${isReady(pod) && !pod.metadata.deletionTimestamp ? 'ready' : 'unready'}`;
  const sentBefore = load.counts.sent;

  await lab.eventually(`the project runs ${JSON.stringify(version)}`, async () => {
    const pods = (await activePods(load.peers[0]!)).filter((pod) => !isOnDeadNode(pod));
    assert.deepEqual(pods.map(stateOf).sort(), wanted.sort());
    for (const peer of load.peers) assert.deepEqual((await load.request('/', peer)).version, version);
    assert.equal((await load.request(`/worker/${sentBefore}`)).body, `${version.code}\n`);
    return true;
  });
  load.allowed = [version];
}

async function checkRows(load: Load): Promise<void> {
  const acknowledged = [...load.acknowledged];
  const { status, body } = await load.request('/orders');
  assert.equal(status, 200, body);

  const stored = new Set(body.split('\n'));
  const lost = acknowledged.filter((id) => !stored.has(String(id)));
  assert.deepEqual(lost, [], 'acknowledged rows are lost');
}

async function appImage(): Promise<string | undefined> {
  const { spec } = await lab.request((client) => client.get(r.deployments, 'app', { namespace }));
  return spec?.template.spec?.containers[0]?.image;
}

function expectedExit({ fault, interruption }: Release): number | string {
  if (interruption) return interruption.signal === 'SIGINT' ? 130 : interruption.signal;
  return fault ? 1 : 0;
}

async function deploy(release: Release, version: Version): Promise<void> {
  const { number, changes, fault, interruption } = release;
  const startMs = performance.now();
  const { child, ended } = user.up(release, version);
  if (interruption) {
    const before = await appImage();
    await lab.eventually('the update of app', async () => (await appImage()) !== before || undefined);
    await passed(interruption.afterMs);
    child.kill(interruption.signal);
  }

  const { exit, output } = await ended;
  say(
    `release ${number}/${count} (${fault ?? interruption?.signal ?? changes.join(', ')}): exit ${exit} after ${since(startMs)}`,
  );
  if (values.verbose) console.log(output);
  if (exit !== expectedExit(release)) violation(`expected exit ${expectedExit(release)}:\n${output}`);
  if (exit === 0) history.push(version);

  const evidence = fault && faults[fault].evidence;
  if (evidence && !output.includes(evidence)) violation(`up did not print "${evidence}":\n${output}`);
}

async function runRound(load: Load, round: Round): Promise<void> {
  const before = history.at(-1)!;
  const healthyParts = (release: Release) => {
    const unhealthy = release.fault ? faults[release.fault].unhealthy : [];
    return versionAfter(before, { ...release, changes: release.changes.filter((part) => !unhealthy.includes(part)) });
  };
  load.allowed = [before, ...round.map(healthyParts)];

  if (round.length > 1) say(`${round.length} releases at once`);
  await Promise.all(round.map((release) => deploy(release, versionAfter(before, release))));
  await settle(load);
  if (!round.every(isGood)) await killNode(load);
  await checkRows(load);
}

/** Kills the node of a random service. It starts again when the project has recovered without it. */
async function killNode(load: Load): Promise<void> {
  await healed(lab);
  const { peers } = load;
  const pods = await activePods(peers[0]!);
  const name = pods[random.int(pods.length)]!.spec!.nodeName!;
  const peer = peers.find((one) => `peer-${one}` === name)!;
  const services = pods.filter(({ spec }) => spec?.nodeName === name).map(serviceOf);

  const startMs = performance.now();
  await load.duringFailover(async () => {
    load.peers = peers.filter((one) => one !== peer);
    await new Node(lab, name).die();
    await settle(load);
    await lab.eventually('steady responses', async () => load.streak >= recoveredStreakMin || undefined);
  });
  say(`killed ${name} with ${services.join(', ')}: recovered after ${since(startMs)}`);

  await lab.dev('heal');
  await lab.startPeer(name);
  await awaitPort(load, peer);
  load.peers = peers;
}

/** A killed local node keeps its kernel's rules, so its port may respond before the node is back. */
async function awaitPort(load: Load, peer: number): Promise<void> {
  await lab.eventually('the addresses of all nodes', async () => {
    const { status } = await lab.request((client) => client.get(r.services, 'proxy-published', { namespace }), load.peers[0]);
    return status?.loadBalancer?.ingress?.length === lab.state.peers.length || undefined;
  });
  await lab.eventually(`the port on peer-${peer}`, async () => (await load.request('/', peer)).status === 200 || undefined);
}

/** Searches the nodes' disks, for blobs and for unpacked layers. */
async function storedBuilds(): Promise<number[]> {
  const dirs = lab.state.peers.map(({ dataDir }) => dataDir);
  const grep = ['grep', '-ahosE', `${buildMark}[0-9]+`];
  const { stdout } = await execute('find', [...dirs, '-xdev', '-type', 'f', '-size', '-64k', '-exec', ...grep, '{}', '+']);
  return [...new Set(stdout.match(/\d+/g))].map(Number).sort((a, b) => a - b);
}

async function checkPruning(): Promise<void> {
  const kept = new Set(history.slice(-goodReleasesMax).map(({ code }) => code));
  // Their builds stay for a day.
  const interrupted = rounds.flat().flatMap(({ number, interruption }) => (interruption ? number : []));

  const stored = await lab.eventually('only the builds of kept releases', async () => {
    const builds = await storedBuilds();
    assert.deepEqual(new Set(builds.filter((code) => !interrupted.includes(code))), kept);
    return builds;
  });
  say(`the nodes store the builds ${stored.join(', ')}`);
}

/** Pruning must have left all that the oldest kept release needs. */
async function rollBack(load: Load): Promise<void> {
  const compose = (...words: string[]) => user.kontiki('compose', '-p', 'shop', ...words);
  const listed: { number: number; state: string }[] = JSON.parse(await compose('releases', '-o', 'json'));
  const good = listed.filter(({ state }) => state === 'succeeded');
  const kept = history.slice(-goodReleasesMax);
  assert.equal(good.length, kept.length);

  history.push(kept[0]!);
  load.allowed = history.slice(-2);
  await compose('rollback', String(good[0]!.number));
  await settle(load);
  await checkRows(load);
  say(`rolled back to ${JSON.stringify(kept[0])}`);
}

async function runUnderLoad(): Promise<void> {
  const load = new Load(lab.state.id, violation);
  try {
    for (const peer of load.peers) await awaitPort(load, peer);
    load.allowed = [...history];
    load.start();

    for (const round of rounds) await runRound(load, round);
    await checkPruning();
    await rollBack(load);
  } finally {
    await load.stop();
  }

  const { sent, failedInFailover } = load.counts;
  say(`${sent} requests, of which ${failedInFailover} failed in failovers; all ${load.acknowledged.length} rows are kept`);
}

try {
  say(`seed ${seed}`);
  await lab.up(3);
  for (const name of ['local', mirroredClassName]) {
    const isDefault = `storageclass.kubernetes.io/is-default-class=${name === mirroredClassName}`;
    await lab.ok(['annotate', '--overwrite', 'storageclass', name, isDefault]);
  }
  await user.setUp(lab);

  await deploy({ number: 0, changes: parts }, { code: 0, setting: 0, proxy: 0 });
  if (violations === 0) await runUnderLoad();
} finally {
  await lab.down();
  user.remove();
}
say(violations === 0 ? 'passed' : `${violations} violations (seed ${seed})`);
process.exitCode = violations === 0 ? 0 : 1;

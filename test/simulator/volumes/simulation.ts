/**
 * Simulates three nodes with replicas of one volume, while clients write and faults happen. Once the faults end, the volume must
 * recover. A seed reproduces its run. See docs/contributing/simulation.md.
 */

import { seededRandom } from '../../../src/lib/random.ts';
import { delay } from '../../../src/lib/time/clock.ts';
import { isOnHold, replicaNodesOf } from '../../../src/machinery/volumes/replica-record.ts';
import { Agents } from './agents.ts';
import { Audit } from './audit.ts';
import { injectDisasters } from './disasters.ts';
import { injectFaults } from './faults.ts';
import { Leader } from './leader.ts';
import type { Node } from './node.ts';
import { type Outcome, World } from './world.ts';

const faultsMs = 40_000;
/** The time for the volume to recover after the last fault has begun. */
const recoveryMs = 120_000;
const wholeVolume = { from: 0, bytes: Number.POSITIVE_INFINITY, bytesPerSecond: 1e9 };

export async function simulate(seed: number): Promise<Outcome> {
  const world = new World(seededRandom(seed));
  const audit = new Audit(world);
  const leader = new Leader(world, audit);
  for (const node of world.nodes) node.start();
  world.apply({ type: 'place', node: 'b', at: world.isoTime });

  let isDone = false;
  async function finish(): Promise<void> {
    await delay(world.clock, faultsMs);
    world.isHealing = true;
    world.clock.setTimer(recoveryMs, () => world.fail(`no recovery: ${JSON.stringify(world.record)}`));
    audit.checkNothingIsLost(await recovery(world, leader));
    isDone = true;
  }

  const parts = [
    new Agents(world, audit).run(),
    leader.run(),
    injectFaults(world, leader),
    injectDisasters(world, audit),
    finish(),
  ];
  Promise.all(parts).catch((error) => world.fail(error));
  while (!isDone && !world.failure) await world.clock.next();

  // Node.js retains a combined signal with listeners, and so the whole run, until it is aborted.
  for (const node of world.nodes) node.stop();
  if (world.failure) throw new Error(`seed ${seed}, after ${Math.round(world.nowMs)} ms: ${world.failure.stack}`);
  return world.outcome;
}

/** Waits until all replicas are in sync and equal, or no usable one is left. Returns the nodes that must have the data. */
async function recovery(world: World, leader: Leader): Promise<readonly Node[]> {
  for (;;) {
    await delay(world.clock, 500);
    const { record, nodes } = world;
    const { current, behind } = record;
    const usable = nodes.filter((node) => node.isUsable).map(({ name }) => name);
    if (nodes.some((node) => !node.process) || usable.some((name) => !replicaNodesOf(record).includes(name))) continue;

    if (!isOnHold(record) && !usable.some((name) => current.includes(name) || !behind[name]!.mixed)) {
      world.outcome.unrecoverable++;
      // The volume is reported as lost. An incomplete replica's data must still be there.
      return nodes;
    }
    if (Object.keys(behind).length === 0 && current.length > 1 && (await verify(world, leader))) return [world.node(current[0]!)];
  }
}

/** Whether a scrub finds the replicas equal, and they are. An operator resolves the differences that it finds. */
async function verify(world: World, leader: Leader): Promise<boolean> {
  const { record } = world;
  const [first, ...others] = record.current.map((name) => world.node(name));
  const writer = first!.process?.writer;
  if (record.writer === undefined || writer?.record.term !== record.term) return false;
  // The term may end meanwhile.
  const found = await writer.scrub(wholeVolume).catch(() => undefined);
  if (!found || world.record !== record) return false;

  if (Object.values(found.differing).some((bytes) => bytes > 0)) {
    if (world.outcome.flippedBlock === 0) world.fail('a scrub finds that in-sync replicas differ');
    world.outcome.differencesFound++;
    leader.decide('choose', world.pick(record.current));
    return false;
  }
  // Writes may be in flight.
  return others.every(({ disk }) => disk.hasSameBytes(first!.disk));
}

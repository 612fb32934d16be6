/** The faults of every run. Each ends by itself, and none may cost an acknowledged write. */

import { delay } from '../../../src/lib/time/clock.ts';
import { stallSecondsMax } from './clients.ts';
import type { Leader } from './leader.ts';
import type { Node } from './node.ts';
import type { World } from './world.ts';

type Fault = (world: World, node: Node, leader: Leader) => unknown;

const weights: [Fault, number][] = [
  [partition, 10],
  [crash, 5],
  [freeze, 3],
  [fillDisk, 2],
  [failSync, 2],
  [slowDisk, 1],
  [slowLink, 1],
  [loseFollower, 1],
  [moveWithoutFollower, 7],
];
const faults = weights.flatMap(([fault, weight]) => Array<Fault>(weight).fill(fault));

export async function injectFaults(world: World, leader: Leader): Promise<void> {
  for (;;) {
    await world.pause(4_500);
    if (world.isHealing) return;
    if (world.nowMs >= world.calmUntilMs) world.pick(faults)(world, world.pick(world.nodes), leader);
  }
}

function partition(world: World, node: Node): void {
  const others = world.nodes.filter((other) => other !== node).map(({ name }) => name);
  world.partition(node.name, world.pick([...others, 'cluster']), 8_000);
}

function crash(world: World, node: Node): void {
  world.takeDown(node, 6_000, world.pick(['kill', 'crash', 'vanish']));
  // The next resync then compares all data.
  if (world.chance(0.2)) node.disk.dropBaseline();
}

function freeze(world: World, { clock }: Node): void {
  clock.freeze();
  world.later(12_000, () => clock.thaw());
}

function fillDisk(world: World, { disk }: Node): void {
  disk.isFull = true;
  world.later(4_000, () => (disk.isFull = false));
}

function failSync(_world: World, { disk }: Node): void {
  disk.isFailing = true;
}

function slowDisk(world: World, { disk }: Node): void {
  disk.bytesPerSecond = world.blockBytes * world.pick([16, 128]);
  world.later(15_000, () => (disk.bytesPerSecond = Number.POSITIVE_INFINITY));
}

function slowLink(world: World, node: Node): void {
  node.linkBytesPerSecond = world.blockBytes * world.pick([64, 512]);
  world.later(15_000, () => (node.linkBytesPerSecond = Number.POSITIVE_INFINITY));
}

function loseFollower(world: World): void {
  const [, follower] = world.record.current;
  if (!follower) return;
  world.takeDown(world.node(follower), 10_000, 'vanish');
  // Otherwise another fault often ends the term before a hang shows.
  if (world.chance(0.5)) world.calmUntilMs = world.nowMs + stallSecondsMax * 1_000;
}

/** The follower is then resynced by a node that has not seen the writes which it has missed. */
async function moveWithoutFollower(world: World, _node: Node, leader: Leader): Promise<void> {
  const [writer, follower, third] = world.record.current.map((name) => world.node(name));
  if (!follower?.process) return;
  follower.stop();
  if (third) world.apply({ type: 'drop', node: third.name });
  if (world.chance(0.7)) world.calmUntilMs = world.nowMs + 8_000;

  if (world.chance(0.8)) writer!.process?.clients?.erase();
  await world.pause(6_000);
  leader.move();
  for (let seconds = 0; seconds < 20 && leader.isMoving; seconds++) await delay(world.clock, 1_000);
  follower.start();
}

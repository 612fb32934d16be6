/** The fault schedule, derived from the seed alone. Pure. */
import { seededRandom } from '../../../src/lib/random.ts';

export const faultKinds = [
  'kill',
  'pause',
  'cut one',
  'halves',
  'bridge',
  'one-way',
  'flapping',
  'disk full',
  'slow disk',
  'restart of all',
  'member replaced',
  'main thread blocked',
] as const;
export type FaultKind = (typeof faultKinds)[number];

export interface PlannedFault {
  /** The earliest start, relative to the start of the run. The previous fault must also be over. */
  atMs: number;
  kind: FaultKind;
  /** The victim; the leader is used instead if `aimed` is set and there is one. */
  peer: number;
  aimed: boolean;
  /** How long the fault lasts. */
  holdMs: number;
  /** Selects between a kind's two variants: the direction of a one-way partition, or the order of the halves. */
  mirrored: boolean;
}

const intervalMs = { least: 5_000, spread: 10_000 };
const holdMs = { least: 1_000, spread: 6_000 };
/** The first fault and some others last this much longer, until the victim's pods run elsewhere. */
const longerMs = 10_000;
/** One of these comes first: each evicts a node's pods. */
const first: readonly FaultKind[] = ['kill', 'pause', 'cut one'];
const longShare = 4;

/** Every kind occurs once, in seeded order, before any repeats. The last fault has time for its full duration. */
export function planFaults(seed: number, peers: number, durationMs: number): PlannedFault[] {
  const random = seededRandom(seed);
  const faults: PlannedFault[] = [];
  let bag: FaultKind[] = [];
  let atMs = 2_000;
  for (;;) {
    if (bag.length === 0) bag = [...faultKinds];
    const isFirst = faults.length === 0;
    const kind = isFirst ? first[random.int(first.length)]! : bag[random.int(bag.length)]!;
    bag.splice(bag.indexOf(kind), 1);
    const fault: PlannedFault = {
      atMs,
      kind,
      peer: 1 + random.int(peers),
      aimed: random.int(2) === 0,
      holdMs: holdMs.least + random.int(holdMs.spread) + (isFirst || random.int(longShare) === 0 ? longerMs : 0),
      mirrored: random.int(2) === 0,
    };
    if (fault.atMs + fault.holdMs > durationMs) return faults;
    faults.push(fault);
    atMs += intervalMs.least + random.int(intervalMs.spread);
  }
}

/** A network partition. Peers are numbered from 1. */
export interface Partition {
  /** Both directions unless `oneWay`: then the second receives nothing from the first. */
  pairs: [number, number][];
  oneWay: boolean;
}

/** Undefined for kinds that leave the network alone. */
export function partitionOf(fault: PlannedFault, victim: number, peers: number): Partition | undefined {
  const others = Array.from({ length: peers }, (_, index) => index + 1).filter((peer) => peer !== victim);
  const between = (left: number[], right: number[]) => left.flatMap((a) => right.map((b): [number, number] => [a, b]));
  const half = peers >> 1;
  switch (fault.kind) {
    case 'cut one':
    case 'flapping':
      return { pairs: between([victim], others), oneWay: false };
    case 'one-way':
      return { pairs: fault.mirrored ? between(others, [victim]) : between([victim], others), oneWay: true };
    case 'halves': {
      // The victim is in the greater half or in the smaller one.
      const smaller = fault.mirrored ? [victim, ...others.slice(0, half - 1)] : others.slice(0, half);
      const greater = [victim, ...others].filter((peer) => !smaller.includes(peer));
      return { pairs: between(smaller, greater), oneWay: false };
    }
    case 'bridge':
      // Only the victim reaches all peers.
      return { pairs: between(others.slice(0, half), others.slice(half)), oneWay: false };
    default:
      return undefined;
  }
}

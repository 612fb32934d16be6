/**
 * Plans the next change of a mirrored volume's copies: whose term is over, who gets a copy and who gives one up. Pure. See
 * src/machinery/volumes/copies.ts.
 */
import { type Copies, type CopiesChange, changedCopies, holdersOf } from '../../machinery/volumes/copies.ts';
import type { CopiesMove } from '../../machinery/volumes/moving.ts';
import { type MoveStep, planMove } from './move-plan.ts';
import { type Place, placeFor } from './places.ts';

export interface Machines {
  /** Where copies can be. */
  places(): readonly Place[];
  /** How long the machine has not been ready; 0: it is. Infinite without a Node. */
  awayMs(name: string): number;
  /** It runs no pods any more that must not run twice. */
  hasStopped(name: string): boolean;
  /** It was removed from the cluster. */
  isGone(name: string): boolean;
}

export interface CopiedVolume {
  /** The same for all volumes of one pod. */
  group: string;
  copies: Copies;
  /** What it may hold at most, and what it holds. */
  size: number;
  used: number;
  /** How long a machine may be away before its copy is made anew. */
  replaceAfterMs: number;
  move?: CopiesMove | undefined;
  /** A pod uses it or waits for it. */
  isNeeded: boolean;
}

export type CopiesStep =
  | { step: 'none' }
  | { step: 'change'; change: CopiesChange }
  /** Nothing to do before then. */
  | { step: 'wait'; ms: number }
  /** It has only so many copies on machines that are there, and no other machine can take one. */
  | { step: 'lack'; has: number }
  | { step: 'move'; next: MoveStep };

const none: CopiesStep = { step: 'none' };

/** `at`: now, as ISO time. */
export function planCopies(volume: CopiedVolume, machines: Machines, at: string): CopiesStep {
  const { copies, replaceAfterMs } = volume;
  const { writer, term, current, wanted } = copies;
  const to = (change: CopiesChange): CopiesStep => (changedCopies(copies, change) ? { step: 'change', change } : none);
  if (writer !== undefined && machines.hasStopped(writer)) return to({ type: 'end', term, equal: false });
  const holders = holdersOf(copies);
  const isAway = (name: string) => machines.awayMs(name) > 0;
  const living = current.filter((name) => !isAway(name));
  // A removed node may rejoin with its disk, and a node that has rejoined may have an empty one. So the replica of a removed node stays in
  // the record until another one has proved to hold the data: it is being written, or enough of them are in sync.
  const isReplaced = living.length >= wanted || (writer !== undefined && living.includes(writer));
  const gone = isReplaced ? holders.find((machine) => machines.isGone(machine)) : undefined;
  if (gone !== undefined) return to({ type: 'drop', machine: gone });
  // Nobody else would grow, save or delete the volume, nor bring other copies up to date.
  const [first] = living;
  if (writer === undefined && first !== undefined && first !== current[0]) return to({ type: 'lead', machine: first });
  if (volume.move) return { step: 'move', next: planMove(copies, volume.move, volume.isNeeded, at) };
  // A new replica would have no source.
  if (first === undefined) return none;
  const lasting = holders.filter((name) => machines.awayMs(name) < replaceAfterMs);
  if (lasting.length < wanted) {
    const place = placeFor(volume, holders, machines.places());
    return place === undefined ? { step: 'lack', has: lasting.length } : to({ type: 'place', machine: place, at });
  }
  const isSurplus = (name: string) => name !== writer && living.filter((other) => other !== name).length >= wanted;
  const surplus = byWorth(copies, isAway).find(isSurplus);
  if (surplus !== undefined) return to({ type: 'drop', machine: surplus });
  const waits = lasting.filter(isAway).map((name) => replaceAfterMs - machines.awayMs(name));
  return waits.length > 0 ? { step: 'wait', ms: Math.min(...waits) } : none;
}

/** Which copies to give up first: incomplete ones, then those that lack most, then those whose machine is away. */
function byWorth({ current, behind }: Copies, isAway: (name: string) => boolean): string[] {
  const late = Object.entries(behind).sort(
    ([, a], [, b]) => Number(b.mixed ?? false) - Number(a.mixed ?? false) || Date.parse(a.since) - Date.parse(b.since),
  );
  const others = current.toReversed();
  return [...late.map(([name]) => name), ...others.filter(isAway), ...others.filter((name) => !isAway(name))];
}

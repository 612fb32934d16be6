/**
 * How a volume of the class `local` goes to another machine. Its PersistentVolume tells the step, so that whoever dies is followed by one
 * who knows how to go on, and until the last step the volume is where it was. Pure.
 *
 * 1. `moveTarget` is set. The new machine copies the volume while pods use it, then writes `copied`.
 * 2. The leader evicts the pods, and no others start. The old machine writes `resting` when nothing can change the volume any more.
 * 3. The new machine copies the rest, compares both by checksums and writes `verified`.
 * 4. The leader gives the volume to the new machine, and pods start there. The old machine deletes its files.
 */
import type { PersistentVolume } from '../kind-types.ts';
import { type Copies, copiesOf } from './copies.ts';
import { localVolumeOf } from './local.ts';

/** The name of the machine that is to have the volume. */
export const moveTarget = 'kontiki.io/move-to';
export const moveStep = 'kontiki.io/move-step';
/** The annotation that tells whose copy of a mirrored volume is replaced. */
export const moveSource = 'kontiki.io/move-from';

export interface Move {
  from: string;
  to: string;
  step: 'copying' | 'copied' | 'resting' | 'verified';
}

/** Undefined when the volume stays where it is. For mirrored ones see `copiesMoveOf`. */
export function moveOf(volume: PersistentVolume): Move | undefined {
  if (copiesOf(volume)) return undefined;
  const { [moveTarget]: to, [moveStep]: step = 'copying' } = volume.metadata.annotations ?? {};
  const from = localVolumeOf(volume)?.node;
  return to && from !== undefined && to !== from ? { from, to, step: step as Move['step'] } : undefined;
}

/** A merge patch with these ends the move where it is. */
export const noMove = { [moveTarget]: null, [moveStep]: null, [moveSource]: null };

/** The move of a mirrored volume, which only the leader writes: `copying`, then `copied` when pods may start nowhere else. */
export interface CopiesMove {
  to: string;
  /** The machine that gives up its copy for it; undefined: none does. */
  from: string | undefined;
  isSwitching: boolean;
}

/** Undefined for volumes that do not move, and for those that are not mirrored. */
export function copiesMoveOf(volume: PersistentVolume): CopiesMove | undefined {
  const { [moveTarget]: to, [moveStep]: step, [moveSource]: from } = volume.metadata.annotations ?? {};
  return to && copiesOf(volume) ? { to, from, isSwitching: step === 'copied' } : undefined;
}

/** Where pods can use a mirrored volume: with its writer, or with any current copy while there is none. */
export function placesOf(volume: PersistentVolume, { writer, current }: Copies): readonly string[] {
  const move = copiesMoveOf(volume);
  if (move?.isSwitching && current.includes(move.to)) return (writer ?? move.to) === move.to ? [move.to] : [];
  return writer === undefined ? current : [writer];
}

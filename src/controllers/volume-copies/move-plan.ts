/**
 * Plans the move of a mirrored volume: the machine gets a copy if it has none, the pods go there, and the copy that they have left is given up if
 * it was replaced. Pure.
 */
import { type Copies, changedCopies, holdersOf } from '../../machinery/volumes/copies.ts';
import type { CopiesMove } from '../../machinery/volumes/moving.ts';

export type MoveStep =
  /** `from`: the copy to give up in the end. */
  | { step: 'record'; copies: Copies; from?: string }
  /** It is being copied, or its pods are about to come. */
  | { step: 'moving' }
  /** Pods start only there from now on. */
  | { step: 'switch' }
  | { step: 'evict'; from: string }
  | { step: 'arrived' };

/** `isNeeded`: a pod uses the volume or waits for it. */
export function planMove(copies: Copies, { to, from, isSwitching }: CopiesMove, isNeeded: boolean, at: string): MoveStep {
  const { writer, current, behind, wanted } = copies;
  const present = writer ?? current[0] ?? '';
  const placed = changedCopies(copies, { type: 'place', machine: to, at });
  if (placed) return { step: 'record', copies: placed, from: present };
  if (behind[to]) return { step: 'moving' };
  if (present === to) {
    const isReplaced = from !== undefined && from !== to && holdersOf(copies).length > wanted;
    const dropped = isReplaced && changedCopies(copies, { type: 'drop', machine: from });
    return dropped ? { step: 'record', copies: dropped } : { step: 'arrived' };
  }
  if (!isSwitching) return { step: 'switch' };
  if (writer !== undefined) return { step: 'evict', from: writer };
  const led = isNeeded ? undefined : changedCopies(copies, { type: 'lead', machine: to });
  return led ? { step: 'record', copies: led } : { step: 'moving' };
}

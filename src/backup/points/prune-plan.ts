/** Says what the pruning of recovery points reads or deletes next (docs/contributing/recovery-points.md). Pure. */
import { assert } from '../../lib/assert.ts';
import { type CheckedPoint, hasLoss } from './point.ts';

export interface PruneState {
  /** Newest first, with the faults that a listing shows. */
  points: readonly CheckedPoint[];
  /** The names that retention does not keep, oldest first. Invariant: the newest stored point is not among them. */
  old: readonly string[];
  /** The points whose state was read, and whose sizes were checked. By name. */
  sized: Map<string, CheckedPoint>;
  /** The points whose data was read too. */
  read: Map<string, CheckedPoint>;
  /** The expired points for which an earlier round has begun to read. */
  waiting?: readonly string[];
  /**
   * This round may read no more, so a point in `read` may still be damaged.
   * Invariant: then only points that have lost files are deleted.
   */
  isUnfinished: boolean;
}

export type PruneStep =
  | { type: 'checkSizes'; point: CheckedPoint }
  | { type: 'readData'; point: CheckedPoint; replaced: CheckedPoint[] }
  | { type: 'delete'; names: string[] };

/** If any point meets one of these, one that does stays. The weaker ones matter while no new point gets complete. */
const guarantees: ((point: CheckedPoint) => boolean)[] = [
  // A rebuilt point does not know what has vanished.
  ({ faults, rebuilt }) => faults.length === 0 && !rebuilt,
  ({ faults }) => faults.length === 0,
  (point) => !hasLoss(point),
  ({ faults }) => !faults.some(({ part }) => part === 'state'),
];

const guarantorsAmong = (points: readonly CheckedPoint[]): CheckedPoint[] =>
  points.filter((point) => guarantees.some((holds) => points.find(holds) === point));

export const pointsAsKnown = ({ points, sized, read }: PruneState): CheckedPoint[] =>
  points.map((point) => read.get(point.name) ?? sized.get(point.name) ?? point);

export function nextStep(state: PruneState): PruneStep {
  const { old, sized, read, waiting, isUnfinished } = state;
  const points = state.points.map((point) => sized.get(point.name) ?? point);
  const newest = guarantorsAmong(points);
  const unsized = newest.find(({ name }) => !sized.has(name));
  if (unsized) return { type: 'checkSizes', point: unsized };

  // Points that expire during the reading wait for the next one. Otherwise each new backup would restart it.
  const expiring = points.filter((point) => old.includes(point.name) && !newest.includes(point) && !hasLoss(point));
  const resumed = expiring.filter(({ name }) => waiting?.includes(name));
  const replaced = resumed.length === waiting?.length ? resumed : expiring;

  // The next newer point has the least data to read, so it goes first.
  const newer = replaced[0] ? points.slice(0, points.indexOf(replaced[0])).reverse() : [];
  const candidates = [...newer.filter((point) => !hasLoss(point)), ...replaced];
  const replacements = guarantorsAmong(candidates.map((point) => read.get(point.name) ?? point));
  const unread = replacements.find(({ name }) => !read.has(name));
  if (unread) return { type: 'readData', point: unread, replaced };

  const spared = [...newest, ...replacements, ...expiring.filter((point) => isUnfinished || !replaced.includes(point))];
  // While a target is being copied, all points lack files. The oldest may have stayed as the last complete one.
  const deletable = pointsAsKnown(state).every(hasLoss) ? old.slice(1) : old;
  return { type: 'delete', names: deletable.filter((name) => !spared.some((point) => point.name === name)) };
}

/** States the guarantees apart from the plan, so that a bug in it deletes nothing. */
export function assertDeletable(state: PruneState, name: string, deleted: readonly string[]): void {
  const points = pointsAsKnown(state);
  const point = points.find((each) => each.name === name);
  assert(point && state.old.includes(name), `${name} has not expired`);
  assert(hasLoss(point) || !state.isUnfinished, `the replacement of ${name} was read only in part`);

  const remaining = points.filter((other) => other !== point && !deleted.includes(other.name));
  const checked = remaining.filter((other) => state.read.has(other.name) || (hasLoss(point) && state.sized.has(other.name)));
  const isReplaced = remaining.length > 0 && guarantees.every((holds) => !holds(point) || checked.some(holds));
  assert(isReplaced, `no checked recovery point replaces ${name}`);
}

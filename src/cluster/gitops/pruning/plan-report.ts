/** Turns a plan into the report that an administrator sees and confirms. Pure. */

import type { PendingObject, PruneReport } from '../../../rpc/messages/gitops.ts';
import { nameOf } from '../applied-sources.ts';
import { hashOf } from '../saved-files.ts';
import type { Survey } from '../survey.ts';
import { type Action, type Decision, isAction, isEmpty } from './plan.ts';
import { holdsData, objectName } from './protection.ts';

/** Further objects of a cascade are only counted. */
const cascadeShownMax = 50;

export const waiting = (plan: readonly Decision[]): Action[] => plan.filter(isAction).filter(({ hold }) => hold);

/** The ID changes with the set of objects to delete, including cascades, and with a cluster restore. */
export function planId(plan: readonly Decision[], clusterId: string): string {
  const effects = waiting(plan).flatMap(({ action, live, cascade }) =>
    [live, ...cascade].map((one) => `${action} ${one.metadata.uid}`),
  );
  return effects.length === 0 ? '' : hashOf(Buffer.from([clusterId, ...effects.sort()].join('\n')));
}

/** `rest` has the decisions that are left after pruning. */
export function reportOf(
  rest: readonly Decision[],
  { sources, clusterId }: Survey,
  state: Pick<PruneReport, 'blockers' | 'failures' | 'isSettling'>,
): PruneReport {
  const emptySources = sources.filter(isEmpty).map(({ id }) => id);
  return { id: planId(rest, clusterId), ...state, emptySources, pending: pendingIn(rest) };
}

function pendingIn(plan: readonly Decision[]): PendingObject[] {
  return plan.flatMap((decision): PendingObject[] => {
    const about = { source: decision.source.id, object: nameOf(decision.object) };
    if (decision.action === 'stay') {
      const { why, needed } = decision;
      return [{ ...about, action: 'stay', reason: why, ...(needed && { needed }) }];
    }
    if (!isAction(decision)) return [];
    if (!decision.hold) return [{ ...about, action: 'stay', reason: 'refused' }];
    const { action, hold, cascade } = decision;
    const objects = cascade
      .toSorted((a, b) => Number(holdsData(b)) - Number(holdsData(a)))
      .slice(0, cascadeShownMax)
      .map((one) => nameOf(objectName(one)));
    return [{ ...about, action, reason: hold, ...(cascade.length > 0 && { cascade: { objects, count: cascade.length } }) }];
  });
}

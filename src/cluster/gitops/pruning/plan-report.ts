/** Turns a plan into the report that an administrator sees and confirms. Pure. */

import type { PendingObject, PruneReport } from '../../../rpc/messages/gitops.ts';
import { nameOf } from '../applied-sources.ts';
import { holdsData, objectName } from '../protection.ts';
import { hashOf } from '../saved-files.ts';
import type { Survey } from '../survey.ts';
import { type Action, type Decision, isAction, isEmpty } from './plan.ts';
import type { Gate } from './settling.ts';

/** Further objects of a cascade are only counted. */
const cascadeShownMax = 50;

export const waiting = (plan: readonly Decision[]): Action[] => plan.filter(isAction).filter(({ hold }) => hold);

const effectsOf = ({ action, live, cascade }: Action) => [live, ...cascade].map((one) => `${action} ${one.metadata.uid}`);

/** The ID changes with the set of objects to delete, including cascades, and with a cluster restore. */
export function planId(plan: readonly Decision[], clusterId: string): string {
  const effects = waiting(plan).flatMap(effectsOf).sort();
  return effects.length === 0 ? '' : hashOf([clusterId, ...effects].join('\n'));
}

/** `rest` has the decisions that are left after pruning. */
export function reportOf(rest: readonly Decision[], survey: Survey, gate: Gate, failures: string[]): PruneReport {
  const emptySources = survey.sources.filter(isEmpty).map(({ id }) => id);
  return { id: planId(rest, survey.clusterId), ...gate, failures, emptySources, pending: rest.flatMap(pendingOf) };
}

function pendingOf(decision: Decision): PendingObject[] {
  const about = { source: decision.source.id, object: nameOf(decision.object) };
  if (decision.action === 'stay') return [{ ...about, action: 'stay', reason: decision.why, needed: decision.needed }];
  if (!isAction(decision)) return [];
  const { action, hold, cascade } = decision;
  if (!hold) return [{ ...about, action: 'stay', reason: 'refused' }];
  const dataFirst = cascade.toSorted((a, b) => Number(holdsData(b)) - Number(holdsData(a)));
  const objects = dataFirst.slice(0, cascadeShownMax).map((one) => nameOf(objectName(one)));
  return [{ ...about, action, reason: hold, ...(cascade.length > 0 && { cascade: { objects, count: cascade.length } }) }];
}

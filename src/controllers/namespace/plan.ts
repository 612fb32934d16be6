/** Describes what is left of a namespace in deletion, as conditions. Pure. */

import type { KubeObject, Namespace } from '../../machinery/kinds/types.ts';
import { withCondition } from '../../machinery/objects/conditions.ts';
import { timeMs } from '../pod-state.ts';

type Conditions = NonNullable<NonNullable<Namespace['status']>['conditions']>;
type Cause = [reason: string, message: string];

export const finalizer = 'kubernetes';

export interface Remaining {
  /** `pods`, `deployments.apps`. */
  resource: string;
  /** 0 when they could not be listed. */
  count: number;
  finalizers: readonly string[];
  /** Why objects could not be listed or deleted. */
  refused: string | undefined;
}

/** True while the namespace is being deleted and has this controller's finalizer. */
export function isFinalizing(namespace: Namespace): boolean {
  return namespace.metadata.deletionTimestamp !== undefined && (namespace.spec?.finalizers ?? []).includes(finalizer);
}

export function planConditions(namespace: Namespace, remaining: readonly Remaining[], nowMs: number): Conditions {
  const content = remaining.flatMap(({ resource, count }) => (count > 0 ? `${resource} has ${count} resource instances` : []));
  const held = remaining.flatMap(({ finalizers }) => finalizers);
  const holders = [...new Set(held)]
    .sort()
    .map((name) => `${name} in ${held.filter((each) => each === name).length} resource instances`);
  const refusals = remaining.flatMap(({ refused }) => (refused === undefined ? [] : [refused])).sort();
  let conditions = namespace.status?.conditions ?? [];
  function set(type: string, holds: boolean, yes: Cause, no: Cause): void {
    const [reason, message] = holds ? yes : no;
    // What remains changes, and with it the message.
    conditions = withCondition(conditions, { type, status: holds ? 'True' : 'False', reason, message }, nowMs, { always: true });
  }
  set(
    'NamespaceDeletionContentFailure',
    refusals.length > 0,
    ['ContentDeletionFailed', `Failed to delete all resource types, ${refusals.length} remaining: ${refusals.join(', ')}`],
    ['ContentDeleted', 'All content successfully deleted, may be waiting on finalization'],
  );
  set(
    'NamespaceContentRemaining',
    content.length > 0,
    ['SomeResourcesRemain', `Some resources are remaining: ${content.sort().join(', ')}`],
    ['ContentRemoved', 'All content successfully removed'],
  );
  set(
    'NamespaceFinalizersRemaining',
    holders.length > 0,
    ['SomeFinalizersRemain', `Some content in the namespace has finalizers remaining: ${holders.join(', ')}`],
    ['ContentHasNoFinalizers', 'All content-preserving finalizers finished'],
  );
  return conditions;
}

/** Milliseconds until the next check: short at first, 5 s when pods take long to stop. */
export function recheckMs({ metadata }: KubeObject, nowMs: number): number {
  const sinceMs = nowMs - (timeMs(metadata.deletionTimestamp) ?? nowMs);
  return Math.min(5_000, Math.max(100, sinceMs / 4));
}

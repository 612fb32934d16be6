/** Describes what is left of a namespace in deletion, as conditions. Pure. */
import { withCondition } from '../../machinery/conditions.ts';
import type { Namespace } from '../../machinery/types.ts';
import { timeMs } from '../pod-state.ts';

type Conditions = NonNullable<NonNullable<Namespace['status']>['conditions']>;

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
  // What remains changes, and with it the message.
  const always = { always: true };
  const content = remaining.flatMap(({ resource, count }) => (count > 0 ? `${resource} has ${count} resource instances` : []));
  const held = remaining.flatMap(({ finalizers }) => finalizers);
  const holders = [...new Set(held)]
    .sort()
    .map((name) => `${name} in ${held.filter((each) => each === name).length} resource instances`);
  const refusals = remaining.flatMap(({ refused }) => (refused === undefined ? [] : [refused])).sort();
  const failure =
    refusals.length > 0
      ? {
          status: 'True',
          reason: 'ContentDeletionFailed',
          message: `Failed to delete all resource types, ${refusals.length} remaining: ${refusals.join(', ')}`,
        }
      : {
          status: 'False',
          reason: 'ContentDeleted',
          message: 'All content successfully deleted, may be waiting on finalization',
        };
  const conditions = withCondition(
    withCondition(
      namespace.status?.conditions as Conditions | undefined,
      { type: 'NamespaceDeletionContentFailure', ...failure },
      nowMs,
      always,
    ),
    {
      type: 'NamespaceContentRemaining',
      status: content.length > 0 ? 'True' : 'False',
      reason: content.length > 0 ? 'SomeResourcesRemain' : 'ContentRemoved',
      message:
        content.length > 0 ? `Some resources are remaining: ${content.sort().join(', ')}` : 'All content successfully removed',
    },
    nowMs,
    always,
  );
  return withCondition(
    conditions,
    {
      type: 'NamespaceFinalizersRemaining',
      status: holders.length > 0 ? 'True' : 'False',
      reason: holders.length > 0 ? 'SomeFinalizersRemain' : 'ContentHasNoFinalizers',
      message:
        holders.length > 0
          ? `Some content in the namespace has finalizers remaining: ${holders.join(', ')}`
          : 'All content-preserving finalizers finished',
    },
    nowMs,
    always,
  );
}

/** Milliseconds until the next check: short at first, 5 s when pods take long to stop. */
export function recheckMs(namespace: Namespace, nowMs: number): number {
  const sinceMs = nowMs - (timeMs(namespace.metadata.deletionTimestamp) ?? nowMs);
  return Math.min(5_000, Math.max(100, sinceMs / 4));
}

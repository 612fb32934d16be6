/**
 * Evicts a pod: a deletion that its PodDisruptionBudget must allow. The budget's remaining disruptions are decremented in the transaction
 * of the deletion, so concurrent evictions cannot exceed it. Its controller computes them anew.
 */

import type { Decision } from '../../machinery/diagnosis/decisions.ts';
import type { PersistentVolume, PersistentVolumeClaim, PodDisruptionBudget } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, Pod, PodCondition } from '../../machinery/kinds/types.ts';
import { labelSelectorMatches } from '../../machinery/objects/selectors.ts';
import { disruptionCondition, disruptionConditions, isExemptFromBudget } from '../../machinery/pods/disruption-budget.ts';
import { pods } from '../../machinery/resources/resources.ts';
import { badRequest, failure, forbidden, type StatusError } from '../../machinery/values/status.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { claimKeysOf } from '../../machinery/volumes/pod-claims.ts';
import { isSharedOnOneNode } from '../../machinery/volumes/shared.ts';
import type { StoreReader, StoreRecord } from '../../store/types.ts';
import { admissionRequest } from '../admission/request.ts';
import { storedObject } from '../objects/lookups.ts';
import { encodeObject, objectOf, parseValue } from '../objects/stored-objects.ts';
import { bodyOf } from '../requests/object-input.ts';
import { success } from '../requests/outcome.ts';
import type { Charge } from '../requests/shared-writes.ts';
import type { DeletionOptions, NamedTarget, Outcome, WriteOptions } from '../requests/types.ts';
import { deleteObject } from '../writes/delete.ts';
import type { WriteContext } from '../writes/write-loop.ts';
import { budgetCause, evictionOf, refusalOf } from './eviction-record.ts';
import { guardLastReplica } from './replica-guard.ts';

/** The most evictions that the budget's controller has not yet seen complete. Further ones get 403. */
const disruptedMax = 2_000;
const unseenRetrySeconds = 10;
const refusal = "Cannot evict pod as it would violate the pod's disruption budget.";

/** Deletes the pod with the options in the Eviction. StatusError 429 when its budget or a last replica does not allow that now. */
export async function evictPod(
  context: WriteContext,
  target: NamedTarget,
  body: unknown,
  options: WriteOptions,
): Promise<Outcome> {
  const eviction = bodyOf(body, 'Eviction') as KubeObject & { deleteOptions?: DeletionOptions & { dryRun?: unknown } };
  const name = eviction.metadata?.name;
  if (name && name !== target.name) throw badRequest('name in URL does not match name in Eviction object');
  const { dryRun, ...deletion } = eviction.deleteOptions ?? {};
  await context.admission.admit(admissionRequest({ operation: 'CREATE', target, object: eviction, options }), context);
  const requested = Array.isArray(dryRun) && dryRun.includes('All');
  let node: string | undefined;
  const begin = (pod: Pod) => {
    guardLastReplica(context.store, target.user, pod);
    const charges = chargesOf(context, pod);
    node = pod.spec?.nodeName;
    markEvicted(pod, timestamp(context.clock.wallMs()));
    return charges;
  };
  const isTrial = options.dryRun || requested;
  const recordDecision = (decision: Decision | undefined) => {
    const metadata = { namespace: target.namespace ?? '', name: target.name };
    if (decision && !isTrial) context.record?.(pods, { metadata }, decision);
  };
  try {
    await deleteObject(context, { ...target, subresource: undefined }, { ...deletion, dryRun: isTrial }, begin);
  } catch (error) {
    recordDecision(refusalOf(error));
    throw error;
  }
  recordDecision(evictionOf(context.store, target.user, node));
  return success(target.resolved, target.name, { code: 201 });
}

/** The condition is set in the write that deletes the pod, so observers learn the reason. */
function markEvicted(pod: Pod, now: string): void {
  const type = 'DisruptionTarget';
  const condition: PodCondition = {
    type,
    status: 'True',
    reason: 'EvictionByEvictionAPI',
    message: 'Eviction API: evicting',
    lastTransitionTime: now,
  };
  pod.status ??= {};
  pod.status.conditions = [...(pod.status.conditions ?? []).filter((each) => each.type !== type), condition];
}

/** The changes to budgets; none if the pod does not count as healthy. */
function chargesOf({ store, clock }: WriteContext, pod: Pod): Charge[] {
  const { metadata, status } = pod;
  if (['Pending', 'Succeeded', 'Failed'].includes(status?.phase ?? '')) return [];
  const { records } = store.list(`/registry/policy/poddisruptionbudgets/${metadata.namespace}/`);
  const budgetOf = (record: StoreRecord) => objectOf(record) as PodDisruptionBudget;
  const [record, ...others] = records.filter((each) => labelSelectorMatches(budgetOf(each).spec?.selector, metadata.labels));
  if (!record) return [];
  if (others.length > 0) {
    const why = 'This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.';
    throw failure(500, 'InternalError', why);
  }
  if (isExemptFromBudget(budgetOf(record), pod)) return [];
  const take = (budget: PodDisruptionBudget) =>
    counted(budget, metadata.name, timestamp(clock.wallMs()), sharedVolumeHint(store, pod));
  // An exhausted budget is reported before anything is written, and a dry run writes nothing.
  take(budgetOf(record));
  return [
    {
      key: record.key,
      isPerUser: true,
      apply: (at, value) => encodeObject(take(parseValue(value, at.modRevision) as PodDisruptionBudget)),
    },
  ];
}

/** The budget after one more eviction. StatusError 429 or 403 when it does not allow one. */
function counted(budget: PodDisruptionBudget, pod: string, now: string, hint: string): PodDisruptionBudget {
  const { metadata, status } = budget;
  const { disruptionsAllowed = 0, disruptedPods = {} } = status ?? {};
  if ((status?.observedGeneration ?? 0) < (metadata.generation ?? 0)) {
    throw refused(`The disruption budget ${metadata.name} is still being processed by the server.`, {
      retryAfterSeconds: unseenRetrySeconds,
    });
  }
  if (Object.keys(disruptedPods).length > disruptedMax) {
    const why = 'DisruptedPods map too big - too many evictions not confirmed by PDB controller';
    const error = forbidden({ group: 'policy', resource: 'poddisruptionbudget' }, metadata.name, why);
    const message = `The disruption budget ${metadata.name} does not allow evicting pods currently: too many pending evictions not confirmed by PDB controller`;
    error.status.details = { ...error.status.details, causes: [{ reason: budgetCause, message }] };
    throw error;
  }
  if (disruptionsAllowed <= 0) throw refused(whyNot(budget), { hint });
  const left = disruptionsAllowed - 1;
  return {
    ...budget,
    status: {
      ...status,
      disruptionsAllowed: left,
      disruptedPods: { ...disruptedPods, [pod]: now },
      ...(left === 0 && { conditions: disruptionConditions(budget, left, now) }),
    } as PodDisruptionBudget['status'],
  };
}

function whyNot(budget: PodDisruptionBudget): string {
  const what = `The disruption budget ${budget.metadata.name}`;
  const { currentHealthy = 0, desiredHealthy = 0 } = budget.status ?? {};
  const { reason, message } = disruptionCondition(budget) ?? {};
  if (reason === 'SyncFailed') return `${what} does not allow evicting pods currently because it failed sync: ${message}`;
  if (currentHealthy > desiredHealthy) return `${what} does not allow evicting pods currently`;
  return `${what} needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`;
}

/** Waiting does not help such a pod's budget, since no replacement starts on another node before the last pod has left. */
function sharedVolumeHint(store: StoreReader, pod: Pod): string {
  const shared = claimKeysOf(pod).find((key) => {
    const name = storedObject<PersistentVolumeClaim>(store, 'core/persistentvolumeclaims', key)?.spec?.volumeName;
    const volume = name && storedObject<PersistentVolume>(store, 'core/persistentvolumes', name);
    return volume && isSharedOnOneNode(volume);
  });
  if (!shared) return '';

  return ` The pods of PVC ${shared} can only leave their node together. To accept that downtime, delete them with kubectl delete pod.`;
}

function refused(message: string, { hint = '', retryAfterSeconds }: { hint?: string; retryAfterSeconds?: number }): StatusError {
  const causes = [{ reason: budgetCause, message }];
  return failure(429, 'TooManyRequests', refusal + hint, { causes, ...(retryAfterSeconds && { retryAfterSeconds }) });
}

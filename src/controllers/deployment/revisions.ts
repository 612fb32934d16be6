/** Revisions of a Deployment: numbers in annotations, by which `kubectl rollout history` and `undo` find templates. Pure. */
import type { Deployment, ReplicaSet } from '../../machinery/kinds/types.ts';
import { authorAnnotation, fallbackAnnotation } from '../../machinery/workloads/compose-release.ts';
import { seenAnnotation } from '../restart-on-change/plan.ts';
import type { Limits } from './limits.ts';

export const revisionAnnotation = 'deployment.kubernetes.io/revision';
const historyAnnotation = 'deployment.kubernetes.io/revision-history';
const desiredAnnotation = 'deployment.kubernetes.io/desired-replicas';
const maxAnnotation = 'deployment.kubernetes.io/max-replicas';
const historyLengthMax = 2_000;

/** Annotations of a single object, which are not copied to ReplicaSets. */
const notCopied = new Set([
  'kubectl.kubernetes.io/last-applied-configuration',
  revisionAnnotation,
  historyAnnotation,
  desiredAnnotation,
  maxAnnotation,
  'deprecated.deployment.rollback.to',
  // `kubectl rollout undo` copies a ReplicaSet's annotations back, and an old one of these would replace the pods again.
  seenAnnotation,
  fallbackAnnotation,
  authorAnnotation,
]);

/** A signed 64-bit number, as in Kubernetes; 0 when missing or invalid. */
export function revisionOf(object: { metadata: { annotations?: Record<string, string> } }): bigint {
  const text = object.metadata.annotations?.[revisionAnnotation] ?? '';
  if (!/^[+-]?\d{1,19}$/.test(text)) return 0n;
  const revision = BigInt(text.replace('+', ''));
  return BigInt.asIntN(64, revision) === revision ? revision : 0n;
}

export const desiredReplicasOf = (replicaSet: ReplicaSet) => annotationNumber(replicaSet, desiredAnnotation);
export const maxReplicasOf = (replicaSet: ReplicaSet) => annotationNumber(replicaSet, maxAnnotation);

function annotationNumber(replicaSet: ReplicaSet, name: string): number | undefined {
  const text = replicaSet.metadata.annotations?.[name];
  const number = text === undefined ? Number.NaN : Number.parseInt(text, 10);
  return Number.isNaN(number) ? undefined : number;
}

/** Records the total at this size, for proportional scaling. */
export function sizeAnnotations({ replicas, surge }: Limits): Record<string, string> {
  return { [desiredAnnotation]: String(replicas), [maxAnnotation]: String(replicas + surge) };
}

/** One more than the highest among the old ReplicaSets. */
export function nextRevision(olds: readonly ReplicaSet[]): bigint {
  let highest = 0n;
  for (const revision of olds.map(revisionOf)) if (revision > highest) highest = revision;
  return highest + 1n;
}

/**
 * Annotations for the current ReplicaSet: the Deployment's (including change-cause), the revision if it increases, and earlier
 * revisions.
 */
export function currentAnnotations(
  deployment: Deployment,
  revision: bigint,
  existing: Record<string, string> | undefined,
): Record<string, string> {
  const annotations = { ...existing };
  for (const [name, value] of Object.entries(deployment.metadata.annotations ?? {})) {
    if (!notCopied.has(name)) annotations[name] = value;
  }
  const before = annotations[revisionAnnotation];
  if (before !== undefined && revisionOf({ metadata: { annotations } }) >= revision) return annotations;
  annotations[revisionAnnotation] = String(revision);
  if (before === undefined) return annotations;
  const history = [...(annotations[historyAnnotation]?.split(',') ?? []), before];
  while (history.join().length > historyLengthMax) history.shift();
  annotations[historyAnnotation] = history.join();
  return annotations;
}

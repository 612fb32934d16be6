/** Matches tolerations with taints, by the Kubernetes documentation "Taints and Tolerations". Pure. */
import type { Pod, Taint, Toleration } from '../types.ts';

type TaintLike = Pick<Taint, 'key' | 'effect' | 'value'>;

/** An empty effect matches all effects, an empty key with Exists all keys. */
export function tolerates(toleration: Toleration, taint: TaintLike): boolean {
  if (toleration.effect && toleration.effect !== taint.effect) return false;
  if (toleration.key && toleration.key !== taint.key) return false;
  if (toleration.operator === 'Exists') return true;
  return Boolean(toleration.key) && (toleration.value ?? '') === (taint.value ?? '');
}

export function toleratesAll(tolerations: readonly Toleration[] | undefined, taint: TaintLike): boolean {
  return tolerations?.some((toleration) => tolerates(toleration, taint)) ?? false;
}

/** How long a pod with these tolerations stays on a machine with the taint: Infinity for good, undefined not at all. */
export function toleratedSeconds(tolerations: readonly Toleration[] | undefined, taint: TaintLike): number | undefined {
  const matching = tolerations?.filter((toleration) => tolerates(toleration, taint)) ?? [];
  if (matching.length === 0) return undefined;
  const seconds = matching.flatMap(({ tolerationSeconds }) =>
    tolerationSeconds === undefined ? [] : [Number(tolerationSeconds)],
  );
  return Math.max(0, Math.min(...seconds));
}

/** That of a machine which does not answer. */
export const unreachableTaint = { key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' } as const;

/** How long a pod stays on a machine that is not ready or unreachable, as Kubernetes' DefaultTolerationSeconds has it. */
const defaultSeconds = 300;
/**
 * A pod that a copy can replace leaves an unreachable machine far sooner, since the failure detector has already waited. The rest covers a
 * daemon that restarts after a crash.
 */
const replaceableSeconds = 2;
/** Controllers that are known to create a new pod for a deleted one. Others, such as a Tekton TaskRun, count it as failed. */
const replacingKinds = ['ReplicaSet', 'ReplicationController', 'StatefulSet', 'DaemonSet'];

/**
 * Adds the default tolerations in place, unless the pod tolerates these taints itself. While only the daemon of its machine is away, a pod
 * runs on. So a Job's pod stays as long as in Kubernetes: to leave counts as its failure, and a second one would do the work twice. A pod of
 * nobody or of an operator stays too, because none may follow.
 */
export function addDefaultTolerations({ metadata, spec }: Pod): void {
  const owner = metadata.ownerReferences?.find(({ controller }) => controller);
  const isReplaceable = replacingKinds.includes(owner?.kind ?? '');
  const seconds = {
    'node.kubernetes.io/not-ready': defaultSeconds,
    [unreachableTaint.key]: isReplaceable ? replaceableSeconds : defaultSeconds,
  };
  for (const [key, tolerationSeconds] of Object.entries(seconds)) {
    const taint = { key, effect: 'NoExecute' };
    if (!spec || toleratesAll(spec.tolerations, taint)) continue;
    spec.tolerations = [...(spec.tolerations ?? []), { ...taint, operator: 'Exists', tolerationSeconds }];
  }
}

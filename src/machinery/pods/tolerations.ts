/** Matches tolerations with taints, by the Kubernetes documentation "Taints and Tolerations". Pure. */
import type { Pod, Taint, Toleration } from '../kinds/types.ts';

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

/** How long a pod with these tolerations stays on a node with the taint. Infinity: forever. Undefined: not at all. */
export function toleratedSeconds(tolerations: readonly Toleration[] | undefined, taint: TaintLike): number | undefined {
  const matching = tolerations?.filter((toleration) => tolerates(toleration, taint)) ?? [];
  if (matching.length === 0) return undefined;
  const seconds = matching.flatMap(({ tolerationSeconds }) =>
    tolerationSeconds === undefined ? [] : [Number(tolerationSeconds)],
  );
  return Math.max(0, Math.min(...seconds));
}

export const unreachableTaint = { key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' } as const;

/** Kubernetes finds a node unreachable 40 to 50 s after a partition. This is about that much later than Kontiki. */
export const kubernetesLagMs = 45_000;

/** How long a pod stays on a NotReady or unreachable node, as in Kubernetes' DefaultTolerationSeconds. */
const defaultSeconds = 300;
/**
 * A replaceable pod leaves an unreachable node far sooner, since the failure detector has already waited. The remaining time
 * covers a daemon restart after a crash.
 */
const replaceableSeconds = 2;
/** Controllers that are known to create a new pod for a deleted one. Others, such as a Tekton TaskRun, count it as failed. */
const replacingKinds = ['ReplicaSet', 'ReplicationController', 'StatefulSet', 'DaemonSet'];

const isReplaceable = ({ ownerReferences }: Pod['metadata']) =>
  replacingKinds.includes(ownerReferences?.find(({ controller }) => controller)?.kind ?? '');

/** Whether the pod has the short default toleration, whose only purpose is a fast failover. */
export const hasFailoverToleration = ({ metadata, spec }: Pod): boolean =>
  isReplaceable(metadata) && toleratedSeconds(spec?.tolerations, unreachableTaint) === replaceableSeconds;

/** How long Kubernetes would leave the pod on an unreachable node. Infinity: forever. */
export const secondsInKubernetes = (pod: Pod): number =>
  hasFailoverToleration(pod) ? defaultSeconds : (toleratedSeconds(pod.spec?.tolerations, unreachableTaint) ?? 0);

/**
 * Adds the default tolerations in place, unless the pod already tolerates these taints. A pod keeps running while only its node's
 * daemon is down. So a Job's pod stays as long as in Kubernetes: eviction counts as a failure, and a second pod would repeat the
 * work. Unowned and operator-owned pods stay too, because they may not be replaced.
 */
export function addDefaultTolerations({ metadata, spec }: Pod): void {
  const seconds = {
    'node.kubernetes.io/not-ready': defaultSeconds,
    [unreachableTaint.key]: isReplaceable(metadata) ? replaceableSeconds : defaultSeconds,
  };
  for (const [key, tolerationSeconds] of Object.entries(seconds)) {
    const taint = { key, effect: 'NoExecute' };
    if (!spec || toleratesAll(spec.tolerations, taint)) continue;
    spec.tolerations = [...(spec.tolerations ?? []), { ...taint, operator: 'Exists', tolerationSeconds }];
  }
}

/** The differences from Kubernetes 1.34 that the test accepts. */

import { isFinished } from '../../../src/controllers/pod-state.ts';
import type { Json } from '../differential/servers.ts';
import { zone } from './stories/objects.ts';
import { type Difference, isEmpty } from './view.ts';

export interface Context {
  /** Kontiki's. */
  objects: Json[];
  steps: readonly string[];
}

interface Exception {
  /** Its row in docs/reference/kubernetes.md. */
  row: string;
  /** What both systems leave to timing. Only a comparison notices that, so the manual has no such row. */
  timing?: string;
}

/** Lines that differ without changing what happens next. They are left out, and the comparison goes on. */
interface KnownLines extends Exception {
  kontiki?: RegExp;
  kubernetes?: RegExp;
  onlyIf?: (context: Context) => boolean;
}

/** A different decision, after which the clusters cannot be compared any more. All differing lines of a side must match its pattern. */
interface Divergence extends Exception {
  kontiki: RegExp;
  kubernetes: RegExp;
  onlyIf: (context: Context, difference: Difference) => boolean;
}

const all = ({ objects }: Context, kind: string) => objects.filter((each) => each.kind === kind);
const one = (context: Context, kind: string) => all(context, kind)[0];
const versionOf = (workload: Json): string => workload.spec.template.metadata.labels.version;
const isOrdered = (set: Json) => set.spec.podManagementPolicy !== 'Parallel';
const isRolling = (workload: Json) => workload?.spec.updateStrategy.type === 'RollingUpdate';
const withoutOwners = (lines: string[]) => lines.map((line) => line.replace(/ of-\w+/g, '')).join();
const sides = ['kontiki', 'kubernetes'] as const;

/** The story tells this, not the controller's own record. */
const wasReady = ({ steps }: Context, version: string) =>
  steps.some((step) => new RegExp(`(^|: )ready .* ${version} `).test(step));

/** Kubernetes does not notice these changes by itself. The test touches the objects, and then compares them. */
export const resynced = {
  row: 'status of a DaemonSet or PodDisruptionBudget, and endpoints, after a change of another object',
  kinds: ['DaemonSet', 'PodDisruptionBudget', 'Service'],
};

const knownLines: KnownLines[] = [
  { row: 'conditions `Unused` of a PVC and `ScaledToZero` of an autoscaler', kontiki: / (Unused|ScaledToZero)=/ },
  { row: "pod that has none of a Service's named target ports", kubernetes: /^EndpointSlice of-Service portless/ },
  {
    row: '`startTime` of a suspended Job',
    kubernetes: /^Job web startTime=set$/,
    onlyIf: (context) => one(context, 'Job')?.spec.suspend,
  },
  {
    row: '`currentRevision` of a StatefulSet with `OnDelete`',
    ...onBothSides(/^StatefulSet web (rolledOut|currentReplicas)=/),
    onlyIf: (context) => one(context, 'StatefulSet')?.spec.updateStrategy.type === 'OnDelete',
  },
  {
    row: 'revisions of a StatefulSet that is deleted in the foreground',
    ...onBothSides(/^(ControllerRevision |StatefulSet web (rolledOut|currentReplicas)=)/),
    onlyIf: (context) => one(context, 'StatefulSet')?.metadata.deletionTimestamp !== undefined,
  },
  {
    row: 'reason of `Progressing` while `Recreate` waits for the old pods',
    timing: 'it is NewReplicaSetAvailable or ReplicaSetUpdated',
    ...onBothSides(/^Deployment web Progressing=True\/(NewReplicaSetAvailable|ReplicaSetUpdated)$/),
    onlyIf: (context) =>
      one(context, 'Deployment')?.spec.strategy.type === 'Recreate' &&
      all(context, 'ReplicaSet').every(({ spec }) => spec.replicas === 0),
  },
  {
    row: 'reason of `Progressing` once a new ReplicaSet has a pod',
    timing: 'it becomes ReplicaSetUpdated, but Kubernetes can keep NewReplicaSetCreated on a busy host',
    kontiki: /^Deployment web Progressing=True\/ReplicaSetUpdated$/,
    kubernetes: /^Deployment web Progressing=True\/NewReplicaSetCreated$/,
    onlyIf: (context) => one(context, 'Deployment')?.status.updatedReplicas > 0,
  },
  {
    row: '`currentHealthy` of a PodDisruptionBudget with the reason `SyncFailed`',
    timing: 'it keeps its last count, and no disruption is allowed',
    ...onBothSides(/^PodDisruptionBudget web currentHealthy=/),
    onlyIf: (context) => one(context, 'PodDisruptionBudget')?.status.conditions?.[0]?.reason === 'SyncFailed',
  },
];

const divergences: Divergence[] = [
  {
    row: 'StatefulSet rollout that is stuck on a broken pod',
    kontiki: /^(Pod web-\d v\d (Pending|Unready) Terminating |deleted web-\d v\d$)/,
    kubernetes: /^Pod web-\d v\d (Pending|Unready) of-/,
    onlyIf: (context, { kontiki }) => {
      const set = one(context, 'StatefulSet');
      return isRolling(set) && kontiki.every((line) => !line.includes(` ${versionOf(set)} `));
    },
  },
  {
    row: 'StatefulSet or DaemonSet template that has never been available',
    kontiki: /^Pod web.* (Pending|Unready) of-/,
    kubernetes: /^(Pod web.* (Pending|Unready) |deleted web)/,
    onlyIf: (context, { kontiki }) => {
      const workload = one(context, 'StatefulSet') ?? one(context, 'DaemonSet');
      if (!isRolling(workload) || kontiki.length === 0) return false;
      return !wasReady(context, versionOf(workload)) && kontiki.every((line) => !line.includes(` ${versionOf(workload)} `));
    },
  },
  {
    row: 'deleted pod of a StatefulSet without `rollingUpdate`',
    ...onBothSides(/^Pod web-\d v\d Pending of-StatefulSet$/),
    onlyIf: (context, { kontiki, kubernetes }) => {
      const set = one(context, 'StatefulSet');
      return isRolling(set) && !set.spec.updateStrategy.rollingUpdate && kontiki.length === kubernetes.length;
    },
  },
  {
    row: "owner of a StatefulSet's PVC with `whenScaled: Delete`, while an earlier pod is not ready",
    ...onBothSides(/^PersistentVolumeClaim data-web-/),
    onlyIf: (context, { kontiki, kubernetes }) => {
      const set = one(context, 'StatefulSet');
      const deletes = set?.spec.persistentVolumeClaimRetentionPolicy.whenScaled === 'Delete';
      return deletes && isOrdered(set) && withoutOwners(kontiki) === withoutOwners(kubernetes);
    },
  },
  {
    row: "missing PVC of a StatefulSet's pending pod, while an earlier pod is not ready",
    kontiki: /^PersistentVolumeClaim data-web-[1-9] Pending/,
    kubernetes: /^$/,
    onlyIf: (context) => {
      const set = one(context, 'StatefulSet');
      return set && isOrdered(set) && all(context, 'Pod').some(({ status }) => status.phase === 'Pending');
    },
  },
  {
    row: 'outdated daemon pod on a node with an untolerated `NoSchedule` taint',
    // That pod uses up Kubernetes' `maxUnavailable`, so Kontiki may update another one instead.
    ...onBothSides(/^(Pod|deleted) web \S+-n\d v\d/),
    onlyIf: (context, { kubernetes }) => {
      const tainted = all(context, 'Node').filter(({ spec }) => spec.taints?.length > 0);
      const deleted = kubernetes.filter((line) => line.includes(' Terminating '));
      return deleted.some((line) => tainted.some(({ metadata }) => line.includes(metadata.name)));
    },
  },
  {
    row: 'terminating daemon pod on a node with an untolerated `NoSchedule` taint',
    kontiki: /^(Pod web \S+-n\d v\d Ready Terminating |deleted web \S+-n\d v\d$)/,
    kubernetes: /^Pod web \S+-n\d v\d Ready of-DaemonSet$/,
    onlyIf: (context, { kontiki }) => {
      const tainted = all(context, 'Node').filter(({ spec }) => spec.taints?.length > 0);
      const terminating = all(context, 'Pod').filter(({ metadata }) => metadata.deletionTimestamp);
      return tainted.some(({ metadata: { name } }) => {
        return terminating.some(({ spec }) => spec.nodeName === name) && !kontiki.some((line) => line.includes(name));
      });
    },
  },
  {
    row: 'finished pod of an ordered StatefulSet that is scaled down',
    kontiki: /^PersistentVolume \S+ Released/,
    kubernetes: /^(Pod web-\d v\d Failed of-|PersistentVolume)/,
    onlyIf: (context, { kubernetes }) => {
      const set = one(context, 'StatefulSet');
      const end = set && set.spec.replicas + (set.spec.ordinals?.start ?? 0);
      return set && isOrdered(set) && kubernetes.some((line) => Number(/^Pod web-(\d)/.exec(line)?.[1]) >= end);
    },
  },
  {
    row: 'Deployment that is scaled down during a rollout',
    ...onBothSides(/^(Pod web|deleted web|ReplicaSet) /),
    onlyIf: (context, { kontiki, kubernetes }) => {
      const lost = (lines: string[]) => lines.filter((line) => line.includes(' Ready Terminating ')).length;
      return /patch Deployment .*"replicas"/.test(context.steps.at(-1) ?? '') && lost(kontiki) < lost(kubernetes);
    },
  },
  {
    row: 'dependent without `blockOwnerDeletion`, whose owner is deleted in the foreground but has another finalizer',
    timing: 'it is collected at once, or when the owner is gone',
    ...onBothSides(/^ConfigMap /),
    onlyIf: (context) =>
      all(context, 'ConfigMap').some(({ metadata: { name, deletionTimestamp } }) => {
        const hasSuchDependent = context.steps.some((step) => step.includes(`["${name}",false]`));
        return deletionTimestamp && hasSuchDependent && context.steps.at(-1)?.endsWith(' Foreground');
      }),
  },
  {
    row: 'terminating dependent whose owners were deleted together',
    timing: 'it still names one or several of them',
    ...onBothSides(/^ConfigMap \S+ of-.* Terminating$/),
    onlyIf: (_, { kontiki, kubernetes }) => withoutOwners(kontiki) === withoutOwners(kubernetes),
  },
  {
    row: 'PV that is reserved for a PVC but has other access modes',
    ...onBothSides(/^PersistentVolume(Claim)? /),
    onlyIf: (context, { kontiki }) =>
      all(context, 'PersistentVolume').some(({ metadata, spec }) => {
        const claim = all(context, 'PersistentVolumeClaim').find((each) => each.spec.volumeName === metadata.name);
        const isReserved = !metadata.annotations?.['pv.kubernetes.io/bound-by-controller'];
        const isNew = kontiki.includes(`PersistentVolume ${metadata.name} Bound`);
        return isNew && isReserved && claim?.spec.accessModes.join() !== spec.accessModes.join();
      }),
  },
  {
    row: 'PV and PVC that name each other but differ in `volumeMode`',
    kontiki: /^PersistentVolume(Claim)? \S+ (Available|Pending)/,
    kubernetes: /^PersistentVolume(Claim)? \S+ Bound/,
    onlyIf: (context, { kubernetes }) =>
      all(context, 'PersistentVolume').some(({ metadata, spec }) => {
        const claim = all(context, 'PersistentVolumeClaim').find((each) => each.spec.volumeName === metadata.name);
        return (
          kubernetes.includes(`PersistentVolume ${metadata.name} Bound`) && claim && claim.spec.volumeMode !== spec.volumeMode
        );
      }),
  },
  {
    row: 'deleted PVC that only finished pods use',
    kontiki: /^PersistentVolume \S+ Released/,
    // A pod that is deleted in the foreground waits for the PVC that it owns.
    kubernetes: /^(PersistentVolume \S+ Bound|PersistentVolumeClaim .* Terminating$|Pod .* Failed Terminating )/,
    onlyIf: (context, { kubernetes }) => {
      const hasClaim = ({ spec }: Json) => spec.volumes.some((each: Json) => each.persistentVolumeClaim);
      const isUsed = all(context, 'Pod').some((pod) => isFinished(pod) && hasClaim(pod));
      const has = (kind: string) => kubernetes.some((line) => line.startsWith(`${kind} `));
      return has('PersistentVolumeClaim') && (isUsed || has('Pod'));
    },
  },
  {
    row: 'zone and region labels of a PersistentVolume',
    kontiki: /^fits \S+ True$/,
    kubernetes: /^fits \S+ False$/,
    onlyIf: (context) => all(context, 'PersistentVolume').some(({ metadata }) => metadata.labels[zone]),
  },
  {
    row: 'pod that waits for its preemption victims',
    kontiki: /^Pod web v1 Unscheduled of-ReplicaSet$/,
    kubernetes: /^Pod web v1 Pending of-ReplicaSet$/,
    onlyIf: (context) => all(context, 'Pod').some(({ spec, status }) => status.nominatedNodeName && spec.affinity),
  },
];

function onBothSides(pattern: RegExp): Record<keyof Difference, RegExp> {
  return { kontiki: pattern, kubernetes: pattern };
}

const exceptions: Exception[] = [resynced, ...knownLines, ...divergences];
export const manualRows = exceptions.filter(({ timing }) => !timing).map(({ row }) => row);

export function withoutKnownLines(difference: Difference, context: Context): { difference: Difference; rows: string[] } {
  const left = { ...difference };
  const rows: string[] = [];
  for (const known of knownLines) {
    for (const side of sides) {
      const others = left[side].filter((line) => !known[side]?.test(line));
      if (others.length === left[side].length || (known.onlyIf && !known.onlyIf(context))) continue;
      left[side] = others;
      rows.push(known.row);
    }
  }
  return { difference: left, rows };
}

/** The row that explains these different actions, if any. */
export function divergence(difference: Difference, context: Context): string | undefined {
  // Endpoints follow from the pods.
  const isCause = (line: string) => !line.startsWith('Endpoint');
  const causes = { kontiki: difference.kontiki.filter(isCause), kubernetes: difference.kubernetes.filter(isCause) };
  if (isEmpty(causes)) return undefined;

  const matches = (known: Divergence) => sides.every((side) => causes[side].every((line) => known[side].test(line)));
  return divergences.find((known) => matches(known) && known.onlyIf(context, causes))?.row;
}

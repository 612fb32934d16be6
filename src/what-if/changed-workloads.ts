/** Computes the pods that a new or changed workload would create and terminate. Pure; the objects are those after the change. */

import { podFor, verdictOn } from '../controllers/daemonset/nodes.ts';
import { isRecreate, limitsOf } from '../controllers/deployment/limits.ts';
import { hashLabel, sameTemplate, templateHash } from '../controllers/deployment/template.ts';
import { podFromTemplate } from '../controllers/owned-pods.ts';
import { controllerOf } from '../controllers/ownership.ts';
import { isActive } from '../controllers/pod-state.ts';
import { claimsOf, ordinalOf, podOf } from '../controllers/statefulset/identity.ts';
import { maxUnavailableOf } from '../controllers/statefulset/plan.ts';
import type { DaemonSet, Job, StatefulSet } from '../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Node, Pod, PodTemplateSpec, ReplicaSet } from '../machinery/kinds/types.ts';
import * as r from '../machinery/resources/resources.ts';
import { amountOf } from '../machinery/workloads/amounts.ts';
import type { PlannedPod } from './new-pods.ts';

export interface Replacement {
  ending: Pod[];
  starting: PlannedPod[];
  /** How many of `ending` may be down at a time until others have replaced them. */
  down: number;
  /** How many are created before the first one ends, when none may be down. */
  surge?: number;
}

/** Existing objects in the workload's namespace. */
export interface NamespaceObjects {
  nodes: readonly Node[];
  pods: readonly Pod[];
  sets: readonly ReplicaSet[];
}

const none: Replacement = { ending: [], starting: [], down: 0 };

/** `before` is omitted for a new workload. Returns nothing for objects without pods. */
export function replacementOf(
  kind: string,
  before: KubeObject | undefined,
  after: KubeObject,
  around: NamespaceObjects,
): Replacement {
  if (kind === 'Deployment') return ofDeployment(after as Deployment, around);
  if (kind === 'ReplicaSet' || kind === 'ReplicationController') return ofSet(kind, after as ReplicaSet, around);
  if (kind === 'StatefulSet') return ofStatefulSet(before as StatefulSet | undefined, after as StatefulSet, around);
  if (kind === 'DaemonSet') return ofDaemonSet(before as DaemonSet | undefined, after as DaemonSet, around);
  return kind === 'Job' && !before ? ofJob(after as Job) : none;
}

const podsOf = (owner: KubeObject, pods: readonly Pod[]) =>
  pods.filter((pod) => isActive(pod) && controllerOf(pod)?.uid === owner.metadata.uid);
const times = (count: number, plan: () => PlannedPod) => Array.from({ length: Math.max(0, count) }, plan);

function ofDeployment(deployment: Deployment, { pods, sets }: NamespaceObjects): Replacement {
  const { spec, metadata } = deployment;
  const own = sets.filter((set) => controllerOf(set)?.uid === metadata.uid);
  const current = own.find((set) => sameTemplate(set.spec?.template, spec?.template)) ?? nextSet(deployment);
  const old = own.filter((set) => set !== current).flatMap((set) => podsOf(set, pods));
  const there = podsOf(current, pods);
  const { replicas, unavailable, surge } = limitsOf(deployment);
  // While paused, only scaling takes effect.
  const kept = spec?.paused ? old.length : 0;
  const wanted = Math.max(0, replicas - kept);
  const ending = [...(kept > 0 ? [] : old), ...there.slice(wanted)];
  const starting = times(wanted - there.length, () => ({
    pod: podFromTemplate(current, r.replicaSets, current.spec?.template),
    claims: [],
  }));
  const replaced = Math.min(old.length - kept, starting.length);
  const down = Math.min(replaced, isRecreate(spec) ? replaced : unavailable);
  return { ending, starting, down, ...(replaced > 0 && down === 0 && { surge }) };
}

/** The next ReplicaSet as the controller would create it, with a new uid. */
function nextSet({ metadata, spec, status }: Deployment): ReplicaSet {
  const template = spec?.template ?? ({} as PodTemplateSpec);
  const hash = templateHash(template, status?.collisionCount);
  const labels = { ...template.metadata?.labels, [hashLabel]: hash };
  return {
    apiVersion: 'apps/v1',
    kind: 'ReplicaSet',
    metadata: { name: `${metadata.name}-${hash}`, namespace: metadata.namespace ?? '', uid: `${metadata.uid}-${hash}` },
    spec: {
      selector: { ...spec?.selector, matchLabels: { ...spec?.selector?.matchLabels, [hashLabel]: hash } },
      template: { ...template, metadata: { ...template.metadata, labels } },
    },
  };
}

function ofSet(kind: string, set: ReplicaSet, { pods }: NamespaceObjects): Replacement {
  const there = podsOf(set, pods);
  const wanted = set.spec?.replicas ?? 1;
  const resource = kind === 'ReplicaSet' ? r.replicaSets : (r.replicationControllers as r.Resource as typeof r.replicaSets);
  const starting = times(wanted - there.length, () => ({ pod: podFromTemplate(set, resource, set.spec?.template), claims: [] }));
  return { ending: there.slice(wanted), starting, down: 0 };
}

function ofStatefulSet(before: StatefulSet | undefined, set: StatefulSet, { pods }: NamespaceObjects): Replacement {
  const { spec, status } = set;
  const first = spec?.ordinals?.start ?? 0;
  const { type, rollingUpdate } = spec?.updateStrategy ?? {};
  const isRolled = before !== undefined && type !== 'OnDelete' && !sameTemplate(before.spec?.template, spec?.template);
  const there = new Map(podsOf(set, pods).map((pod) => [ordinalOf(set, pod), pod]));
  const ordinals = Array.from({ length: spec?.replicas ?? 1 }, (_, index) => first + index);
  const replaced = ordinals.filter((one) => isRolled && there.has(one) && one >= (rollingUpdate?.partition ?? 0));
  const starting = ordinals
    .filter((one) => !there.has(one) || replaced.includes(one))
    .map((one) => ({ pod: podOf(set, one, spec?.template, status?.updateRevision ?? ''), claims: claimsOf(set, one) }));
  const ending = [...there].flatMap(([one, pod]) =>
    one === undefined || !ordinals.includes(one) || replaced.includes(one) ? [pod] : [],
  );
  return { ending, starting, down: Math.min(maxUnavailableOf(set), replaced.length) };
}

function ofDaemonSet(before: DaemonSet | undefined, set: DaemonSet, { nodes, pods }: NamespaceObjects): Replacement {
  const { type, rollingUpdate } = set.spec?.updateStrategy ?? {};
  const isRolled = before !== undefined && type !== 'OnDelete' && !sameTemplate(before.spec?.template, set.spec?.template);
  const there = Map.groupBy(podsOf(set, pods), ({ spec }) => spec?.nodeName ?? '');
  const plan: Replacement = { ending: [], starting: [], down: 0 };
  let replaced = 0;
  for (const node of nodes) {
    const { name } = node.metadata;
    const verdict = verdictOn(set, node);
    const here = there.get(name) ?? [];
    const isReplaced = isRolled && verdict === 'run' && here.length > 0;
    if (verdict === 'leave' || isReplaced) plan.ending.push(...here);
    if (verdict === 'run' && (here.length === 0 || isReplaced)) plan.starting.push({ pod: podFor(set, name, ''), claims: [] });
    replaced += Number(isReplaced);
  }
  const { maxUnavailable = 1, maxSurge = 0 } = rollingUpdate ?? {};
  const surges = amountOf(maxSurge, replaced, Math.ceil) > 0;
  return { ...plan, down: surges ? 0 : Math.min(replaced, Math.max(1, amountOf(maxUnavailable, replaced, Math.ceil))) };
}

function ofJob(job: Job): Replacement {
  const { parallelism = 1, completions, suspend, template } = job.spec ?? {};
  const count = suspend ? 0 : Math.min(parallelism, completions ?? parallelism);
  return { ...none, starting: times(count, () => ({ pod: podFromTemplate(job, r.jobs, template), claims: [] })) };
}

/**
 * Three rules for controllers and the scheduler, which hold also where Kubernetes breaks them (docs/adr/0087-controller-rules.md).
 * Pure. Objects need their `kind`. Each kind's changes must arrive in order.
 */
import { parseSchedule } from '../../src/controllers/cronjob/schedule.ts';
import { nodeOf } from '../../src/controllers/daemonset/nodes.ts';
import { isActive } from '../../src/controllers/pod-state.ts';
import type { CronJob, HorizontalPodAutoscaler, Job, PersistentVolumeClaim } from '../../src/machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../../src/machinery/kinds/types.ts';
import { conditionOf, isReady } from '../../src/machinery/objects/conditions.ts';

interface Strategy {
  type?: string;
  rollingUpdate?: { maxSurge?: number | string; maxUnavailable?: number | string };
}

interface Workload extends KubeObject {
  spec?: { replicas?: number; ordinals?: { start?: number }; strategy?: Strategy; updateStrategy?: Strategy };
  status?: { observedGeneration?: number; availableReplicas?: number; numberAvailable?: number };
}

const rolledKinds = ['Deployment', 'StatefulSet', 'DaemonSet'];
const titleOf = ({ kind, metadata }: KubeObject) => `${kind} ${metadata.namespace}/${metadata.name}`;
const uidOf = ({ metadata }: KubeObject) => metadata.uid ?? '';
const revisionOf = ({ metadata: { labels } }: Pod) => labels?.['controller-revision-hash'] ?? labels?.['pod-template-hash'] ?? '';

export class ControllerRules {
  /** Broken rules on rollouts and preemption, so far. */
  readonly violations: string[] = [];
  readonly #objects = new Map<string, KubeObject>();
  readonly #rollouts = new Map<string, Rollout>();
  readonly #preemptions = new Preemptions();
  readonly #deletedByUser: ReadonlySet<string>;

  /** `deletedByUser` has pods' uids, since a change does not show who made it. */
  constructor(deletedByUser: ReadonlySet<string> = new Set()) {
    this.#deletedByUser = deletedByUser;
  }

  /** Takes every change of pods, their workloads, autoscalers, PVCs and Events. */
  saw(object: KubeObject, isDeleted = false): void {
    const before = this.#objects.get(uidOf(object));
    if (isDeleted) this.#objects.delete(uidOf(object));
    else this.#objects.set(uidOf(object), object);

    if (rolledKinds.includes(object.kind)) {
      const rollout = this.#rollouts.get(titleOf(object)) ?? new Rollout(object, this.#deletedByUser);
      rollout.sawWorkload(object);
      if (isDeleted) this.#rollouts.delete(titleOf(object));
      else this.#rollouts.set(titleOf(object), rollout);
    }
    if (object.kind !== 'Pod') return;

    const rollout = this.#rollouts.get(workloadOf(object));
    this.violations.push(...(rollout?.sawPod(object, !before, isDeleted) ?? []));
    this.violations.push(...this.#preemptions.sawPod(object, before, isDeleted));
  }

  /** The accepted objects on which no controller has acted, and no Event says why. Ask when the cluster has settled. */
  unexplained(wallMs: number): string[] {
    const objects: (KubeObject & { type?: string; reason?: string; involvedObject?: { uid?: string } })[] = [
      ...this.#objects.values(),
    ];
    const explanations = objects.filter(({ type, reason = '' }) => type === 'Warning' || waitingReasons.includes(reason));
    const explained = new Set(explanations.map(({ involvedObject }) => involvedObject?.uid));

    return objects
      .filter((object) => !object.metadata.deletionTimestamp && !explained.has(uidOf(object)) && isWaiting(object, wallMs))
      .map((object) => `${titleOf(object)} waits for its controller, and no Event says why`);
  }
}

function workloadOf(pod: Pod): string {
  const { namespace, ownerReferences } = pod.metadata;
  const { kind, name = '' } = ownerReferences?.find(({ controller }) => controller) ?? {};
  if (kind !== 'ReplicaSet') return `${kind} ${namespace}/${name}`;
  return `Deployment ${namespace}/${name.slice(0, name.lastIndexOf('-'))}`;
}

/** A rollout moves no more pods from a working revision to one that has never been ready than its strategy allows. */
class Rollout {
  #workload: Workload;
  /** The highest so far, since a controller may still act on an earlier spec. */
  #limit = 1;
  /** A Deployment that is scaled in a rollout grows all its ReplicaSets. */
  #isResized = false;
  readonly #active = new Map<string, Pod>();
  readonly #everReady = new Set<string>();
  /** The revisions that the controller has reported as available. */
  readonly #working = new Set<string>();
  /** The latest pod, by ordinal or node. */
  readonly #places = new Map<string, Pod>();
  readonly #moved = new Set<string>();
  readonly #deletedByUser: ReadonlySet<string>;

  constructor(workload: Workload, deletedByUser: ReadonlySet<string>) {
    this.#workload = workload;
    this.#deletedByUser = deletedByUser;
  }

  sawWorkload(workload: Workload): void {
    const { kind, spec, status } = workload;
    const { replicas = 1, ordinals: { start = 0 } = {} } = spec ?? {};
    const ready = [...this.#active.values()].filter(isReady);
    if (ready.length === this.#active.size && ready.length === replicas) this.#isResized = false;
    if (spec?.replicas !== this.#workload.spec?.replicas) this.#isResized = true;
    this.#workload = workload;
    this.#raiseLimit();

    const available = status?.availableReplicas ?? status?.numberAvailable;
    if (available === ready.length) for (const pod of ready) this.#working.add(revisionOf(pod));

    if (kind !== 'StatefulSet') return;
    for (const ordinal of this.#places.keys()) {
      if (Number(ordinal) < start || Number(ordinal) >= start + replicas) this.#places.delete(ordinal);
    }
  }

  sawPod(pod: Pod, isNew: boolean, isDeleted: boolean): string[] {
    const revision = revisionOf(pod);
    if (isDeleted || !isActive(pod)) this.#active.delete(uidOf(pod));
    else this.#active.set(uidOf(pod), pod);
    if (isReady(pod)) this.#everReady.add(revision);
    if (!isNew || !this.#succeedsWorkingPod(pod) || this.#everReady.has(revision)) return [];

    this.#moved.add(uidOf(pod));
    this.#raiseLimit();
    const moved = [...this.#active.values()].filter((each) => this.#moved.has(uidOf(each)) && revisionOf(each) === revision);
    if (moved.length <= this.#limit) return [];
    return [`${titleOf(this.#workload)} moved ${moved.length} pods to a revision that was never ready; ${this.#limit} may move`];
  }

  #succeedsWorkingPod(pod: Pod): boolean {
    const { kind } = this.#workload;
    if (kind === 'Deployment') return !this.#isResized && this.#working.size > 0;

    const place = (kind === 'DaemonSet' ? nodeOf(pod) : pod.metadata.name.split('-').at(-1)) ?? '';
    const former = this.#places.get(place);
    this.#places.set(place, pod);
    const works = (each: Pod) => this.#working.has(revisionOf(each));
    if (!former || !works(former)) return false;

    // A user who deletes all pods moves them, not the rollout.
    return !this.#deletedByUser.has(uidOf(former)) || this.#active.values().some(works);
  }

  #raiseLimit(): void {
    const { kind, spec } = this.#workload;
    const { type = 'RollingUpdate', rollingUpdate } = spec?.strategy ?? spec?.updateStrategy ?? {};
    const size = spec?.replicas ?? this.#places.size;
    const pods = (value: number | string = 0) => (typeof value === 'number' ? value : (Number.parseInt(value, 10) * size) / 100);
    const round = kind === 'DaemonSet' ? Math.ceil : Math.floor;

    const limit = Math.ceil(pods(rollingUpdate?.maxSurge)) + round(pods(rollingUpdate?.maxUnavailable));
    this.#limit = Math.max(this.#limit, type === 'RollingUpdate' ? limit : Number.POSITIVE_INFINITY);
  }
}

/** A nominated node can be closed or taken by a more important pod, so one repetition is no loop. */
const repetitionsMax = 1;

/** Preemption ends: while a nominated pod waits, the replacements of victims are not preempted again and again. */
class Preemptions {
  /** By nominated pod. `newPods`: those created since its last repetition. */
  readonly #waiting = new Map<string, { pod: Pod; repetitions: number; newPods: Set<string> }>();

  sawPod(pod: Pod, before: Pod | undefined, isDeleted: boolean): string[] {
    const uid = uidOf(pod);
    if (isDeleted || pod.spec?.nodeName) this.#waiting.delete(uid);
    else if (pod.status?.nominatedNodeName && !this.#waiting.has(uid)) {
      this.#waiting.set(uid, { pod, repetitions: 0, newPods: new Set() });
    }

    const isVictim = conditionOf(pod, 'DisruptionTarget')?.reason === 'PreemptionByScheduler';
    const violations: string[] = [];
    for (const waiting of this.#waiting.values()) {
      if (!before) waiting.newPods.add(uid);
      if (!isVictim || !waiting.newPods.has(uid)) continue;

      waiting.newPods.clear();
      if (++waiting.repetitions > repetitionsMax) violations.push(`preemption for ${titleOf(waiting.pod)} does not end`);
    }
    return violations;
  }
}

/** Normal Events that explain a wait. */
const waitingReasons = ['JobAlreadyActive', 'FailedBinding', 'WaitForFirstConsumer', 'ExternalProvisioning'];
const cronDelayMs = 60_000;

function isWaiting(object: KubeObject, wallMs: number): boolean {
  switch (object.kind) {
    case 'Deployment':
    case 'ReplicaSet':
    case 'StatefulSet':
    case 'DaemonSet':
    case 'PodDisruptionBudget':
      return (object as Workload).status?.observedGeneration !== object.metadata.generation;
    case 'Job': {
      const { spec, status } = object as Job;
      return !spec?.suspend && !spec?.managedBy && !status?.startTime;
    }
    case 'CronJob':
      return isOverdue(object as CronJob, wallMs);
    case 'HorizontalPodAutoscaler':
      return conditionOf(object as HorizontalPodAutoscaler, 'AbleToScale')?.status !== 'True';
    case 'PersistentVolumeClaim':
      return (object as PersistentVolumeClaim).status?.phase !== 'Bound';
    default:
      return false;
  }
}

function isOverdue({ metadata, spec, status }: CronJob, wallMs: number): boolean {
  if (!spec || spec.suspend) return false;

  const lastMs = Date.parse(status?.lastScheduleTime ?? metadata.creationTimestamp ?? '');
  const nextMs = parseSchedule(spec.schedule, spec.timeZone, lastMs).next(lastMs);
  return nextMs === undefined || nextMs < wallMs - cronDelayMs;
}

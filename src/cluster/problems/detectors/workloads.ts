/** Workloads that lack ready pods, or have failing ones. Each is one problem, however many pods it has. */
import { timeMs } from '../../../controllers/pod-state.ts';
import { explainedObject, outageMs, type Problem } from '../../../machinery/diagnosis/problems.ts';
import type { DaemonSet, StatefulSet } from '../../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod } from '../../../machinery/kinds/types.ts';
import * as r from '../../../machinery/resources/resources.ts';
import type { Detector } from '../detector.ts';
import { type FailingPods, failingPods, ownerKey, placementMs, workloadResources } from '../failing-pods.ts';

export const workloadMs = 10 * 60_000;

export type Workload = (Deployment | StatefulSet | DaemonSet) & { kind?: string };

export const workloadDetector: Detector = {
  name: 'workloads',
  area: 'workloads',
  resources: workloadResources,
  async detect(facts) {
    const failing = await facts.once(failingPods);

    const suspects: Workload[] = [];
    for (const resource of workloadResources) {
      const keys = new Set(await facts.derive(resource, keyIfUnready));
      for (const owner of failing.values()) if (owner.resource === resource) keys.add(`${owner.namespace}/${owner.name}`);
      suspects.push(...[...keys].flatMap((key) => (facts.get(resource, key) as Workload | undefined) ?? []));
    }
    return failingWorkloads(suspects, failing, facts.nowMs);
  },
};

const otherOwners: readonly r.Resource[] = [r.pods, r.replicaSets, r.replicationControllers];

export const podDetector: Detector = {
  name: 'pods',
  area: 'workloads',
  resources: otherOwners,
  async detect(facts) {
    const failing = await facts.once(failingPods);
    return [...failing.values()]
      .filter(({ resource }) => otherOwners.includes(resource))
      .map((pods) => {
        const owner = facts.get(pods.resource, `${pods.namespace}/${pods.name}`);
        const isDown = owner && pods.sinceMs !== undefined && countsOf(owner).ready === 0;
        return { ...podProblem(pods), ...urgencyOf(isDown && !isFirstStart(owner, pods)) };
      });
  },
};

/** A node has released a stopped pod's volumes by then. */
const releaseMs = 60_000;

export const stoppingPodDetector: Detector = {
  name: 'deleted pods',
  area: 'workloads',
  resources: [r.pods],
  async detect(facts) {
    const deleted = await facts.derive(r.pods, awaitedStop, ['"deletionTimestamp"']);
    // A node that is down is a problem of its own.
    return deleted
      .filter(({ node, sinceMs }) => facts.nowMs - sinceMs >= releaseMs && facts.node.health.get(node)?.verdict !== 'dead')
      .map(({ node, sinceMs, ...pod }) => {
        const subject = explainedObject('workloads', r.pods, pod);
        const cause = `${subject.about} is deleted, but ${node} has not finished stopping it`;
        return { ...subject, name: 'PodNotStopping', severity: 'warning', cause, sinceMs, afterMs: workloadMs };
      });
  },
};

/** The deletionTimestamp is the end of the grace period. A node that has stopped the pod sets that period to 0. */
function awaitedStop({ metadata, spec }: Pod) {
  const { namespace, name, deletionTimestamp, deletionGracePeriodSeconds } = metadata;
  const sinceMs = timeMs(deletionTimestamp);
  return sinceMs !== undefined && spec?.nodeName && deletionGracePeriodSeconds
    ? [{ namespace, name, node: spec.nodeName, sinceMs }]
    : [];
}

export function podProblem(failing: FailingPods): Problem {
  const { resource, crashes, sinceMs, pod } = failing;
  const subject = explainedObject('workloads', resource, failing);
  const cause = `${subject.about} ${resource === r.pods ? 'is' : 'has a pod that is'} ${crashes ? 'crash-looping' : 'not ready'}`;
  return { ...subject, name: 'PodNotReady', severity: 'critical', cause, sinceMs, pod, afterMs: workloadMs };
}

const urgencyOf = (isOutage = false): Pick<Problem, 'afterMs' | 'isPartial'> =>
  isOutage ? { afterMs: outageMs } : { afterMs: workloadMs, isPartial: true };

type Pods = Pick<FailingPods, 'crashes' | 'sinceMs' | 'pod'> & { isStarting?: boolean };

/** What has never been ready is no outage, and may still be pulling its image. */
function isFirstStart({ metadata }: KubeObject, pods: Pods | undefined): boolean {
  return Boolean(pods?.isStarting) && (pods?.sinceMs ?? 0) - (timeMs(metadata.creationTimestamp) ?? 0) <= placementMs;
}

function countsOf(workload: KubeObject) {
  const { spec, status } = workload as { spec?: { replicas?: number; paused?: boolean }; status?: Record<string, number> };
  return {
    wanted: status?.desiredNumberScheduled ?? spec?.replicas ?? 0,
    existing: status?.currentNumberScheduled ?? status?.replicas ?? 0,
    ready: status?.numberReady ?? status?.readyReplicas ?? 0,
    isPaused: spec?.paused,
  };
}

export function keyIfUnready(workload: KubeObject): string[] {
  const { ready, wanted } = countsOf(workload);
  return ready < wanted ? [`${workload.metadata.namespace}/${workload.metadata.name}`] : [];
}

/** `failing` is by KIND/NAMESPACE/NAME. */
export function failingWorkloads(workloads: readonly Workload[], failing: ReadonlyMap<string, Pods>, nowMs: number): Problem[] {
  return workloads.flatMap((workload) => {
    const { namespace = '', name, creationTimestamp, deletionTimestamp } = workload.metadata;
    const resource = workloadResources.find(({ kind }) => kind === workload.kind);
    if (!resource || deletionTimestamp) return [];

    const { wanted, existing, ready, isPaused } = countsOf(workload);
    const pods = failing.get(ownerKey({ resource, namespace, name }));
    if (ready >= wanted && !pods) return [];

    const isNew = nowMs - (timeMs(creationTimestamp) ?? nowMs) < placementMs;
    const lacksPods = existing < wanted && !isNew && !isPaused;
    const subject = explainedObject('workloads', resource, workload.metadata);
    const state = ready < wanted ? ':' : ' has a new pod that is not ready;';
    return {
      ...subject,
      name: pods?.crashes ? 'WorkloadCrashes' : 'WorkloadNotReady',
      severity: 'critical',
      cause: `${subject.about}${pods?.crashes ? ' is crash-looping;' : state} ${ready} of ${wanted} pods are ready`,
      sinceMs: pods?.sinceMs,
      pod: pods?.pod,
      ...urgencyOf(ready === 0 && wanted > 0 && !isFirstStart(workload, pods)),
      isTentative: !pods && !lacksPods,
    };
  });
}

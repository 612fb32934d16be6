/**
 * Workloads of each kind for random runs: how a user changes them, when they have converged, and the invariants until then.
 * Limits cover all specs since the last convergence, because a change inherits what the previous one began.
 */

import { isActive } from '../../../../src/controllers/pod-state.ts';
import type { KubeObject, Pod, PodTemplateSpec } from '../../../../src/machinery/kinds/types.ts';
import { isReady } from '../../../../src/machinery/objects/conditions.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { amountOf } from '../../../../src/machinery/workloads/amounts.ts';
import type { Cluster } from '../cluster.ts';
import type { Choices } from './choices.ts';

/** Pods with it never become ready. */
export const brokenImage = 'web:broken';
const images = ['web:1', 'web:2', 'web:3', brokenImage];

export interface Limits {
  /** Active pods. */
  most: number;
  /** Ready pods that remain, as long as only their controller deletes any. */
  leastReady: number;
}

export interface Workload {
  readonly resource: r.Resource;
  create(choices: Choices): KubeObject;
  /** What a user changes. */
  change(object: KubeObject, choices: Choices): void;
  /** `seenReady`: the pods that the controller's watch has shown as ready. */
  limitsOf(object: KubeObject, cluster: Cluster, seenReady: readonly Pod[]): Limits;
  isDone(object: KubeObject, cluster: Cluster): boolean;
  /** Any current violation besides the limits; the cluster has no other pods. */
  problem?(object: KubeObject, cluster: Cluster, isDisturbed: boolean): string | undefined;
}

// biome-ignore lint/suspicious/noExplicitAny: the kinds have little in common, and tests need no types
type Any = any;

const labels = { app: 'w' };
const template = (image: string, more: object = {}): PodTemplateSpec => ({
  metadata: { labels },
  spec: { containers: [{ name: 'web', image }], ...more },
});
const objectOf = (resource: r.Resource, spec: object): KubeObject =>
  ({
    apiVersion: r.apiVersionOf(resource),
    kind: resource.kind,
    metadata: { name: 'w', namespace: 'default' },
    spec,
  }) as KubeObject;
const imageOf = ({ spec }: Any): string => (spec?.template?.spec ?? spec)?.containers[0].image;
const amount = (choices: Choices) => choices.pick<number | string>([0, 1, 2, '25%', '50%', '100%']);
export const activeOf = (cluster: Cluster) => cluster.pods().filter(isActive);
export const readyOf = (cluster: Cluster) => activeOf(cluster).filter(isReady);
const allNew = (object: Any, pods: readonly Pod[]) => pods.every((pod) => isReady(pod) && imageOf(pod) === imageOf(object));

function changeUsual({ spec }: Any, choices: Choices): void {
  if (choices.chance(0.6)) spec.template.spec.containers[0].image = choices.pick(images);
  if (choices.chance(0.5)) spec.replicas = choices.int(8);
}

const deployment: Workload = {
  resource: r.deployments,
  create: (choices) => {
    const rollingUpdate = { maxSurge: amount(choices), maxUnavailable: amount(choices) };
    // The API refuses two zeros. This rounds down to zero.
    if (rollingUpdate.maxSurge === 0 && rollingUpdate.maxUnavailable === 0) rollingUpdate.maxUnavailable = '1%';
    const strategy = choices.chance(0.2) ? { type: 'Recreate' } : { type: 'RollingUpdate', rollingUpdate };
    const more = { minReadySeconds: choices.pick([0, 0, 2]), progressDeadlineSeconds: 600, revisionHistoryLimit: 2 };
    const spec = { replicas: choices.int(8), selector: { matchLabels: labels }, template: template('web:1'), strategy, ...more };
    return objectOf(r.deployments, spec);
  },
  change: changeUsual,
  limitsOf: ({ spec }: Any) => {
    if (spec.strategy.type === 'Recreate') return { most: spec.replicas, leastReady: 0 };
    const { maxSurge, maxUnavailable } = spec.strategy.rollingUpdate;
    const surge = amountOf(maxSurge, spec.replicas, Math.ceil);
    const missing = amountOf(maxUnavailable, spec.replicas, Math.floor);
    return { most: spec.replicas + surge, leastReady: spec.replicas - (surge + missing === 0 ? 1 : missing) };
  },
  isDone: (object: Any, cluster) => cluster.isRolledOut('w') && allNew(object, cluster.pods()),
  problem: ({ spec }: Any, cluster) => {
    const there = new Set(cluster.pods().map(imageOf));
    return spec.strategy.type === 'Recreate' && there.size > 1 ? `Recreate has pods of ${[...there]} at a time` : undefined;
  },
};

const replicated = (resource: r.Resource<Any>, selector: object): Workload => ({
  resource,
  create: (choices) => objectOf(resource, { replicas: choices.int(8), selector, template: template('web:1') }),
  change: ({ spec }: Any, choices) => {
    spec.replicas = choices.int(8);
  },
  limitsOf: ({ spec }: Any) => ({ most: spec.replicas, leastReady: spec.replicas }),
  isDone: ({ spec, status, metadata }: Any, cluster) =>
    status?.observedGeneration === metadata.generation &&
    readyOf(cluster).length === spec.replicas &&
    activeOf(cluster).length === spec.replicas &&
    (status.readyReplicas ?? 0) === spec.replicas,
});

const ordinal = ({ metadata }: Pod) => Number(metadata.name.split('-')[1]);

const statefulSet: Workload = {
  resource: r.statefulSets,
  create: (choices) => {
    const rollingUpdate = { partition: choices.pick([0, 0, 0, 2]), maxUnavailable: choices.pick([1, 1, 2]) };
    const podManagementPolicy = choices.pick(['OrderedReady', 'Parallel']);
    const more = { podManagementPolicy, updateStrategy: { type: 'RollingUpdate', rollingUpdate }, serviceName: 'w' };
    const spec = { replicas: choices.int(6), selector: { matchLabels: labels }, template: template('web:1'), ...more };
    return objectOf(r.statefulSets, spec);
  },
  change: changeUsual,
  limitsOf: ({ spec }: Any) => ({
    most: spec.replicas,
    leastReady: spec.replicas - spec.updateStrategy.rollingUpdate.maxUnavailable,
  }),
  isDone: ({ spec, status, metadata }: Any, cluster) => {
    const pods = cluster.pods();
    const { partition } = spec.updateStrategy.rollingUpdate;
    const updated = pods.filter((pod) => ordinal(pod) >= partition);
    const isSeen = status?.observedGeneration === metadata.generation && (status.readyReplicas ?? 0) === spec.replicas;
    return (
      isSeen &&
      pods.length === spec.replicas &&
      pods.every((pod) => isReady(pod) && ordinal(pod) < spec.replicas) &&
      updated.every((pod) => imageOf(pod) === imageOf({ spec }))
    );
  },
  problem: ({ spec }: Any, cluster, isDisturbed) => {
    if (isDisturbed || spec.podManagementPolicy === 'Parallel') return undefined;
    const unready = cluster.pods().filter((pod) => !isReady(pod) && !pod.metadata.deletionTimestamp);
    return unready.length > 1 ? `${unready.map(({ metadata }) => metadata.name)} start at a time` : undefined;
  },
};

const nodesOf = (cluster: Cluster) => cluster.client.all(r.nodes).length;

const daemonSet: Workload = {
  resource: r.daemonSets,
  create: (choices) => {
    const rollingUpdate = choices.chance(0.5)
      ? { maxSurge: 0, maxUnavailable: choices.pick([1, 2, '50%']) }
      : { maxSurge: choices.pick([1, 2, '50%']), maxUnavailable: 0 };
    const updateStrategy = { type: 'RollingUpdate', rollingUpdate };
    return objectOf(r.daemonSets, { selector: { matchLabels: labels }, template: template('web:1'), updateStrategy });
  },
  change: ({ spec }: Any, choices) => {
    spec.template.spec.containers[0].image = choices.pick(images);
  },
  limitsOf: ({ spec }: Any, cluster, seenReady) => {
    const nodes = nodesOf(cluster);
    const { maxSurge, maxUnavailable } = spec.updateStrategy.rollingUpdate;
    const [surge, missing] = [maxSurge, maxUnavailable].map((value) => amountOf(value, nodes, Math.ceil)) as [number, number];
    // By the API reference of `maxSurge`, an unavailable old pod gets its successor outside the limit.
    const isOld = (pod: Pod) => pod.spec?.containers[0]?.image !== spec.template.spec.containers[0].image;
    const isSeenReady = (pod: Pod) => seenReady.some(({ metadata }) => metadata.uid === pod.metadata.uid);
    const exempt = surge > 0 ? activeOf(cluster).filter((pod) => isOld(pod) && !isSeenReady(pod)).length : 0;
    return { most: nodes + surge + exempt, leastReady: nodes - missing };
  },
  isDone: (object: Any, cluster) => {
    const pods = cluster.pods();
    const isSeen =
      object.status?.observedGeneration === object.metadata.generation && object.status.numberAvailable === nodesOf(cluster);
    return isSeen && pods.length === nodesOf(cluster) && allNew(object, pods);
  },
};

const job: Workload = {
  resource: r.jobs,
  create: (choices) => {
    const completions = 1 + choices.int(6);
    const completionMode = choices.pick(['NonIndexed', 'Indexed']);
    const more = { completions, completionMode, parallelism: 1 + choices.int(4), backoffLimit: 1_000 };
    const spec = { template: template('web:1', { restartPolicy: 'Never' }), ...more };
    return objectOf(r.jobs, spec);
  },
  change: ({ spec }: Any, choices) => {
    if (choices.chance(0.3)) spec.suspend = !spec.suspend;
    else spec.parallelism = 1 + choices.int(4);
  },
  limitsOf: ({ spec }: Any) => ({ most: Math.min(spec.parallelism, spec.completions), leastReady: 0 }),
  isDone: ({ status }: Any) => status?.conditions?.some(({ type }: Any) => type === 'Complete'),
  problem: ({ spec, status }: Any, cluster) => {
    // A pod that is being deleted, as by a suspension, may still succeed before it is gone.
    const stays = cluster.pods().filter(({ metadata }) => !metadata.deletionTimestamp);
    const ended = (phase: string) => stays.filter((pod) => pod.status?.phase === phase).length;
    if (ended('Succeeded') > spec.completions)
      return `${ended('Succeeded')} pods have succeeded for ${spec.completions} completions`;
    if (!job.isDone({ status } as never, cluster) || status.succeeded === spec.completions) return undefined;
    return `complete with ${status.succeeded} of ${spec.completions}`;
  },
};

export const workloads: Record<string, Workload> = {
  Deployment: deployment,
  ReplicaSet: replicated(r.replicaSets, { matchLabels: labels }),
  ReplicationController: replicated(r.replicationControllers, labels),
  StatefulSet: statefulSet,
  DaemonSet: daemonSet,
  Job: job,
};

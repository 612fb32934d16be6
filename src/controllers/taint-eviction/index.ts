/**
 * Deletes pods that do not tolerate a NoExecute taint of their node, at once or after their tolerationSeconds. While no node is ready,
 * nothing is evicted: the pods could run nowhere else, and the cause is probably on our side. While most are lost, evictions
 * are slowed down (outage-pacer.ts).
 */

import { keyOf, splitKey } from '../../machinery/client/informer.ts';
import type { Node, Pod, Taint } from '../../machinery/kinds/types.ts';
import { mayRunUnfenced } from '../../machinery/pods/lease-loss.ts';
import { hasFailoverToleration, unreachableTaint } from '../../machinery/pods/tolerations.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { NodeTies } from '../fencing/node-ties.ts';
import { IsolatedWriters, isolationRecheckMs } from '../isolated-writers.ts';
import { nodeIndex } from '../node-lifecycle/index.ts';
import { isFlappingNode, readiness } from '../node-lifecycle/plan.ts';
import { OutsideStorage } from '../outside-storage.ts';
import { addPodCondition } from '../pod-condition.ts';
import { queueController } from '../queue-controller.ts';
import { StoppedNodes } from '../stopped-nodes.ts';
import { OutagePacer } from './outage-pacer.ts';
import { adjustedEvictionMs, datedTaints, evictionTimeMs, untaintMs, withKubernetesTiming } from './plan.ts';

const isUnreachable = ({ key }: Taint) => key === unreachableTaint.key;

export function taintEvictionController(context: ControllerContext): Controller {
  const { client, clock, nodes, pods, nodeHealth } = context;
  const recorder = context.recorder('taint-eviction-controller');
  /** Pods with a planned eviction: uid by key. */
  const planned = new Map<string, string>();
  /** The keys of the pods that stay on an unreachable node. */
  const spared = new Set<string>();
  /** Keyed by node. */
  const taints = new Map<string, Taint[]>();
  const pacer = new OutagePacer();
  const ties = new NodeTies(context);
  const outside = new OutsideStorage(context);
  const stopped = new StoppedNodes(context);
  const isolated = new IsolatedWriters(context);
  pods.addIndex(nodeIndex, ({ spec }) => (spec?.nodeName ? [spec.nodeName] : []));

  const controller = queueController(context, {
    name: 'taint-eviction',
    keysOf: r.pods,
    concurrency: 8,
    reconcile,
    start: () => isolated.watch(),
  });
  nodes.onChange(({ type, object, previous }) => {
    const { name } = object.metadata;
    if (type === 'deleted' || readiness(object) !== 'Unknown') pacer.forget(name);
    if (type === 'deleted') {
      taints.delete(name);
      return;
    }
    taints.set(name, datedTaints(object.spec?.taints ?? [], taints.get(name) ?? [], clock.wallMs()));
    const recovered = readiness(object) === 'True' && previous && readiness(previous) !== 'True';
    if (type === 'added' || !sameJson(object.spec?.taints, previous?.spec?.taints)) enqueuePodsOf(name);
    // When the first node recovers, evictions resume for all others.
    if (recovered) for (const node of nodes.list()) if (readiness(node) !== 'True') enqueuePodsOf(node.metadata.name);
  });
  pods.onChange(({ type, object, previous }) => {
    const key = keyOf(object);
    if (type === 'deleted') {
      planned.delete(key);
      spared.delete(key);
    } else if (object.spec?.nodeName && object.spec.nodeName !== previous?.spec?.nodeName) controller.queue.add(key);
    else if (planned.has(key) && !sameJson(object.spec?.tolerations, previous?.spec?.tolerations)) controller.queue.add(key);
    else if (previous && mayRunUnfenced(object) !== mayRunUnfenced(previous)) controller.queue.add(key);
  });
  ties.onChange(enqueueUnreachable);
  outside.onChange(enqueueUnreachable);

  function enqueueUnreachable(changed: readonly Pod[]): void {
    for (const pod of changed) if (taints.get(pod.spec?.nodeName ?? '')?.some(isUnreachable)) controller.queue.add(keyOf(pod));
  }

  function enqueuePodsOf(nodeName: string): void {
    for (const pod of pods.byIndex(nodeIndex, nodeName)) controller.queue.add(keyOf(pod));
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { namespace, name } = splitKey(key);
    const pod = pods.get(namespace, name);
    const node = nodes.get(undefined, pod?.spec?.nodeName ?? '');
    if (!pod || !node) {
      planned.delete(key);
      return;
    }
    const nowMs = clock.wallMs();
    const plannedMs = evictionTimeMs(pod, taintsFor(pod, node), nowMs);
    if (plannedMs === undefined) {
      const cancelled = planned.get(key) === pod.metadata.uid && !pod.metadata.deletionTimestamp;
      planned.delete(key);
      if (cancelled) recorder.record(pod, 'Normal', 'TaintManagerEviction', `Cancelling deletion of Pod ${key}`);
      return;
    }
    if (readiness(node) !== 'True' && !nodes.list().some((each) => readiness(each) === 'True')) return;
    const isLost = readiness(node) === 'Unknown';
    const atMs = isLost ? adjustedEvictionMs(plannedMs, nodeHealth.get(node.metadata.name), isFlappingNode(node)) : plannedMs;
    if (isLost) pacer.lost(node.metadata.name, clock.monotonicMs(), countLost);
    const waitMs = atMs > nowMs ? atMs - nowMs : pacedMs(pod, node);
    if (waitMs > 0) {
      planned.set(key, pod.metadata.uid ?? '');
      controller.queue.addAfter(key, waitMs);
      return;
    }
    await evict(pod, signal);
    planned.delete(key);
  }

  function taintsFor(pod: Pod, { metadata: { name } }: Node): Taint[] {
    const all = taints.get(name) ?? [];
    if (!all.some(isUnreachable) || !staysWhileUnreachable(pod, name)) {
      spared.delete(keyOf(pod));
      const timed = (taint: Taint) =>
        isUnreachable(taint) && outside.writeOf(pod) ? withKubernetesTiming(taint, pod, clock.wallMs()) : taint;
      return all.map(timed);
    }

    spared.add(keyOf(pod));
    return all.filter((taint) => !isUnreachable(taint));
  }

  /** A pod that cannot fail over may be serving on its node, and eviction would only restart it. */
  function staysWhileUnreachable(pod: Pod, nodeName: string): boolean {
    if (stopped.isAbandoned(nodeName)) return false;
    if (isolated.holds(pod)) {
      controller.queue.addAfter(keyOf(pod), isolationRecheckMs);
      return true;
    }

    if (!hasFailoverToleration(pod)) return false;
    if (ties.isTied(pod) || (mayRunUnfenced(pod) && !outside.writeOf(pod))) return true;

    // A node that is back may end an exemption before it loses its taint.
    const health = nodeHealth.get(nodeName);
    const isBack = spared.has(keyOf(pod)) && health?.verdict === 'alive' && health.agentReady === true;
    if (isBack) controller.queue.addAfter(keyOf(pod), untaintMs);
    return isBack;
  }

  /** Verdicts count too, because hundreds of conditions take a while to be written. */
  function countLost(): { lost: number; all: number } {
    const all = nodes.list();
    const isLost = (node: Node) => readiness(node) === 'Unknown' || nodeHealth.get(node.metadata.name)?.verdict === 'dead';
    return { lost: all.filter(isLost).length, all: all.length };
  }

  /** Other taints are not paced, so an administrator can empty a node with `out-of-service`. */
  function pacedMs(pod: Pod, { metadata: { name } }: Node): number {
    const nowMs = clock.wallMs();
    const others = (taints.get(name) ?? []).filter((taint) => !isUnreachable(taint));
    const otherMs = (evictionTimeMs(pod, others, nowMs) ?? Number.POSITIVE_INFINITY) - nowMs;
    return otherMs <= 0 ? 0 : Math.min(otherMs, pacer.take(name, clock.monotonicMs()));
  }

  async function evict(pod: Pod, signal: AbortSignal): Promise<void> {
    const { name, namespace = '', uid = '' } = pod.metadata;
    const message = 'Taint manager: deleting due to NoExecute taint';
    const condition = { type: 'DisruptionTarget', status: 'True', reason: 'DeletionByTaintManager', message };
    if (!(await addPodCondition(context, pod, condition, signal))) return;
    recorder.record(pod, 'Normal', 'TaintManagerEviction', `Marking for deletion Pod ${namespace}/${name}`);
    await ifFound(client.delete(r.pods, name, { namespace, preconditions: { uid }, signal }));
  }

  return controller;
}

/**
 * Sets node conditions and taints from the gossip table and other kubelets' reports, and marks the pods of lost nodes not ready.
 * Verdicts take effect on Nodes at once. Agents write their own conditions; this controller only writes
 * Unknown, and removes a stale network condition. An agent that contradicts a verdict is overruled at most every few seconds.
 */

import { splitKey } from '../../machinery/client/informer.ts';
import type { Node, NodeCondition, Pod } from '../../machinery/kinds/types.ts';
import { isReady, isUnreachable } from '../../machinery/objects/conditions.ts';
import { mayRunUnfenced, needsLease, ownPolicyOf } from '../../machinery/pods/lease-loss.ts';
import * as r from '../../machinery/resources/resources.ts';
import { claimNamesOf } from '../../machinery/volumes/pod-claims.ts';
import { replicaRecordOf } from '../../machinery/volumes/replica-record.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { NodeTies } from '../fencing/node-ties.ts';
import { OutsideStorage } from '../outside-storage.ts';
import { addPodCondition } from '../pod-condition.ts';
import { queueController, throwIfFailed, writeAll } from '../queue-controller.ts';
import { graceLeftMs, type KubeletHeartbeats, observeHeartbeats, silentConditions } from './kubelet-heartbeats.ts';
import {
  flappingLeftMs,
  isReplacedEarly,
  judgeHealth,
  lostConditions,
  type Observations,
  planTaints,
  podGraceMs,
  readiness,
  reportMs,
  wasLostWithQuorum,
  withoutStaleProbe,
} from './plan.ts';

const agentSilenceMs = 10_000;
const unheardNodeMs = 15_000;
/** An agent that writes Ready while its node counts as dead can reach the API. It is overruled again only after this time. */
const overruleMs = 5_000;
const nodeLeaseNamespace = 'kube-node-lease';
export const nodeIndex = 'node';

interface Judgement {
  recheckMs?: number | undefined;
  /** Conditions that must be written. */
  conditions?: NodeCondition[] | undefined;
  /** Whether the node is alive again; see planTaints. */
  isBack?: boolean | undefined;
}

export function nodeLifecycleController(context: ControllerContext): Controller {
  const { client, clock, nodes, pods, nodeHealth, options } = context;
  const recorder = context.recorder('node-controller');
  const timeout = {
    agentSilenceMs: options.agentSilenceMs ?? agentSilenceMs,
    unheardNodeMs: options.unheardNodeMs ?? unheardNodeMs,
  };
  const seen = new Map<string, Observations>();
  const overruledMs = new Map<string, number>();
  /** Without their Node, ready pods would return to their Services until they are deleted. */
  const deletedUnreachable = new Set<string>();
  const ties = new NodeTies(context);
  const outside = new OutsideStorage(context);
  const leases = context.informer(r.leases, { namespace: nodeLeaseNamespace });
  const signs = new Map<string, KubeletHeartbeats>();
  pods.addIndex(nodeIndex, ({ spec }) => (spec?.nodeName ? [spec.nodeName] : []));

  const controller = queueController(context, {
    name: 'node-lifecycle',
    keysOf: r.nodes,
    concurrency: 8,
    reconcile,
    start: () => {
      for (const node of nodes.list()) controller.queue.add(node.metadata.name);
      return nodeHealth.onChange(({ nodeName, agentReady, verdict }) => {
        const observations = observe(nodeName);
        // The failure detector alone judges a node that has not been heard yet. It waits while hundreds reconnect.
        const isSilent = agentReady === false;
        observations.agentSilentSinceMs = isSilent ? (observations.agentSilentSinceMs ?? clock.monotonicMs()) : undefined;
        if (verdict !== 'dead') overruledMs.delete(nodeName);
        else if (!observations.isDead) observations.lossesMs = [...observations.lossesMs, clock.monotonicMs()].slice(-2);
        observations.isDead = verdict === 'dead';
        observations.isAwaited &&= observations.isDead;
        controller.queue.add(nodeName);
      });
    },
  });
  nodes.onChange(({ type, object }) => {
    const { name } = object.metadata;
    // Each new leader records this event, like each new controller manager in Kubernetes.
    if (type === 'added') recordEvent(object, 'RegisteredNode', `Registered Node ${name} in Controller`);
    if (type === 'deleted') {
      recordEvent(object, 'RemovingNode', `Removing Node ${name} from Controller`);
      seen.delete(name);
      overruledMs.delete(name);
      signs.delete(name);
      if (isUnreachable(object)) deletedUnreachable.add(name);
      controller.queue.add(name);
    } else {
      const observations = observe(name);
      if (!isUnreachable(object)) observations.unreachableSinceMs = undefined;
      observeKubelet(name);
      controller.queue.add(name);
    }
  });
  leases.onChange(({ object }) => void observeKubelet(object.metadata.name));
  // A pod can be bound or become ready at the moment when its node is lost.
  pods.onChange(({ type, object }) => {
    const nodeName = object.spec?.nodeName;
    if (type === 'deleted' || !nodeName || !isReady(object)) return;
    const node = nodes.get(undefined, nodeName);
    if (node && isUnreachable(node)) controller.queue.add(nodeName);
  });

  function recordEvent(node: Node, reason: string, what: string): void {
    recorder.record(node, 'Normal', reason, `Node ${node.metadata.name} event: ${what}`);
  }

  function observe(name: string): Observations {
    const known = seen.get(name);
    if (known) return known;
    const health = nodeHealth.get(name);
    const nowMs = clock.monotonicMs();
    const agentSilentSinceMs = health?.agentReady === false ? nowMs : undefined;
    const isAwaited = wasLostWithQuorum(health, clock.wallMs());
    const fresh = { agentSilentSinceMs, isAwaited, watchedSinceMs: nowMs, isDead: health?.verdict === 'dead', lossesMs: [] };
    seen.set(name, fresh);
    return fresh;
  }

  /** The latest heartbeats of the node's own kubelet. */
  function observeKubelet(name: string): KubeletHeartbeats | undefined {
    const node = nodes.get(undefined, name);
    if (!node) return undefined;
    const observed = observeHeartbeats(signs.get(name), node, leases.get(nodeLeaseNamespace, name), clock.monotonicMs());
    signs.set(name, observed);
    return observed;
  }

  async function judge(name: string, node: Node): Promise<Judgement> {
    if (await context.isMember(name)) {
      const { lost, recheckMs } = judgeHealth(nodeHealth.get(name), observe(name), timeout, clock.monotonicMs());
      if (lost) return { conditions: lostConditions(node, lost, clock.wallMs()) };
      const isBack = recheckMs === undefined && readiness(node) === 'Unknown';
      return { recheckMs: isBack ? reportMs : recheckMs, isBack };
    }
    const observed = observeKubelet(name);
    const recheckMs = observed && graceLeftMs(node, observed, clock.monotonicMs());
    return recheckMs === 0 ? { conditions: silentConditions(node, clock.wallMs()) } : { recheckMs };
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { name } = splitKey(key);
    let node = nodes.get(undefined, name);
    if (!node) {
      if (deletedUnreachable.has(name)) await markPodsNotReady(name, signal);
      deletedUnreachable.delete(name);
      return;
    }
    deletedUnreachable.delete(name);
    const { recheckMs, conditions, isBack } = await judge(name, node);
    if (recheckMs !== undefined) controller.queue.addAfter(key, recheckMs);
    if (conditions && mayOverrule(name)) {
      node = await writeConditions(node, conditions, signal);
      recorder.record(node, 'Normal', 'NodeNotReady', `Node ${name} status is now: NodeNotReady`);
    } else if (conditions) {
      controller.queue.addAfter(key, overruleMs);
    }
    const current = withoutStaleProbe(node);
    if (current) node = await writeConditions(node, current, signal);
    const unsteadyMs = flappingLeftMs(node, observe(name), clock.monotonicMs());
    if (unsteadyMs > 0) controller.queue.addAfter(key, unsteadyMs);
    let refused: unknown;
    try {
      const taints = planTaints(node, clock.wallMs(), { isBack, isUnsteady: unsteadyMs > 0 });
      if (taints) await client.update(r.nodes, { ...node, spec: { ...node.spec, taints } }, { signal });
    } catch (error) {
      refused = error;
    }
    // Even if the node cannot be changed, its pods can be marked.
    if (isUnreachable(node)) await markUnreachablePods(name, signal);
    if (refused) throw refused;
  }

  function writeConditions(node: Node, conditions: NodeCondition[], signal: AbortSignal): Promise<Node> {
    return client.update(r.nodes, { ...node, status: { ...node.status, conditions } }, { subresource: 'status', signal });
  }

  function mayOverrule(name: string): boolean {
    const nowMs = clock.monotonicMs();
    const lastMs = overruledMs.get(name);
    if (lastMs !== undefined && nowMs - lastMs < overruleMs) return false;
    overruledMs.set(name, nowMs);
    return true;
  }

  /** Marks the pods that may still be serving only after `podGraceMs`. */
  async function markUnreachablePods(nodeName: string, signal: AbortSignal): Promise<void> {
    const observations = observe(nodeName);
    observations.unreachableSinceMs ??= clock.monotonicMs();
    const leftMs = observations.unreachableSinceMs + podGraceMs - clock.monotonicMs();
    // The Node of a third-party kubelet has had Kubernetes' grace period already.
    if (leftMs <= 0 || !(await context.isMember(nodeName))) return markPodsNotReady(nodeName, signal);

    controller.queue.addAfter(nodeName, leftMs);
    await markPodsNotReady(nodeName, signal, failsOverEarly);
  }

  /** Whether the pod is fenced, or is about to be replaced. */
  function failsOverEarly(pod: Pod): boolean {
    if (mayRunUnfenced(pod)) return false;
    if (ownPolicyOf(pod) === 'Stop') return true;
    // It keeps running while its node reaches the other replicas.
    if (ties.volumesOf(pod, claimNamesOf(pod)).some((volume) => replicaRecordOf(volume))) return false;
    return needsLease(pod) || (isReplacedEarly(pod) && !ties.isTied(pod) && !outside.writeOf(pod));
  }

  async function markPodsNotReady(nodeName: string, signal: AbortSignal, isDue = (_: Pod) => true): Promise<void> {
    const due = pods.byIndex(nodeIndex, nodeName).filter((pod) => isReady(pod) && isDue(pod));
    const errors = await writeAll(due, (pod) => markNotReady(pod, signal));
    throwIfFailed(errors, `failed to mark the pods of ${nodeName} as not ready`, { nodeName });
  }

  async function markNotReady(pod: Pod, signal: AbortSignal): Promise<void> {
    const message = 'The node of this pod is not ready.';
    const condition = { type: 'Ready', status: 'False', reason: 'NodeNotReady', message };
    const marked = await addPodCondition(context, pod, condition, signal);
    if (marked) recorder.record(pod, 'Warning', 'NodeNotReady', 'Node is not ready');
  }

  return controller;
}

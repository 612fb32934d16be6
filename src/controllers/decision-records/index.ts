/**
 * Derives decision records from the writes of controllers, the API and nodes: restarts, evictions, rollout steps, scaling, lost
 * nodes. Writers thus need not report them separately. Writes made while there was no leader show only in the objects.
 */
import type { Change, Informer } from '../../machinery/client/informer.ts';
import type { Decision, Restarted } from '../../machinery/diagnosis/decisions.ts';
import type { KubeObject, Pod } from '../../machinery/kinds/types.ts';
import * as r from '../../machinery/resources/resources.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { controllerOf } from '../ownership.ts';
import { timeMs } from '../pod-state.ts';
import { mayHaveFailed, requestProbe } from './failed-probe.ts';
import { podDecisions } from './pods.ts';
import {
  deploymentRollout,
  isDaemonSetNew,
  isStatefulSetNew,
  jobEnd,
  nodeChanges,
  resized,
  rolloutStep,
  scaledByLoad,
} from './workloads.ts';

/** Concurrent event lookups. Beyond this limit, the failed probe is not recorded. */
const requestsMax = 4;
/** A new leader sees all ReplicaSets and revisions as added; those older than this are not new. */
const newMs = 60_000;

export function decisionRecordsController(context: ControllerContext): Controller {
  const { client, clock, logger, signal, nodes, nodeHealth, pods, deployments, replicaSets, record } = context;
  let requested = 0;
  const around = {
    node: (name: string) => nodes.get(undefined, name),
    health: (nodeName: string) => nodeHealth.get(nodeName),
    get nowMs() {
      return clock.wallMs();
    },
  };
  pods.onChange((change) => {
    for (const decision of podDecisions(change, around)) {
      const probed = decision.type === 'restarted' && requested < requestsMax && mayHaveFailed(change.object, decision);
      if (probed) void recordWithProbe(change.object, decision);
      else record(r.pods, change.object, decision);
    }
  });

  async function recordWithProbe(pod: Pod, decision: Restarted): Promise<void> {
    requested += 1;
    try {
      const probe = await requestProbe(client, pod, decision.container, signal);
      record(r.pods, pod, probe ? { ...decision, probe } : decision);
    } catch (error) {
      logger.debug({ error, pod: pod.metadata.name }, 'failed to determine which probe failed');
      record(r.pods, pod, decision);
    } finally {
      requested -= 1;
    }
  }

  const isNew = ({ type, object }: Change<KubeObject>, informer: Pick<Informer<KubeObject>, 'isSynced'>) =>
    type === 'added' && informer.isSynced && clock.wallMs() - (timeMs(object.metadata.creationTimestamp) ?? 0) < newMs;

  replicaSets.onChange((change) => {
    const { type, object, previous } = change;
    const owner = controllerOf(object);
    if (owner?.kind !== 'Deployment' || !(previous || isNew(change, replicaSets)) || type === 'deleted') return;
    const deployment = deployments.get(object.metadata.namespace, owner.name);
    if (!deployment) return;
    for (const decision of rolloutStep(deployment, object, previous)) record(r.deployments, deployment, decision);
  });

  /** Revisions being rolled out, by owner uid. Only these can complete: new nodes also add pods. */
  const rolling = new Map<string, string>();
  const revisions = context.informer(r.controllerRevisions);
  revisions.onChange((change) => {
    const { type, object, previous } = change;
    const { name = '', uid = '', kind, apiVersion } = controllerOf(object) ?? {};
    const resource = [r.statefulSets, r.daemonSets].find((each) => each.kind === kind && r.apiVersionOf(each) === apiVersion);
    const revision = String(object.revision);
    if (type === 'deleted' && rolling.get(uid) === revision) rolling.delete(uid);
    // A rollback gives an earlier revision a new number.
    const isNext = previous ? previous.revision !== object.revision : isNew(change, revisions);
    if (!resource || type === 'deleted' || !isNext) return;
    rolling.set(uid, revision);
    const { namespace = '' } = object.metadata;
    record(resource, { metadata: { namespace, name, uid } }, { type: 'rollout', is: 'begun', revision });
  });

  function rolledOut<T extends KubeObject>(isDone: (object: T) => boolean): (now: T, before: T) => Decision[] {
    return (now, before) => {
      const { uid = '' } = now.metadata;
      const revision = rolling.get(uid);
      if (revision === undefined || !isDone(now) || isDone(before)) return [];
      rolling.delete(uid);
      return [{ type: 'rollout', is: 'done', revision }];
    };
  }

  function watchDecisions<T extends KubeObject>(resource: r.Resource<T>, ...rules: ((now: T, before: T) => Decision[])[]): void {
    const informer = context.informer(resource) as Informer<T>;
    informer.onChange(({ type, object, previous }: Change<T>) => {
      if (type !== 'updated' || !previous) return;
      for (const rule of rules) for (const decision of rule(object, previous)) record(resource, object, decision);
    });
  }
  watchDecisions(r.deployments, resized, deploymentRollout);
  // A Deployment's ReplicaSets are recorded as rollout steps.
  watchDecisions(r.replicaSets, (now, before) => (controllerOf(now)?.kind === 'Deployment' ? [] : resized(now, before)));
  watchDecisions(r.replicationControllers, resized);
  watchDecisions(r.statefulSets, resized, rolledOut(isStatefulSetNew));
  watchDecisions(r.daemonSets, rolledOut(isDaemonSetNew));
  watchDecisions(r.jobs, jobEnd);
  watchDecisions(r.horizontalPodAutoscalers, scaledByLoad);
  watchDecisions(r.nodes, nodeChanges);

  return {
    name: 'decision-records',
    run: (signal) =>
      new Promise((resolve) => {
        if (signal.aborted) resolve();
        else signal.addEventListener('abort', () => resolve(), { once: true });
      }),
  };
}

/** Returns workloads to their earlier revision when the `kontiki compose` command that changed them is gone. */
import type { Job, StatefulSet } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, PodTemplateSpec, Secret } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import { composeProjectLabel, composeServiceLabel } from '../../machinery/pods/anonymous-volumes.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import {
  type Fallback,
  fallbackAnnotation,
  fieldManager,
  holderAnnotation,
  releaseLabel,
  releaseLeaseMs,
  servesMigration,
  stateAnnotation,
  stoppedKey,
  templateDigest,
} from '../../machinery/workloads/compose-release.ts';
import {
  differInClaims,
  jobFrom,
  type Standby,
  serviceOfStandby,
  setFrom,
  standbyLabel,
  standbyName,
  standbyOfAnnotation,
} from '../../machinery/workloads/compose-standby.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { isFinished } from '../pod-state.ts';
import { deleteObject, deleteUnchanged, queueController } from '../queue-controller.ts';
import { templateOf } from '../revisions.ts';
import { type Workload, workloadAt, workloadKey, workloadKinds } from '../workload.ts';
import { fallbackOf, planReturn } from './plan.ts';

/** Records are read only during a release, so they need no informer. */
const pollMs = 2_000;

const projectOf = ({ metadata }: KubeObject) => metadata.labels?.[composeProjectLabel] ?? metadata.labels?.[standbyLabel];

function withoutFallback(workload: Workload): Workload {
  const copy = structuredClone(workload);
  delete copy.metadata.annotations![fallbackAnnotation];
  return copy;
}

/** As `compose stop` does. */
function stopDaemonSet({ metadata, spec }: Workload): void {
  const pod = spec!.template.spec!;
  metadata.annotations![stoppedKey] = '1';
  pod.nodeSelector = { ...pod.nodeSelector, [stoppedKey]: 'true' };
}

const keepsClaims = (set: KubeObject) =>
  (set as StatefulSet).spec?.persistentVolumeClaimRetentionPolicy?.whenDeleted !== 'Delete';

export function composeRollbackController(context: ControllerContext): Controller {
  const { client, clock, pods } = context;
  const recorder = context.recorder('compose-rollback');
  const jobs = r.jobs as unknown as r.Resource<Workload>;
  const sets = r.statefulSets as unknown as r.Resource<Workload>;
  const kinds = [...workloadKinds(context), { resource: jobs, informer: context.informer(jobs) }];
  const replicaSets = context.informer(r.replicaSets);
  const revisions = context.informer(r.controllerRevisions);
  /** By workload key: when its record's version was first seen. The client's clock plays no part. */
  const renewals = new Map<string, { version: string | undefined; seenMs: number }>();

  const keysOf = (key: string) => workloadAt(kinds, key).ref;
  const controller = queueController(context, { name: 'compose-rollback', keysOf, concurrency: 2, reconcile });
  const { queue } = controller;
  for (const kind of kinds) {
    kind.informer.onChange(({ object }) => {
      if (object.metadata.annotations?.[fallbackAnnotation]) queue.add(workloadKey(kind, object));
    });
  }

  async function reconcile(key: string, signal: AbortSignal): Promise<void> {
    const { informer, ref } = workloadAt(kinds, key);
    const workload = informer.get(ref.namespace, ref.name);
    const fallback = workload && projectOf(workload) && fallbackOf(workload);
    if (!workload || !fallback) return void renewals.delete(key);
    queue.addAfter(key, pollMs);

    const record = await ifFound(client.get(r.secrets, fallback.record, { namespace: ref.namespace, signal }));
    const isOwn = record?.metadata.uid === fallback.uid && record.metadata.labels?.[releaseLabel] === projectOf(workload);
    const state = isOwn && record.metadata.annotations?.[stateAnnotation];
    if (state === 'pending') return expire(key, record!, signal);

    const original = workload.metadata.annotations?.[standbyOfAnnotation];
    if (original && [jobs, sets].includes(ref.resource) && ref.name === standbyName(fallback, original)) {
      const isDone = state !== 'interrupted' || (await useStandby(ref.resource, workload as Standby, original, fallback, signal));
      if (isDone) await ifFound(deleteObject(client, ref.resource, workload, { propagationPolicy: 'Background', signal }));
    } else if (state === 'interrupted') await rollBack(ref.resource, workload, fallback, signal);
    else await client.update(ref.resource, withoutFallback(workload), { signal });
  }

  async function rollBack(
    resource: r.Resource<Workload>,
    workload: Workload,
    fallback: Fallback,
    signal: AbortSignal,
  ): Promise<void> {
    const { namespace, name } = workload.metadata;
    const ofProject = pods.list(namespace).filter((pod) => projectOf(pod) === projectOf(workload));
    if (servesMigration(workload, fallback.migrations, ofProject)) return;

    const standbyAmong = (kind: r.Resource<Workload>) =>
      ifFound(client.get(kind, standbyName(fallback, `${resource.kind}/${name}`), { namespace, signal }));
    const standbySet = resource === sets ? await standbyAmong(sets) : undefined;
    if (standbySet && differInClaims(standbySet, workload) && keepsClaims(workload)) {
      await ifFound(deleteUnchanged(client, sets, workload, { propagationPolicy: 'Background', signal }));
      return;
    }

    const standby = standbySet ?? (await standbyAmong(jobs));
    const next = withoutFallback(workload);
    if (resource === jobs) {
      // One that has completed was no server. It stays, which keeps its earlier version from running again.
      const givesWay = (standby || fallback.replicas === 0) && !isConditionTrue(workload as Job, 'Complete');
      if (givesWay) await ifFound(deleteUnchanged(client, jobs, workload, { propagationPolicy: 'Background', signal }));
      else await client.update(jobs, next, { signal });
      return;
    }

    const template = earlierTemplate(workload, fallback, standby);
    if (template) next.spec!.template = template;
    if ('replicas' in next.spec!) next.spec.replicas = fallback.replicas ?? next.spec.replicas;
    else if (fallback.replicas === 0) stopDaemonSet(next);
    await client.update(resource, next, { signal });
    if (template) reportRollback(workload);
  }

  /** Creates a deleted workload of the standby's own kind again. Returns false while the standby is still needed. */
  async function useStandby(
    own: r.Resource<Workload>,
    standby: Standby,
    original: string,
    fallback: Fallback,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { namespace } = standby.metadata;
    const [kind, name] = original.split('/');
    const resource = kinds.find((one) => one.resource.kind === kind)?.resource;
    if (!resource || !name) return true;

    const present = await ifFound(client.get(resource, name, { namespace, signal }));
    if (present) return fallbackOf(present)?.uid !== fallback.uid;
    if (resource !== own) return true;

    // The service's other versions may use the same volume or port. A StatefulSet's pods wait for their names anyway.
    const others = pods.list(namespace).filter((pod) => !isFinished(pod) && projectOf(pod) === projectOf(standby));
    if (own === jobs && others.some((pod) => pod.metadata.labels?.[composeServiceLabel] === serviceOfStandby(standby)))
      return false;

    const earlier = own === jobs ? jobFrom(standby as Job, name) : setFrom(standby as StatefulSet, name, fallback);
    // `up` and `down` know their objects by the field manager.
    reportRollback(await client.patch(own, name, 'apply', earlier, { namespace, fieldManager, signal }));
    return true;
  }

  function reportRollback(workload: KubeObject): void {
    recorder.record(workload, 'Warning', 'ReleaseRolledBack', 'Rolled back, because its Compose release was interrupted');
  }

  /** The update conflicts with a renewal or a commit, so a release cannot both succeed and be rolled back. */
  async function expire(key: string, record: Secret, signal: AbortSignal): Promise<void> {
    const { metadata } = record;
    const nowMs = clock.monotonicMs();
    if (renewals.get(key)?.version !== metadata.resourceVersion)
      renewals.set(key, { version: metadata.resourceVersion, seenMs: nowMs });
    if (nowMs - renewals.get(key)!.seenMs < releaseLeaseMs) return;

    const annotations = { ...metadata.annotations, [stateAnnotation]: 'interrupted', [holderAnnotation]: '' };
    await client.update(r.secrets, { ...record, metadata: { ...metadata, annotations } }, { signal });
    queue.add(key);
  }

  function earlierTemplate(workload: Workload, fallback: Fallback, standby: Workload | undefined): PodTemplateSpec | undefined {
    const { namespace, uid } = workload.metadata;
    const present = workload.spec!.template;
    if (!fallback.template || templateDigest(present) === fallback.template) return undefined;

    const isOwned = ({ metadata }: KubeObject) => metadata.ownerReferences?.some((owner) => owner.uid === uid);
    const ofSets = replicaSets.list(namespace).flatMap((set) => (isOwned(set) && set.spec?.template) || []);
    const ofRevisions = revisions.list(namespace).flatMap((revision) => (isOwned(revision) && templateOf(revision)) || []);
    const plan = planReturn(present, [...ofSets, ...ofRevisions], fallback, standby?.spec?.template);
    if ('template' in plan) return plan.template;

    const message = `Its Compose release was interrupted, and ${plan.refusal}; run kontiki compose rollback`;
    recorder.record(workload, 'Warning', 'ReleaseNotRolledBack', message);
    return undefined;
  }

  return controller;
}

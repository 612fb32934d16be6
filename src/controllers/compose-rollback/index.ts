/** Returns workloads to their earlier revision when the `kontiki compose` command that changed them is gone. */

import { errorMessage } from '../../lib/errors.ts';
import type { Actor } from '../../machinery/client/client.ts';
import type { Job, StatefulSet } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject, Pod, PodTemplateSpec, Secret } from '../../machinery/kinds/types.ts';
import { isConditionTrue } from '../../machinery/objects/conditions.ts';
import { composeProjectLabel, composeServiceLabel } from '../../machinery/pods/anonymous-volumes.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import {
  authorOf,
  type Fallback,
  fallbackAnnotation,
  fieldManager,
  holderAnnotation,
  isSince,
  keptServices,
  releaseLabel,
  releaseLeaseMs,
  servesMigration,
  stateAnnotation,
  stoppedKey,
  templateDigest,
  transitions,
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
import { deleteObject, queueController } from '../queue-controller.ts';
import { templateOf } from '../revisions.ts';
import { type Workload, workloadAt, workloadKey, workloadKinds } from '../workload.ts';
import { fallbackOf, planReturn } from './plan.ts';

/** Records are read only during a release, so they need no informer. */
const pollMs = 2_000;

const background = { propagationPolicy: 'Background' } as const;
/** Policies and webhooks choose their own status code. */
const refusals = ['Forbidden', 'Invalid', 'BadRequest'] as const;

interface Attempt {
  resource: r.Resource<Workload>;
  workload: Workload;
  fallback: Fallback;
  /** Each write is authorized and admitted as the fallback's author. */
  options: { namespace: string | undefined; as: Actor; signal: AbortSignal };
}

type Outcome = 'done' | 'unfinished' | { refusal: string };

const projectOf = ({ metadata }: KubeObject) => metadata.labels?.[composeProjectLabel] ?? metadata.labels?.[standbyLabel];

const isOwnedBy =
  (workload: Workload) =>
  ({ metadata }: KubeObject) =>
    metadata.ownerReferences?.some(({ uid }) => uid === workload.metadata.uid);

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
    kind.informer.onChange(({ object, previous }) => {
      // From then on it is polled. Each change of its status would read the record again.
      const [fallback, before] = [object, previous].map((one) => one?.metadata.annotations?.[fallbackAnnotation]);
      if (fallback && fallback !== before) queue.add(workloadKey(kind, object));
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

    const { resource } = ref;
    const original = workload.metadata.annotations?.[standbyOfAnnotation];
    const isStandby = original && [jobs, sets].includes(resource) && ref.name === standbyName(fallback, original);
    const finish = () =>
      isStandby
        ? ifFound(deleteObject(client, resource, workload, { ...background, signal }))
        : client.update(resource, withoutFallback(workload), { signal });
    if (state !== 'interrupted') return void (await finish());

    const as = authorOf(workload);
    let outcome: Outcome = { refusal: 'an earlier version of Kontiki has not recorded its author' };
    try {
      const attempt = as && { resource, workload, fallback, options: { namespace: ref.namespace, as, signal } };
      if (attempt && isKept(workload, record!)) outcome = { refusal: 'a new version is running on its volume' };
      else if (attempt) outcome = await (isStandby ? useStandby(attempt, original) : rollBack(attempt));
    } catch (error) {
      if (!refusals.some((reason) => isReason(error, reason))) throw error;
      outcome = { refusal: `its author may not restore it: ${errorMessage(error)}` };
    }

    if (outcome === 'unfinished' || (outcome === 'done' && !isStandby)) return;
    await finish();
    if (outcome === 'done') return;
    const message = `Its Compose release was interrupted, and ${outcome.refusal}. To go back, run kontiki compose rollback`;
    recorder.record(workload, 'Warning', 'ReleaseNotRolledBack', message);
  }

  const podsBeside = (workload: Workload) =>
    pods.list(workload.metadata.namespace).filter((pod) => projectOf(pod) === projectOf(workload));

  function isKept(workload: Workload, record: Secret): boolean {
    const newPods = podsBeside(workload).filter((pod) => isSince(record, pod));
    const service = workload.metadata.labels?.[composeServiceLabel] ?? serviceOfStandby(workload as Standby);
    const labelled = { ...workload, metadata: { ...workload.metadata, labels: { [composeServiceLabel]: service } } };
    return keptServices(newPods, [labelled]).includes(service);
  }

  async function rollBack({ resource, workload, fallback, options }: Attempt): Promise<Outcome> {
    const { name, resourceVersion } = workload.metadata;
    if (servesMigration(workload, fallback.migrations, podsBeside(workload))) return 'unfinished';

    const standbyAmong = async (kind: r.Resource<Workload>) => {
      const found = await ifFound(client.get(kind, standbyName(fallback, `${resource.kind}/${name}`), { ...options }));
      return found && sameJson(authorOf(found), options.as) ? found : undefined;
    };
    const standby = (resource === sets ? await standbyAmong(sets) : undefined) ?? (await standbyAmong(jobs));
    // A Job that has completed was no server. It stays, which keeps its earlier version from running again.
    const givesWay =
      resource === jobs
        ? (standby || fallback.replicas === 0) && !isConditionTrue(workload as Job, 'Complete')
        : standby?.kind === 'StatefulSet' && differInClaims(standby, workload) && keepsClaims(workload);
    if (givesWay) {
      await ifFound(client.delete(resource, name, { ...options, ...background, preconditions: { resourceVersion } }));
      return 'done';
    }

    const next = withoutFallback(workload);
    const hasChanged = resource !== jobs && fallback.template && templateDigest(workload.spec!.template) !== fallback.template;
    const template = hasChanged ? planReturn(revisionsOf(workload), fallback, standby?.spec?.template) : next.spec!.template;
    if (!template) return { refusal: 'the earlier revision is gone' };

    next.spec!.template = template;
    if ('replicas' in next.spec!) next.spec.replicas = fallback.replicas ?? next.spec.replicas;
    else if (fallback.replicas === 0 && resource !== jobs) stopDaemonSet(next);
    // A role for `up` needs no `update`.
    const fields = {
      '/metadata/resourceVersion': resourceVersion,
      '/metadata/annotations': next.metadata.annotations,
      '/spec': next.spec,
    };
    const patch = Object.entries(fields).map(([path, value]) => ({ op: 'replace', path, value }));
    await client.patch(resource, name, 'json', patch, options);
    if (!hasChanged) return 'done';

    reportRollback(workload);
    if (!(workload as Deployment).status?.readyReplicas) await stopOtherVersions(workload, template, options);
    return 'done';
  }

  /** A rolling update keeps the pods of other versions until one of its own is ready, even if those are not. */
  async function stopOtherVersions(workload: Workload, kept: PodTemplateSpec, options: Attempt['options']): Promise<void> {
    for (const { metadata, spec } of replicaSets.list(options.namespace).filter(isOwnedBy(workload))) {
      if (!spec?.replicas || templateDigest(spec.template!) === templateDigest(kept)) continue;

      // An author who may not patch ReplicaSets gets the same result from `up`.
      await client.patch(r.replicaSets, metadata.name, 'merge', { spec: { replicas: 0 } }, options).catch((error: unknown) => {
        if (!isReason(error, 'Forbidden') && !isReason(error, 'NotFound')) throw error;
      });
    }
  }

  /** Creates a deleted workload of the standby's own kind again. */
  async function useStandby({ resource: own, workload, fallback, options }: Attempt, original: string): Promise<Outcome> {
    const standby = workload as Standby;
    const [kind, name] = original.split('/');
    const resource = kinds.find((one) => one.resource.kind === kind)?.resource;
    if (!resource || !name) return 'done';

    const present = await ifFound(client.get(resource, name, { ...options }));
    if (present) return fallbackOf(present)?.uid === fallback.uid ? 'unfinished' : 'done';
    if (resource !== own) return 'done';

    // The service's other versions may use the same volume or port. A StatefulSet's pods wait for their names anyway.
    const isOfService = (pod: Pod) =>
      !isFinished(pod) && pod.metadata.labels?.[composeServiceLabel] === serviceOfStandby(standby);
    if (own === jobs && podsBeside(workload).some(isOfService)) return 'unfinished';

    const earlier = own === jobs ? jobFrom(standby as Job, name) : setFrom(standby as StatefulSet, name, fallback);
    // `up` and `down` know their objects by the field manager.
    reportRollback(await client.patch(own, name, 'apply', earlier, { ...options, fieldManager }));
    return 'done';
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

    const annotations = { ...metadata.annotations, [stateAnnotation]: transitions.interrupt.to, [holderAnnotation]: '' };
    await client.update(r.secrets, { ...record, metadata: { ...metadata, annotations } }, { signal });
    queue.add(key);
  }

  function revisionsOf(workload: Workload): PodTemplateSpec[] {
    const [{ namespace }, isOwned] = [workload.metadata, isOwnedBy(workload)];
    const ofSets = replicaSets.list(namespace).flatMap((set) => (isOwned(set) && set.spec?.template) || []);
    return [...ofSets, ...revisions.list(namespace).flatMap((revision) => (isOwned(revision) && templateOf(revision)) || [])];
  }

  return controller;
}

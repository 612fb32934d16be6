/** Reads a project, and writes a snapshot's objects back. */

import { projectLabel } from '../../compose/names.ts';
import { poll } from '../../lib/async/poll.ts';
import type { KubeObject, Service } from '../../machinery/kinds/types.ts';
import { preferReadyAnnotation } from '../../machinery/network/compose-services.ts';
import { isReady } from '../../machinery/objects/conditions.ts';
import * as r from '../../machinery/resources/resources.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import { containersIn, podsOf } from '../project/containers.ts';
import { despiteOutage } from '../project/outage.ts';
import {
  asMade,
  counterpart,
  dryRun,
  fieldManager,
  isPodOf,
  keyOf,
  type Live,
  madeBefore,
  removeAll,
  renamed,
  resourceOf,
  templateOf,
} from '../project/project-objects.ts';
import { isStopped } from '../project/workload-state.ts';
import { isStuck } from '../rollout/readiness.ts';
import type { Applied } from '../rollout/rollout.ts';
import { failed, type Session } from '../session.ts';
import { hasSameTemplate, type RestorePlan, stateAnnotations } from './snapshot.ts';

/** After this time, a broken pod is left to the StatefulSet's controller. */
const observationMsMax = 10_000;

export function readProject(api: Session, project: string): Promise<Live> {
  return despiteOutage(api, async () => {
    const [made, pods] = await Promise.all([madeBefore(api, project), podsOf(api, project)]);
    return { objects: made.map(({ object }) => object), pods };
  });
}

/** Returns what to wait for: the workloads that get other pods. */
export async function restore(
  api: Session,
  { write, remove }: RestorePlan,
  live: Live,
): Promise<Applied & { objects: KubeObject[] }> {
  await despiteOutage(api, () => removeAll(api, remove.map(asMade)));

  // One object that is refused must not keep the other services down.
  const errors: unknown[] = [];
  for (const object of [...write.filter((one) => !templateOf(one)), ...write.filter(templateOf)]) {
    await despiteOutage(api, () => put(api, object)).catch((error: unknown) => {
      if (!isReason(error, 'Forbidden') && !isReason(error, 'Invalid')) throw error;
      errors.push(error);
    });
  }
  if (errors.length > 0) throw errors[0];

  const objects = write.filter(templateOf).filter((object) => {
    const present = counterpart(live.objects, object);
    return !hasSameTemplate(object, present) || isStopped(present!);
  });
  for (const set of objects.filter(({ kind }) => kind === 'StatefulSet')) await removeBrokenPods(api, set, live);

  const recreated = [...remove.filter(templateOf), ...objects.filter(({ kind }) => kind === 'Job')];
  const formerPods = live.pods.filter(
    (pod) => recreated.some((one) => isPodOf(pod, one)) || isStuck(pod) || containersIn(pod).some(({ exitCode }) => exitCode),
  );
  return { objects, podsBefore: live.pods, formerPods };
}

/** Also restores the field managers, so that the next `up` meets no conflict, and removes the fields that its file lacks. */
async function put(api: Session, wanted: KubeObject): Promise<void> {
  const { client, namespace } = api;
  const resource = resourceOf(wanted);
  const { managedFields, ...metadata } = wanted.metadata;
  const object = { ...wanted, metadata };
  const options = { namespace, fieldManager };

  const present = await ifFound(client.get(resource, metadata.name, { namespace }));
  if (present && present.metadata.labels?.[projectLabel] !== metadata.labels?.[projectLabel])
    throw failed(`${keyOf(wanted)} now belongs to something else than this project`);

  let stored: KubeObject | undefined;
  try {
    if (present) stored = await client.update(resource, updated(present, object), options);
  } catch (error) {
    // A Job's pods are immutable, and so are a StatefulSet's PVC templates.
    if (!isReason(error, 'Invalid') || !templateOf(object)) throw error;
    await dryRun(api, renamed(object), false);
    await removeAll(api, [{ resource, object: present! }]);
  }
  stored ??= await client.create(resource, withoutAllocations(object), options);

  if (sameJson(stored.metadata.managedFields, managedFields)) return;
  await client.patch(resource, metadata.name, 'merge', { metadata: { managedFields } }, options);
}

function updated(present: KubeObject, object: KubeObject): KubeObject {
  // A Service that was recorded without that annotation would send requests to the broken pods that are still there.
  const keys = [...stateAnnotations, preferReadyAnnotation];
  const kept = Object.entries(present.metadata.annotations ?? {}).filter(([key]) => keys.includes(key));
  const annotations = { ...object.metadata.annotations, ...Object.fromEntries(kept) };
  return { ...present, ...withoutAllocations(object), metadata: { ...present.metadata, ...object.metadata, annotations } };
}

/** A Service's earlier IP addresses and node ports may belong to another one by now. An update keeps the present ones. */
function withoutAllocations(object: KubeObject): KubeObject {
  if (object.kind !== 'Service' || (object as Service).spec?.clusterIP === 'None') return object;

  const service = structuredClone(object as Service);
  for (const key of ['clusterIP', 'clusterIPs', 'healthCheckNodePort'] as const) delete service.spec![key];
  for (const port of service.spec!.ports ?? []) delete port.nodePort;
  return service;
}

/** The controller gives a pod that was ready once a minute to recover. */
async function removeBrokenPods(api: Session, set: KubeObject, { pods }: Live): Promise<void> {
  const revision = await poll({ clock: api.clock, intervalMs: 200, timeoutMs: observationMsMax }, async () => {
    const { metadata, status } = await api.client.get(r.statefulSets, set.metadata.name, { namespace: api.namespace });
    return status?.observedGeneration === metadata.generation && status?.updateRevision;
  });
  if (!revision) return;

  const broken = pods
    .filter((pod) => isPodOf(pod, set) && !isReady(pod))
    .filter(({ metadata }) => metadata.labels?.['controller-revision-hash'] !== revision)
    .map((object) => ({ resource: r.pods, object }));
  await removeAll(api, broken);
}

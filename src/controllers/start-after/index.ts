/** Releases pods for scheduling once the workloads they wait for reach the required state (src/machinery/pods/start-after.ts). */

import { keyOf } from '../../machinery/client/informer.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { composeKeyOf, holdsRecords } from '../../machinery/pods/compose-kept-files.ts';
import { awaitedBy, isHeldBack, restartsWith, startAfter } from '../../machinery/pods/start-after.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound } from '../../machinery/values/status.ts';
import type { Controller, ControllerContext } from '../context.ts';
import { objectController } from '../queue-controller.ts';
import { workloadKinds } from '../workload.ts';
import { isReached, isStarting, isUpdated } from './plan.ts';
import { recordPatch, startedVersions, versionOf } from './started-versions.ts';

const heldIndex = 'held-back';
const serviceIndex = 'start-after-service';
const recheckMs = 1_000;

export function startAfterController(context: ControllerContext): Controller {
  const { client, clock, pods } = context;
  const jobs = context.informer(r.jobs);
  const services = context.informer(r.services);
  const kinds = workloadKinds(context);
  const controller = objectController(context, r.pods, { name: 'start-after', concurrency: 2, reconcile });
  const { queue } = controller;

  pods.addIndex(heldIndex, (pod) => (isHeldBack(pod) ? [pod.metadata.namespace ?? ''] : []));
  /** Few pods wait, and only for a while. */
  const enqueueWaiting = (namespace = '') => {
    for (const pod of pods.byIndex(heldIndex, namespace)) queue.add(keyOf(pod));
  };
  pods.onChange(({ object, previous }) => {
    if (isHeldBack(object) || versionOf(object)) queue.add(keyOf(object));
    if (object.status?.phase !== previous?.status?.phase) enqueueWaiting(object.metadata.namespace);
  });
  for (const { informer } of [...kinds, { informer: jobs }])
    informer.onChange(({ object }) => enqueueWaiting(object.metadata.namespace));

  pods.addIndex(serviceIndex, (pod) => (versionOf(pod) ? [composeKeyOf(pod)] : []));
  services.addIndex(serviceIndex, (service) => (holdsRecords(service) ? [composeKeyOf(service)] : []));
  services.onChange(({ object }) => {
    for (const pod of pods.byIndex(serviceIndex, composeKeyOf(object))) queue.add(keyOf(pod));
  });

  async function reconcile(pod: Pod, signal: AbortSignal): Promise<void> {
    const { namespace = '', deletionTimestamp } = pod.metadata;
    if (deletionTimestamp || pod.status?.phase === 'Failed') return;
    const version = versionOf(pod);
    const [service] = services.byIndex(serviceIndex, composeKeyOf(pod));
    const hasStarted = version && service && startedVersions(service).includes(version);

    if (isHeldBack(pod)) {
      const mayStart = hasStarted
        ? !followsOthers(pod, namespace)
        : isDue(pod, namespace) && (await areJobsCurrent(pod, namespace, signal));
      if (mayStart) await removeGate(pod, signal);
      else if (hasStarted) queue.addAfter(keyOf(pod), recheckMs);
    } else if (version && service && !hasStarted) {
      await ifFound(
        client.patch(r.services, service.metadata.name, 'merge', recordPatch(service, version), { namespace, signal }),
      );
    }
  }

  /** The cache may still have the completed Job of the previous release. A change to it enqueues the pod again. */
  async function areJobsCurrent(pod: Pod, namespace: string, signal: AbortSignal): Promise<boolean> {
    for (const { metadata } of awaitedBy(pod).flatMap(({ name }) => jobs.get(namespace, name) ?? [])) {
      const current = await ifFound(client.get(r.jobs, metadata.name, { namespace, signal }));
      if (current?.metadata.uid !== metadata.uid) return false;
    }
    return true;
  }

  async function removeGate(pod: Pod, signal: AbortSignal): Promise<void> {
    const { namespace = '', name } = pod.metadata;
    const spec = { schedulingGates: [{ name: startAfter, $patch: 'delete' }] };
    await ifFound(client.patch(r.pods, name, 'strategic', { metadata: { uid: pod.metadata.uid }, spec }, { namespace, signal }));
  }

  function named(namespace: string, name: string) {
    const job = jobs.get(namespace, name);
    const workloads = kinds.flatMap(({ informer }) => informer.get(namespace, name) ?? []);
    return { workloads, jobs: job ? [job] : [], pods: pods.list(namespace) };
  }

  function isDue(pod: Pod, namespace: string): boolean {
    return awaitedBy(pod).every((awaited) => {
      const found = named(namespace, awaited.name);
      return (!restartsWith(pod).includes(awaited.name) || found.workloads.every(isUpdated)) && isReached(awaited, found);
    });
  }

  /** A later pod of a version keeps the order, as after a drain. But a dependency that is broken or cannot run does not hold it. */
  function followsOthers(pod: Pod, namespace: string): boolean {
    return awaitedBy(pod).some((awaited) => isStarting(awaited, named(namespace, awaited.name), pod, clock.wallMs()));
  }

  return controller;
}

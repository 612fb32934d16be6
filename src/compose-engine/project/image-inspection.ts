/**
 * Reads an image's `VOLUME`s and `HEALTHCHECK` through a pod that never starts a container. So it sees the image that the service
 * would get, with the nodes' mirrors, pull secrets and imported images, and needs no permissions outside the namespace.
 */

import type { Converted } from '../../compose/convert.ts';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { errorMessage } from '../../lib/errors.ts';
import { delay } from '../../lib/time/clock.ts';
import type { NewObject } from '../../machinery/client/client.ts';
import type { Pod, PodSpec } from '../../machinery/kinds/types.ts';
import {
  fullReportAnnotation,
  type ImageReport,
  imageInspectedReason,
  inspectImageAnnotation,
} from '../../machinery/pods/image-inspection.ts';
import * as r from '../../machinery/resources/resources.ts';
import { ifFound, isReason } from '../../machinery/values/status.ts';
import type { Api, Session } from '../session.ts';
import { containersIn } from './containers.ts';
import { servicesIn, templateOf } from './project-objects.ts';

export type Inspection = (ImageReport | { failure: string }) & { node?: string | undefined };

/** A short --timeout must not make images count as unreadable. */
export const inspectionMsMin = 60_000;

const inspectionLabel = 'kontiki.io/compose-inspection';
const podsAtOnce = 8;
const pollMs = 200;
/** A node that has just started, or a pod that is ending, may still make the pod schedulable. */
const unschedulableMsMax = 10_000;

/** Returns a result for each of `specs`, which are the pods of services. Images that are not read within `limitMs` count as failures. */
export async function inspectImages(api: Session, specs: readonly PodSpec[], limitMs: number): Promise<Inspection[]> {
  const slots = new Semaphore(podsAtOnce);
  const never = new AbortController().signal;
  const end = api.clock.monotonicMs() + limitMs;
  const started = new Map<string, Promise<Inspection>>();
  const results = specs.map((spec) => {
    const pod = inspectionPod(spec, limitMs);
    const key = JSON.stringify(pod);
    return started.getOrInsertComputed(key, () => slots.run(never, () => inspect(api, pod, end)));
  });
  return Promise.all(results);
}

/** Removes the pods of interrupted runs, which have passed their deadline. */
export async function removeExpiredInspections({ client, namespace }: Api): Promise<void> {
  const { items } = await client.list(r.pods, {
    namespace,
    labelSelector: inspectionLabel,
    fieldSelector: 'status.phase=Failed',
  });
  for (const { metadata } of items) await ifFound(client.delete(r.pods, metadata.name, { namespace }));
}

function inspectionPod({ containers: [container], nodeSelector, nodeName, affinity }: PodSpec, limitMs: number): NewObject<Pod> {
  const { image = '', imagePullPolicy, resources } = container!;
  // A ResourceQuota may demand limits. Without requests the pod also fits on a full node.
  const limits = resources?.limits ?? {};
  const requests = Object.fromEntries(Object.keys(limits).map((name) => [name, '0']));
  return {
    metadata: {
      generateName: 'compose-inspect-',
      labels: { [inspectionLabel]: 'true' },
      annotations: { [inspectImageAnnotation]: 'true', [fullReportAnnotation]: 'true' },
    },
    spec: {
      restartPolicy: 'Never',
      activeDeadlineSeconds: Math.ceil(limitMs / 1_000),
      terminationGracePeriodSeconds: 0,
      automountServiceAccountToken: false,
      ...(nodeName ? { nodeName } : { nodeSelector: nodeSelector ?? {} }),
      ...(affinity && { affinity }),
      securityContext: { runAsNonRoot: true, runAsUser: 65_534, seccompProfile: { type: 'RuntimeDefault' } },
      containers: [
        {
          name: 'image',
          image,
          ...(imagePullPolicy && { imagePullPolicy }),
          // A node that ignores the annotation, such as a kubelet's, must not run the image's program.
          command: ['/nonexistent/kontiki-inspect-image'],
          resources: { limits, requests },
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
        },
      ],
    },
  };
}

async function inspect({ client, namespace, clock }: Session, wanted: NewObject<Pod>, end: number): Promise<Inspection> {
  let pod: Pod;
  try {
    pod = await client.create(r.pods, wanted, { namespace });
  } catch (error) {
    if (!isReason(error, 'Forbidden') && !isReason(error, 'Invalid')) throw error;
    return { failure: errorMessage(error) };
  }
  const { name } = pod.metadata;
  const createdAt = clock.monotonicMs();
  try {
    while (clock.monotonicMs() < end) {
      await delay(clock, pollMs);
      const now = await ifFound(client.get(r.pods, name, { namespace }));
      const result = now ? resultOf(now, clock.monotonicMs() - createdAt) : { failure: `the pod ${name} was deleted` };
      if (result) return { ...result, node: now?.spec?.nodeName };
    }
    return { failure: 'it was not pulled within --timeout' };
  } finally {
    await ifFound(client.delete(r.pods, name, { namespace }));
  }
}

/** Undefined: not known yet. Pure. */
export function resultOf({ spec, status }: Pod, ageMs: number): Inspection | undefined {
  const { waiting, running, terminated } = status?.containerStatuses?.[0]?.state ?? {};
  if (waiting?.reason === imageInspectedReason) return JSON.parse(waiting.message ?? '') as ImageReport;
  if (status?.phase === 'Failed' && status.message) return { failure: status.message };
  if (running || terminated) return { failure: `node ${spec?.nodeName} does not inspect images` };
  if (waiting?.reason && waiting.reason !== 'ContainerCreating') return { failure: waiting.message ?? waiting.reason };
  const unschedulable = status?.conditions?.find(({ type, status }) => type === 'PodScheduled' && status === 'False');
  // An affinity excludes the nodes that are done, so no node is a normal result.
  const isFinal = spec?.affinity !== undefined || ageMs >= unschedulableMsMax;
  return unschedulable && isFinal ? { failure: unschedulable.message ?? 'no node can run it' } : undefined;
}

/** The service's pod with only its own container. */
export function specOfService({ objects }: Converted, service: string, imagePullPolicy?: 'Always' | 'Never'): PodSpec {
  const spec = templateOf(objects.find((object) => servicesIn(object).includes(service))!)!.spec!;
  const container = spec.containers.find(({ name }) => name === service)!;
  return { ...spec, containers: [imagePullPolicy ? { ...container, imagePullPolicy } : container] };
}

const hasContainer = ({ spec }: Pod, service: string, image?: string) =>
  spec?.containers.some((one) => one.name === service && (image === undefined || one.image === image));

/** Only nodes with a ready pod, since the others may be down. */
export function nodesRunning(pods: readonly Pod[], service: string, image?: string): string[] {
  const ready = pods.filter(({ status }) => status?.conditions?.some((one) => one.type === 'Ready' && one.status === 'True'));
  return [...new Set(ready.filter((pod) => hasContainer(pod, service, image)).flatMap(({ spec }) => spec?.nodeName ?? []))];
}

/** The tags of `spec` that now name another image than a container runs, with the new digest if there is one. Pure. */
export function movedImages(
  spec: PodSpec,
  pods: readonly Pod[],
  inspections: ReadonlyMap<string, Inspection>,
): Record<string, string | undefined> {
  const moved = spec.containers.flatMap(({ name, image = '' }) => {
    const inspection = inspections.get(name);
    if (!inspection || 'failure' in inspection || !inspection.ids || image.includes('@')) return [];
    const { ids, node } = inspection;

    // Another node's tag may be older than what runs.
    const isOutdated = pods
      .filter((pod) => pod.spec?.nodeName === node && hasContainer(pod, name, image))
      .flatMap(containersIn)
      .some(
        ({ service, status, exitCode }) =>
          service === name && exitCode === undefined && status?.imageID && !ids.includes(status.imageID),
      );
    return isOutdated ? [[image, ids.find((id) => id.includes('@'))]] : [];
  });
  return Object.fromEntries(moved);
}

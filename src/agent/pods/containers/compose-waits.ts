/** Why a container of a Compose project does not start yet. */

import type { Image } from '../../../images/index.ts';
import type { Pod } from '../../../machinery/kinds/types.ts';
import type { ComposeOptions } from '../../../machinery/pods/compose-options.ts';
import { type ImageReport, imageInspectedReason, inspectImageAnnotation } from '../../../machinery/pods/image-inspection.ts';
import type { PodRecord } from '../../pod-facts/record.ts';
import { ContainerWaiting } from './container-waiting.ts';

const dependencyRetryMs = 1_000;

/** Throws ContainerWaiting before a container's first start, until those that it depends on have started or are healthy. */
export function awaitDependencies(
  { after = [] }: ComposeOptions,
  name: string,
  { containers }: Pick<PodRecord, 'containers'>,
  nowMs: number,
): void {
  if (containers[name]?.current && !containers[name].current.former) return;
  for (const { container, healthy } of after) {
    const run = containers[container]?.current;
    const hasStarted = run !== undefined && run.state !== 'creating' && !run.former;
    if (hasStarted && (!healthy || run.probed?.ready)) continue;
    const message = `waiting for the container ${container} to ${healthy ? 'become ready' : 'start'}`;
    throw new ContainerWaiting('ContainerCreating', message, nowMs + dependencyRetryMs);
  }
}

/** The result never changes, and the requester deletes the pod. */
const inspectAgainMs = 10 * 60_000;
export const unreadable = "the node cannot read the VOLUME list in the image's configuration";

/** Throws ContainerWaiting with the image report, for a pod that exists only to inspect its image. */
export function respondToInspection(pod: Pod, { id, digests, config }: Image, nowMs: number): void {
  if (pod.metadata.annotations?.[inspectImageAnnotation] !== 'true') return;
  const { volumes, healthcheck, ports } = config;
  const report: ImageReport = { paths: volumes ?? [], healthcheck, ports, ids: [...digests, id] };
  const text = JSON.stringify(report);
  const [reason, message] = volumes ? [imageInspectedReason, text] : ['ImageInspectError', unreadable];
  throw new ContainerWaiting(reason, message, nowMs + inspectAgainMs);
}

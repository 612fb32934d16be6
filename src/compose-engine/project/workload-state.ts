/** Stops and starts a workload, and replaces its pods. */

import type { Job } from '../../machinery/kinds/kind-types.ts';
import type { Deployment, KubeObject } from '../../machinery/kinds/types.ts';
import { imageDigestsAnnotation, requiredDigests } from '../../machinery/pods/image-digests.ts';
import { stoppedKey } from '../../machinery/workloads/compose-release.ts';
import { jobCopy } from '../../machinery/workloads/compose-standby.ts';
import type { Api, Session } from '../session.ts';
import { apply, dryRun, type Made, patchUnowned, removeAll, renamed, templateOf } from './project-objects.ts';

const restartedAnnotation = 'kubectl.kubernetes.io/restartedAt';

export const isStopped = ({ metadata }: KubeObject): boolean => metadata.annotations?.[stoppedKey] !== undefined;

export const hasFinished = (object: KubeObject): boolean =>
  object.kind === 'Job' &&
  ((object as Job).status?.conditions ?? []).some(
    ({ type, status }) => ['Complete', 'Failed'].includes(type) && status === 'True',
  );

export async function stopWorkload(api: Api, workload: Made, annotations: object = {}): Promise<void> {
  const { kind, spec } = workload.object as Deployment;
  const replicas = workload.object.metadata.annotations?.[stoppedKey] ?? String(spec?.replicas ?? 1);
  await patchUnowned(api, workload, {
    metadata: { annotations: { ...annotations, [stoppedKey]: replicas } },
    spec: specFor(kind, 0),
  });
}

/** A Deployment or StatefulSet as `stopWorkload` leaves it. */
export function stoppedCopy(workload: KubeObject): KubeObject {
  const { metadata, spec } = workload as Deployment;
  const annotations = { [stoppedKey]: String(spec?.replicas ?? 1), ...metadata.annotations };
  return { ...workload, metadata: { ...metadata, annotations }, spec: { ...spec, replicas: 0 } } as KubeObject;
}

/** `replicas`: default: as many as it had. */
export async function startWorkload(api: Api, workload: Made, replicas?: number): Promise<void> {
  if (!isStopped(workload.object)) return;
  const { kind, metadata } = workload.object;
  const spec = specFor(kind, replicas ?? Number(metadata.annotations![stoppedKey]));
  await patchUnowned(api, workload, { metadata: { annotations: { [stoppedKey]: null } }, spec });
}

function specFor(kind: string, replicas: number): object {
  if (kind === 'Job') return { suspend: replicas === 0 };
  if (kind === 'DaemonSet') return { template: { spec: { nodeSelector: { [stoppedKey]: replicas === 0 ? 'true' : null } } } };
  return { replicas };
}

/** A Job runs only once, so a copy takes its place. */
export async function rerunJob(api: Api, workload: Made): Promise<void> {
  const copy = jobCopy(workload.object);
  await dryRun(api, renamed(copy), false);
  await removeAll(api, [workload]);
  await apply(api, copy, {});
}

/** Starts a rollout. `digests`, by image, make nodes pull that have an older one. An imported image has no digest. */
export async function replacePods(api: Session, workload: Made, digests: Record<string, string | undefined>): Promise<void> {
  const present = templateOf(workload.object)?.metadata?.annotations ?? {};
  const required = { ...requiredDigests({ metadata: { name: '', annotations: present } }), ...digests };
  const annotations = {
    [restartedAnnotation]: new Date(api.clock.wallMs()).toISOString(),
    [imageDigestsAnnotation]: JSON.stringify(required),
  };
  await patchUnowned(api, workload, { spec: { template: { metadata: { annotations } } } });
}

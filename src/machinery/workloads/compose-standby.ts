/**
 * A standby is a suspended Job, or a StatefulSet without replicas, with the earlier version of a workload. It keeps what the
 * workload's revisions lack (docs/adr/0097-compose-releases.md). Pure.
 */
import { createHash } from 'node:crypto';
import type { Job, StatefulSet } from '../kinds/kind-types.ts';
import type { KubeObject } from '../kinds/types.ts';
import { composeProjectLabel, composeServiceLabel } from '../pods/anonymous-volumes.ts';
import { sameJson } from '../values/same-json.ts';
import { type Fallback, fallbackAnnotation } from './compose-release.ts';

/** Its value is the project. A standby lacks the project's own label, so that no command takes it for a service. */
export const standbyLabel = 'kontiki.io/compose-standby';
/** `KIND/NAME`. */
export const standbyOfAnnotation = 'kontiki.io/compose-standby-of';

/** Names are immutable, so no existing workload can be made into a standby. `workload`: `KIND/NAME`. */
export const standbyName = ({ uid }: Fallback, workload: string): string =>
  `compose-standby-${createHash('sha256').update(`${uid}/${workload}`).digest('hex').slice(0, 32)}`;

export type Standby = Job | StatefulSet;

const claimTemplatesOf = (workload: KubeObject) => (workload as StatefulSet).spec?.volumeClaimTemplates ?? [];

/** PVC templates are immutable, so only a new StatefulSet can have others. */
export function differInClaims(a: KubeObject, b: KubeObject): boolean {
  const claimsOf = (workload: KubeObject) =>
    claimTemplatesOf(workload).map(({ metadata, spec }) => [metadata?.name, spec?.resources?.requests?.storage]);
  return !sameJson(claimsOf(a), claimsOf(b));
}

function standbyMetadata({ kind, metadata }: KubeObject, fallback: Fallback): KubeObject['metadata'] {
  const workload = `${kind}/${metadata.name}`;
  return {
    name: standbyName(fallback, workload),
    labels: { [standbyLabel]: metadata.labels![composeProjectLabel]! },
    annotations: { ...metadata.annotations, [standbyOfAnnotation]: workload, [fallbackAnnotation]: JSON.stringify(fallback) },
    ownerReferences: [{ apiVersion: 'v1', kind: 'Secret', name: fallback.record, uid: fallback.uid }],
  };
}

export function standbyJob(earlier: KubeObject, fallback: Fallback): Job {
  const { kind, spec } = jobCopy(earlier);
  const { template } = spec!;
  if (kind !== 'Job') {
    // The API refuses a mount without a volume.
    const claimed = claimTemplatesOf(earlier).map(({ metadata }) => ({ name: metadata!.name!, emptyDir: {} }));
    template.spec = { ...template.spec!, restartPolicy: 'Never', volumes: [...(template.spec!.volumes ?? []), ...claimed] };
  }

  return { apiVersion: 'batch/v1', kind: 'Job', metadata: standbyMetadata(earlier, fallback), spec: { ...spec!, suspend: true } };
}

/** It adopts none of the service's pods or PVCs, since those are matched by the set's name. */
export function standbySet(earlier: KubeObject, fallback: Fallback): StatefulSet {
  const spec = { ...(earlier as StatefulSet).spec!, replicas: 0 };
  return { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: standbyMetadata(earlier, fallback), spec };
}

export const serviceOfStandby = ({ spec }: Standby): string => spec?.template.metadata?.labels?.[composeServiceLabel] ?? '';

function originalMetadata(standby: Standby, name: string): KubeObject['metadata'] {
  const { metadata } = standby;
  const { [standbyOfAnnotation]: _of, [fallbackAnnotation]: _fallback, ...annotations } = metadata.annotations!;
  const labels = { [composeProjectLabel]: metadata.labels![standbyLabel]!, [composeServiceLabel]: serviceOfStandby(standby) };
  return { name, labels, annotations };
}

/** The Job that a standby was made of. */
export function jobFrom(standby: Job, name: string): Job {
  const { suspend: _, ...spec } = jobCopy(standby).spec!;
  return { apiVersion: 'batch/v1', kind: 'Job', metadata: originalMetadata(standby, name), spec };
}

/** The StatefulSet that a standby was made of. */
export function setFrom(standby: StatefulSet, name: string, { replicas = 1 }: Fallback): StatefulSet {
  const spec = { ...standby.spec!, replicas };
  return { apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: originalMetadata(standby, name), spec };
}

/** Without what the API server has derived from its UID. */
export function jobCopy(job: KubeObject): Job {
  const { apiVersion, kind, metadata, spec } = job as Job;
  const { name, labels = {}, annotations = {} } = metadata;
  const { template, backoffLimit, suspend } = spec!;
  const podLabels = Object.entries(template.metadata?.labels ?? {}).filter(
    ([key]) => !/(^|\/)(controller-uid|job-name)$/.test(key),
  );
  const podMetadata = { labels: Object.fromEntries(podLabels), annotations: template.metadata?.annotations ?? {} };
  const copy = {
    apiVersion,
    kind,
    metadata: { name, labels, annotations },
    spec: { backoffLimit, ...(suspend && { suspend }), template: { ...template, metadata: podMetadata } },
  };
  return copy as Job;
}

/**
 * A standby is a suspended Job with the earlier pod template of a workload (docs/adr/0097-compose-releases.md). The user creates
 * it, so authorization and admission have allowed that user what the cluster restores from it. Pure.
 */
import { createHash } from 'node:crypto';
import type { Job } from '../kinds/kind-types.ts';
import type { KubeObject, Pod, PodTemplateSpec } from '../kinds/types.ts';
import { composeProjectLabel, composeServiceLabel } from '../pods/anonymous-volumes.ts';
import { type PermissionUse, permissionUses } from '../pods/compose-permissions.ts';
import { sameJson } from '../values/same-json.ts';
import { type Fallback, fallbackAnnotation } from './compose-release.ts';

/** Its value is the project. A standby lacks the project's own label, so that no command takes it for a service. */
export const standbyLabel = 'kontiki.io/compose-standby';
/** `KIND/NAME`. */
export const standbyOfAnnotation = 'kontiki.io/compose-standby-of';

/** Names are immutable, so no existing Job can be made into a standby. `workload`: `KIND/NAME`. */
export const standbyName = ({ uid }: Fallback, workload: string): string =>
  `compose-standby-${createHash('sha256').update(`${uid}/${workload}`).digest('hex').slice(0, 32)}`;

export function standbyOf(earlier: KubeObject, fallback: Fallback): Job {
  const { kind, metadata, spec } = jobCopy(earlier);
  const workload = `${kind}/${metadata.name}`;
  const { template } = spec!;
  if (kind !== 'Job') template.spec = { ...template.spec!, restartPolicy: 'Never' };

  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: {
      name: standbyName(fallback, workload),
      labels: { [standbyLabel]: metadata.labels![composeProjectLabel]! },
      annotations: { ...metadata.annotations, [standbyOfAnnotation]: workload, [fallbackAnnotation]: JSON.stringify(fallback) },
      ownerReferences: [{ apiVersion: 'v1', kind: 'Secret', name: fallback.record, uid: fallback.uid }],
    },
    spec: { ...spec!, suspend: true },
  };
}

export const serviceOfStandby = ({ spec }: Job): string => spec?.template.metadata?.labels?.[composeServiceLabel] ?? '';

/** The Job that a standby was made of. */
export function jobFrom(standby: Job, name: string): Job {
  const { metadata, spec } = jobCopy(standby);
  const { [standbyOfAnnotation]: _of, [fallbackAnnotation]: _fallback, ...annotations } = metadata.annotations!;
  const { suspend: _, ...running } = spec!;
  const labels = { [composeProjectLabel]: metadata.labels![standbyLabel]!, [composeServiceLabel]: serviceOfStandby(standby) };
  return { apiVersion: 'batch/v1', kind: 'Job', metadata: { name, labels, annotations }, spec: running };
}

/** A use of a Compose permission that needs a role, and that none of `others` has. */
export function addedPermission(template: PodTemplateSpec, others: readonly PodTemplateSpec[]): PermissionUse | undefined {
  const held = others.flatMap((one) => permissionUses(one as Pod));
  return permissionUses(template as Pod).find((use) => use.exceedsSpec && !held.some((one) => sameJson(one, use)));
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

/**
 * A version of a Compose service must meet its dependencies only once. The record is on its Service: `up` may recreate the
 * workload, and `kubectl rollout undo` overwrites a Deployment's annotations. Pure.
 */
import type { Pod, Service } from '../../machinery/kinds/types.ts';
import { composeProjectLabel } from '../../machinery/pods/anonymous-volumes.ts';
import { startAfter, versionAnnotation } from '../../machinery/pods/start-after.ts';

const startedAnnotation = 'kontiki.io/compose-started';
/** The oldest is dropped, and recorded again if it still has a pod. */
const versionsMax = 100;

/** Undefined for a pod that is not of a Compose service with dependencies. */
export function versionOf({ metadata: { labels, annotations, ownerReferences } }: Pod): string | undefined {
  const owner = ownerReferences?.find(({ controller }) => controller);
  if (!owner || !labels?.[composeProjectLabel] || !annotations?.[startAfter]) return undefined;
  // Each run of a Job waits.
  if (owner.kind === 'Job') return owner.uid;
  // Templates that `up` has not versioned, such as those of `convert`, have no annotation.
  return annotations[versionAnnotation] ?? labels['pod-template-hash'] ?? labels['controller-revision-hash'];
}

export const startedVersions = ({ metadata }: Service): string[] => metadata.annotations?.[startedAnnotation]?.split(',') ?? [];

export function recordPatch(service: Service, version: string): object {
  const versions = [...startedVersions(service), version].slice(-versionsMax);
  return {
    metadata: { resourceVersion: service.metadata.resourceVersion, annotations: { [startedAnnotation]: versions.join(',') } },
  };
}

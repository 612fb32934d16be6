/** Finds the pods and pod templates that use PVCs. Pure. */
import { builtInKind } from '../history/restore/restored-object.ts';
import { isFinished } from '../history/restore/skipped-objects.ts';
import type { StatefulSet } from '../machinery/kinds/kind-types.ts';
import type { KubeObject, PodSpec } from '../machinery/kinds/types.ts';
import { persistentVolumeClaims } from '../machinery/resources/resources.ts';
import { objectsOf, type TypedObject, titleOf } from './archive.ts';

export interface ClaimUser {
  title: string;
  spec: PodSpec;
  /** The PVCs of one pod, as `NAMESPACE/PVC`. */
  claims: string[];
}

type Template = { template?: { spec?: PodSpec } };
type Workload = KubeObject & { spec?: PodSpec & Template & { jobTemplate?: { spec?: Template } } };

export function podSpecOf(object: Workload): PodSpec | undefined {
  const { spec } = object;
  const kind = builtInKind(object);
  if (!kind) return undefined;
  return kind === 'Pod' ? spec : (spec?.jobTemplate?.spec ?? spec)?.template?.spec;
}

/** A StatefulSet counts once for each ordinal that has PVCs. */
export function claimUsers(entries: readonly TypedObject[]): ClaimUser[] {
  const keys = objectsOf(entries, persistentVolumeClaims).map(({ metadata }) => `${metadata.namespace}/${metadata.name}`);

  return entries.flatMap((entry) => {
    const { object } = entry;
    const spec = podSpecOf(object);
    const isRevision = object.kind === 'ReplicaSet' && object.metadata.ownerReferences?.length;
    if (!spec || isRevision || isFinished(object)) return [];

    const names = spec.volumes?.flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []) ?? [];
    const shared = names.map((name) => `${object.metadata.namespace}/${name}`);
    const ordinals = claimsByOrdinal(object as StatefulSet, keys);
    const pods = ordinals.length > 0 ? ordinals.map((own) => [...own, ...shared]) : [shared];
    return pods.filter((claims) => claims.length > 0).map((claims) => ({ title: titleOf(entry), spec, claims }));
  });
}

function claimsByOrdinal({ metadata: { namespace, name }, spec }: StatefulSet, keys: readonly string[]): string[][] {
  const prefixes = spec?.volumeClaimTemplates?.map(({ metadata }) => `${namespace}/${metadata?.name}-${name}-`) ?? [];
  if (prefixes.length === 0) return [];

  const own = keys.filter((key) => prefixes.includes(key.replace(/\d+$/, '')));
  return [...Map.groupBy(own, (key) => key.split('-').at(-1)).values()];
}

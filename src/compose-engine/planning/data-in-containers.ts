/** Workloads from `convert`, or from releases up to 0.2.0, may have anonymous volumes in the container, which ends with its pod. Pure. */
import { directoryAnnotation, networkLabelPrefix } from '../../compose/names.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { anonymousVolumesAnnotation, uncoveredPaths } from '../../machinery/pods/anonymous-volumes.ts';
import type { Inspection } from '../project/image-inspection.ts';
import { keyOf, keysOf, type Made, templateOf } from '../project/project-objects.ts';
import { failed } from '../session.ts';

interface UninspectedService {
  wanted: KubeObject;
  present: KubeObject;
  inspection: Inspection;
  isForced: boolean;
  isRunning: boolean;
}

/** Whether it was deployed without a look at its image's `VOLUME`s. */
export const isUninspected = ({ metadata }: KubeObject): boolean => metadata.annotations?.[directoryAnnotation] === undefined;

export function refuseUninspected(workloads: readonly Made[]): void {
  const uninspected = workloads.filter(({ object }) => isUninspected(object));
  if (uninspected.length === 0) return;
  const why = `${keysOf(uninspected)} may have data in the container, which no volume protects`;
  throw failed(`nothing was changed: ${why}; save it (kubectl cp), delete the workload and run kontiki compose up`);
}

/** Undefined: it has no storage for anonymous volumes. */
export function anonymousPaths(workload: KubeObject): string[] | undefined {
  const { metadata, spec } = templateOf(workload) ?? {};
  const holder = metadata?.annotations?.[anonymousVolumesAnnotation];
  if (holder === undefined) return undefined;
  return (spec?.containers[0]?.volumeMounts ?? []).filter(({ name }) => name === holder).map(({ mountPath }) => mountPath);
}

export const unreadText = (workload: KubeObject, failure: string): string =>
  `cannot inspect the image ${templateOf(workload)?.spec?.containers[0]?.image}: ${failure}`;

/** Undefined: replacing its pods destroys nothing that Docker would keep. */
export function replacementRefusal(service: UninspectedService): string | undefined {
  const { wanted, inspection, present, isForced, isRunning } = service;
  const redeploy = `run kubectl delete ${keyOf(present).toLowerCase()} and kontiki compose up`;
  const moved = movedMount(present, wanted);
  if (moved) return `${moved}; correct the file or move the data, then ${redeploy}`;

  if (isRunning) {
    if ('failure' in inspection) return unreadText(wanted, inspection.failure);
    const unkept = unkeptPaths(present, wanted, inspection.paths);
    if (unkept.length > 0)
      return `it has no volume at ${unkept.join(', ')}, so a new pod would not have the data there; save that data (kubectl cp), then ${redeploy}`;
  }

  // No file gives such a template, so even an unchanged service would lose its container's files, or repeat its work.
  const isObsolete = !Object.keys(templateOf(present)!.metadata?.labels ?? {}).some((key) => key.startsWith(networkLabelPrefix));
  if (isObsolete && !isForced && (isRunning || present.kind === 'Job'))
    return 'it needs a new container, which has no files outside its volumes; to accept that: kontiki compose up --force-recreate';
  return undefined;
}

function unkeptPaths(present: KubeObject, wanted: KubeObject, ofImage: readonly string[]): string[] {
  const { containers, volumes = [] } = templateOf(present)!.spec!;
  const mounts = containers[0]?.volumeMounts ?? [];
  const isKept = (path: string) =>
    mounts.some(({ name, mountPath }) => mountPath === path && !volumes.find((volume) => volume.name === name)?.emptyDir);
  const listed = (anonymousPaths(wanted) ?? []).filter((path) => !isKept(path));
  return [...new Set([...listed, ...uncoveredPaths(ofImage, mounts, volumes, undefined)])];
}

/** Whatever deployed it may have read a variable differently. The other path would show the service an empty directory. */
function movedMount(present: KubeObject, wanted: KubeObject): string | undefined {
  const [before, now] = [present, wanted].map((workload) => {
    const { containers, volumes = [] } = templateOf(workload)!.spec!;
    const writable = (containers[0]?.volumeMounts ?? []).filter(({ readOnly }) => !readOnly);
    return new Map(
      writable.map(({ name, mountPath }) => {
        const { hostPath, persistentVolumeClaim, nfs } = volumes.find((volume) => volume.name === name) ?? {};
        return [mountPath, hostPath?.path ?? persistentVolumeClaim?.claimName ?? (nfs && `${nfs.server}:${nfs.path}`)];
      }),
    );
  });
  const [path, from] = [...before!].find(([at, source]) => source && now!.get(at) && now!.get(at) !== source) ?? [];
  return path && `its data at ${path} is in ${from}, but the file now mounts ${now!.get(path)} there`;
}

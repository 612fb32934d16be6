/** Anonymous volumes: unnamed ones in the file, and the image's `VOLUME`s. Each replica has one PVC for all of them. */
import { createHash } from 'node:crypto';
import type { PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { Volume } from '../../machinery/kinds/types.ts';
import { anonymousMount, uncoveredPaths, type VolumeMount } from '../../machinery/pods/anonymous-volumes.ts';
import { anonymousLabel, objectName } from '../names.ts';
import type { Value } from '../value.ts';
import { objectNameOf, reportKey, type Scope } from './scope.ts';
import type { Shape } from './workload.ts';

/** An entry of a service's `volumes` that has no source. */
export interface Unnamed {
  item: Value;
  target: string;
  readOnly: boolean;
  noCopy: boolean;
}

export interface AnonymousVolumes {
  /** Empty for a StatefulSet, whose controller adds the volume to each pod. */
  volumes: Volume[];
  /** The name of the pod volume. */
  name: string;
  /** The subdirectories that start empty. */
  noCopy: string[];
  claims: PersistentVolumeClaim[];
  claimTemplate?: Pick<PersistentVolumeClaim, 'metadata' | 'spec'>;
}

interface Others {
  mounts: readonly VolumeMount[];
  volumes: readonly Volume[];
}

/** The mounts of a service's anonymous volumes; undefined if none needs storage. `others`: its other mounts. */
export function anonymousMountsOf(scope: Scope, unnamed: readonly Unnamed[], others: Others): VolumeMount[] | undefined {
  const { paths, isComplete } = scope.imageFacts;
  const name = holderName(scope);
  const mounts: VolumeMount[] = [];
  for (const { target, readOnly } of unnamed) {
    // Unlike an image's VOLUME, it may lie inside another mount: `.:/app` with `/app/node_modules` is common.
    const taken = [...others.mounts, ...mounts].map((mount) => ({ ...mount, name }));
    const free = uncoveredPaths([target], taken, [], name);
    mounts.push(...free.map((path) => ({ ...anonymousMount(name, path), ...(readOnly && { readOnly }) })));
  }
  const ofImage = uncoveredPaths(paths, [...others.mounts, ...mounts], others.volumes, name);
  mounts.push(...ofImage.map((path) => anonymousMount(name, path)));
  return mounts.length > 0 || !isComplete ? mounts : undefined;
}

export function anonymousVolumesOf(
  scope: Scope,
  unnamed: readonly Unnamed[],
  mounts: VolumeMount[],
  shape: Shape,
): AnonymousVolumes {
  const { location, volumeSize } = scope;
  const name = holderName(scope);
  const noCopy = unnamed.filter((one) => one.noCopy).map(({ target }) => anonymousMount(name, target).subPath!);
  const paths = mounts.map(({ mountPath }) => mountPath).join(', ') || "the image's VOLUMEs";
  const report = (text: string) => reportKey(scope, unnamed[0]?.item ?? { location, text: undefined }, 'volumes', text);
  if (shape.kind === 'DaemonSet') {
    report(`with mode: global, data in ${paths} is LOST when a pod is replaced, as in Swarm; bind-mount a directory to keep it`);
    return { name, noCopy, volumes: [{ name, emptyDir: {} }], claims: [] };
  }
  report(`data in ${paths} is kept in a PVC of ${volumeSize} for each replica`);
  const labels = { [anonymousLabel]: name };
  // A Deployment starts a new pod while a deleted one is terminating. This access mode makes the new one wait.
  const spec = { accessModes: ['ReadWriteOncePod'], resources: { requests: { storage: volumeSize } } };
  // Uses StatefulSet PVC names, so the data survives a change of workload kind.
  const claimName = (replica: number) => `${name}-${objectNameOf(scope)}-${replica}`;
  const claims = Array.from({ length: Math.min(Math.max(shape.replicas, 1), claimsMax) }, (_, replica): PersistentVolumeClaim => {
    return { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: claimName(replica), labels }, spec };
  });
  if (shape.kind !== 'StatefulSet')
    return { name, noCopy, claims, volumes: [{ name, persistentVolumeClaim: { claimName: claimName(0) } }] };
  return { name, noCopy, claims, volumes: [], claimTemplate: { metadata: { name, labels }, spec } };
}

/** The StatefulSet's controller creates the PVCs of further replicas. */
const claimsMax = 100;

/** The hash keeps another project's service of the same name from inheriting the data. */
const holderName = ({ project, name }: Scope) =>
  objectName('anonymous', createHash('sha256').update(`${project.name}/${name}`).digest('hex').slice(0, 8));

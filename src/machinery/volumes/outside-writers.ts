/**
 * Decides whether a pod may be replaced sooner than in Kubernetes (docs/adr/0116-outside-storage.md). Storage that Kontiki does not
 * control accepts a second writer, and an expired lease does not show that a node has unmounted it. A host path may
 * be such storage, or the only copy of the data. Pure.
 */
import type { PersistentVolume, PersistentVolumeClaim } from '../kinds/kind-types.ts';
import type { KubeObject, Pod, Volume } from '../kinds/types.ts';
import { bindMountsAnnotation, systemPath } from '../pods/bind-mounts.ts';
import { ownPolicyOf } from '../pods/lease-loss.ts';
import * as r from '../resources/resources.ts';
import { isAttachedExclusively } from './exclusive-attachment.ts';
import { localVolumeOf } from './local.ts';
import { claimNameOf } from './pod-claims.ts';

/** With the value `true` on a CSIDriver: a node cannot write to a volume that the driver has detached from it. */
export const detachFencesAnnotation = 'kontiki.io/detach-fences';

/** Undefined for an object that is missing, not cached yet, or not readable. */
export type Lookup = <T extends KubeObject>(
  resource: r.Resource<T>,
  namespace: string | undefined,
  name: string,
) => T | undefined;

/** What `outsideWriteOf` looks up. */
export const lookedUp = [
  r.persistentVolumeClaims,
  r.persistentVolumes,
  r.csiDrivers,
  r.replicaSets,
  r.deployments,
] as r.Resource[];

export interface OutsideWrite {
  /** Its name in the pod. */
  volume: string;
  /** `attached`: to one node at a time. `unknown`: its PVC or PV is. */
  storage: 'attached' | 'unattached' | 'unknown';
  /** A host path to which the pod writes. Another node may lack its data, so a shutdown does not move the pod. */
  hostPath?: string;
}

/**
 * The volume for which the pod must wait until its node confirms the stop and the unmount: it is a host path, or it is outside the
 * node and the pod is meant to be its only writer. Undefined if the pod may be replaced early.
 */
export function outsideWriteOf(pod: Pod, find: Lookup): OutsideWrite | undefined {
  const writes = (pod.spec?.volumes ?? []).flatMap(
    (volume) => hostWrite(pod, volume, find) ?? soleWrite(pod, volume, find) ?? [],
  );
  const isFenced = ({ source }: SoleWrite) => source && detachFences(source, find) && ownPolicyOf(pod) !== 'Keep';
  if (writes.every(isFenced)) return undefined;

  const first = (wanted: OutsideWrite['storage']) => writes.find(({ storage }) => storage === wanted);
  const { volume, storage } = (first('attached') ?? first('unattached') ?? first('unknown')) as SoleWrite;
  return { volume, storage, hostPath: writes.find(({ hostPath }) => hostPath)?.hostPath };
}

/** Whether the owner has declared that detaching this volume cuts its node off. */
export function detachFences(volume: PersistentVolume, find: Lookup): boolean {
  const driver = driverOf(volume, find);
  return driver?.metadata.annotations?.[detachFencesAnnotation] === 'true' && isAttachedExclusively(volume, [driver]);
}

interface SoleWrite extends OutsideWrite {
  source?: PersistentVolume;
}

/** Any number of writers counts, since each may have its own data there. */
function hostWrite(pod: Pod, volume: Volume, find: Lookup): SoleWrite | undefined {
  const hostPath = hostPathOf(pod, volume, find);
  if (hostPath === undefined || systemPath.test(hostPath) || hostPath.endsWith('.sock')) return undefined;

  // These pods are never replaced on another node.
  const isPerNode = ['DaemonSet', 'Node'].includes(controllerOf(pod)?.kind ?? '');
  return isWritable(pod, volume) && !isPerNode ? { volume: volume.name, storage: 'unattached', hostPath } : undefined;
}

/** Undefined too if its owner has said where the data is: on all hosts, or on those of a PV's node affinity. */
function hostPathOf(pod: Pod, volume: Volume, find: Lookup): string | undefined {
  if (volume.hostPath && isDeclaredShared(pod)) return undefined;

  const { source } = claimedBy(pod, volume, find);
  const hostPath = volume.hostPath ?? (source && isOutside(source) ? source.spec?.hostPath : undefined);
  return ['Socket', 'CharDevice', 'BlockDevice'].includes(hostPath?.type ?? '') ? undefined : hostPath?.path;
}

function claimedBy(pod: Pod, volume: Volume, find: Lookup): { claim?: PersistentVolumeClaim; source?: PersistentVolume } {
  const claimName = claimNameOf(pod, volume);
  const claim = claimName === undefined ? undefined : find(r.persistentVolumeClaims, pod.metadata.namespace, claimName);
  return { claim, source: claim?.spec?.volumeName ? find(r.persistentVolumes, undefined, claim.spec.volumeName) : undefined };
}

function soleWrite(pod: Pod, volume: Volume, find: Lookup): SoleWrite | undefined {
  const { name } = volume;
  if (claimNameOf(pod, volume) === undefined) {
    const isSole = isInlineOutside(pod, volume) && isWritable(pod, volume) && runsAlone(pod, find);
    return isSole ? { volume: name, storage: 'unattached' } : undefined;
  }

  // A replacement gets a new ephemeral volume. Under the same name, a driver may give it the same directory.
  if (volume.ephemeral && controllerOf(pod)?.kind !== 'StatefulSet') return undefined;

  const { claim, source } = claimedBy(pod, volume, find);
  if (!claim || !source) return { volume: name, storage: 'unknown' };
  if (!isOutside(source)) return undefined;

  // A driver stages a disk for writing, even if the pod only reads.
  const driver = driverOf(source, find);
  if (isAttachedExclusively(source, driver ? [driver] : [])) return { volume: name, storage: 'attached', source };

  const modes = claim.spec?.accessModes ?? [];
  const isSingleNode = !modes.includes('ReadWriteMany') && modes.some((mode) => mode.startsWith('ReadWriteOnce'));
  const isSole = isWritable(pod, volume) && !hasReadOnlySource(source.spec) && (isSingleNode || runsAlone(pod, find));
  return isSole ? { volume: name, storage: 'unattached', source } : undefined;
}

/** A host path that every node may use may be a share that the hosts have mounted. */
function isOutside(volume: PersistentVolume): boolean {
  const { hostPath, local, nodeAffinity } = volume.spec ?? {};
  return !localVolumeOf(volume) && !((hostPath || local) && nodeAffinity);
}

const nodeSources = ['name', 'configMap', 'downwardAPI', 'emptyDir', 'gitRepo', 'image', 'projected', 'secret'];

const isDeclaredShared = ({ metadata }: Pod) => metadata.annotations?.[bindMountsAnnotation] === 'shared';

function isInlineOutside(pod: Pod, volume: Volume): boolean {
  const { hostPath } = volume;
  if (hostPath) return isDeclaredShared(pod) && !systemPath.test(hostPath.path);
  return Object.keys(volume).some((source) => !nodeSources.includes(source));
}

function isWritable({ spec }: Pod, volume: Volume): boolean {
  const containers = [...(spec?.initContainers ?? []), ...(spec?.containers ?? []), ...(spec?.ephemeralContainers ?? [])];
  const mounts = containers.flatMap(({ volumeMounts = [] }) => volumeMounts).filter(({ name }) => name === volume.name);
  const isMountedReadOnly = mounts.length > 0 && mounts.every(({ readOnly }) => readOnly);
  return !isMountedReadOnly && !hasReadOnlySource(volume);
}

const hasReadOnlySource = (holder: object = {}): boolean => Object.values(holder).some((source) => source?.readOnly === true);

/** Whether the pod's controller stops a pod before it starts its successor. An unknown one may do so. */
function runsAlone(pod: Pod, find: Lookup): boolean {
  const { namespace } = pod.metadata;
  const owner = controllerOf(pod);
  if (owner?.kind !== 'ReplicaSet') return owner?.kind === 'StatefulSet';

  const replicaSet = find(r.replicaSets, namespace, owner.name);
  if (!replicaSet) return true;
  const parent = controllerOf(replicaSet);
  if (parent?.kind !== 'Deployment') return false;

  const deployment = find(r.deployments, namespace, parent.name);
  return !deployment || deployment.spec?.strategy?.type === 'Recreate';
}

const controllerOf = ({ metadata }: KubeObject) => metadata.ownerReferences?.find(({ controller }) => controller);

const driverOf = ({ spec }: PersistentVolume, find: Lookup) => spec?.csi && find(r.csiDrivers, undefined, spec.csi.driver);

/**
 * Decides whether a pod may be replaced sooner than in Kubernetes (docs/adr/0116-outside-storage.md). Storage that Kontiki does not
 * control accepts a second writer, and an expired lease does not show that a node has unmounted it. Pure.
 */
import { isAtLeast, versionIn } from '../../lib/version.ts';
import type { PersistentVolume } from '../kinds/kind-types.ts';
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
  r.nodes,
] as r.Resource[];

export interface OutsideWrite {
  /** Its name in the pod. */
  volume: string;
  /** `attached`: to one node at a time. `unknown`: its PVC or PV is. */
  storage: 'attached' | 'unattached' | 'unknown';
}

/**
 * The volume for which the pod must wait until its node confirms the stop and the unmount: it is outside the node, and the pod is
 * meant to be its only writer. Undefined if the pod may be replaced early.
 */
export function outsideWriteOf(
  pod: Pod,
  find: Lookup,
  isGuarded = () => guardsMounts(pod.spec?.nodeName, find),
): OutsideWrite | undefined {
  const writes = (pod.spec?.volumes ?? []).flatMap((volume) => soleWrite(pod, volume, find) ?? []);
  const isFenced = ({ source }: SoleWrite) => source && detachFences(source, find) && ownPolicyOf(pod) !== 'Keep' && isGuarded();
  if (writes.every(isFenced)) return undefined;

  const first = (wanted: OutsideWrite['storage']) => writes.find(({ storage }) => storage === wanted);
  const { volume, storage } = (first('attached') ?? first('unattached') ?? first('unknown')) as SoleWrite;
  return { volume, storage };
}

/** Whether the owner has declared that detaching this volume cuts its node off. */
export function detachFences(volume: PersistentVolume, find: Lookup): boolean {
  const driver = driverOf(volume, find);
  return driver?.metadata.annotations?.[detachFencesAnnotation] === 'true' && isAttachedExclusively(volume, [driver]);
}

/** Up to 1.2.0, only a running agent unmounts the volumes of a fenced pod. */
export function guardsMounts(nodeName: string | undefined, find: Lookup): boolean {
  const version = versionIn(find(r.nodes, undefined, nodeName ?? '')?.status?.nodeInfo?.kubeletVersion);
  return version !== undefined && isAtLeast(version, '1.3.0');
}

interface SoleWrite extends OutsideWrite {
  source?: PersistentVolume;
}

function soleWrite(pod: Pod, volume: Volume, find: Lookup): SoleWrite | undefined {
  const { name } = volume;
  const claimName = claimNameOf(pod, volume);
  if (claimName === undefined) {
    const isSole = isInlineOutside(pod, volume) && isWritable(pod, volume) && runsAlone(pod, find);
    return isSole ? { volume: name, storage: 'unattached' } : undefined;
  }

  // A replacement gets a new ephemeral volume. Under the same name, a driver may give it the same directory.
  if (volume.ephemeral && controllerOf(pod)?.kind !== 'StatefulSet') return undefined;

  const claim = find(r.persistentVolumeClaims, pod.metadata.namespace, claimName);
  const source = claim?.spec?.volumeName ? find(r.persistentVolumes, undefined, claim.spec.volumeName) : undefined;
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

/** A host path that every node may use is probably a share that the hosts have mounted. */
function isOutside(volume: PersistentVolume): boolean {
  const { hostPath, local, nodeAffinity } = volume.spec ?? {};
  return !localVolumeOf(volume) && !((hostPath || local) && nodeAffinity);
}

const nodeSources = ['name', 'configMap', 'downwardAPI', 'emptyDir', 'gitRepo', 'image', 'projected', 'secret'];

function isInlineOutside({ metadata }: Pod, volume: Volume): boolean {
  const { hostPath } = volume;
  if (hostPath) return metadata.annotations?.[bindMountsAnnotation] === 'shared' && !systemPath.test(hostPath.path);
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

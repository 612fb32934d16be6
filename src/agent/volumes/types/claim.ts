/**
 * persistentVolumeClaim and ephemeral volumes. A symlink in the pod's directory points to host files and devices; a volume with
 * its own file system is mounted there, and a raw block volume's device node is bind-mounted. So containers can restart without
 * the API.
 */

import { existsSync } from 'node:fs';
import { mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Executor } from '../../../host/executor.ts';
import { linkAt } from '../../../host/linux/file-systems/links.ts';
import { userFiles } from '../../../host/linux/file-systems/user-files.ts';
import { ignoring } from '../../../lib/errors.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../machinery/kinds/kind-types.ts';
import type { Node, Pod, Volume } from '../../../machinery/kinds/types.ts';
import { claimProtection } from '../../../machinery/objects/finalizers.ts';
import { isReason } from '../../../machinery/values/status.ts';
import { isBound, isReachable } from '../../../machinery/volumes/binding.ts';
import { fsGroupPolicy, localVolumeOf } from '../../../machinery/volumes/local.ts';
import { moveOf } from '../../../machinery/volumes/moving.ts';
import { claimNameOf, ephemeralOwnershipProblem } from '../../../machinery/volumes/pod-claims.ts';
import { replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import { isSharedOnOneNode } from '../../../machinery/volumes/shared.ts';
import {
  applyFsGroup,
  type DriverVolumes,
  isStorageError,
  type LocalDisk,
  persistentRequest,
  StorageError,
} from '../../../storage/index.ts';
import { containersOf } from '../../pod-facts/pod-context.ts';
import type { PodPaths } from '../../pod-facts/record.ts';
import { takeIfExclusive } from '../exclusive-use.ts';
import { refuseInRehearsal } from '../host-access.ts';
import type { VolumeContext, VolumeType } from '../volume-type.ts';
import { checkHostPath } from './host-path.ts';
import { mountNfs } from './nfs.ts';

export interface ClaimVolumesOptions {
  nodeName: string;
  /** This node's Node as last seen. */
  node: () => Pick<Node, 'metadata'>;
  paths: Pick<PodPaths, 'dir' | 'volumes'>;
  executor: Executor;
  disk: LocalDisk;
  driverVolumes: DriverVolumes;
  /** Called before a volume that is attached to one node at a time is mounted. */
  onAttached?: () => void;
  /** Reads a PVC in the pod's namespace. Rejects with a StatusError when it does not exist. */
  claim: (name: string) => Promise<PersistentVolumeClaim>;
  /** Rejects like `claim`. */
  persistentVolume: (name: string) => Promise<PersistentVolume>;
}

export function claimVolumes(options: ClaimVolumesOptions): VolumeType {
  const { nodeName, paths, executor, disk, driverVolumes } = options;
  const boundVolume = ({ pod, volume }: VolumeContext) => boundVolumeOf(pod, volume, options);

  async function mountByDriver(
    { pod, volume: { persistentVolumeClaim }, dir }: VolumeContext,
    volume: PersistentVolume,
    signal: AbortSignal,
  ) {
    const request = persistentRequest(volume, persistentVolumeClaim?.readOnly === true);
    const path = await driverVolumes.mount(pod, request, signal, options.onAttached);
    await mkdir(dirname(dir), { recursive: true });
    // After a reboot the symlink exists, but the mount does not.
    await rm(dir, { force: true });
    await symlink(path, dir);
  }

  async function groupToApply({ pod, volume }: VolumeContext) {
    const { fsGroup, fsGroupChangePolicy } = pod.spec?.securityContext ?? {};
    if (fsGroup === undefined) return undefined;

    const { metadata } = await options.claim(claimNameOf(pod, volume) ?? '');
    if (metadata.annotations?.[fsGroupPolicy] === 'None') return undefined;
    return { id: fsGroup, onlyIfRootDiffers: fsGroupChangePolicy === 'OnRootMismatch' };
  }

  async function isUsable({ dir, isMounted }: VolumeContext): Promise<boolean> {
    const target = isMounted ? undefined : await linkAt(dir);
    return isMounted || (target !== undefined && (!driverVolumes.owns(target) || (await driverVolumes.isReady(target))));
  }

  /** The symlink outlives a reboot, after which its disk may not be mounted. containerd would create an empty directory there. */
  async function unlinkIfMissing({ dir, isMounted }: VolumeContext): Promise<void> {
    const target = isMounted ? undefined : await linkAt(dir);
    if (target === undefined || driverVolumes.owns(target)) return;
    if (!(await userFiles.stat(target).catch(ignoring('ENOENT')))) await rm(dir);
  }

  return {
    async unavailable(volumeContext) {
      if (await isUsable(volumeContext)) return undefined;
      const name = claimNameOf(volumeContext.pod, volumeContext.volume);
      const unusable = (why: string) => `error processing PVC ${volumeContext.pod.metadata.namespace}/${name}: ${why}`;
      try {
        const volume = await boundVolume(volumeContext);
        if (!volume) return unusable('PVC is not bound');
        const mixed = wrongUse(volumeContext, volume);
        if (mixed) return mixed;
        const { hostPath, local, csi, nfs } = volume.spec ?? {};
        return hostPath || local || csi || nfs ? undefined : noPlugin(volume.metadata.name);
      } catch (error) {
        if (isStorageError(error, 'Volume')) return unusable(error.message);
        if (!isReason(error, 'NotFound')) throw error;
        return unusable(`failed to fetch PVC from API server: ${(error as Error).message}`);
      }
    },

    async setUp(volumeContext, signal) {
      const { dir, isMounted } = volumeContext;
      await unlinkIfMissing(volumeContext);
      if ((await isUsable(volumeContext)) && !existsSync(fsGroupPendingFile(dir))) return;
      const volume = await boundVolume(volumeContext);
      if (!volume) throw new StorageError('Volume', 'PVC is not bound');
      // A pod may have bypassed the scheduler. The volume's path on this node would be empty, or hold other data.
      if (!localVolumeOf(volume) && !isReachable(volume, options.node()))
        throw new StorageError(
          'Volume',
          `the nodeAffinity of volume "${volume.metadata.name}" does not match node "${nodeName}"`,
        );

      takeIfExclusive(volume, paths);
      const { hostPath, local, mountOptions } = volume.spec ?? {};
      const group = await groupToApply(volumeContext);
      const own = checkLocalVolume(volume, nodeName);
      if (own) {
        await mkdir(isBlock(volume) ? dirname(dir) : dir, { recursive: true });
        if (isBlock(volume)) return disk.attach(own.handle, dir);
        if (group) await writeFile(fsGroupPendingFile(dir), '');
        if (!isMounted) await disk.mount(own.handle, dir, mountOptions);
        if (group) await applyFsGroup(executor, dir, { ...group, keepsOtherGroup: isSharedOnOneNode(volume) }, signal);
        return rm(fsGroupPendingFile(dir), { force: true });
      }
      if (volume.spec?.csi) return mountByDriver(volumeContext, volume, signal);
      if (isBlock(volume) && !local) throw new StorageError('Volume', 'this volume type does not support volumeMode Block');
      if (volume.spec?.nfs) return mountNfs(executor, { source: volume.spec.nfs, dir, mountOptions, signal });
      refuseInRehearsal('a PersistentVolume in a path of the host');
      const path = hostPath?.path ?? local?.path ?? '';
      if (hostPath) await checkHostPath(path, hostPath.type ?? '');
      else await checkLocalPath(path, isBlock(volume));
      if (local && group && !isBlock(volume)) {
        // A cache may have served the check. The change of the group would then block without naming the mount.
        await userFiles.probe(path);
        await applyFsGroup(executor, path, group, signal);
      }
      await mkdir(dirname(dir), { recursive: true });
      await symlink(path, dir);
    },

    async republish(volumeContext, signal) {
      const volume = await boundVolume(volumeContext);
      if (volume?.spec?.csi && !localVolumeOf(volume)) await mountByDriver(volumeContext, volume, signal);
    },

    source: targetOf,
    device: targetOf,

    isReadOnly: ({ persistentVolumeClaim }) => persistentVolumeClaim?.readOnly === true,
  };
}

/**
 * Undefined while the PVC is unbound. StatusError when the PVC or its volume does not exist; StorageError 'Volume' when it is not
 * the pod's, or is about to go.
 */
export async function boundVolumeOf(
  pod: Pod,
  wanted: Volume,
  { claim, persistentVolume }: ClaimVolumesOptions,
): Promise<PersistentVolume | undefined> {
  const found = await claim(claimNameOf(pod, wanted) ?? '');
  const foreign = wanted.ephemeral && ephemeralOwnershipProblem(pod, found);
  if (foreign) throw new StorageError('Volume', foreign);

  const { metadata, spec, status } = found;
  // Without the finalizer, the volume would be deleted under the pod.
  if (metadata.deletionTimestamp && !metadata.finalizers?.includes(claimProtection))
    throw new StorageError('Volume', 'PVC is being deleted');

  // The PVC's phase is written last. A pod can arrive before that, and would wait for its next attempt.
  if (!spec?.volumeName || !(status?.phase === 'Bound' || isBound(found))) return undefined;
  const volume = await persistentVolume(spec.volumeName);
  // A volume that belongs to another PVC is never mounted.
  return volume.spec?.claimRef?.uid === metadata.uid ? volume : undefined;
}

/** Undefined unless the volume is of a built-in class. StorageError 'Volume' if this node may not mount it. */
export function checkLocalVolume(volume: PersistentVolume, nodeName: string): ReturnType<typeof localVolumeOf> {
  const own = localVolumeOf(volume);
  if (!own) return undefined;
  const move = moveOf(volume);
  // A replicated volume is mounted on whichever node needs it, if that is allowed.
  if (own.node !== nodeName && !replicaRecordOf(volume))
    throw new StorageError('Volume', `the volume is on the disk of node "${own.node}"`);
  if (move && move.step !== 'copying') throw new StorageError('Volume', `the volume is moving to node "${move.to}"`);
  return own;
}

export const noPlugin = (volume: string) =>
  `failed to get Plugin from volumeSpec for volume "${volume}" err=no volume plugin matched`;

/** Exists until fsGroup is fully applied to a mounted volume: that takes long, and the agent may exit meanwhile. */
const fsGroupPendingFile = (dir: string) => `${dir}.ungiven`;

const targetOf = async ({ dir }: VolumeContext) => (await linkAt(dir)) ?? dir;

const isBlock = ({ spec }: PersistentVolume) => spec?.volumeMode === 'Block';

/** Why the volume's mode does not match its use as a directory or a device; undefined if it does. */
function wrongUse({ pod, volume: { name } }: VolumeContext, volume: PersistentVolume): string | undefined {
  const [field, mode] = isBlock(volume) ? (['volumeMounts', 'Block'] as const) : (['volumeDevices', 'Filesystem'] as const);
  const isWrong = containersOf(pod).some((container) => container[field]?.some((each) => each.name === name));
  return isWrong ? `volume ${name} has volumeMode ${mode}, but is specified in ${field}` : undefined;
}

/** Unlike a hostPath, the directory is never created: an empty one must not stand in for an unmounted disk. */
async function checkLocalPath(path: string, isDevice: boolean): Promise<void> {
  const found = await userFiles.stat(path).catch(ignoring('ENOENT'));
  if (!found) throw new StorageError('Volume', `path "${path}" does not exist`);
  if (isDevice && !found.isBlockDevice()) throw new StorageError('Volume', `path "${path}" is not a block device`);
  if (!isDevice && !found.isDirectory()) throw new StorageError('Volume', `path "${path}" is not a directory`);
}

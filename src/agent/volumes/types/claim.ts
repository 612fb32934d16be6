/**
 * persistentVolumeClaim and ephemeral volumes. A symlink in the pod's directory points to host files and devices; a volume with
 * its own file system is mounted there, and a raw block volume's device node is bind-mounted. So containers can restart without
 * the API.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { errorCode } from '../../../lib/errors.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../machinery/kind-types.ts';
import { isReason } from '../../../machinery/status.ts';
import { isBound } from '../../../machinery/volumes/binding.ts';
import { copiesOf } from '../../../machinery/volumes/copies.ts';
import { localVolumeOf } from '../../../machinery/volumes/local.ts';
import { moveOf } from '../../../machinery/volumes/moving.ts';
import { claimNameOf, notMadeFor } from '../../../machinery/volumes/pod-claims.ts';
import { AgentError, isAgentError } from '../../errors.ts';
import { linkAt } from '../../host/links.ts';
import type { Executor } from '../../host/types.ts';
import { containersOf } from '../../pod-facts/pod-context.ts';
import type { DriverVolumes } from '../csi/driver-volumes.ts';
import { persistentRequest } from '../csi/volume-request.ts';
import type { LocalDisk } from '../local/local-disk.ts';
import { giveToGroup } from '../ownership.ts';
import type { VolumePlace, VolumeType } from '../volume-type.ts';
import { checkHostPath } from './host-path.ts';
import { mountNfs } from './nfs.ts';

export interface ClaimVolumesOptions {
  nodeName: string;
  executor: Executor;
  disk: LocalDisk;
  driverVolumes: DriverVolumes;
  /** Reads a PVC in the pod's namespace. Rejects with a StatusError when it does not exist. */
  claim: (name: string) => Promise<PersistentVolumeClaim>;
  /** Rejects like `claim`. */
  persistentVolume: (name: string) => Promise<PersistentVolume>;
}

export function claimVolumes(options: ClaimVolumesOptions): VolumeType {
  const { nodeName, executor, disk, driverVolumes, claim, persistentVolume } = options;
  /**
   * Undefined while the PVC is unbound. StatusError when the PVC or its volume does not exist; AgentError 'Volume' when it is not
   * the pod's.
   */
  async function boundVolume({ pod, volume: wanted }: VolumePlace): Promise<PersistentVolume | undefined> {
    const found = await claim(claimNameOf(pod, wanted) ?? '');
    const foreign = wanted.ephemeral && notMadeFor(pod, found);
    if (foreign) throw new AgentError('Volume', foreign);
    const { metadata, spec, status } = found;
    // The PVC's phase is written last. A pod can arrive before that, and would wait for its next attempt.
    if (!spec?.volumeName || !(status?.phase === 'Bound' || isBound(found))) return undefined;
    const volume = await persistentVolume(spec.volumeName);
    // A volume that belongs to another PVC is never mounted.
    return volume.spec?.claimRef?.uid === metadata.uid ? volume : undefined;
  }

  async function mountByDriver(
    { pod, volume: { persistentVolumeClaim }, dir }: VolumePlace,
    volume: PersistentVolume,
    signal: AbortSignal,
  ) {
    const path = await driverVolumes.mount(pod, persistentRequest(volume, persistentVolumeClaim?.readOnly === true), signal);
    await mkdir(dirname(dir), { recursive: true });
    // After a reboot the symlink exists, but the mount does not.
    await rm(dir, { force: true });
    await symlink(path, dir);
  }

  async function stands({ dir, isMounted }: VolumePlace): Promise<boolean> {
    const target = isMounted ? undefined : await linkAt(dir);
    return isMounted || (target !== undefined && (!driverVolumes.owns(target) || (await driverVolumes.stands(target))));
  }

  return {
    async unavailable(place) {
      if (await stands(place)) return undefined;
      const name = claimNameOf(place.pod, place.volume);
      const unusable = (why: string) => `error processing PVC ${place.pod.metadata.namespace}/${name}: ${why}`;
      try {
        const volume = await boundVolume(place);
        if (!volume) return unusable('PVC is not bound');
        const mixed = wrongUse(place, volume);
        if (mixed) return mixed;
        const { hostPath, local, csi, nfs } = volume.spec ?? {};
        return hostPath || local || csi || nfs ? undefined : noPlugin(volume.metadata.name);
      } catch (error) {
        if (isAgentError(error, 'Volume')) return unusable(error.message);
        if (!isReason(error, 'NotFound')) throw error;
        return unusable(`failed to fetch PVC from API server: ${(error as Error).message}`);
      }
    },

    async setUp(place, signal) {
      const { pod, dir, isMounted } = place;
      if ((await stands(place)) && !existsSync(ungiven(dir))) return;
      const volume = await boundVolume(place);
      if (!volume) throw new AgentError('Volume', 'PVC is not bound');
      const { hostPath, local, mountOptions } = volume.spec ?? {};
      const { fsGroup, fsGroupChangePolicy } = pod.spec?.securityContext ?? {};
      const group =
        fsGroup === undefined ? undefined : { id: fsGroup, onlyIfRootDiffers: fsGroupChangePolicy === 'OnRootMismatch' };
      const own = localVolumeOf(volume);
      if (own) {
        const move = moveOf(volume);
        // A replicated volume is mounted on whichever node needs it, if that is allowed.
        if (own.node !== nodeName && !copiesOf(volume))
          throw new AgentError('Volume', `the volume is on the disk of node "${own.node}"`);
        if (move && move.step !== 'copying') throw new AgentError('Volume', `the volume is moving to node "${move.to}"`);
        await mkdir(isBlock(volume) ? dirname(dir) : dir, { recursive: true });
        if (isBlock(volume)) return disk.attach(own.handle, dir);
        if (group) await writeFile(ungiven(dir), '');
        if (!isMounted) await disk.mount(own.handle, dir, mountOptions);
        if (group) await giveToGroup(executor, dir, group);
        return rm(ungiven(dir), { force: true });
      }
      if (volume.spec?.csi) return mountByDriver(place, volume, signal);
      if (isBlock(volume) && !local) throw new AgentError('Volume', 'this volume type does not support volumeMode Block');
      if (volume.spec?.nfs) return mountNfs(executor, { source: volume.spec.nfs, dir, mountOptions, signal });
      const path = hostPath?.path ?? local?.path ?? '';
      if (hostPath) await checkHostPath(path, hostPath.type ?? '');
      else await checkLocalPath(path, isBlock(volume));
      if (local && group && !isBlock(volume)) await giveToGroup(executor, path, group);
      await mkdir(dirname(dir), { recursive: true });
      await symlink(path, dir);
    },

    async republish(place, signal) {
      const volume = await boundVolume(place);
      if (volume?.spec?.csi && !localVolumeOf(volume)) await mountByDriver(place, volume, signal);
    },

    async source({ dir }) {
      return (await linkAt(dir)) ?? dir;
    },

    async device({ dir }) {
      return (await linkAt(dir)) ?? dir;
    },

    isReadOnly: ({ persistentVolumeClaim }) => persistentVolumeClaim?.readOnly === true,
  };
}

export const noPlugin = (volume: string) =>
  `failed to get Plugin from volumeSpec for volume "${volume}" err=no volume plugin matched`;

/** Exists until fsGroup is fully applied to a mounted volume: that takes long, and the agent may exit meanwhile. */
const ungiven = (dir: string) => `${dir}.ungiven`;

const isBlock = ({ spec }: PersistentVolume) => spec?.volumeMode === 'Block';

/** Why the volume's mode does not match its use as a directory or a device; undefined if it does. */
function wrongUse({ pod, volume: { name } }: VolumePlace, volume: PersistentVolume): string | undefined {
  const [field, mode] = isBlock(volume) ? (['volumeMounts', 'Block'] as const) : (['volumeDevices', 'Filesystem'] as const);
  const isWrong = containersOf(pod).some((container) => container[field]?.some((each) => each.name === name));
  return isWrong ? `volume ${name} has volumeMode ${mode}, but is specified in ${field}` : undefined;
}

/** Unlike a hostPath, the directory is never created: an empty one must not stand in for an unmounted disk. */
async function checkLocalPath(path: string, isDevice: boolean): Promise<void> {
  const found = await stat(path).catch((error: unknown) => {
    if (errorCode(error) === 'ENOENT') throw new AgentError('Volume', `path "${path}" does not exist`);
    throw error;
  });
  if (isDevice && !found.isBlockDevice()) throw new AgentError('Volume', `path "${path}" is not a block device`);
  if (!isDevice && !found.isDirectory()) throw new AgentError('Volume', `path "${path}" is not a directory`);
}

/** All that other modules may import of storage. Its package.json lets bundles leave out the files that they do not use. */

// The parts that src/agent/parts.ts lists.

export { type CsiParts, csiPart, type DeviceRegistry } from './parts/csi.ts';
export {
  ioMonitorPart,
  type LocalVolumeParts,
  localVolumesPart,
  replicationPart,
  type VolumeUsers,
} from './parts/local-volumes.ts';

// For the agent, which mounts volumes into pods and serves calls about them.

export type { DriverVolumes } from './csi/driver-volumes.ts';
export type { Drivers } from './csi/drivers.ts';
export type { KubeletDir } from './csi/kubelet-dir.ts';
export { inlineRequest, persistentRequest } from './csi/volume-request.ts';
export { isStorageError, StorageError } from './errors.ts';
export type { LocalDisk } from './local/local-disk.ts';
export type { LocalVolumes } from './local/local-volumes.ts';
export type { VolumeBackups } from './local/volume-backups.ts';
export { type VolumeMoves, volumeResponse } from './local/volume-moves.ts';
export type { VolumeTrash } from './local/volume-trash.ts';
export { applyFsGroup } from './ownership.ts';
export type { Mirrors, VolumeFailure } from './replication/agent/mirrors.ts';
export type { HeldLeases } from './replication/leases/held-leases.ts';

// For the daemon: replication between nodes, a full disk, and `kontiki reset`.

export { pausedVolumes, thawPausedVolumes } from './local/disk-guard.ts';
export { attachedRawDevices } from './local/raw-devices.ts';
export { isReplica, type StoredVolume, storedVolumes, volumesDir } from './local/stored-volumes.ts';
export { yieldTrashSync } from './local/trash-files.ts';
export { replicationService, replicationSocketIn } from './replication/process/process-calls.ts';

// For `kontiki doctor`.

export { whyNoTracking } from './capture/write-tracker.ts';
export { isRaw } from './local/raw-devices.ts';

// For the CLI, which mounts backups and uploads volumes.

export { ext4Features } from './local/blank-file-systems.ts';
export { blockBytes, blockDigest, digestBytes, readBlocks } from './local/blocks.ts';
export { initialAllocation } from './local/thin-provisioner.ts';
export type { ServedFile } from './replication/process/served-file.ts';

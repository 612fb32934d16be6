/** The volumes on this node's own disk, replicated or not. */

import { join } from 'node:path';
import { readLoopDevices } from '../../host/linux/file-systems/loop-devices.ts';
import { linuxFiles } from '../../host/linux/index.ts';
import { type Clock, includingSuspend } from '../../lib/time/clock.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { DiskShares } from '../../machinery/nodes/disk-shares.ts';
import { mirrorPort } from '../../machinery/volumes/replica-status.ts';
import { pausedVolumes } from '../local/disk-guard.ts';
import { IoMonitor } from '../local/io-monitor.ts';
import { LocalDisk } from '../local/local-disk.ts';
import { LocalVolumes } from '../local/local-volumes.ts';
import { nodeReader, recipientReader, replicaEndpointReader, replicaStateReader, settingsReader } from '../local/node-queries.ts';
import { replicasDir, volumesDir } from '../local/stored-volumes.ts';
import { removeTemporary } from '../local/temporary-dirs.ts';
import { MirrorProcess } from '../replication/agent/mirror-process.ts';
import { Mirrors, type VolumeFailure } from '../replication/agent/mirrors.ts';
import { HeldLeases } from '../replication/leases/held-leases.ts';
import { leaseFeedSocketIn } from '../replication/leases/lease-feed.ts';
import { linuxLauncher } from '../replication/linux/launcher.ts';
import { linuxReplicaFiles } from '../replication/linux/replica-files.ts';
import type { Launcher, ReplicaFiles } from '../replication/process/replica-host.ts';
import type { StorageContext } from './context.ts';

/** The pods, as their replicated volumes see them. */
export interface VolumeUsers {
  /** Whether this node's fencing lease was just renewed. */
  hasQuorum(): boolean;
  onReplicaLeaseLost(): void;
  onVolumeLost(volume: PersistentVolume, failure: VolumeFailure): void;
}

export interface LocalVolumesContext extends StorageContext {
  diskShares(capacityBytes: number): DiskShares;
  /** Removes unused images until `bytes` more fit on the disk. */
  freeImageCache(bytes: number): Promise<unknown>;
  later: { volumeUsers: VolumeUsers };
}

export interface LocalVolumeParts {
  localDisk: LocalDisk;
  localVolumes: LocalVolumes;
  mirrors: Mirrors;
  replicaLeases: HeldLeases;
}

/** What replication needs from the operating system. */
interface ReplicationSystem {
  launcher: Launcher;
  files: ReplicaFiles;
  bootClock: Clock;
}

const linuxReplication = ({ options, executor, clock }: StorageContext): ReplicationSystem => ({
  launcher: linuxLauncher(executor, options.dataDir),
  files: linuxReplicaFiles,
  bootClock: includingSuspend(clock),
});

/** Pods can mount replicated volumes once this has started. `replicationPart` reconciles them. */
export function localVolumesPart(context: LocalVolumesContext, system = linuxReplication(context)): LocalVolumeParts {
  const { options, client, events, executor, clock, random, logger, signal, runInBackground } = context;
  const { warnNode, diskShares, freeImageCache, later } = context;
  const { launcher, files, bootClock } = system;
  const { nodeName, dataDir } = options;
  const dir = join(dataDir, volumesDir);

  const replicaLeases = new HeldLeases({
    connect: () => launcher.connect(leaseFeedSocketIn(dataDir)),
    onLoss: () => later.volumeUsers.onReplicaLeaseLost(),
    bootClock,
    logger,
    signal,
  });

  const process = new MirrorProcess({
    warnNode,
    leases: replicaLeases,
    keepFree: (capacity) => diskShares(capacity).replicas,
    nodeName,
    address: options.nodeIp,
    port: mirrorPort,
    streamsSocket: options.streamsSocket,
    dataDir,
    volumes: dir,
    replicasDir: join(dataDir, replicasDir),
    launcher,
    files: linuxFiles,
    clock,
    random,
    logger,
  });

  const mirrors = new Mirrors({
    files,
    nodeName,
    process,
    client,
    clock,
    logger,
    events,
    signal,
    requestState: replicaStateReader(options.apiSocket),
    requestEndpoint: replicaEndpointReader(options.apiSocket),
    takeFile: (handle) => localDisk.giveFile(handle, process.dir),
    hasQuorum: () => later.volumeUsers.hasQuorum(),
    onLost: (volume, failure) => later.volumeUsers.onVolumeLost(volume, failure),
  });

  const localDisk: LocalDisk = new LocalDisk({
    dir,
    mirrors,
    blanks: join(dataDir, 'blank-volumes'),
    executor,
    keepFree: (capacity) => diskShares(capacity).volumes,
    diskShares,
    freeImageCache,
    trash: {
      threshold: (capacity) => diskShares(capacity).trash,
      onYield: ({ handle, record }) =>
        warnNode('VolumeTrashErased', `Low disk space: purged deleted volume ${record?.claim ?? handle} from the trash`),
    },
    clock,
    logger,
  });

  const localVolumes = new LocalVolumes({
    disk: localDisk,
    read: nodeReader(options.apiSocket),
    recipient: recipientReader(options.apiSocket),
    ...(options.controlSocket !== undefined && {
      scheduled: { settings: settingsReader(options.controlSocket) },
    }),
    removeTemporary: (path, removal) => removeTemporary(executor, path, removal),
    nodeName,
    dataDir,
    client,
    events,
    clock,
    random,
    logger,
  });
  mirrors.use(localVolumes.volumes);
  runInBackground(() => localVolumes.start(signal));

  return { localDisk, mirrors, replicaLeases, localVolumes };
}

export function replicationPart({ mirrors, signal, runInBackground }: StorageContext & LocalVolumeParts): void {
  runInBackground(() => mirrors.start(signal));
}

/** Reports volumes that are read-only or stalled. */
export function ioMonitorPart(context: StorageContext & LocalVolumeParts): void {
  const { options, client, events, aligned, logger, signal, localVolumes, runInBackground } = context;
  const dir = join(options.dataDir, volumesDir);

  const monitor = new IoMonitor({
    nodeName: options.nodeName,
    volumes: () => localVolumes.volumes.list(),
    devices: () => readLoopDevices(dir),
    paused: () => pausedVolumes(dir),
    client,
    events,
    clock: aligned,
    logger,
  });
  localVolumes.volumes.onChange(() => monitor.wake());
  runInBackground(() => monitor.run(signal));
}

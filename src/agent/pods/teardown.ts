/** Removes what the agent has created for a pod. Every step is idempotent, so an interrupted teardown can be repeated. */

import { dirname, join } from 'node:path';
import { isHostError } from '../../host/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { destroy, type Removal, routinely } from '../../lib/removal.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import type { PodEvents } from '../../machinery/pods/pod-events.ts';
import { listed } from '../../machinery/values/words.ts';
import type { PodNetwork } from '../../network/index.ts';
import { isGrpcError } from '../../protocols/grpc/grpc-error.ts';
import { type DriverVolumes, isStorageError, type LocalDisk } from '../../storage/index.ts';
import type { Cgroups } from '../cgroups/cgroups.ts';
import type { ClaimedDevices } from '../devices/claims/claimed-devices.ts';
import type { LeaseGuard } from '../fencing/linux/lease-guard.ts';
import { findingOf } from '../findings.ts';
import type { NodeLayout } from '../layout/node-layout.ts';
import { containersOf } from '../pod-facts/pod-context.ts';
import { containerId, type PodPaths, type PodRecord, podPaths } from '../pod-facts/record.ts';
import type { Sandboxes } from '../runtime/types.ts';
import { type ReleaseParts, releaseRun } from './containers/container-launch.ts';
import { imageVolumeId, imageVolumePrefix, imageVolumesOf } from './containers/image-volumes.ts';

export interface PodDirectories {
  unmountBelow(dir: string): Promise<void>;
  /** Fails while something is mounted below `path`. */
  deleteAll(path: string): Promise<void>;
  /** Empty if the directory does not exist. */
  readDirectory(dir: string): Promise<{ name: string; isDirectory(): boolean; isSymbolicLink(): boolean }[]>;
}

interface LeftoverParts extends ReleaseParts, PodDirectories {
  layout: Pick<NodeLayout, 'removeVolumes' | 'removeNetwork' | 'retireLogs'>;
  driverVolumes: Pick<DriverVolumes, 'release' | 'inUse'>;
  localDisk: Pick<LocalDisk, 'devices' | 'space'>;
  cgroups: Pick<Cgroups, 'removePod'>;
  claims: Pick<ClaimedDevices, 'release'>;
  /** Undefined on a node without a lease. */
  leaseGuard: Pick<LeaseGuard, 'release'> | undefined;
}

export interface TeardownParts extends LeftoverParts {
  logger: Logger;
  events: PodEvents;
  network: Pick<PodNetwork, 'detach'>;
  sandboxes: Pick<Sandboxes, 'remove'>;
}

export function teardownSteps(parts: TeardownParts, dataDir: string) {
  return {
    tearDownPod: (pod: Pod, paths: PodPaths, record: PodRecord) => tearDownPod(parts, pod, paths, record),
    releaseLeftover: (uid: string) => releaseLeftover(parts, uid, dataDir),
    removePodDirectory: (paths: PodPaths, { isOrphan }: { isOrphan: boolean }) =>
      removePodDirectory(parts, paths, isOrphan ? parts.logger : routinely(parts.logger)),
  };
}

/** Removes everything but the directory with the record and logs. The pod must be fully stopped. */
export async function tearDownPod(parts: TeardownParts, pod: Pod, paths: PodPaths, record: PodRecord): Promise<void> {
  const { network, cgroups, images, deleteAll } = parts;
  const uid = pod.metadata.uid!;
  for (const { name } of containersOf(pod)) {
    const state = record.containers[name];
    for (const run of [state?.last, state?.current]) if (run) await releaseRun({ parts, paths }, name, run);
    // A root may have been mounted for a run that was never recorded.
    const next = state?.current ? state.current.attempt + 1 : 0;
    await parts.composeRoots.release(uid, name, containerId(uid, name, next));
  }
  for (const { name } of imageVolumesOf(pod)) await images.removeRoot(imageVolumeId(uid, name));
  // The next agent takes these files as proof of a complete sandbox. It may restart the pod: a full disk can lose an eviction.
  await deleteAll(paths.files);
  // Detach before a container runtime removes the network namespace: NICs in it belong to the host.
  if (record.hadSandbox && !pod.spec?.hostNetwork) await network.detach(uid);
  await parts.sandboxes.remove(pod, paths, record);
  await parts.layout.removeNetwork(uid);
  await unmountVolumes(parts, pod, paths);
  if (containersOf(pod).some(({ volumeDevices }) => volumeDevices?.length)) await parts.localDisk.devices.release();
  await releaseIdleVolumes(parts);
  await releaseDriverVolumes(parts, pod);
  for (const dir of [dirname(paths.netns), paths.shm, paths.mapped, paths.subPaths]) await deleteAll(dir);
  const reason = { type: 'retention', setting: 'an emptyDir is deleted when its pod terminates' } as const;
  await destroy(paths.volumes, { reason, logger: routinely(parts.logger) }, () => deleteAll(paths.volumes));
  await cgroups.removePod(uid);
  parts.leaseGuard?.release(uid);
  // Last, since it may have to wait for a driver.
  await parts.claims.release(uid);
}

/** The pod cannot end while a process of the host uses one of its mounts, so its owner must learn which. */
async function unmountVolumes({ layout, unmountBelow, events }: TeardownParts, pod: Pod, paths: PodPaths): Promise<void> {
  try {
    await layout.removeVolumes(paths.uid);
    // All mounts below the directory belong to the pod's containers and volumes, so they are unmounted together.
    await unmountBelow(paths.dir);
  } catch (error) {
    if (!isHostError(error, 'StillMounted')) throw error;

    events.record(pod, 'Warning', 'FailedUnmount', `Unable to unmount volumes: ${error.message}`, undefined, {
      type: 'mount-busy',
    });
    throw error;
  }
}

/** The pod cannot end without its drivers, so its owner must learn which one fails. */
async function releaseDriverVolumes({ driverVolumes, events }: TeardownParts, pod: Pod): Promise<void> {
  try {
    await driverVolumes.release(pod.metadata.uid!);
  } catch (error) {
    if (!isStorageError(error, 'Volume') && !isGrpcError(error)) throw error;

    const left = (await driverVolumes.inUse()).filter(({ podUid }) => podUid === pod.metadata.uid);
    const volumes = listed(left.map(({ name, driver }) => `volume "${name}" of CSI driver ${driver}`));
    events.record(pod, 'Warning', 'FailedUnmount', `Unable to unmount ${volumes}: ${error.message}`, undefined, findingOf(error));
    throw error;
  }
}

/** Deletes what is left of a deleted pod: the logs that are not retained, and its emptyDirs if it had no usable record. */
function removePodDirectory(parts: LeftoverParts, { dir, uid }: PodPaths, logger: Removal['logger']): Promise<void> {
  return destroy(dir, { reason: { type: 'object-deleted', kind: 'Pod', name: uid }, logger }, async () => {
    await parts.layout.retireLogs(uid);
    await parts.unmountBelow(dir);
    await parts.deleteAll(dir);
  });
}

/**
 * Stops a pod without a usable record, and removes everything but its volumes and logs. Records are not synced, so a pod that is
 * still wanted can lose its record in a power failure. The runtime finds the containers by their bundle directory. The pod
 * network removes the pod's address and devices in its next sweep.
 */
async function releaseLeftover(parts: LeftoverParts, podUid: string, dataDir: string): Promise<void> {
  const { runtime, images, cgroups, unmountBelow, deleteAll } = parts;
  const paths = podPaths(dataDir, podUid);
  const { dir } = paths;
  for (const id of await runtime.deleteBelow(dir)) await images.removeRoot(id);
  await images.removeRootsOf(imageVolumePrefix(podUid));
  await parts.layout.removeNetwork(podUid);
  await parts.layout.removeVolumes(podUid);
  await unmountBelow(dir);
  await parts.localDisk.devices.release();
  await releaseIdleVolumes(parts);
  await parts.driverVolumes.release(podUid);
  for (const entry of await parts.readDirectory(dir)) {
    const path = join(dir, entry.name);
    const holdsLogs = (entry.isDirectory() || entry.isSymbolicLink()) && !entry.name.startsWith('_');
    if (!holdsLogs && path !== paths.volumes) await deleteAll(path);
  }
  await cgroups.removePod(podUid);
  parts.leaseGuard?.release(podUid);
  await parts.claims.release(podUid);
}

/** A volume that fails to release must not block this pod: the agent retries. */
const releaseIdleVolumes = ({ localDisk }: LeftoverParts) => localDisk.space.release().catch(() => undefined);

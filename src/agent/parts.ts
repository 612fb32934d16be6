/**
 * What runs in the agent process. All parts are constructed, then they start from first to last, and they stop in reverse. The
 * compiler checks that a part follows those that it uses. The comments give the other reasons for a part's position.
 */

import { imageCollectorPart, imageSharingPart } from '../images/index.ts';
import { Role } from '../lib/process/role.ts';
import {
  announcementsPart,
  dataPathPart,
  dnsPart,
  hostNetworkPart,
  ingressPart,
  probePart,
  probeServicePart,
  servicesPart,
  unreachableNodesPart,
} from '../network/index.ts';
import { csiPart, ioMonitorPart, localVolumesPart, replicationPart } from '../storage/index.ts';
import { runtimePart } from './composition/containers.ts';
import type { AgentContext } from './composition/context.ts';
import { type DeviceParts, devicesPart, deviceUsersPart } from './composition/devices.ts';
import { diskReclaimPart, diskSharesPart } from './composition/disk.ts';
import { fencingPart, leasePart } from './composition/fencing.ts';
import { fullDiskPart } from './composition/full-disk.ts';
import { kubeletFilesPart } from './composition/kubelet-files.ts';
import { layoutPart } from './composition/layout.ts';
import { mountWatchPart } from './composition/mount-watch.ts';
import { containerCheckPart, exitWatchPart, kernelDefaultsPart, nodePart } from './composition/node.ts';
import { nodeStatusPart } from './composition/node-status.ts';
import { cpuManagerPart, evictionPart, type PodParts, podNamespacesPart, podsPart } from './composition/pods.ts';
import { servingPart } from './composition/serving.ts';
import { standbyPart } from './composition/standby.ts';
import { volumeUsersPart } from './composition/volumes.ts';

/** What the callbacks of earlier parts may read from `later`. */
type Later = Pick<DeviceParts, 'deviceRegistry'> &
  Pick<PodParts, 'manager' | 'arePodsAdopted'> &
  Pick<ReturnType<typeof volumeUsersPart>, 'volumeUsers'> &
  ReturnType<typeof imageCollectorPart> &
  Pick<ReturnType<typeof ingressPart>, 'ports'> &
  Pick<ReturnType<typeof dataPathPart>, 'endpointsSynced'> &
  Pick<ReturnType<typeof servingPart>, 'kubeletPort'> &
  Pick<ReturnType<typeof probePart>, 'probe' | 'testConnection'>;

export const agentParts = new Role<AgentContext, Later>()
  // First, because it wraps the `network` of all others.
  .add(probeServicePart)

  // What pods use. It has read its state before they are adopted, and stops after their workers.
  .add(runtimePart)
  .add(nodePart)
  .add(containerCheckPart)
  .add(kernelDefaultsPart)
  .add(exitWatchPart)
  .add(servicesPart)
  .add(unreachableNodesPart)
  .add(announcementsPart)
  .add(dnsPart)
  .add(hostNetworkPart)
  .add(diskSharesPart)
  .add(localVolumesPart)
  .add(ioMonitorPart)
  .add(csiPart)
  .add(layoutPart)
  .add(diskReclaimPart)
  .add(standbyPart)
  .add(devicesPart)
  .add(leasePart)

  // From here on, the pods of the previous agent are known.
  .add(podsPart)
  .add(podNamespacesPart)
  .add(volumeUsersPart)
  .add(mountWatchPart)
  // After the pods: a new term would hide that one still has the mount of a dead replication process.
  .add(replicationPart)
  .add(cpuManagerPart)
  .add(kubeletFilesPart)
  .add(deviceUsersPart)
  // After the pods, which keep their host ports.
  .add(ingressPart)
  .add(dataPathPart)
  .add(nodeStatusPart)
  // After the pods, or their images would look unused. Before eviction, which has images removed first.
  .add(imageCollectorPart)
  .add(evictionPart)
  .add(fullDiskPart)
  // Stops before eviction and image removal, which may take long: the lease of a stopping daemon could expire meanwhile.
  .add(fencingPart)

  // Requests are served only while all of the above runs.
  .add(imageSharingPart)
  .add(servingPart)
  // Stops first, so that no request waits for it.
  .add(probePart);

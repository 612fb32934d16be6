/** Composes the node's device management. */
import { ClaimDrivers } from '../devices/claims/claim-drivers.ts';
import { ClaimedDevices } from '../devices/claims/claimed-devices.ts';
import { DeviceManager } from '../devices/device-manager.ts';
import { cdiFolders } from '../runtime/cdi/cdi-devices.ts';
import { KubeletFolder } from '../volumes/csi/kubelet-folder.ts';
import type { Basis } from './agent-parts.ts';
import type { MachineParts } from './machine.ts';

export type DeviceParts = ReturnType<typeof composeDevices>;

export function composeDevices(basis: Basis, { containers, tellPeople }: MachineParts) {
  const { options, client, executor, clock, logger } = basis;
  const { dataDir, nodeName } = options;
  const kubeletFolder = new KubeletFolder({ dataDir, executor });
  const claimDrivers = new ClaimDrivers({ nodeName, client, clock, logger });
  const claims = new ClaimedDevices({ drivers: claimDrivers, client, dataDir, clock, logger });
  const devices = new DeviceManager({
    claims,
    configured: options.devices ?? [],
    cdi: { cdiEdits: (devices) => containers.runtime.cdiEdits(devices), folders: options.cdiFolders ?? cdiFolders },
    kubelet: kubeletFolder.root,
    dataDir,
    onMachine: (path) => kubeletFolder.onMachine(path),
    clock,
    logger,
    warn: tellPeople,
  });
  return { kubeletFolder, devices, claims, claimDrivers };
}

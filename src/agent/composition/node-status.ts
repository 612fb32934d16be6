/** Registers the Node, reports its status, and starts the pod network once it has a pod CIDR. */

import { fileCalls } from '../../host/linux/file-systems/user-files.ts';
import type { NetworkProbe } from '../../network/index.ts';
import type { KubeletPort } from '../kubelet-port/kubelet-port.ts';
import type { NodeFacts } from '../node-status/node-status-updater.ts';
import type { DeviceParts } from './devices.ts';
import type { NodeContext } from './node.ts';
import type { PodParts } from './pods.ts';

interface Needs extends NodeContext, DeviceParts, PodParts {
  startDataPath(): Promise<void>;
  later: { probe: NetworkProbe | undefined; kubeletPort: KubeletPort | undefined };
}

export function nodeStatusPart(context: Needs): void {
  const { statusUpdater, startDataPath, manager, pressure, switchOff, signing, devices, later, onStart } = context;

  const facts: NodeFacts = {
    onNetworkStarted: startDataPath,
    pressure: () => pressure.conditions,
    probed: () => later.probe?.state,
    switchedOff: () => switchOff.begun,
    kubeletPort: () => later.kubeletPort?.port ?? 0,
    devices: () => devices.amounts(),
    deviceStates: () => devices.states(),
    unresponsiveMounts: () => fileCalls.unresponsive(),
    tokenKey: () => (manager.all().every((worker) => worker.hasCurrentTokens()) ? signing.key : undefined),
  };
  onStart(() => statusUpdater.start(facts));
}

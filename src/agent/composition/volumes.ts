/** What src/storage needs to know of fencing and pods. */

import { mountsBelow as linuxMountsBelow } from '../../host/linux/file-systems/mounts.ts';
import type { VolumeUsers } from '../../storage/index.ts';
import { loseVolume } from '../pods/volume-loss.ts';
import type { AgentContext } from './context.ts';
import type { LeaseParts } from './fencing.ts';
import type { PodParts } from './pods.ts';

export function volumeUsersPart(context: AgentContext & LeaseParts & PodParts, mountsBelow = linuxMountsBelow) {
  const { leaseGate, leaseWatch, manager, arePodsAdopted, logger } = context;

  const volumeUsers: VolumeUsers = {
    hasQuorum: () => leaseGate.held && leaseWatch?.isFresh === true,
    onReplicaLeaseLost() {
      if (arePodsAdopted()) manager.leaseChanged();
    },
    onVolumeLost(volume, failure) {
      if (arePodsAdopted()) void loseVolume(manager.all(), volume, failure, { logger, mountsBelow });
    },
  };
  return { volumeUsers };
}

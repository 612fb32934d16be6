/** The host facts that container starts need. */
import { join } from 'node:path';
import type { Logger } from '../../../../lib/logger.ts';
import type { Cgroups } from '../../../host/cgroups.ts';
import type { Machine } from '../../../host/machine.ts';
import type { Executor } from '../../../host/types.ts';
import { AppArmor } from '../../../runtime/apparmor.ts';
import { readBoundingSet } from '../../../runtime/capabilities.ts';
import { readHostDevices } from '../../../runtime/host-devices.ts';
import { SeccompProfiles } from '../../../runtime/seccomp.ts';
import type { LaunchParts } from '../container-launch.ts';

export type MachineFacts = Pick<
  LaunchParts,
  'bounding' | 'seccomp' | 'appArmor' | 'hostDevices' | 'machineMemoryBytes' | 'hugePages'
>;

export async function machineFacts(parts: {
  executor: Executor;
  cgroups: Cgroups;
  machine: Machine;
  dataDir: string;
  logger: Logger;
}): Promise<MachineFacts> {
  const { executor, cgroups, machine, dataDir, logger } = parts;
  const appArmor = new AppArmor({ executor, logger });
  await appArmor.defaultProfile();
  return {
    bounding: await readBoundingSet(),
    seccomp: new SeccompProfiles({ folder: join(dataDir, 'seccomp') }),
    appArmor,
    hostDevices: () => readHostDevices(),
    machineMemoryBytes: machine.capacity.memoryBytes,
    hugePages: cgroups.limitsHugePages ? Object.keys(machine.hugePages) : [],
  };
}

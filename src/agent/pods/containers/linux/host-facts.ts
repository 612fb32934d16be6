/** The host facts that container starts need. */
import { join } from 'node:path';
import type { Executor } from '../../../../host/executor.ts';
import type { Logger } from '../../../../lib/logging/logger.ts';
import type { HostInfo } from '../../../capacity/host-info.ts';
import type { Cgroups } from '../../../cgroups/cgroups.ts';
import { AppArmor } from '../../../runtime/apparmor.ts';
import { readBoundingSet } from '../../../runtime/capabilities.ts';
import { readHostDevices } from '../../../runtime/host-devices.ts';
import { SeccompProfiles } from '../../../runtime/seccomp.ts';
import type { LaunchParts } from '../container-launch.ts';

export type NodeFacts = Pick<
  LaunchParts,
  'bounding' | 'seccomp' | 'appArmor' | 'hostDevices' | 'nodeMemoryBytes' | 'hugePages' | 'nodeInUserNamespace'
>;

type HostParts = { executor: Executor; cgroups: Cgroups; hostInfo: HostInfo; dataDir: string; logger: Logger };

export async function nodeFacts(parts: HostParts): Promise<NodeFacts> {
  const { executor, cgroups, hostInfo, dataDir, logger } = parts;
  const appArmor = new AppArmor({ executor, logger });
  // The next container start tries again, and reports a failure on its pod.
  await appArmor.defaultProfile().catch((error: unknown) => logger.warn({ error }, 'failed to load the AppArmor profile'));

  return {
    bounding: await readBoundingSet(),
    seccomp: new SeccompProfiles({ dir: join(dataDir, 'seccomp'), kubeletDir: join(dataDir, 'kubelet', 'seccomp') }),
    appArmor,
    hostDevices: () => readHostDevices(),
    nodeMemoryBytes: hostInfo.capacity.memoryBytes,
    nodeInUserNamespace: hostInfo.inUserNamespace,
    hugePages: cgroups.limitsHugePages ? Object.keys(hostInfo.hugePages) : [],
  };
}

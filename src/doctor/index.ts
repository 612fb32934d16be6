/** The checks of `kontiki doctor` on this node. */

import { bootstrapOrRejoin, requireDataDisk } from '../cluster/membership/join/bootstrap-check.ts';
import { containerFailure } from '../cluster/membership/linux/pod-checks.ts';
import { checkStart } from '../cluster/membership/linux/start-checks.ts';
import { readMembershipFile } from '../cluster/membership/membership-file.ts';
import { type NodeConfig, pathsOf } from '../config/config.ts';
import { readIdentity } from '../data-dir/identity.ts';
import { runningDaemon } from '../data-dir/linux/lock.ts';
import { linuxFiles, linuxHost } from '../host/linux/index.ts';
import { unlessDamaged } from '../lib/files/stored-file.ts';
import { NodeError } from '../lib/node-error.ts';
import { probeKernel } from '../network/index.ts';
import { examineAgentFiles } from './agent-files.ts';
import { type DaemonTarget, examineBackupTarget, examineWriteTracking } from './backups.ts';
import { examineContainerRuntime } from './container-runtime.ts';
import { examineDevices } from './devices.ts';
import { examineExposure } from './exposure.ts';
import { attempted, type Finding, good, problem } from './finding.ts';
import { examineFirewall, readFirewalls } from './firewall.ts';
import { examineCgroups, examineDisk, examineHaproxy, examineKernel, examineMirroring, examinePrograms } from './host.ts';
import { examineHostSystem } from './host-system.ts';
import { examineKubeletPort } from './kubelet-port.ts';
import { examineOldPrograms } from './old-programs.ts';
import { examinePodNetwork } from './pod-network.ts';
import { examineAppArmor } from './protection.ts';
import { examineRegistries } from './registries.ts';
import { examineRequiredFiles } from './settings.ts';
import { examineStoredFiles } from './stored-files.ts';
import { examineVolumeDisk } from './volume-disk.ts';

export async function examineNode(config: NodeConfig, daemonTarget?: DaemonTarget): Promise<Finding[]> {
  // A witness runs no pods.
  if (config.witness || unlessDamaged(() => readIdentity(linuxFiles, pathsOf(config.dataDir)))?.witness)
    return [examineDisk(config), ...(await examineStart(config))];

  return [
    examinePrograms(config.agent.runtime),
    ...examineHaproxy(),
    ...examineOldPrograms(runningDaemon(pathsOf(config.dataDir)), config.nodeName),
    examineKernel(probeKernel(config.cluster.podCidr)),
    ...examineMirroring(),
    examineCgroups(),
    ...(await examineContainerStart(config)),
    examineDisk(config),
    ...(await examineVolumeDisk(pathsOf(config.dataDir).agent)),
    ...(await attempted('files', () => examineAgentFiles(pathsOf(config.dataDir).agent))),
    ...examineHostSystem(config),
    ...examineFirewall(config, readFirewalls(config), runningDaemon(pathsOf(config.dataDir)) !== undefined),
    ...(await examineExposure(config)),
    ...(await examineStart(config)),
    ...(await examineContainerRuntime(config.agent.runtimeEndpoint)),
    ...(await examinePodNetwork(config.agent)),
    ...(await examineKubeletPort(config)),
    ...(await attempted('backups', () => examineBackupTarget(config, daemonTarget))),
    ...(await examineWriteTracking()),
    ...examineRegistries(config.agent),
    ...examineDevices(config.agent.devices),
    ...examineAppArmor(),
  ];
}

/** Other checks report the remaining causes. */
async function examineContainerStart(config: NodeConfig): Promise<Finding[]> {
  const failure = await containerFailure(config);
  if (!failure || !['overlay', 'runtime', 'confinement'].includes(failure.code)) return [];
  return [problem('containers', failure.cause, failure.fix)];
}

async function examineStart(config: NodeConfig): Promise<Finding[]> {
  const unusable = [...examineStoredFiles(config), ...examineRequiredFiles(config)];
  if (unusable.length > 0) return unusable;

  const paths = pathsOf(config.dataDir);
  const pid = runningDaemon(paths);
  if (pid !== undefined) return [good('daemon', `running (PID ${pid})`)];
  try {
    const [identity, note] = [readIdentity(linuxFiles, paths), readMembershipFile(linuxFiles, config)];
    requireDataDisk(linuxFiles, config, note, identity);
    // The kernel is checked separately.
    await checkStart(config, identity, false, { checksKernel: false });
    if (!identity?.member) await bootstrapOrRejoin(linuxHost(), config, note);
    return [
      good('daemon', identity?.member ? 'not running; start it with: kontiki up' : 'not running; this host is not a node yet'),
    ];
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    const { problems = [error.message] } = error.fields as { problems?: string[] };
    return problems.map((message) =>
      problem('daemon', message, 'fix this, or change the configuration (see kontiki config show)'),
    );
  }
}

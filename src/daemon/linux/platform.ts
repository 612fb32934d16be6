/** The composition root: the real implementations that the parts are given. */

import { totalmem } from 'node:os';
import { expireStaged } from '../../backup/staged-upload.ts';
import { receiverIo } from '../../cluster/alerts/linux/index.ts';
import { BackupRunner, linuxImageSource } from '../../cluster/backup/linux/backup-runner.ts';
import { TargetProcesses } from '../../cluster/backup/linux/target-processes.ts';
import { linuxGitops } from '../../cluster/gitops/linux/index.ts';
import { endContainers } from '../../cluster/membership/linux/reset.ts';
import { checkStart } from '../../cluster/membership/linux/start-checks.ts';
import { readGivenToken } from '../../cluster/membership/linux/token-file.ts';
import { openState } from '../../cluster/membership/replace/replacement.ts';
import { LinuxHost } from '../../cluster/reboot/linux/own-host.ts';
import { ownSystem } from '../../cluster/reboot/linux/system.ts';
import { BinaryStore } from '../../cluster/upgrade/linux/binary-store.ts';
import { spaceProblemOf } from '../../cluster/upgrade/linux/node-space.ts';
import { InstalledBinary } from '../../cluster/upgrade/linux/own-program.ts';
import { VipAssigner } from '../../cluster/vip/linux/assigner.ts';
import { chooseNodeIp } from '../../config/linux/node-ip.ts';
import { readTerm } from '../../consensus/index.ts';
import { readOfflineLog } from '../../consensus/offline-log.ts';
import { DiskDirectory } from '../../history/linux/directory.ts';
import { linuxHost } from '../../host/linux/index.ts';
import { listenTcp } from '../../host/linux/sockets.ts';
import { usableMemory } from '../../host/linux/usable-memory.ts';
import { bypassProxy } from '../../lib/http/bypass.ts';
import { memoryReleaser } from '../../lib/process/memory-releaser.ts';
import { oomScores, setOomScore } from '../../lib/process/oom-score.ts';
import { heapGrowthTuner } from '../../lib/process/v8-options.ts';
import { loadPeerThread } from '../../peer/linux/loading-thread.ts';
import { threadRunner } from '../../peer/linux/thread-runner.ts';
import type { Platform } from '../platform.ts';
import { AgentProcess } from './agent-process.ts';
import { openAudit } from './audit.ts';
import { controllerThreadRunner } from './controller-runner.ts';
import { clampMss } from './mss-clamp.ts';

export function linuxPlatform(loadPeer = loadPeerThread): Platform {
  const host = linuxHost();
  // The agent inherits it.
  setOomScore(process.pid, oomScores.node);
  return {
    host,
    loadPeer: () => threadRunner(loadPeer(), host.alignedClock),
    openStore: ({ paths, config, logger }, options) => openState(host, paths, config.dataDir, options, logger),
    createAgent: (agent, logger) => new AgentProcess({ agent, clock: host.alignedClock, logger }),
    controllerRunner: controllerThreadRunner(host.alignedClock),
    openAudit,
    listenApi: (api, options) => api.listen(options),
    listenTcp,
    pid: process.pid,
    listenApiSocket: (server, path, user) => server.listenSocket(path, user),
    chooseNodeIp,
    checkStart,
    readTerm,
    programFacts: () => new InstalledBinary().facts,
    memoryBytes: () => usableMemory(host.files, totalmem()),
    readToken: readGivenToken,
    endContainers: (config) => endContainers(config, host.clock),
    receiverIo,
    createBackupRunner: () => new BackupRunner(),
    createTargetProcesses: (socketDir) => new TargetProcesses(socketDir),
    createImageSource: linuxImageSource,
    expireStagedUpload: expireStaged,
    gitops: linuxGitops(host.clock),
    openHistoryDirectory: (path) => new DiskDirectory(path),
    readOfflineLog,
    openProgram: () => new InstalledBinary(),
    openBinaries: (directory, spaceProblem) => new BinaryStore(directory, host.clock, spaceProblem),
    spaceProblemOf,
    openOwnHost: () => new LinuxHost(ownSystem(), host.clock),
    createVipAssigner: (logger) => new VipAssigner({ clock: host.alignedClock, logger }),
    limitHeapGrowth: heapGrowthTuner(usableMemory(host.files, totalmem())),
    releaseMemory: memoryReleaser(),
    clampMss,
    bypassProxy,
  };
}

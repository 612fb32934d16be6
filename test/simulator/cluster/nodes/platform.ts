/** The daemon's Platform: the product's own, except for what needs threads, other programs or the kernel's network. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { Readable } from 'node:stream';
import { systemUser } from '../../../../src/api/requests/user.ts';
import { runTask } from '../../../../src/cluster/backup/linux/tasks.ts';
import { openState } from '../../../../src/cluster/membership/replace/replacement.ts';
import type { OwnHost } from '../../../../src/cluster/reboot/node.ts';
import { BinaryStore } from '../../../../src/cluster/upgrade/linux/binary-store.ts';
import type { Program } from '../../../../src/cluster/upgrade/linux/own-program.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import { linuxPlatform } from '../../../../src/daemon/linux/platform.ts';
import type { Platform } from '../../../../src/daemon/platform.ts';
import { createAgent, endContainers } from '../agent/index.ts';
import type { SimHost, SimProcess } from '../kernel/index.ts';
import { claimVolumesOn } from '../volumes/node-volumes.ts';
import type { SimCluster } from './cluster.ts';
import { smallLimits, splitSnapshots } from './limits.ts';
import { controllerRunner, peerRunner } from './threads.ts';

/** Stands for the API's TCP port. Its clients are administrators. */
export const apiPortOf = (host: SimHost) => `${host.root}/api-port`;

const real = linuxPlatform();

export function simulatedPlatform(
  cluster: SimCluster,
  daemon: SimProcess,
  { program, ownHost }: { program: Program; ownHost: OwnHost },
  dataDir: string,
): Platform {
  const { host, computer } = daemon;
  return {
    ...real,
    host,
    pid: daemon.pid,
    // The real one asks another process, which knows neither simulated files nor virtual time.
    gitops: { ...real.gitops, fs: { stat, readdir, readFile: (path) => readFile(path) } },
    clampMss: undefined,
    loadPeer: () => peerRunner(cluster, daemon, pathsOf(dataDir)),
    controllerRunner: controllerRunner(daemon),
    createAgent: (options) => createAgent(daemon, options, (agent, context) => claimVolumesOn(cluster.network, agent, context)),
    endContainers: async () => endContainers(computer),
    async openStore({ paths, config, logger }, options) {
      const limits = smallLimits.get(cluster.world);
      const window = limits && { windowRevisionsMax: limits.windowRevisionsMax };
      const store = await openState(host, paths, config.dataDir, { ...options, ...window }, logger);
      if (limits) splitSnapshots(store, limits.snapshotChunkBytes);
      cluster.state.observe(daemon, store);
      return store;
    },
    listenApi(api) {
      api.serveAt = async () => () => undefined;
      return api.listenSocket(apiPortOf(computer), systemUser);
    },
    listenTcp: async () => ({ close: () => undefined }),
    chooseNodeIp: async () => undefined,
    checkStart: async () => undefined,
    programFacts: () => program.facts,
    memoryBytes: () => computer.memoryBytes,
    openProgram: () => program,
    openOwnHost: () => ownHost,
    openBinaries: (directory) => new BinaryStore(directory, host.clock),
    createBackupRunner: () => ({ run: (task, content) => runTask(task, content ?? Readable.from([])) as never }),
    createVipAssigner: () => cluster.vip.assigner(daemon),
    receiverIo: { ...real.receiverIo, post: async (message) => void cluster.notifications.push(message) },
    limitHeapGrowth: () => undefined,
    releaseMemory: undefined,
  };
}

/** The entry point of a control-plane node or a worker: prepares the data directory, and runs the daemon on the real platform. */

import { finishStaging, isStaged } from '../../cluster/backup/recovery/linux/staging.ts';
import { requireDataDisk } from '../../cluster/membership/join/bootstrap-check.ts';
import { membershipAtStart } from '../../cluster/membership/membership-file.ts';
import { pathsOf } from '../../config/config.ts';
import { readIdentity } from '../../data-dir/identity.ts';
import { releaseLock, takeLock } from '../../data-dir/linux/lock.ts';
import { makePrivate, refuseTakenNames } from '../../data-dir/linux/private-directory.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { createLogger, type Logger } from '../../lib/logging/logger.ts';
import { NodeError } from '../../lib/node-error.ts';
import type { LoadingThread } from '../../peer/linux/loading-thread.ts';
import { Daemon, type DaemonOptions } from '../daemon.ts';
import type { Platform } from '../platform.ts';
import { type CrashWatch, watchCrashes } from './crash-watch.ts';
import { LinuxDiskSpace } from './disk-space.ts';
import { linuxPlatform } from './platform.ts';

/** They are exported from here, so no other command loads them. */
export { createLogger } from '../../lib/logging/logger.ts';
export { setDaemonOptions } from '../../lib/process/v8-options.ts';

interface Options extends Pick<DaemonOptions, 'config' | 'join' | 'newCluster' | 'onFatal' | 'onRemoved' | 'onReplaced'> {
  /** Returns a new, not yet started peer thread at each call. Default: each is started on demand. */
  peerThread?: () => LoadingThread;
  /** The simulator passes its own. */
  platform?: Platform;
  logger?: Logger;
}

/** Resolves when the node works. Throws NodeError when it cannot. */
export async function startDaemon(options: Options): Promise<Pick<Daemon, 'beginHostShutdown' | 'stop'>> {
  try {
    return await start(options);
  } catch (error) {
    if (errorCode(error) !== 'ENOSPC') throw error;
    const { dataDir } = options.config;
    const advice = 'free up space outside this directory, then start the daemon again';
    throw new NodeError('DiskFull', `the disk of ${dataDir} is full: ${advice}`, { dataDir }, error);
  }
}

async function start(options: Options): Promise<Pick<Daemon, 'beginHostShutdown' | 'stop'>> {
  const { config, newCluster, peerThread, platform = linuxPlatform(peerThread) } = options;
  const { dataDir } = config;
  const paths = pathsOf(dataDir);
  const { files, clock } = platform.host;
  const nodeLogger = (options.logger ?? createLogger('node', config.log.level)).child({ node: config.nodeName });
  const logger = nodeLogger.child({ part: 'machine' });
  for (const warning of config.warnings) logger.warn({}, warning);
  const note = membershipAtStart(files, config, logger, newCluster);
  if (!newCluster) requireDataDisk(files, config, note, readIdentity(files, paths));
  if (!note && !readIdentity(files, paths) && !isStaged(dataDir)) refuseTakenNames(dataDir);
  try {
    const foreign = makePrivate(dataDir);
    if (foreign.length > 0) {
      const advice = 'use a dedicated directory, so that Kontiki can deny other users of the host access to it';
      logger.warn({ dataDir, foreign: foreign.slice(0, 5) }, `dataDir contains unrelated files: ${advice}`);
    }
  } catch (error) {
    throw new NodeError('InvalidConfig', `cannot use dataDir ${dataDir}: ${errorMessage(error)}`, { dataDir }, error);
  }
  // This comes first: on a full disk nothing can be written before the reserve is released.
  const disk = new LinuxDiskSpace(dataDir, logger.child({ part: 'disk' }));
  takeLock(paths);
  let watch: CrashWatch | undefined;
  const release = () => {
    watch?.close();
    releaseLock(paths);
  };
  try {
    finishStaging(dataDir);
    // The nodes of a simulation share one process.
    if (!options.platform) watch = watchCrashes({ paths, files, controllerRunner: platform.controllerRunner, clock, logger });
    const daemon = new Daemon({ ...options, ...platform, ...watch?.parts, paths, disk, clock, logger: nodeLogger });
    await daemon.start(note);
    return { beginHostShutdown: () => daemon.beginHostShutdown(), stop: () => daemon.stop().finally(release) };
  } catch (error) {
    release();
    throw error;
  }
}

/** Ends a removed node's membership: retires its identity, stops the daemon, and kills the cluster's containers. */
import { removedMessage, saveIdentity } from '../../../data-dir/identity.ts';
import type { DaemonContext } from '../../context.ts';

export interface DecommissionOptions extends DaemonContext {
  /** Stops all running parts. */
  stop: () => Promise<void>;
  endContainers: (config: DaemonContext['config']) => Promise<void>;
}

/** Returns the message for the user. */
export async function decommission(options: DecommissionOptions): Promise<string> {
  const { config, paths, identity, stop, endContainers, host, logger } = options;
  // This comes first: whatever happens next, this identity must not start again.
  identity.removed = true;
  try {
    saveIdentity(host.files, paths, identity);
  } catch (error) {
    // The containers must stop even on a full disk. The members report the removal again after the next start.
    logger.warn({ code: 'FileWriteFailed', file: paths.identity, error }, 'failed to record that this node was removed');
  }
  const message = removedMessage(config.nodeName);
  logger.error({}, message);
  await stop().catch((error: unknown) => {
    logger.warn({ error }, 'a component did not stop cleanly while this node was leaving the cluster');
  });
  // It may contain cluster credentials.
  host.files.remove(config.backupTargetFile);
  await endContainers(config);
  return message;
}

/** Ends a removed machine's membership: marks the identity as used up, stops everything, and ends the cluster's containers. */
import { rmSync } from 'node:fs';
import type { NodeConfig, NodePaths } from '../../../config/config.ts';
import { type Identity, removedMessage, saveIdentity } from '../../../data-dir/identity.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { endContainers } from './machine-reset.ts';

export interface DepartureOptions {
  config: NodeConfig;
  paths: NodePaths;
  identity: Identity;
  /** Closes all running parts. */
  stop: () => Promise<void>;
  clock: Clock;
  logger: Logger;
}

/** Returns the message for the user. */
export async function depart({ config, paths, identity, stop, clock, logger }: DepartureOptions): Promise<string> {
  // This comes first: whatever happens next, this identity must not start again.
  identity.removed = true;
  saveIdentity(paths, identity);
  const message = removedMessage(config.nodeName);
  logger.error({}, message);
  await stop().catch((error: unknown) => {
    logger.warn({ error }, 'a component did not stop cleanly while this node was leaving the cluster');
  });
  // It may have credentials of the cluster.
  rmSync(config.placeFile, { force: true });
  await endContainers(config, clock);
  return message;
}

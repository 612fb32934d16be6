import type { NodeConfig, NodePaths } from '../config/config.ts';
import type { Identity } from '../data-dir/identity.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';

/** What every part of this machine's daemon may know. */
export interface DaemonContext {
  config: NodeConfig;
  paths: NodePaths;
  identity: Identity;
  clock: Clock;
  logger: Logger;
}

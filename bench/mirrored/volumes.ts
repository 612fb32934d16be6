/** Starts replication as the agent does. `volumes --before` imports this file from the other checkout, so it keeps its path. */

import { join, resolve } from 'node:path';
import { launcherArguments, nodeFlags } from '../../src/storage/replication/linux/launcher.ts';

export const thisCheckout = resolve(import.meta.dirname, '../..');

export function replicationCommand(checkout: string): string[] {
  return ['perl', ...launcherArguments([process.execPath, ...nodeFlags, join(checkout, 'dist/mirror.js')])];
}

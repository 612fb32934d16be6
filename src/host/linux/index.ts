/** The real Host. */
import { existsSync, rmSync } from 'node:fs';
import { daemonClock } from '../../lib/aligned-clock.ts';
import { systemClock, withSleep } from '../../lib/clock.ts';
import { systemRandom } from '../../lib/random.ts';
import type { Files, Host } from '../host.ts';
import { readIfExists, writeDurably } from './durable-file.ts';
import { linuxSockets } from './sockets.ts';

export const linuxFiles: Files = {
  read: readIfExists,
  write: writeDurably,
  exists: existsSync,
  remove: (path) => rmSync(path, { force: true }),
};

export function linuxHost(): Host {
  return {
    clock: systemClock,
    alignedClock: daemonClock(process.pid),
    bootClock: withSleep(systemClock),
    random: systemRandom,
    files: linuxFiles,
    sockets: linuxSockets,
  };
}

/** This process and its host, as the guard observes them. */

import { statSync } from 'node:fs';
import { readIfExists } from '../../../host/linux/durable-file.ts';
import { execFile } from '../../../host/linux/processes/spawn.ts';
import type { System } from './guard.ts';

/** A program that takes longer is killed. `needs-restarting` reads the whole package database. */
const timeoutMs = 60_000;

export function ownSystem(): System {
  return {
    env: process.env,
    pid: process.pid,
    parentPid: process.ppid,
    read: readIfExists,
    inodeOf(path) {
      const found = statSync(path, { throwIfNoEntry: false });
      return found && `${found.dev}:${found.ino}`;
    },
    run(program, words, signal) {
      // Other variables could point systemctl to another init system.
      const options = { env: { PATH: process.env.PATH, LC_ALL: 'C' }, timeout: timeoutMs, signal };
      return new Promise((resolve, reject) => {
        execFile(program, words, options, (error, stdout) => {
          const code = error ? error.code : 0;
          if (typeof code === 'number') resolve({ code, stdout });
          else if (code === 'ENOENT') resolve(undefined);
          else reject(error);
        });
      });
    },
  };
}

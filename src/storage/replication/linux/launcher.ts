/** Runs the replication process, detached from the agent. */

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Executor } from '../../../host/executor.ts';
import { namedArguments, perlProgram } from '../../../host/linux/perl/programs.ts';
import { namedCalls } from '../../../host/linux/perl/system-call-table.ts';
import { DetachedProcess } from '../../../host/linux/processes/detached-process.ts';
import { processOptionsCodec } from '../process/codecs.ts';
import type { Launcher } from '../process/replica-host.ts';

/** A hung disk blocks a few pool threads for each volume, and some must remain. */
const poolThreads = 192;
/** With a smaller young generation, the buffers of writes in flight outlive it, and cause full collections. */
export const nodeFlags = ['--max-semi-space-size=4', '--max-old-space-size=512', '--disable-warning=ExperimentalWarning'];

/** The script is next to this file in the sources, and a separate bundle in a build. */
const program = () => {
  const built = fileURLToPath(new URL('./mirror.js', import.meta.url));
  return existsSync(built) ? built : fileURLToPath(new URL('./main.ts', import.meta.url));
};

/** The arguments with which perl prepares the process, and becomes `command`. */
export const launcherArguments = (command: readonly string[]): string[] => [
  perlProgram('replication-launcher.pl'),
  ...namedArguments({ ...namedCalls('prctl'), threads: poolThreads }, command),
];

/** `dataDir` is the agent's. */
export function linuxLauncher(executor: Executor, dataDir: string): Launcher {
  const detached = new DetachedProcess({ executor, file: join(dataDir, 'mirror.json') });
  return {
    async start(options) {
      const node = [process.execPath, ...nodeFlags, program(), JSON.stringify(processOptionsCodec.encode(options))];
      await detached.keep('perl', launcherArguments(node), options.version);
    },
    isAlive: () => detached.isAlive(),
    signal: (signal) => detached.signal(signal),
    async connect(path) {
      const socket = connect(path);
      // An error before `socketRpc` listens closes the socket, which fails the calls.
      socket.on('error', () => undefined);
      await once(socket, 'connect');
      return socket;
    },
    async diskBytes() {
      const { blocks, bsize } = await statfs(dataDir);
      return blocks * bsize;
    },
  };
}

import { readFileSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import type { Clock } from '../../../lib/time/clock.ts';
import type { PendingDefaults } from '../../../machinery/defaults/table.ts';
import { kustomizeCommand } from './find-program.ts';
import { type Access, Git } from './git.ts';
import { sandboxWith } from './sandbox.ts';

export const linuxGitops = (clock: Clock) => ({
  fs: { stat, readdir, readFile, readFileSync },
  openGit: (directory: string, access: Access, pendingDefaults: PendingDefaults) => new Git(directory, access, pendingDefaults),
  sandbox: sandboxWith(clock),
  kustomizeCommand,
});

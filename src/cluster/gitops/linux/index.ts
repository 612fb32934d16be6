import { userFiles } from '../../../host/linux/file-systems/user-files.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import { kustomizeCommand } from './find-program.ts';
import { type Access, Git } from './git.ts';
import { sandboxWith } from './sandbox.ts';

export const linuxGitops = (clock: Clock) => ({
  fs: userFiles,
  openGit: (directory: string, access: Access) => new Git(directory, access),
  sandbox: sandboxWith(clock),
  kustomizeCommand,
});

/** Applies a pod's `fsGroup` to the files of a volume. */
import type { Executor } from '../host/executor.ts';
import { userFiles } from '../host/linux/file-systems/user-files.ts';
import { whileResponsive } from '../host/linux/file-systems/while-responsive.ts';
import { namedArguments, perlProgram } from '../host/linux/perl/programs.ts';
import { namedCalls } from '../host/linux/perl/system-call-table.ts';

export interface GroupOptions {
  id: number;
  /** `fsGroupChangePolicy: OnRootMismatch`: skips the volume if its root directory has the right owner and mode. */
  onlyIfRootDiffers: boolean;
  /** Skips a volume that has another fsGroup already: pods that share it would lose their access. */
  keepsOtherGroup?: boolean;
}

/** Directories get setgid, and all permissions for the group. */
const dirMode = 0o2770;
/** Volumes may hold millions of files. */
const timeoutMs = 30 * 60_000;

/** Changes only files that need it, and stays within the file system. Rejects with 'MountUnresponsive' if that stays hung. */
export async function applyFsGroup(executor: Executor, dir: string, options: GroupOptions, signal: AbortSignal): Promise<void> {
  const { id, onlyIfRootDiffers, keepsOtherGroup } = options;
  const { gid, mode } = await userFiles.stat(dir);
  const hasFsGroup = (mode & dirMode) === dirMode;
  if (hasFsGroup && (gid === id ? onlyIfRootDiffers : keepsOtherGroup)) return;

  const args = [perlProgram('fs-group.pl'), ...namedArguments({ ...namedCalls('fchownat'), volume: dir, group: id })];
  await whileResponsive({ dir, signal }, (signal) => executor.check('perl', args, { timeoutMs, signal }));
}

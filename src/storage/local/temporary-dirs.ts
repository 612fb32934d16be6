/** Deletes the files of volumes below /tmp on this node. */

import type { Executor } from '../../host/executor.ts';
import { userFiles } from '../../host/linux/file-systems/user-files.ts';
import { ignoring } from '../../lib/errors.ts';
import { destroy, type Removal, removalCommand } from '../../lib/removal.ts';
import { isTemporary } from '../../machinery/volumes/temporary-dirs.ts';

const timeoutMs = 10 * 60_000;

/** Does nothing when the directory is missing, or a symlink points out of /tmp. Fails while something is mounted in it. */
export async function removeTemporary(executor: Pick<Executor, 'check'>, path: string, removal: Removal): Promise<void> {
  const found = await userFiles.realpath(path).catch(ignoring('ENOENT'));
  if (!found || !isTemporary(found)) return;
  await destroy(found, removal, () => executor.check(...removalCommand(found), { timeoutMs }));
}

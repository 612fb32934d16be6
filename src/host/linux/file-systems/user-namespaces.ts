/**
 * User namespaces and id-mapped mounts (user_namespaces(7), mount_setattr(2)). No tool in Debian 12 does what is needed, so
 * user-namespace.pl and idmapped-mount.pl make the system calls.
 */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { errorMessage } from '../../../lib/errors.ts';
import { isExecutorUnavailable } from '../../errors.ts';
import type { Executor } from '../../executor.ts';
import { cloneFlags } from '../executor/system-calls.ts';
import { namedArguments, perlProgram } from '../perl/programs.ts';
import { namedCalls } from '../perl/system-call-table.ts';
import { removeTree } from './mounts.ts';

/** The number of user and group ids in a namespace, starting at 0 inside. */
export const idsPerNamespace = 65_536;

/** A namespace's file, and the host id that maps to 0 inside. */
export interface IdMapping {
  namespace: string;
  firstId: number;
}

export interface NewNamespaces {
  /** Existing files to which the new namespaces are bound. The other namespaces belong to the user namespace. */
  files: { user: string } & Partial<Record<'net' | 'ipc' | 'uts', string>>;
  firstId: number;
  /** The name for the new UTS namespace. */
  hostname?: string;
}

/** Creates the namespaces. HostError 'CommandFailed'; some may then already be bound. */
export async function makeUserNamespace(executor: Executor, { files, firstId, hostname = '' }: NewNamespaces): Promise<void> {
  const kinds = Object.entries(files) as [keyof typeof cloneFlags, string][];
  const flags = kinds.reduce((sum, [kind]) => sum + cloneFlags[kind], 0);

  const calls = namedCalls('unshare', 'mount', 'sethostname');
  const values = { ...calls, flags, first_id: firstId, id_count: idsPerNamespace, hostname };
  await executor.check('perl', [perlProgram('user-namespace.pl'), ...namedArguments(values, kinds.flat())]);
}

/**
 * Mounts each source on its target (both exist) so that a file of user N on disk belongs to the namespace's user N. With `recursive` mounts
 * below the source are included, unmapped. HostError 'CommandFailed' if a file system does not support it.
 */
export async function mountMapped(
  executor: Executor,
  { namespace }: IdMapping,
  mounts: readonly { source: string; target: string }[],
  { recursive = false } = {},
): Promise<void> {
  const values = {
    ...namedCalls('open_tree', 'mount_setattr', 'move_mount'),
    namespace_file: namespace,
    is_recursive: recursive,
  };
  const pairs = mounts.flatMap(({ source, target }) => [source, target]);
  await executor.check('perl', [perlProgram('idmapped-mount.pl'), ...namedArguments(values, pairs)]);
}

/**
 * Why this host does not support pod user namespaces; undefined if it does. Tests a namespace, an id-mapped mount and an overlay
 * on it, below `directory`; one call at a time. Rejects if the executor is unavailable, which proves nothing about the host.
 */
export async function whyNoUserNamespaces(executor: Executor, directory: string): Promise<string | undefined> {
  const dir = join(directory, 'user-namespace-test');
  const at = (name: string) => join(dir, name);
  try {
    // An agent that was killed here leaves its mounts.
    await removeTree(dir, executor);
    await mkdir(dir, { mode: 0o700 });
    await executor.check('sh', ['-c', 'cd "$0" && mkdir disk mapped upper work root && : > user', dir]);
    await makeUserNamespace(executor, { files: { user: at('user') }, firstId: idsPerNamespace });
    const mapping = { namespace: at('user'), firstId: idsPerNamespace };
    await mountMapped(executor, mapping, [{ source: at('disk'), target: at('mapped') }]);
    const options = 'lowerdir=mapped,upperdir=upper,workdir=work';
    await executor.check('mount', ['-t', 'overlay', 'overlay', '-o', options, 'root'], { cwd: dir });
    return undefined;
  } catch (error) {
    if (isExecutorUnavailable(error)) throw error;
    return errorMessage(error);
  } finally {
    await removeTree(dir, executor);
  }
}

/**
 * Mounts a directory of the node's disk at each `VOLUME` of an image, as containerd does. It starts as a copy of the image's files,
 * and is removed with the container's root. See docs/adr/0083-node-behavior.md.
 */
import { chmod, chown, lstat, mkdir, rename } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { deleteAll } from '../../../../host/linux/file-systems/deletion.ts';
import { errorCode, ignoring } from '../../../../lib/errors.ts';
import { AgentError } from '../../../errors.ts';
import { isWithin } from '../../../layout/log-mounts.ts';
import { resolveInRoot } from '../../../runtime/root-path.ts';
import { bindMount, type OciMount } from '../../../runtime/spec.ts';
import { type AnonymousVolumesContext, seedTimeoutMs } from './compose-volumes.ts';

type Context = Pick<AnonymousVolumesContext, 'image' | 'rootfs' | 'firstId' | 'executor' | 'signal'>;

/** Images for systemd declare /sys/fs/cgroup, which an empty directory must not hide. */
const kernelPaths = ['/dev', '/proc', '/sys'];

/**
 * Creates the volumes in `dir`. Their mounts must come before `others`, the container's remaining mounts, so that they never hide a
 * pod's volume. AgentError 'ContainerConfig' when a copy fails.
 */
export async function declaredVolumeMounts(context: Context, dir: string, others: readonly OciMount[]): Promise<OciMount[]> {
  const { image, rootfs, executor } = context;
  if (rootfs === undefined || !image.config.volumes?.length) return [];

  const resolve = async (path: string) => join('/', relative(rootfs, await resolveInRoot(rootfs, path)));
  const declared = new Set(await Promise.all(image.config.volumes.map(resolve)));
  const covering = [...kernelPaths, ...(await Promise.all(others.map(({ destination }) => resolve(destination))))];
  const paths = [...declared].filter((path) => path !== '/' && !covering.some((other) => isWithin(other, path)));
  if (paths.length === 0) return [];

  await mkdir(dir, { mode: 0o700, recursive: true });

  const mounts: OciMount[] = [];
  for (const [index, path] of paths.sort().entries()) {
    const source = join(rootfs, path);
    const volume = join(dir, String(index));
    const type = await typeOf(source);
    if (type === 'other') continue;

    // A Compose container keeps its root, and so finds the volume of its last run. A part of a copy never has that name.
    if ((await typeOf(volume)) === 'missing') {
      const unfinished = `${volume}.new`;
      await deleteAll(executor, unfinished);
      if (type === 'directory') await copy(context, source, unfinished, path);
      else await createEmpty(unfinished, context.firstId);
      await rename(unfinished, volume);
    }
    mounts.push(bindMount(volume, path, { readOnly: false }));
  }
  return mounts;
}

async function typeOf(path: string): Promise<'directory' | 'missing' | 'other'> {
  try {
    return (await lstat(path)).isDirectory() ? 'directory' : 'other';
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return 'missing';
    ignoring('ENOTDIR')(error);
    return 'other';
  }
}

async function createEmpty(volume: string, owner: number): Promise<void> {
  await mkdir(volume);
  await chmod(volume, 0o755);
  await chown(volume, owner, owner);
}

/** The container has no process yet, so nothing can replace a directory with a symlink meanwhile. */
async function copy({ executor, signal }: Context, source: string, volume: string, path: string): Promise<void> {
  const { exitCode, stderr } = await executor.run('cp', ['-a', source, volume], { timeoutMs: seedTimeoutMs, signal });
  if (exitCode === 0) return;
  throw new AgentError('ContainerConfig', `failed to copy the image's files to its VOLUME ${path}: ${stderr.split('\n')[0]}`);
}

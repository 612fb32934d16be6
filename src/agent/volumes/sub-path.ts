/**
 * Mounts the subPath of a volume safely, although containers can create symbolic links in it. The path is resolved and must stay inside the
 * volume. Then it is opened part by part without following links, and the last file descriptor is bind-mounted. So a link that is inserted
 * in between causes an error, and one that comes later has no effect. Missing folders are made below an opened one, too.
 */
import { constants } from 'node:fs';
import { mkdir, open, realpath, stat, writeFile } from 'node:fs/promises';
import { dirname, join, normalize, relative } from 'node:path';
import { errorCode, ignoring } from '../../lib/errors.ts';
import { AgentError } from '../errors.ts';
import { openInside, pathOf, readInside } from '../host/guest-files.ts';
import { bindPlace } from '../host/system-calls.ts';
import type { Executor } from '../host/types.ts';
import { rawText } from '../runtime/raw-text.ts';

/** The most bytes of a file with variables. */
const readMax = 1 << 20;

export interface SubPathBind {
  /** The folder of the whole volume. */
  volume: string;
  subPath: string;
  /** Created here. */
  target: string;
  executor: Executor;
  /** The same folder where missing folders can be created; left out: none are created. */
  origin: string | undefined;
}

/** Checks the text, since variables may have expanded to anything. AgentError 'ContainerConfig'. */
export function checkSubPath(subPath: string): void {
  if (subPath.startsWith('/')) {
    throw new AgentError('ContainerConfig', `error SubPath \`${subPath}\` must not be an absolute path`);
  }
  if (subPath.split('/').includes('..')) {
    throw new AgentError('ContainerConfig', `unable to provision SubPath \`${subPath}\`: must not contain '..'`);
  }
}

/**
 * Mounts part of a volume. Missing folders are created with the owner and mode of the volume. AgentError 'ContainerConfig',
 * 'CommandFailed', or a file system error; these may reveal more about the machine's files than the pod's users may know.
 */
export async function bindSubPath({ volume, subPath, target, executor, origin }: SubPathBind): Promise<void> {
  const clean = normalize(`/${subPath}`).slice(1);
  const root = await realpath(volume);
  const inside = await resolved(root, clean, origin);
  await using place = await openInside(root, inside);
  if ((await place.stat()).isDirectory()) await mkdir(target, { recursive: true });
  else {
    await mkdir(dirname(target), { recursive: true });
    await writeFile(target, '', { flag: 'a' });
  }
  await bindPlace(executor, pathOf(place), target);
}

/**
 * The text of a file in a volume, found as safely. Undefined: there is no such file. AgentError 'ContainerConfig' when it is something else
 * or too large.
 */
export async function readInVolume(volume: string, path: string): Promise<string | undefined> {
  checkSubPath(path);
  const root = await realpath(volume);
  const found = await realpath(join(root, path)).catch(ignoring('ENOENT', 'ENOTDIR'));
  if (!found?.startsWith(`${root}/`)) return undefined;
  const bytes = await readInside(root, relative(root, found), { name: path, bytesMax: readMax });
  return bytes && rawText(bytes);
}

/** The resolved path relative to `root`. Creates missing folders in `origin`. */
async function resolved(root: string, path: string, origin: string | undefined): Promise<string> {
  let real = root;
  for (const part of path.split('/').filter(Boolean)) {
    const next = join(real, part);
    try {
      real = await realpath(next);
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error;
      if (origin === undefined) throw new AgentError('ContainerConfig', `failed to find subPath "${path}" in its volume`);
      await makeLike(origin, relative(root, real), part);
      real = next;
    }
    const within = relative(root, real);
    if (within === '..' || within.startsWith('../'))
      throw new AgentError('ContainerConfig', `subPath "${path}" resolves outside its volume`);
  }
  return relative(root, real);
}

/** Makes a folder in one of the volume. Users who can write to the volume can write to the new folder, too. */
async function makeLike(root: string, parent: string, name: string): Promise<void> {
  const { mode } = await stat(root);
  await using place = await openInside(root, parent);
  const folder = `${pathOf(place)}/${name}`;
  await mkdir(folder, { mode: 0o700 });
  const handle = await open(folder, constants.O_DIRECTORY | constants.O_NOFOLLOW);
  await handle.chmod(mode & 0o7777).finally(() => handle.close());
}

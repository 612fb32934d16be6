/** Scans this node's manifests directory, and decides whether a missing file was removed. */
import type { Stats } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { errorCode } from '../../lib/errors.ts';
import { isChartPart, isManifestFile } from '../../machinery/manifests/reading.ts';
import { kustomizationNames } from './manifests/kustomization.ts';
import type { SavedFile } from './saved-files.ts';

/** Further files and deeper directories are not read, and nothing is pruned while there are any. */
const filesMax = 500;
const depthMax = 5;
const skipEnding = '.skip';

/** These behave like the functions of node:fs. */
export interface DirectoryFs {
  stat(path: string): Promise<Pick<Stats, 'ino' | 'mode' | 'size' | 'mtimeMs' | 'birthtimeMs' | 'isFile' | 'isDirectory'>>;
  readdir(path: string): Promise<string[]>;
  readFile(path: string): Promise<Buffer>;
  readFileSync(path: string): Buffer;
}

export interface FoundFile {
  /** Changes with the file. Undefined for a dangling symlink or a non-file. */
  stamp?: string;
  mtimeMs: number;
  bytes: number;
  /** A file `NAME.skip` exists next to it. */
  isSkipped: boolean;
  /** The file or its directory is world-writable. */
  isOpen: boolean;
  /** The files that a kustomization uses, itself included. The other fields then cover all of them. */
  inputs?: ReadonlyMap<string, FoundFile>;
}

export interface DirectoryScan {
  files: Map<string, FoundFile>;
  /** The directories by path; the root's path is empty. */
  folders: Map<string, { identity: string; entries: ReadonlySet<string>; isOpen: boolean }>;
  /** The files that are not sources, because of their names or because they belong to a kustomization. */
  ignored: Map<string, FoundFile>;
  /** Why there may be manifests that were not found. */
  problems: Set<string>;
}

/** Undefined when the directory does not exist. */
export async function scanDirectory(fs: DirectoryFs, root: string): Promise<DirectoryScan | undefined> {
  const look: DirectoryScan = { files: new Map(), folders: new Map(), ignored: new Map(), problems: new Set() };
  try {
    await scanInto(fs, root, '', look, 0);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '') && look.folders.size === 0) return undefined;
    throw error;
  }
  return look;
}

async function scanInto(
  fs: DirectoryFs,
  root: string,
  path: string,
  look: DirectoryScan,
  depth: number,
  isInChart = false,
): Promise<void> {
  const folder = join(root, path);
  const { ino, birthtimeMs, mode } = await fs.stat(folder);
  const isOpen = isForAll(mode) || look.folders.get(dirname(path) === '.' ? '' : dirname(path))?.isOpen === true;
  const entries = new Set(await fs.readdir(folder));
  // A mount point has a different identity than the root of the disk mounted on it.
  look.folders.set(path, { identity: `${ino}/${Math.round(birthtimeMs)}`, entries, isOpen });
  for (const entry of [...entries].sort()) {
    const name = path === '' ? entry : `${path}/${entry}`;
    const found = await statOf(fs, join(root, name));
    const isHidden = entry.startsWith('.');
    if (found?.isDirectory()) {
      if (isHidden) continue;
      if (depth < depthMax) await scanInto(fs, root, name, look, depth + 1, isInChart || isChartPart(entry, [...entries]));
      else look.problems.add(`${name} is more than ${depthMax} directories deep`);
      continue;
    }
    const { mtimeMs = 0, size: bytes = 0, mode: own = 0 } = found ?? {};
    const stamp = found?.isFile() ? `${mtimeMs}/${bytes}/${found.ino}` : undefined;
    const isSkipped = entries.has(`${entry}${skipEnding}`);
    const file = { ...(stamp && { stamp }), mtimeMs, bytes, isSkipped, isOpen: isOpen || isForAll(own) };
    if (isHidden || isInChart || !(isManifestFile(entry) || kustomizationNames.includes(entry))) {
      if (found) look.ignored.set(name, file);
      else if (!isHidden) look.problems.add(`${name} is a broken symlink or cannot be read`);
      continue;
    }
    if (look.files.size >= filesMax) {
      look.problems.add(`the directory has more than ${filesMax} manifest files`);
      return;
    }
    look.files.set(name, file);
  }
}

const isForAll = (mode: number) => (mode & 0o002) !== 0;

async function statOf(fs: DirectoryFs, path: string) {
  try {
    return await fs.stat(path);
  } catch (error) {
    if (['ENOENT', 'ELOOP', 'EACCES'].includes(errorCode(error) ?? '')) return undefined;
    throw error;
  }
}

/** The identities of a file's parent directories, from the root. */
export function foldersTo(name: string, { folders }: DirectoryScan): string[] {
  const parts = name.split('/').slice(0, -1);
  return ['', ...parts].map((_, depth) => folders.get(parts.slice(0, depth).join('/'))?.identity ?? '');
}

/** Whether the file was really removed. A missing, empty or different directory, as with an unmounted disk, proves nothing. */
export function isRemoved(
  { name, folders: known }: Pick<SavedFile, 'name' | 'folders'>,
  look: DirectoryScan | undefined,
): boolean {
  const parts = name.split('/');
  for (const [depth, part] of parts.entries()) {
    const folder = look?.folders.get(parts.slice(0, depth).join('/'));
    if (!folder || folder.identity !== known[depth]) return false;
    if (!folder.entries.has(part)) return true;
  }
  return false;
}

const stemOf = (name: string) =>
  join(
    dirname(name),
    basename(name)
      .replace(/^\./, '')
      .replace(/\.[^.]*$/, ''),
  );

/**
 * Whether a removed file seems to have been renamed to an ignored name, such as `shop.ymal` or `shop.yaml.bak`. A rename keeps
 * the mtime.
 */
export function isRenamed({ name, mtimeMs }: Pick<SavedFile, 'name' | 'mtimeMs'>, { ignored }: DirectoryScan): boolean {
  return [...ignored].some(([other, found]) => found.mtimeMs === mtimeMs || [name, stemOf(name)].includes(stemOf(other)));
}

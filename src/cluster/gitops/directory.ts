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
  dirs: Map<string, { identity: string; entries: ReadonlySet<string>; isOpen: boolean }>;
  /** The files that are not sources, because of their names or because they belong to a kustomization. */
  ignored: Map<string, FoundFile>;
  /** Why there may be manifests that were not found. */
  problems: Set<string>;
}

/** Undefined when the directory does not exist. */
export async function scanDirectory(fs: DirectoryFs, root: string): Promise<DirectoryScan | undefined> {
  const dirScan: DirectoryScan = { files: new Map(), dirs: new Map(), ignored: new Map(), problems: new Set() };
  try {
    await scanInto(fs, root, '', dirScan, 0);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '') && dirScan.dirs.size === 0) return undefined;
    throw error;
  }
  return dirScan;
}

async function scanInto(
  fs: DirectoryFs,
  root: string,
  path: string,
  dirScan: DirectoryScan,
  depth: number,
  isInChart = false,
): Promise<void> {
  const dir = join(root, path);
  const { ino, birthtimeMs, mode } = await fs.stat(dir);
  const isOpen = isForAll(mode) || dirScan.dirs.get(dirname(path) === '.' ? '' : dirname(path))?.isOpen === true;
  const entries = new Set(await fs.readdir(dir));
  // A mount point has a different identity than the root of the disk mounted on it.
  dirScan.dirs.set(path, { identity: `${ino}/${Math.round(birthtimeMs)}`, entries, isOpen });
  for (const entry of [...entries].sort()) {
    const name = path === '' ? entry : `${path}/${entry}`;
    const found = await statOf(fs, join(root, name));
    const isHidden = entry.startsWith('.');
    if (found?.isDirectory()) {
      if (isHidden) continue;
      if (depth < depthMax) await scanInto(fs, root, name, dirScan, depth + 1, isInChart || isChartPart(entry, [...entries]));
      else dirScan.problems.add(`${name} is more than ${depthMax} directories deep`);
      continue;
    }
    const { mtimeMs = 0, size: bytes = 0, mode: own = 0 } = found ?? {};
    const stamp = found?.isFile() ? `${mtimeMs}/${bytes}/${found.ino}` : undefined;
    const isSkipped = entries.has(`${entry}${skipEnding}`);
    const file = { ...(stamp && { stamp }), mtimeMs, bytes, isSkipped, isOpen: isOpen || isForAll(own) };
    if (isHidden || isInChart || !(isManifestFile(entry) || kustomizationNames.includes(entry))) {
      if (found) dirScan.ignored.set(name, file);
      else if (!isHidden) dirScan.problems.add(`${name} is a broken symlink or cannot be read`);
      continue;
    }
    if (dirScan.files.size >= filesMax) {
      dirScan.problems.add(`the directory has more than ${filesMax} manifest files`);
      return;
    }
    dirScan.files.set(name, file);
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
export function dirsTo(name: string, { dirs }: DirectoryScan): string[] {
  const parts = name.split('/').slice(0, -1);
  return ['', ...parts].map((_, depth) => dirs.get(parts.slice(0, depth).join('/'))?.identity ?? '');
}

/** Whether the file was really removed. A missing, empty or different directory, as with an unmounted disk, proves nothing. */
export function isRemoved(
  { name, folders: known }: Pick<SavedFile, 'name' | 'folders'>,
  dirScan: DirectoryScan | undefined,
): boolean {
  const parts = name.split('/');
  for (const [depth, part] of parts.entries()) {
    const dir = dirScan?.dirs.get(parts.slice(0, depth).join('/'));
    if (!dir || dir.identity !== known[depth]) return false;
    if (!dir.entries.has(part)) return true;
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

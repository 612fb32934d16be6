/** Scans this node's manifests directory, and decides whether a missing file was removed. */
import type { Stats } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { errorCode, ignoring } from '../../lib/errors.ts';
import { isChartPart, isManifestFile } from '../../machinery/manifests/reading.ts';
import { kustomizationNames } from './manifests/kustomization.ts';
import type { SavedFile } from './saved-files.ts';

/** Further files and deeper directories are not read, and nothing is pruned while there are any. */
const filesMax = 500;
const depthMax = 5;

/** These behave like the functions of node:fs. */
export interface DirectoryFs {
  stat(path: string): Promise<Pick<Stats, 'ino' | 'mode' | 'size' | 'mtimeMs' | 'birthtimeMs' | 'isFile' | 'isDirectory'>>;
  readdir(path: string): Promise<string[]>;
  /** EFBIG for a larger file. */
  readFile(path: string, bytesMax: number): Promise<Buffer>;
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
  dirs: Map<string, { identity: string; entries: ReadonlySet<string> }>;
  /** The files that are not sources, because of their names or because they belong to a kustomization. */
  ignored: Map<string, FoundFile>;
  /** Why there may be manifests that were not found. */
  problems: Set<string>;
}

/** Undefined when the directory does not exist. */
export async function scanDirectory(fs: DirectoryFs, root: string): Promise<DirectoryScan | undefined> {
  const dirScan: DirectoryScan = { files: new Map(), dirs: new Map(), ignored: new Map(), problems: new Set() };
  const { files, dirs, ignored, problems } = dirScan;

  async function scan(path: string, depth: number, isInOpen: boolean, isInChart: boolean): Promise<void> {
    const { ino, birthtimeMs, mode } = await fs.stat(join(root, path));
    const isOpen = isInOpen || isForAll(mode);
    const entries = new Set(await fs.readdir(join(root, path)));
    // A mount point has a different identity than the root of the disk mounted on it.
    dirs.set(path, { identity: `${ino}/${Math.round(birthtimeMs)}`, entries });
    for (const entry of [...entries].sort()) {
      const name = path === '' ? entry : `${path}/${entry}`;
      const found = await fs.stat(join(root, name)).catch(ignoring('ENOENT', 'ELOOP', 'EACCES'));
      const isHidden = entry.startsWith('.');
      if (found?.isDirectory()) {
        if (isHidden) continue;
        if (depth < depthMax) await scan(name, depth + 1, isOpen, isInChart || isChartPart(entry, entries));
        else problems.add(`${name} is more than ${depthMax} directories deep`);
        continue;
      }
      const { mtimeMs = 0, size: bytes = 0, mode: own = 0 } = found ?? {};
      const stamp = found?.isFile() ? stampOf(found) : undefined;
      const file = { stamp, mtimeMs, bytes, isSkipped: entries.has(`${entry}.skip`), isOpen: isOpen || isForAll(own) };
      if (isHidden || isInChart || !(isManifestFile(entry) || kustomizationNames.includes(entry))) {
        if (found) ignored.set(name, file);
        else if (!isHidden) problems.add(`${name} is a broken symlink or cannot be read`);
      } else if (files.size < filesMax) files.set(name, file);
      else return void problems.add(`the directory has more than ${filesMax} manifest files`);
    }
  }

  try {
    await scan('', 0, false, false);
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCode(error) ?? '') && dirs.size === 0) return undefined;
    throw error;
  }
  return dirScan;
}

export const stampOf = ({ mtimeMs, size, ino }: Pick<Stats, 'mtimeMs' | 'size' | 'ino'>): string => `${mtimeMs}/${size}/${ino}`;
const isForAll = (mode: number) => (mode & 0o002) !== 0;

/** The identities of a file's parent directories, from the root. */
export function dirsTo(name: string, { dirs }: DirectoryScan): string[] {
  const parts = name.split('/').slice(0, -1);
  return ['', ...parts].map((_, depth) => dirs.get(parts.slice(0, depth).join('/'))?.identity ?? '');
}

/** Whether the file was really removed. A missing, empty or different directory, as with an unmounted disk, proves nothing. */
export function isRemoved({ name, folders: known }: SavedFile, dirScan: DirectoryScan | undefined): boolean {
  const parts = name.split('/');
  for (const [depth, part] of parts.entries()) {
    const dir = dirScan?.dirs.get(parts.slice(0, depth).join('/'));
    if (!dir || dir.identity !== known[depth]) return false;
    if (!dir.entries.has(part)) return true;
  }
  return false;
}

/** The path without its extension, and without the dot of a hidden file. */
const stemOf = (name: string) => join(dirname(name), basename(name).replace(/^\.|\.[^.]*$/g, ''));

/**
 * Whether a removed file seems to have been renamed to an ignored name, such as `shop.ymal` or `shop.yaml.bak`. A rename keeps
 * the mtime.
 */
export function isRenamed({ name, mtimeMs }: SavedFile, { ignored }: DirectoryScan): boolean {
  return [...ignored].some(([other, found]) => found.mtimeMs === mtimeMs || [name, stemOf(name)].includes(stemOf(other)));
}

/**
 * Atomically updates the files of a configMap, secret or downwardAPI volume: they are written to a new directory, the symlink
 * `..data` points to it, and each visible name links through `..data`. Applications rely on this layout.
 */

import { chmod, chown, mkdir, readdir, readFile, readlink, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ignoring } from '../../lib/errors.ts';
import { removeScratch } from '../../lib/removal.ts';

export interface VolumeFile {
  data: Buffer;
  /** Permission bits. */
  mode: number;
  /** Default: root. */
  owner?: number;
}

/** Keyed by relative paths without `..`, which may contain directories. */
export type VolumeFiles = Map<string, VolumeFile>;

export interface WriteVolumeOptions {
  dir: string;
  files: VolumeFiles;
  /** The pod's fsGroup, which owns the files. */
  group: number | undefined;
  /** The timestamp in the new directory's name. */
  nowMs: number;
}

const dataLink = '..data';

export async function isWritten(dir: string): Promise<boolean> {
  return (await currentDir(dir)) !== undefined;
}

/** True when something changed. */
export async function writeVolume({ dir, files, group, nowMs }: WriteVolumeOptions): Promise<boolean> {
  const current = await currentDir(dir);
  if (current && (await holds(join(dir, current), files))) {
    // An agent killed after writing the files may not have created all links.
    await linkNames(dir, files);
    return false;
  }
  const second = new Date(nowMs).toISOString().slice(0, 19).replace(/[-:T]/g, '_');
  const directory = `..${second}.${process.hrtime.bigint()}`;
  const target = join(dir, directory);
  await mkdir(target, { mode: 0o755 });
  await chmod(target, 0o755);
  for (const directory of [dir, target]) await setDirGroup(directory, group);
  for (const [path, { data, mode, owner }] of files) {
    const file = join(target, path);
    if (dirname(file) !== target) await mkdir(dirname(file), { recursive: true, mode: 0o755 });
    for (let dir = dirname(file); dir.startsWith(`${target}/`); dir = dirname(dir)) await setDirGroup(dir, group);
    await writeFile(file, data, { mode });
    if (group !== undefined || owner !== undefined) await chown(file, owner ?? -1, group ?? -1);
    // chmod ignores the umask, and the group must be able to read.
    await chmod(file, group === undefined ? mode : mode | 0o440);
  }
  await rm(join(dir, '..data_new'), { force: true });
  await symlink(directory, join(dir, '..data_new'));
  await rename(join(dir, '..data_new'), join(dir, dataLink));
  await linkNames(dir, files);
  if (current) await removeScratch(join(dir, current));
  return true;
}

/** New files in it inherit the group. */
async function setDirGroup(dir: string, group: number | undefined): Promise<void> {
  if (group === undefined) return;
  await chown(dir, -1, group);
  await chmod(dir, 0o2755);
}

async function currentDir(dir: string): Promise<string | undefined> {
  return readlink(join(dir, dataLink)).catch(ignoring('ENOENT'));
}

async function holds(dir: string, files: VolumeFiles): Promise<boolean> {
  const present = (await readdir(dir, { recursive: true, withFileTypes: true }).catch(ignoring('ENOENT'))) ?? [];
  const names = present.filter((entry) => entry.isFile());
  if (names.length !== files.size) return false;
  for (const [path, { data }] of files) {
    const found = await readFile(join(dir, path)).catch(ignoring('ENOENT'));
    if (!found?.equals(data)) return false;
  }
  return true;
}

/** Creates a link for the first part of each path, and removes outdated ones. */
async function linkNames(dir: string, files: VolumeFiles): Promise<void> {
  const wanted = new Set([...files.keys()].map((path) => path.split('/')[0]!));
  const present = new Set(await readdir(dir));
  for (const name of wanted) if (!present.has(name)) await symlink(join(dataLink, name), join(dir, name));
  for (const name of present) {
    if (!name.startsWith('..') && !wanted.has(name)) await removeScratch(join(dir, name));
  }
}

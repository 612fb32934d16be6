/**
 * Finds mount points below a directory and unmounts them, deepest first. A directory is deleted only when nothing below it is
 * mounted, since deleting through a bind mount would delete the user's files.
 */

import { readdirSync } from 'node:fs';
import { lstat, rmdir, unlink } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { errorCode, ignoring, tolerating } from '../../../lib/errors.ts';
import { type Mount, mountEntries, mountsAt, unescaped } from '../../../lib/files/mount-table.ts';
import { HostError, isHostError } from '../../errors.ts';
import type { Executor } from '../../executor.ts';
import { callNumbers } from '../perl/system-call-table.ts';
import { deleteAll } from './deletion.ts';
import { fileCalls, userFiles } from './user-files.ts';

/** Queries the parent directory, since the path may be the mount point of a file system that hangs. */
export function hasEntry(path: string): boolean {
  return tolerating(['ENOENT', 'ENOTDIR'], () => readdirSync(dirname(path)))?.includes(basename(path)) ?? false;
}

/** The mount points at or below each directory, deepest and newest first. */
export async function mountsBelow(...dirs: string[]): Promise<string[]> {
  // With many pods the table is long, and a new pod has no mounts.
  const present = dirs.filter(hasEntry);
  return present.length === 0 ? [] : mountsAt(...present).map(({ point }) => point);
}

const networkTypes = new Set(['nfs', 'nfs4', 'cifs', 'ceph', '9p']);

/** The mount points of network file systems, which may hang. Parses /proc/PID/mountinfo. */
export function networkMounts(mountinfo: string): Set<string> {
  const lines = mountinfo.split('\n').filter((line) => networkTypes.has(line.split(' - ')[1]?.split(' ')[0] ?? ''));
  return new Set(lines.map((line) => unescaped(line.split(' ')[4] ?? '')));
}

/** The file systems that are mounted as a whole through loop devices, each once. Parses /proc/PID/mountinfo. */
export function loopMounts(mountinfo: string): { device: string; point: string }[] {
  const found = new Map<string, string>();
  for (const line of mountinfo.split('\n')) {
    const device = /^\S+ \/dev\/(loop\d+) /.exec(line.split(' - ')[1] ?? '')?.[1];
    const [, , , root, point = ''] = line.split(' ');
    if (device && root === '/' && !found.has(device)) found.set(device, unescaped(point));
  }
  return [...found].map(([device, point]) => ({ device, point }));
}

/** The mount points directly in a directory whose file systems are mounted nowhere else. Parses /proc/PID/mountinfo. */
export function loneMounts(mountinfo: string, dir: string): Set<string> {
  const mounts = mountinfo.split('\n').map((line) => line.split(' '));
  const isIn = (point: string) => dirname(point) === dir;
  const others = new Set(mounts.flatMap(([, , device, , point = '']) => (isIn(unescaped(point)) ? [] : [device])));
  const inside = mounts.map(([, , device, , point = '']) => ({ device, point: unescaped(point) }));
  return new Set(inside.flatMap(({ device, point }) => (isIn(point) && !others.has(device) ? [point] : [])));
}

/** The names of the loop devices whose nodes are bound somewhere. Parses /proc/PID/mountinfo. */
export function boundLoops(mountinfo: string): Set<string> {
  return new Set(mountinfo.split('\n').flatMap((line) => /^\S+ \S+ \S+ \S*\/(loop\d+) /.exec(line)?.[1] ?? []));
}

const lockedFlags = ['ro', 'nosuid', 'nodev', 'noexec'];

/**
 * The flags of the mount containing a path that a user namespace cannot clear on a bind remount. Parses /proc/PID/mountinfo,
 * where a later mount covers an earlier one. Pure.
 */
export function lockedFlagsAt(mountinfo: string, path: string): string[] {
  let best = { point: '', flags: [] as string[] };
  for (const line of mountinfo.split('\n')) {
    const [, , , , escaped, options] = line.split(' ');
    if (!escaped || !options) continue;
    const point = unescaped(escaped);
    const holds = path === point || path.startsWith(point === '/' ? '/' : `${point}/`);
    if (holds && point.length >= best.point.length) best = { point, flags: options.split(',') };
  }
  return lockedFlags.filter((flag) => best.flags.includes(flag));
}

/** Types that the system call alone unmounts. Others may need more, such as notifying a file server. */
const plainTypes = new Set(['overlay', 'tmpfs', 'nsfs']);

const umountMsMax = 20_000;
const MNT_DETACH = 2;

interface UnmountOptions {
  /** Whether a hung mount may be detached. Its file system then stays active, unseen. Default: true. */
  mayDetach?: boolean;
  /** No other node can mount these files, so a busy mount is detached too. */
  isPrivate?: boolean;
}

/**
 * HostError 'StillMounted' when something below `dir` cannot be unmounted. A busy mount stays, and the caller retries: its user
 * could still write through it after a detach, while the volume's next pod runs elsewhere.
 */
export async function unmountBelow(dir: string, executor: Executor, options: UnmountOptions = {}): Promise<void> {
  const { mayDetach = true, isPrivate = false } = options;
  const mounts = () => (hasEntry(dir) ? mountsAt(dir) : []);
  const found = mounts();
  if (found.length === 0) return;

  await unmount(executor, found);
  let left = mounts();

  const mayGo = async ({ point, type }: Mount) => isPrivate || type === 'nsfs' || (await isDead(point));
  const verdicts = mayDetach ? await Promise.all(left.map(mayGo)) : [];
  const detached = left.filter((_, at) => verdicts[at]);
  if (detached.length > 0) {
    // It disappears with its last user, and nothing below it can be reached through the path.
    await callUnmount(executor, MNT_DETACH, detached);
    // Those kept their parents busy, or blocked the command before it had reached the others.
    await unmount(executor, mounts());
    left = mounts();
  }
  if (left.length === 0) return;

  const points = left.map(({ point }) => point);
  throw new HostError('StillMounted', `still mounted: ${points.join(', ')}`, { mounts: points });
}

/** A server that does not respond, an export that is gone, a FUSE daemon that has exited, a device that has failed. */
const deadCodes = new Set(['MountUnresponsive', 'ESTALE', 'EHOSTDOWN', 'ENOTCONN', 'EIO']);

const isDead = (point: string): Promise<boolean> =>
  userFiles.statfs(point).then(
    () => false,
    (error: unknown) => deadCodes.has(errorCode(error) ?? ''),
  );

async function unmount(executor: Executor, mounts: readonly Mount[]): Promise<void> {
  const responsive = mounts.filter(({ point }) => !fileCalls.isOverdue(point));
  if (responsive.length === 0) return;

  if (responsive.every(({ type }) => plainTypes.has(type))) await callUnmount(executor, 0, responsive);
  else await runOn(executor, 'umount', [], responsive);
}

const callUnmount = (executor: Executor, flags: number, mounts: readonly Mount[]) =>
  runOn(executor, '+unmount', [...callNumbers('umount2'), String(flags)], mounts);

async function runOn(executor: Executor, command: string, args: string[], mounts: readonly Mount[]): Promise<void> {
  await executor.run(command, [...args, ...mounts.map(({ point }) => point)], { timeoutMs: umountMsMax }).catch((error) => {
    // An unresponsive file server blocks the unmount. The mount table shows what is left.
    if (!isHostError(error, 'CommandFailed')) throw error;
  });
}

/**
 * Removes an unmounted mount point: an empty directory, or the file under a device. Only that ends the copies of its mount in other
 * mount namespaces, such as that of a container with the host's root.
 */
export async function removeMountPoint(path: string): Promise<void> {
  const found = await lstat(path).catch(ignoring('ENOENT'));
  if (found?.isDirectory()) await rmdir(path);
  else if (found?.isFile()) await unlink(path);
}

/** These cannot hang. */
const inMemory = new Set(['tmpfs', 'hugetlbfs']);

/** Wraps a command so that it does not see what pods have mounted in `dirs`. Even to skip a mount point, a scan would stat it. */
export function withoutNestedMounts(dirs: readonly string[], command: string[]): string[] {
  const roots = new Set(dirs.map((dir) => resolve(dir)));
  const nested = mountEntries().filter(({ point, type }) => !inMemory.has(type) && isInAny(roots, point));
  if (nested.length === 0) return command;

  const script =
    'while [ "$1" != -- ]; do umount --lazy --no-canonicalize --internal-only --no-mtab "$1"; shift; done; shift; exec "$@"';
  return ['unshare', '--mount', 'sh', '-c', script, 'sh', ...nested.map(({ point }) => point).reverse(), '--', ...command];
}

const isInAny = (dirs: ReadonlySet<string>, path: string): boolean =>
  dirs.has(path) || (path !== dirname(path) && isInAny(dirs, dirname(path)));

/** Unmounts everything below `dir`, then deletes it. */
export async function removeTree(dir: string, executor: Executor, options?: UnmountOptions): Promise<void> {
  await unmountBelow(dir, executor, options);
  await deleteAll(executor, dir);
}

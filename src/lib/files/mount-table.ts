/** Reads the kernel's mount table, /proc/PID/mountinfo (proc(5)). */
import { readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { ignoring } from '../errors.ts';

export interface Mount {
  point: string;
  type: string;
}

/**
 * The mounts at or below each path, deepest and newest first, spelled like that path. The table has real paths, so symlinks on the way to a
 * path are resolved. The path itself is not followed: a symlink to a user's directory has nothing mounted below it.
 */
export function mountsAt(...paths: string[]): Mount[] {
  const table = readTable();
  return paths.flatMap((path) => {
    const whole = resolve(path);
    const real = join(realpathSync.native(dirname(whole)), basename(whole));
    return mountsIn(table, real).map(({ point, type }) => ({ point: whole + point.slice(real.length), type }));
  });
}

export interface MountEntry extends Mount {
  /** MAJOR:MINOR, the same for all mounts of one file system. */
  device: string;
  source: string;
  /** A slave only receives mounts. */
  propagation: 'shared' | 'slave' | 'private';
}

/** All mounts, oldest first. */
export function mountEntries(): MountEntry[] {
  const lines = readTable().split('\n').filter(Boolean);
  return lines.map((line) => {
    const [front = '', back = ''] = line.split(' - ');
    const [, , device = '', , point = ''] = front.split(' ');
    const [type = '', source = ''] = back.split(' ');
    return { device, type, point: unescaped(point), source: unescaped(source), propagation: propagationIn(front) };
  });
}

function propagationIn(fields: string): MountEntry['propagation'] {
  if (fields.includes(' shared:')) return 'shared';
  return fields.includes(' master:') ? 'slave' : 'private';
}

/** The mount that a real path is on. Pure. */
export function mountContaining(mounts: readonly MountEntry[], path: string): MountEntry | undefined {
  const above = mounts.filter(({ point }) => point === '/' || `${path}/`.startsWith(`${point}/`));
  return above.sort((a, b) => a.point.length - b.point.length).at(-1);
}

/** Synchronous, since procfs is in memory and a thread hop would take longer. The CLI also runs where there is no /proc. */
function readTable(): string {
  try {
    return readFileSync('/proc/self/mountinfo', 'utf8');
  } catch (error) {
    return ignoring('ENOENT')(error) ?? '';
  }
}

/** The mounts at or below a real path, deepest and newest first. Pure. */
export function mountsIn(mountinfo: string, dir: string): Mount[] {
  const found: Mount[] = [];
  // The path up to the first character that the table may escape. Most lines belong to other pods.
  const literal = /^[^\s\\]*/.exec(dir)![0];
  for (const line of mountinfo.split('\n')) {
    if (!line.includes(literal)) continue;
    const [front = '', back = ''] = line.split(' - ');
    const point = unescaped(front.split(' ')[4] ?? '');
    if (point === dir || point.startsWith(`${dir}/`)) found.push({ point, type: back.split(' ')[0]! });
  }
  return found.reverse().sort((a, b) => b.point.split('/').length - a.point.split('/').length);
}

export function unescaped(point: string): string {
  return point.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}

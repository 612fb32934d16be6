import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { join } from 'node:path';
import { tolerating } from '../../lib/errors.ts';
import type { Files } from '../host.ts';

/**
 * The host's memory, or the lowest limit on this process's cgroup and its ancestors. `process.constrainedMemory` ignores the
 * ancestors, where a container or a systemd slice has its limit.
 */
export function usableMemory(files: Pick<Files, 'read'>, hostBytes: number): number {
  const cgroups = files.read('/proc/self/cgroup') ?? '';
  const v1 = /^\d+:memory:(.*)$/m.exec(cgroups)?.[1];
  const names = (v1 ?? /^0::(.*)$/m.exec(cgroups)?.[1] ?? '').split('/');
  const [root, file] = v1 ? ['/sys/fs/cgroup/memory', 'memory.limit_in_bytes'] : ['/sys/fs/cgroup', 'memory.max'];

  // Without a limit, the file is missing or has "max".
  const limits = names.map((_, depth) => Number(files.read(join(root, ...names.slice(0, depth + 1), file))));
  return Math.min(hostBytes, ...limits.filter((bytes) => bytes > 0));
}

/** For code without a `Host`. */
export const usableMemoryHere = (): number =>
  usableMemory({ read: (file) => tolerating(['ENOENT', 'EACCES'], () => readFileSync(file, 'utf8')) }, totalmem());

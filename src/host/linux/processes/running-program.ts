/** Which program a process runs. It keeps running the files that it started with, also after an upgrade has replaced them. */
import { readFileSync, readlinkSync } from 'node:fs';
import { tolerating } from '../../../lib/errors.ts';

/** The process is gone, is a kernel thread, or is hidden by a security module. */
const unreadable = ['ENOENT', 'ESRCH', 'EACCES', 'EPERM'];

/** The real path that the executable had. Undefined if it is unknown. */
export function executableOf(pid: number): string | undefined {
  // dpkg removes the old file under a second name.
  return tolerating(unreadable, () => readlinkSync(`/proc/${pid}/exe`))?.replace(/(\.dpkg-\w+)? \(deleted\)$/, '');
}

/** Whether the executable or a library has been replaced or removed since the process loaded it. */
export function runsReplacedCode(pid: number): boolean {
  const maps = tolerating(unreadable, () => readFileSync(`/proc/${pid}/maps`, 'utf8')) ?? '';
  return /^\S+ r-xp \S+ \S+ \d+ +\/(?!memfd:).* \(deleted\)$/m.test(maps);
}

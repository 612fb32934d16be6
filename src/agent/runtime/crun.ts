/**
 * Installs crun-wrapper.pl, which runs in place of crun and works around three of its habits. It is Perl, since a shell with `unshare`
 * and `umount` takes longer than crun itself.
 *
 * - crun protects its binary from containers by mounting a read-only copy in the host's /tmp, and leaks that mount if it is killed.
 *   The wrapper runs it from a read-only mount, so it needs no copy.
 * - crun changes the owner of the standard streams to the container's user; older versions do so even to the host's /dev/null. The
 *   wrapper replaces null streams with a private null device, or with pipes where it cannot create one.
 * - crun rejects a hybrid cgroup host if v2 has a controller. The wrapper hides v2 behind an empty file system: crun creates directories
 *   there, and systemd leaves what is below read-only. Other mounts are unchanged, since containers may share theirs.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { standaloneProgram } from '../../host/linux/perl/programs.ts';
import { callNumbers } from '../../host/linux/perl/system-call-table.ts';
import type { OciSpec } from './spec.ts';

/**
 * The wrapper's environment for a container. crun swaps any null device for the container's /dev/null before it changes the owner. If a
 * volume provides that, it may be the host's. KONTIKI_NO_NULL then makes the wrapper use pipes.
 */
export function crunVariables({ mounts, process: { user } }: OciSpec): Record<string, string> {
  const isNullInVolume = mounts.some(
    ({ type, destination }) => type === 'bind' && ['/dev', '/dev/null'].includes(resolve('/', destination)),
  );
  const isRoot = user.uid === 0 && user.gid === 0;
  return isNullInVolume && !isRoot ? { KONTIKI_NO_NULL: '1' } : {};
}

/** Returns the path of a program to run in place of `crun`; it is written into `dir`. */
export async function crunCommand(crun: string, dir: string): Promise<string> {
  const isHybrid = (await readFile('/proc/self/mountinfo', 'utf8')).includes(' /sys/fs/cgroup/unified ');
  const calls = callNumbers(
    'unshare',
    'mount',
    'umount2',
    'open_tree',
    'mount_setattr',
    'fsopen',
    'fsconfig',
    'fsmount',
    'mknodat',
  );
  const script = standaloneProgram('crun-wrapper.pl', [...calls, crun, isHybrid ? '1' : '0']);

  const command = join(dir, 'crun');
  await writeFile(command, script, { mode: 0o700 });
  return command;
}

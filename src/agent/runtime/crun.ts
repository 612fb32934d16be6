/**
 * A wrapper for crun that prepares three things:
 *
 * - The binary is read-only, so that no container can write to it through /proc. Otherwise crun would mount such a copy in the
 *   host's /tmp and re-execute; killed in between, it would leak the mount.
 * - Standard streams that are /dev/null become a private null device. crun gives the streams to the container's user, and older
 *   versions do so even with the host's /dev/null. Where no device can be created, they become pipes.
 * - On hybrid cgroup hosts v2 is hidden, since crun rejects them if v2 has a controller. An empty file system replaces it,
 *   because crun creates directories there and systemd leaves what is below read-only. Other mounts are unchanged, as containers
 *   may share theirs.
 *
 * It is crun-wrapper.pl, as a shell with `unshare` and `umount` takes longer than crun itself.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { standaloneProgram } from '../../host/linux/perl/programs.ts';
import { callNumbers } from '../../host/linux/perl/system-call-table.ts';
import type { OciSpec } from './spec.ts';

/** crun replaces a null stream with the container's /dev/null before it gives that to the user. In a volume, it may be the host's. */
export function crunVariables({ mounts, process: { user } }: OciSpec): Record<string, string> {
  const isInVolume = mounts.some(
    ({ type, destination }) => type === 'bind' && ['/dev', '/dev/null'].includes(resolve('/', destination)),
  );
  return isInVolume && (user.uid !== 0 || user.gid !== 0) ? { KONTIKI_NO_NULL: '1' } : {};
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

/** Detects host configuration that would interfere with pods, before they start. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { NodeConfig } from '../config/config.ts';
import { bridgeName } from '../network/index.ts';
import { type Finding, problem, warning } from './finding.ts';

export interface HostSystem {
  /** The text of /proc/self/mountinfo. */
  mountinfo: string;
  /** NetworkManager's devices, one NAME:STATE per line. '' without NetworkManager. */
  managedDevices: string;
}

const responseMs = 5_000;
const say = (program: string, ...words: string[]) =>
  spawnSync(program, words, { encoding: 'utf8', timeout: responseMs }).stdout ?? '';

const thisSystem = (): HostSystem => ({
  mountinfo: readFileSync('/proc/self/mountinfo', 'utf8'),
  managedDevices: existsSync('/run/NetworkManager') ? say('nmcli', '-t', '-f', 'DEVICE,STATE', 'device') : '',
});

type Examined = Pick<NodeConfig, 'dataDir'>;

/** Empty if there is no problem. */
export function examineHostSystem(config: Examined, system: HostSystem = thisSystem()): Finding[] {
  return [examineMount(config, system), examineDevices(system)].filter((finding) => finding !== undefined);
}

/** Container executables and the small launcher that starts them are under the data directory. */
function examineMount({ dataDir }: Examined, { mountinfo }: HostSystem): Finding | undefined {
  const mounts = mountinfo.split('\n').map((line) => line.split(' '));
  let dir = dataDir;
  for (;;) {
    // The last mount at a path wins.
    const mount = mounts.findLast((fields) => fields[4] === dir);
    if (mount) {
      if (!mount[5]?.split(',').includes('noexec')) return undefined;
      const fix = `mount -o remount,exec ${dir}, and remove noexec from /etc/fstab; or set dataDir to a directory on another disk`;
      return problem('data folder', `the file system of ${dataDir} is mounted noexec, so containers cannot start`, fix);
    }
    if (dir === '/') return undefined;
    dir = dirname(dir);
  }
}

function examineDevices({ managedDevices }: HostSystem): Finding | undefined {
  const taken = managedDevices.split('\n').find((line) => line.startsWith(`${bridgeName}:`));
  if (!taken || /:(unmanaged|connected \(externally\))$/.test(taken)) return undefined;
  const file = '/etc/NetworkManager/conf.d/kontiki.conf';
  const text = '[keyfile]\\nunmanaged-devices=interface-name:kontiki*;interface-name:ktk*\\n';
  const fix = `printf '${text}' > ${file} && systemctl reload NetworkManager`;
  return warning('network devices', `NetworkManager manages ${bridgeName} and may remove its IP addresses`, fix);
}

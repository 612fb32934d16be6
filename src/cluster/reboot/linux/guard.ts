/** Decides whether this daemon may reboot its host. See docs/adr/0135-rolling-reboots.md. */

import { errorMessage } from '../../../lib/errors.ts';

/** What the guard observes. Tests pass a fake one. */
export interface System {
  env: Readonly<Record<string, string | undefined>>;
  pid: number;
  parentPid: number;
  /** Undefined if the file does not exist. */
  read(path: string): string | undefined;
  /** The device and inode that a path leads to. Undefined if it does not exist. */
  inodeOf(path: string): string | undefined;
  /** Resolves with the exit code and standard output. Undefined if the program is not installed. */
  run(program: string, words: readonly string[], signal: AbortSignal): Promise<{ code: number; stdout: string } | undefined>;
}

const unit = 'kontiki.service';
const byHand = 'drain and reboot it by hand';
const inContainer = `it runs in a container; ${byHand}`;
const notService = `it is not installed as its host's service; run kontiki install there, or ${byHand}`;

/** Why this daemon may not reboot its host, with the fix. Undefined only if each check has passed. */
export async function rebootRefusal(system: System, signal: AbortSignal): Promise<string | undefined> {
  try {
    return ownRefusal(system) ?? (await systemdRefusal(system, signal));
  } catch (error) {
    signal.throwIfAborted();
    return `its service could not be checked: ${errorMessage(error)}`;
  }
}

/** Runs before any init system is contacted, since the one within reach may be another host's. */
function ownRefusal({ env, pid, parentPid, read, inodeOf }: System): string | undefined {
  const isSame = (path: string, other: string) => inodeOf(path) !== undefined && inodeOf(path) === inodeOf(other);
  const service = env.KONTIKI_SERVICE;

  if (env.KONTIKI_CONTAINER || inodeOf('/usr/lib/kontiki/container')) return inContainer;
  if (service === 'openrc' || service === 'runit') return `its host uses ${service}, and only systemd is supported; ${byHand}`;
  // Children inherit the variables, so these alone prove nothing.
  if (service !== 'systemd' || !env.INVOCATION_ID || parentPid !== 1) return notService;
  // Otherwise /proc/1 is the init of another PID namespace.
  if (read('/proc/self/status')?.match(/^NSpid:\t(.*)$/m)?.[1] !== String(pid)) return inContainer;
  if (read('/proc/1/comm')?.trim() !== 'systemd') return notService;
  // A container may share its host's PID namespace, but has a root directory of its own.
  return isSame('/', '/proc/1/root/') ? undefined : inContainer;
}

/** Only the systemd that started this process knows its invocation ID: a PID alone may match in another namespace. */
async function systemdRefusal({ env, pid, run }: System, signal: AbortSignal): Promise<string | undefined> {
  const shown = await run('systemctl', ['show', '--property=MainPID,InvocationID,UnitFileState', unit], signal);
  if (shown?.code !== 0) return `systemd does not respond; check on its host: systemctl status ${unit}`;

  const properties = shown.stdout.split('\n');
  if (!properties.includes(`MainPID=${pid}`) || !properties.includes(`InvocationID=${env.INVOCATION_ID}`)) return notService;
  if (!properties.includes('UnitFileState=enabled'))
    return `its service would not start at boot; run on its host: systemctl enable ${unit}`;
  return undefined;
}

/** Detects the running service manager. Installed files prove nothing: many Debian packages ship /etc/sv. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import type { Init } from './service-files.ts';

/** Where distributions keep the services that runit runs. */
const runitDirectories = ['/var/service', '/run/runit/service', '/etc/service', '/service'];

export function runningInit(exists = existsSync, supervised = runitDirectory): Init | undefined {
  if (exists('/run/systemd/system')) return 'systemd';
  if (exists('/run/openrc')) return 'openrc';
  return supervised() ? 'runit' : undefined;
}

/** The system's directory that a runsvdir supervises. Containers and applications such as GitLab run one too, on directories of their own. */
export function runitDirectory(): string | undefined {
  const supervised = readdirSync('/proc').flatMap((pid) => (/^\d+$/.test(pid) ? (supervisedBy(pid) ?? []) : []));
  return runitDirectories.find((directory) => existsSync(directory) && supervised.includes(inodeOf(directory)));
}

function supervisedBy(pid: string): string | undefined {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    const at = words.findIndex((word, index) => index < 2 && /(^|\/)runsvdir$/.test(word));
    const directory = at < 0 ? undefined : words.slice(at + 1).find((word) => !word.startsWith('-'));
    return directory && inodeOf(`/proc/${pid}/${directory.startsWith('/') ? 'root' : 'cwd'}/${directory}`);
  } catch {
    // The process has ended, or its directory is gone.
    return undefined;
  }
}

function inodeOf(path: string): string {
  const { dev, ino } = statSync(path);
  return `${dev}:${ino}`;
}

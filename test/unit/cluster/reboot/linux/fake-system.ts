import type { System } from '../../../../../src/cluster/reboot/linux/guard.ts';

export interface FakeHost {
  env?: System['env'];
  parentPid?: number;
  files?: Record<string, string | undefined>;
  inodes?: Record<string, string | undefined>;
  /** What systemd reports about kontiki.service. */
  unit?: Record<string, string>;
  /** The exit codes of the installed programs. */
  programs?: Record<string, number | undefined>;
  /** What those other than systemctl print. */
  stdout?: string;
}

/** A host whose systemd runs the daemon as its installed service, with these differences. It runs nothing, and lists the commands. */
export function fakeSystem(host: FakeHost = {}): System & { commands: string[] } {
  const files = {
    '/proc/self/status': 'Name:\tnode\nNSpid:\t700\nNSpgid:\t700\n',
    '/proc/1/comm': 'systemd\n',
    '/proc/1/stat': `1 (systemd) S${' 0'.repeat(18)} 12 0\n`,
    '/proc/sys/kernel/random/boot_id': 'kernel-a\n',
    ...host.files,
  } as Record<string, string | undefined>;
  const inodes = { '/': '8:2', '/proc/1/root/': '8:2', ...host.inodes } as Record<string, string | undefined>;
  const unit = { MainPID: '700', InvocationID: 'abc', UnitFileState: 'enabled', ...host.unit };
  const programs = { systemctl: 0, ...host.programs } as Record<string, number | undefined>;
  const commands: string[] = [];
  return {
    commands,
    env: { KONTIKI_SERVICE: 'systemd', INVOCATION_ID: 'abc', ...host.env },
    pid: 700,
    parentPid: host.parentPid ?? 1,
    read: (path) => files[path],
    inodeOf: (path) => inodes[path],
    async run(program, words) {
      commands.push([program, ...words].join(' '));
      const code = programs[program];
      const lines = Object.entries(unit).map(([name, value]) => `${name}=${value}\n`);
      return code === undefined ? undefined : { code, stdout: program === 'systemctl' ? lines.join('') : (host.stdout ?? '') };
    },
  };
}

/** These must not even contact an init system. */
export const strangers: Record<string, FakeHost> = {
  "a local cluster's node": { env: { KONTIKI_SERVICE: undefined, INVOCATION_ID: undefined } },
  'a local cluster that a CI service has started': { env: { KONTIKI_SERVICE: undefined } },
  'a daemon in a shell that has the variables': { parentPid: 650 },
  'a detached daemon that only claims to be a service': { env: { INVOCATION_ID: undefined } },
  "Kontiki's container": { env: { KONTIKI_CONTAINER: '1' } },
  "Kontiki's image with another entry point": { inodes: { '/usr/lib/kontiki/container': '9:4' } },
  "a container that has the host's systemd socket": { files: { '/proc/1/comm': 'tini\n' } },
  "a container in the host's PID namespace": { inodes: { '/': '40:2' } },
  "a PID namespace with the host's /proc": { files: { '/proc/self/status': 'NSpid:\t9001\t700\n' } },
  'a host without /proc': { files: { '/proc/self/status': undefined } },
  'root directories that cannot be compared': { inodes: { '/': undefined, '/proc/1/root/': undefined } },
  'a service of OpenRC': { env: { KONTIKI_SERVICE: 'openrc' } },
  'a service of runit': { env: { KONTIKI_SERVICE: 'runit' } },
};

/** Only systemd's response tells these from the service. */
export const lookalikes: Record<string, FakeHost> = {
  "an orphan of the service's own processes": { unit: { MainPID: '7000' } },
  'a daemon of another unit': { unit: { MainPID: '0', InvocationID: '' } },
  "a container whose PID matches that of the host's service": { unit: { InvocationID: 'def' } },
  'a service that would not start at boot': { unit: { UnitFileState: 'disabled' } },
  'a service that is enabled only until the reboot': { unit: { UnitFileState: 'enabled-runtime' } },
  'a systemd that does not respond': { programs: { systemctl: 1 } },
  'a host without systemctl': { programs: { systemctl: undefined } },
};

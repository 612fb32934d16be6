/**
 * The default AppArmor profile of containers. Namespaces, capabilities and system call filters confine a container already; the profile still
 * holds where one of them was loosened, for example by an added capability.
 */
import type { ExecFileException } from 'node:child_process';
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { isHostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { kernelSecurity } from '../../host/kernel-security.ts';
import { execFile } from '../../host/linux/processes/spawn.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { AgentError } from '../errors.ts';

const profileName = 'kontiki-default';
const defaultParser = '/sbin/apparmor_parser';

/**
 * Also matches a stack with the profile, such as `NAME//&unconfined` or `crun//&NAME`. The kernel stacks it on the runtime's label
 * if kernel.apparmor_restrict_unprivileged_unconfined is set, as on Ubuntu 26.04.
 */
const peers = (name: string) => `"{,*//&}${name}{,//&*}"`;

/**
 * Paths are as the container sees them, and `deny` wins over every other rule. The `abi` is that of Debian 12: what only newer kernels control,
 * such as the making of user namespaces, stays allowed there.
 */
const profileNamed = (name: string) => `abi <abi/3.0>,

profile ${name} flags=(attach_disconnected, mediate_deleted) {
  file,
  network,
  unix,
  dbus,
  capability,
  umount,

  # Everybody outside may stop and inspect a container. It may do so only to containers with this profile.
  signal (receive),
  signal (send) peer=${peers(name)},
  ptrace (readby, tracedby),
  ptrace (read, trace) peer=${peers(name)},

  # By a mount, the files below could be had at other paths.
  deny mount,

  # Settings of the whole machine. Those of the container's own namespaces stay allowed: network, shared memory, message queues.
  deny /proc/{acpi,bus,fs,irq,scsi}/** wl,
  deny /proc/{kcore,sysrq-trigger,timer_list} rwl,
  deny /proc/sys/{abi,debug,dev,vm}/** wl,
  deny /proc/sys/fs/{[^m],m[^q]}** wl,
  deny /proc/sys/kernel/{[^ms],m[^s],s[^eh],sec}** wl,
  deny /sys/{block,bus,class,dev,devices,firmware,hypervisor,kernel,module,power}/** wl,
  deny /sys/fs/[^c]** wl,
  deny /sys/{firmware,kernel/security}/** r,
}
`;

export const profileText = profileNamed(profileName);

const securityDir = '/sys/kernel/security/apparmor';
const loadedProfiles = `${securityDir}/profiles`;

export interface AppArmorOptions {
  executor: Executor;
  logger: Logger;
  enabled?: boolean;
  /** The program that loads profiles. */
  parser?: string;
  /** The kernel's interface, which a container does not see. */
  securityDir?: string;
}

export class AppArmor {
  readonly #options: Required<AppArmorOptions>;
  /** This agent has loaded its profile; until then another version's may be loaded. */
  #replaced = false;
  #loading: Promise<boolean> | undefined;
  #warned = false;

  constructor(options: AppArmorOptions) {
    this.#options = { enabled: kernelSecurity.apparmor, parser: defaultParser, securityDir, ...options };
  }

  /**
   * Loads the default profile and returns its name. Undefined if AppArmor is off, or its parser or interface is missing, which is
   * logged once. AgentError 'ContainerConfig' if the profile fails to load.
   */
  async defaultProfile(): Promise<string | undefined> {
    if (!this.#options.enabled) return undefined;
    // AppArmor tools unload profiles that are not in their files.
    if (this.#replaced && (await isLoaded())) return profileName;
    this.#loading ??= this.#load().finally(() => {
      this.#loading = undefined;
    });
    return (await this.#loading) ? profileName : undefined;
  }

  /** Does nothing while a process is confined by it: another daemon on this host may have containers. */
  async removeProfile(): Promise<void> {
    const { enabled, executor, parser } = this.#options;
    if (!enabled || !existsSync(parser) || !(await isLoaded())) return;
    const { exitCode } = await executor.run('sh', ['-c', `grep -Eqs '(^|&)${profileName}[ /]' /proc/[0-9]*/attr/current`]);
    if (exitCode !== 0) await executor.check(parser, ['--remove', '--quiet'], { stdin: profileText });
  }

  async #load(): Promise<boolean> {
    const { executor, parser, securityDir } = this.#options;
    if (!existsSync(parser)) return this.#goWithout(new Error(`${parser} is missing: apt install apparmor`));
    if (!existsSync(securityDir)) return this.#goWithout(new Error(`${securityDir} is missing: mount securityfs`));

    try {
      await executor.check(parser, ['--replace', '--skip-cache', '--quiet'], { stdin: profileText });
    } catch (error) {
      const isRefused = isHostError(error, 'CommandFailed') && error.fields.exitCode !== undefined && !error.fields.signal;
      if (!isRefused) throw error;
      const fix = 'repair AppArmor on the node, or set appArmorProfile.type: Unconfined';
      throw new AgentError(
        'ContainerConfig',
        `the node refuses the default AppArmor profile: ${error.message}; ${fix}`,
        {},
        error,
      );
    }

    this.#replaced = true;
    return true;
  }

  #goWithout(error: Error): false {
    const message = `containers run without the default AppArmor profile: ${error.message}`;
    if (!this.#warned) this.#options.logger.warn({ code: 'AppArmorProfileMissing', error }, message);
    this.#warned = true;
    return false;
  }
}

/**
 * Runs `use` with the name of a temporary copy of the default profile, so that running containers keep theirs. It gets no name
 * where the default profile is not loaded either. `scratchDir` takes a file, and determines the name.
 */
export async function withProfileCopy<T>(scratchDir: string, timeoutMs: number, use: (name?: string) => Promise<T>): Promise<T> {
  if (!kernelSecurity.apparmor || !existsSync(defaultParser)) return use();

  const name = `kontiki-trial-${hash('sha256', scratchDir).slice(0, 12)}`;
  const file = join(scratchDir, 'profile');
  const parse = (action: string) => promisify(execFile)(defaultParser, [action, '--skip-cache', file], { timeout: timeoutMs });
  await writeFile(file, profileNamed(name));

  try {
    await parse('--replace');
  } catch (error) {
    // An exit code: the parser or the kernel refuses the profile, which the agent reports.
    if (typeof (error as ExecFileException).code === 'number') return use();
    throw error;
  }
  return use(name).finally(() => parse('--remove'));
}

async function isLoaded(): Promise<boolean> {
  const list = await readFile(loadedProfiles, 'utf8').catch(() => '');
  return list.split('\n').some((line) => line.startsWith(`${profileName} `));
}

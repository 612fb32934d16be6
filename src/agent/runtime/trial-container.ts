/**
 * Finds out whether containers work on this host, by running assembly/trial.*.s in one. It has the spec, seccomp filter and AppArmor
 * rules of a pod's container, and an overlay as its root. Its mounts are in a namespace of their own, so a crash leaks none.
 */

import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { endProcesses } from '../../host/linux/processes/orphans.ts';
import { isInUserNamespace, userNamespaceFix } from '../../host/linux/processes/own-namespace.ts';
import { execFile } from '../../host/linux/processes/spawn.ts';
import { errorMessage } from '../../lib/errors.ts';
import { removeScratch } from '../../lib/removal.ts';
import { systemClock } from '../../lib/time/clock.ts';
import type { RuntimeName } from '../../machinery/pods/runtime-names.ts';
import {
  countedResources,
  type Hierarchies,
  parseHierarchies,
  processesIn,
  removeCgroup,
} from '../cgroups/cgroup-hierarchies.ts';
import { isAgentError } from '../errors.ts';
import { withProfileCopy } from './apparmor.ts';
import { readBoundingSet } from './capabilities.ts';
import { crunCommand } from './crun.ts';
import { executable } from './executable.ts';
import { programPath } from './installed-runtimes.ts';
import { runtimeMessage } from './monitors.ts';
import { defaultProfileFile, kernelHasSeccomp, SeccompProfiles } from './seccomp.ts';
import { buildSpec, type OciSpec } from './spec.ts';
import { denials } from './trial-program.ts';

export interface TrialOptions {
  runtime: RuntimeName;
  /** A directory on the file system of the containers. It is created and removed. */
  scratchDir: string;
  /** Likewise a cgroup. */
  cgroup: string;
}

export interface TrialFailure {
  /** `inconclusive`: a full disk or overload, for example, which says nothing about the host. */
  code: 'cgroups' | 'programs' | 'namespaces' | 'overlay' | 'noexec' | 'runtime' | 'confinement' | 'inconclusive';
  cause: string;
  fix: string;
}

/** A slower trial is inconclusive. It usually takes a tenth of a second. */
const timeoutMs = 10_000;
/** The C library's texts for ENOSPC, EDQUOT, ENOMEM, EAGAIN and ENFILE. */
const shortage = /no space left|quota exceeded|cannot allocate memory|temporarily unavailable|too many open files/i;

const exits = { overlay: 71, noexec: 72, runtime: 73, killed: 74 };
const denialCodes = Object.values(denials).map(({ exitCode }) => exitCode);
/** On some file systems the overlay is mounted, but read-only. */
const script = `
  mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay root && mkdir root/dev || exit ${exits.overlay}
  [ -x lower/trial ] || exit ${exits.noexec}
  "$0" --root "$PWD/state" run trial </dev/null
  status=$?
  case $status in 0|${denialCodes.join('|')}) exit $status ;; 137) exit ${exits.killed} ;; *) exit ${exits.runtime} ;; esac`;

/** Undefined if the container has run. Never rejects. */
export async function tryContainer(options: TrialOptions): Promise<TrialFailure | undefined> {
  try {
    const hierarchies = await hierarchiesWithMemory();
    if (!hierarchies) return noMemoryController;
    if (!kernelHasSeccomp()) return noSeccomp;

    const missing = [options.runtime, 'conmon', 'perl', 'mount', 'unshare'].filter((name) => !programPath(name));
    if (!existsSync(defaultProfileFile)) missing.push(defaultProfileFile);
    if (missing.length > 0)
      return { code: 'programs', cause: `not installed: ${missing.join(', ')}`, fix: 'kontiki doctor names the packages' };

    await cleanUp(options, hierarchies);
    try {
      await writeRoot(options.scratchDir);
      return await withProfileCopy(options.scratchDir, timeoutMs, async (profile) =>
        run(options, await trialSpec(options, hierarchies, profile)),
      );
    } finally {
      await cleanUp(options, hierarchies);
    }
  } catch (error) {
    return inconclusive(errorMessage(error));
  }
}

const inconclusive = (cause: string): TrialFailure => ({ code: 'inconclusive', cause, fix: 'try again' });

const noMemoryController: TrialFailure = {
  code: 'cgroups',
  cause: 'the memory cgroup controller is missing',
  fix:
    'add cgroup_enable=memory to the kernel command line (/boot/firmware/cmdline.txt on ' +
    'Raspberry Pi OS), remove any cgroup_disable=memory, and reboot; in a container, mount and delegate that controller',
};

const noSeccomp: TrialFailure = {
  code: 'confinement',
  cause: 'the kernel has no seccomp filters',
  fix: 'use a distribution kernel, or one with CONFIG_SECCOMP_FILTER',
};

/** The part of the trial that also applies to a CRI runtime. */
export async function checkMemoryController(): Promise<TrialFailure | undefined> {
  return (await hierarchiesWithMemory()) ? undefined : noMemoryController;
}

async function hierarchiesWithMemory(): Promise<Hierarchies | undefined> {
  try {
    const hierarchies = parseHierarchies(await readFile('/proc/self/mountinfo', 'utf8'));
    return countedResources(hierarchies).includes('memory') ? hierarchies : undefined;
  } catch (error) {
    if (isAgentError(error, 'Cgroup')) return undefined;
    throw error;
  }
}

/** A runtime that was killed leaves its process waiting. */
async function cleanUp({ scratchDir, cgroup }: TrialOptions, { all }: Hierarchies): Promise<void> {
  for (const dir of all.map(({ mountpoint }) => join(mountpoint, cgroup)).filter(existsSync)) {
    await endProcesses(() => processesIn(dir));
    await removeCgroup(dir, systemClock);
  }
  await removeScratch(scratchDir);
}

async function writeRoot(scratchDir: string): Promise<void> {
  await mkdir(scratchDir, { mode: 0o700 });
  for (const name of ['lower', 'upper', 'work', 'root']) await mkdir(join(scratchDir, name));
  await writeFile(join(scratchDir, 'lower/trial'), executable('trial'), { mode: 0o700 });
}

async function trialSpec({ scratchDir, cgroup }: TrialOptions, { version }: Hierarchies, profile?: string): Promise<OciSpec> {
  const container = { name: 'trial' };
  const spec = buildSpec({
    pod: { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'trial' }, spec: { hostNetwork: true, containers: [container] } },
    container,
    rootfs: 'root',
    args: ['/trial'],
    env: new Map([['HOME', '/']]),
    cwd: '/',
    user: { uid: 0, gid: 0, additionalGids: [] },
    namespaces: {},
    mounts: [],
    limits: { cpuShares: 1_024 },
    cgroupsPath: join('/', cgroup),
    cgroupVersion: version,
    hugePages: [],
    oomScoreAdj: 1_000,
    bounding: await readBoundingSet(),
    hostDevices: [],
    selinux: false,
    ...(profile ? { defaultAppArmorProfile: profile } : {}),
  });

  const seccomp = await new SeccompProfiles({ dir: scratchDir }).filter(undefined, new Set(spec.process.capabilities.bounding));
  return { ...spec, linux: { ...spec.linux, ...(seccomp ? { seccomp } : {}) } };
}

async function run({ runtime, scratchDir }: TrialOptions, spec: OciSpec): Promise<TrialFailure | undefined> {
  await writeFile(join(scratchDir, 'config.json'), JSON.stringify(spec));
  const command = runtime === 'crun' ? await crunCommand(programPath(runtime) ?? runtime, scratchDir) : runtime;
  // As a slave, the namespace keeps no volume busy. The runtime must not get the daemon's NOTIFY_SOCKET.
  const args = ['--mount', '--propagation', 'slave', 'sh', '-c', script, command];
  const options = { cwd: scratchDir, env: { ...process.env, LC_ALL: 'C', NOTIFY_SOCKET: undefined }, timeout: timeoutMs };

  return new Promise((resolve) => {
    execFile('unshare', args, options, (error, _stdout, stderr) => {
      resolve(error ? failureOf(error.code, stderr.trim(), runtime) : undefined);
    });
  });
}

const privilegesFix =
  'Kontiki needs root with all capabilities, and a writable /sys/fs/cgroup; a container around it must be privileged';

const denialFix =
  "allow it in the host's AppArmor, SELinux or seccomp policy; dmesg or /var/log/audit/audit.log usually has the denial";

/** `status` is no number if the script was killed or did not start. */
function failureOf(status: unknown, stderr: string, runtime: RuntimeName): TrialFailure {
  const [firstLine] = stderr.split('\n');
  if (typeof status !== 'number' || status === exits.killed || shortage.test(stderr))
    return inconclusive(firstLine || 'it did not finish');

  const denial = Object.values(denials).find(({ exitCode }) => exitCode === status);
  if (denial) return { code: 'confinement', cause: `a container's processes may not ${denial.action}`, fix: denialFix };

  switch (status) {
    case exits.overlay:
      return {
        code: 'overlay',
        cause: `cannot mount an overlay in the data directory (${firstLine})`,
        fix: 'put dataDir on ext4, XFS, Btrfs or ZFS 2.2 or newer, and check that modprobe overlay works',
      };
    case exits.noexec:
      return {
        code: 'noexec',
        cause: 'the data directory is mounted noexec',
        fix: 'remount it with exec, or put dataDir on another disk',
      };
    case exits.runtime:
      return {
        code: 'runtime',
        cause: `${runtime} failed (${runtimeMessage(stderr)})`,
        fix: isInUserNamespace() ? userNamespaceFix : privilegesFix,
      };
    default:
      return { code: 'namespaces', cause: `cannot create a mount namespace (${firstLine})`, fix: privilegesFix };
  }
}

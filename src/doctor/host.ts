/** Checks the host's prerequisites for pods: programs, kernel, cgroups, disk. Leaves nothing behind. */
import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, fdatasyncSync, openSync, readFileSync, rmSync, statfsSync, writeSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseHierarchies } from '../agent/cgroups/cgroup-hierarchies.ts';
import type { NodeConfig } from '../config/config.ts';
import { diskPolicyOf } from '../config/eviction-settings.ts';
import { kernelSecurity } from '../host/kernel-security.ts';
import { errorCode, errorMessage } from '../lib/errors.ts';
import { sizeText } from '../lib/text/size-text.ts';
import { shareDisk, shareInodes } from '../machinery/nodes/disk-shares.ts';
import { haproxyFix, haproxyMissing, haproxyProbe, type KernelFeatures, kernelFix } from '../network/index.ts';
import { type Finding, good, problem, warning } from './finding.ts';

interface Program {
  /** The Debian package name. */
  package: string;
  /** For optional programs: the feature that is lost without it. */
  without?: string;
}

const programs: Record<string, Program> = {
  conmon: { package: 'conmon' },
  ip: { package: 'iproute2' },
  nft: { package: 'nftables' },
  perl: { package: 'perl-base' },
  tar: { package: 'tar' },
  unshare: { package: 'util-linux' },
  zstd: { package: 'zstd', without: 'zstd-compressed images cannot be pulled' },
  conntrack: { package: 'conntrack', without: 'UDP flows and hung TCP connections do not switch to a replacement pod' },
  'mkfs.ext4': { package: 'e2fsprogs', without: 'volumes of StorageClass "local" cannot be provisioned' },
};

/** Needed only where AppArmor is on. */
const apparmorParser: Program = { package: 'apparmor', without: 'containers run without the default AppArmor profile' };

const searched = [...(process.env.PATH ?? '').split(':'), '/usr/sbin', '/sbin'];

export function examinePrograms(
  runtime: string,
  dirs: readonly string[] = searched,
  apparmor = kernelSecurity.apparmor,
): Finding {
  const needed: Record<string, Program> = {
    ...programs,
    ...(apparmor && { apparmor_parser: apparmorParser }),
    [runtime]: { package: runtime },
  };
  const missing = Object.entries(needed).filter(([name]) => !dirs.some((dir) => existsSync(join(dir, name))));
  if (missing.length === 0) return good('programs', 'all required binaries are installed');
  const fix = `apt install ${missing.map(([, { package: name }]) => name).join(' ')}`;
  const fatal = missing.filter(([, { without }]) => without === undefined);
  if (fatal.length > 0) {
    return problem('programs', `pods cannot start without ${fatal.map(([name]) => name).join(', ')}`, fix);
  }
  return warning('programs', missing.map(([name, { without }]) => `without ${name} ${without}`).join('; '), fix);
}

export function examineHaproxy(dirs: readonly string[] = searched): Finding[] {
  if (spawnSync('/bin/sh', haproxyProbe, { env: { PATH: dirs.join(':') } }).status === 0) return [];
  return [warning('haproxy', `this node cannot serve Ingresses: ${haproxyMissing}`, haproxyFix)];
}

export function examineKernel({ missing, lacksSocketMatch, untested }: KernelFeatures): Finding {
  const hasOverlay =
    readFileSync('/proc/filesystems', 'utf8').includes('\toverlay\n') || spawnSync('modprobe', ['overlay']).status === 0;
  const all = [...missing, ...(hasOverlay ? [] : ['container file systems (overlay)'])];
  if (all.length > 0) return problem('kernel', `required features are missing: ${all.join('; ')}`, kernelFix());
  if (untested)
    return problem('kernel', `cannot test its features: ${untested}`, 'run as root, with the required programs installed');
  if (!lacksSocketMatch) return good('kernel', 'all required features are available');
  const message = 'it lacks CONFIG_NFT_SOCKET, so a Service on a node IP takes its port even from a host process such as sshd';
  return warning('kernel', message, 'give Services only ports that the host does not use, or use a kernel with that option');
}

/** A node needs this device even to write to volumes whose replicas are elsewhere. Opening it loads the kernel module. */
export function examineMirroring(device = '/dev/fuse'): Finding[] {
  try {
    closeSync(openSync(device, 'r+'));
    return [];
  } catch (error) {
    const lost = 'pods with replicated volumes (StorageClass mirrored) cannot run on this node; it can still store replicas';
    const fix = 'modprobe fuse; if that fails, use a Debian kernel; in a container, pass this device through';
    return [warning('mirrored', `cannot open ${device} (${errorCode(error)}): ${lost}`, fix)];
  }
}

const controllers = ['cpu', 'memory', 'pids'];

export function examineCgroups(mountinfo = readFileSync('/proc/self/mountinfo', 'utf8')): Finding {
  try {
    const { version, used } = parseHierarchies(mountinfo);
    const there =
      version === 2
        ? readFileSync(`${used[0]?.mountpoint}/cgroup.controllers`, 'utf8').trim().split(' ')
        : used.flatMap((hierarchy) => hierarchy.controllers);
    const missing = controllers.filter((name) => !there.includes(name));
    if (missing.length === 0) return good('cgroups', `version ${version}, with all required controllers`);
    const fix = `boot the kernel without cgroup_disable=, and with cgroup_enable=${missing.join(' cgroup_enable=')}`;
    return problem('cgroups', `missing controllers: ${missing.join(', ')}`, fix);
  } catch (error) {
    return problem('cgroups', errorMessage(error), 'mount -t cgroup2 none /sys/fs/cgroup');
  }
}

const writes = 30;
/** A disk this slow delays every write of the cluster. */
const slowMs = 20;

export function examineDisk({ dataDir, agent }: Pick<NodeConfig, 'dataDir' | 'agent'>): Finding {
  let dir = dataDir;
  while (!existsSync(dir)) dir = dirname(dir);
  const { blocks, bavail, bsize, files, ffree } = statfsSync(dir);
  const free = sizeText(bavail * bsize, 'amount');
  if (ffree < shareInodes(files, diskPolicyOf(agent)).pulls) {
    const fix = `delete files on the disk of ${dir} (du --inodes finds them), or set dataDir to a directory on a larger disk`;
    return warning('disk', `only ${ffree} inodes free for images, volumes and logs`, fix);
  }
  if (bavail * bsize < shareDisk(blocks * bsize, diskPolicyOf(agent)).volumes) {
    const fix = `free up space on the disk of ${dir}, or set dataDir to a directory on a larger disk`;
    return warning('disk', `only ${free} free for images, volumes and logs`, fix);
  }
  const ms = syncMs(dir);
  const summary = `${free} free, fsync latency ${ms.toFixed(1)} ms`;
  if (ms < slowMs) return good('disk', summary);
  const fix = 'use an SSD for dataDir, or move the control-plane role to another node';
  return warning('disk', `${summary}, which delays every write to the cluster`, fix);
}

/** The median latency of a few small writes like those of the log. */
function syncMs(dir: string): number {
  const file = join(dir, `.doctor-${process.pid}`);
  const handle = openSync(file, 'wx', 0o600);
  try {
    const times = Array.from({ length: writes }, () => {
      const startedMs = performance.now();
      writeSync(handle, Buffer.alloc(1024));
      fdatasyncSync(handle);
      return performance.now() - startedMs;
    });
    return times.sort((a, b) => a - b)[writes / 2] as number;
  } finally {
    closeSync(handle);
    rmSync(file);
  }
}

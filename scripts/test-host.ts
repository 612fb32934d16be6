/** Prepares this host for tests that run a cluster, or finds out why it cannot run one. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { accessSync, constants, existsSync } from 'node:fs';

/** Debian packages that tier 1 needs in addition to those of `npm start`. */
export const smokeTestPackages = ['libperl-critic-perl', 'lua-check'];

/** Likewise for the VM of test/system/vm. test/system/kubelet needs the compiler too. */
const vmPackages = ['debootstrap', 'dpkg-dev', 'kmod', 'gcc', 'make', 'libc6-dev', 'flex', 'bison', 'bc'];

/** For assemble.ts. */
export const assemblerPackages = ['binutils-x86-64-linux-gnu', 'binutils-aarch64-linux-gnu'];

/** Those of tier 2. */
export const systemTestPackages = [
  ...vmPackages,
  // That of the previous release, for upgrades and rollbacks.
  'haproxy',
  ...['systemd', 'procps', 'buildah', 'postgresql-15'],
  ...['skopeo', 'nginx-light', 'docker-registry', 'python3-kubernetes', 'lxcfs', 'strace', 'xz-utils', 'bzip2', 'wireguard-go'],
  ...['wireguard-tools', 'patchelf', 'podman', 'age', 'git', 'openssh-client', 'containernetworking-plugins', 'containerd'],
  ...['chromium-headless-shell', 'btrfs-progs', 'xfsprogs', 'fish', 'tcsh', 'iptables', 'ufw', 'firewalld', 'dbus-daemon'],
  ...['openssh-server', 'sudo', 'opendoas', 'runit', 'curl', 'openssl', 'util-linux-extra', 'lego', 'pebble', 'bind9'],
  ...['caddy', 'rclone'],
  ...assemblerPackages,
];

/** The error of a shell command in throwaway namespaces, if it fails. */
function probe(script: string): string | undefined {
  const args = ['--net', '--mount', '--pid', '--fork', 'sh', '-ec', script];
  const { status, stderr, error } = spawnSync('unshare', args, { encoding: 'utf8', timeout: 60_000 });
  return status === 0 ? undefined : (error?.message ?? stderr.trim());
}

/** The privilege that this process lacks for running a cluster, if any. Needs no package, so nothing is installed needlessly. */
export function missingPrivilege(): string | undefined {
  if (process.getuid?.() !== 0) return 'not running as root';
  const denied = probe('true');
  if (denied !== undefined) return `cannot create namespaces (${denied})`;
  const cgroups = existsSync('/sys/fs/cgroup/cgroup.controllers') ? '/sys/fs/cgroup' : '/sys/fs/cgroup/memory';
  try {
    accessSync(cgroups, constants.W_OK);
    return undefined;
  } catch (error) {
    return `cannot create cgroups (${(error as Error).message})`;
  }
}

async function succeeds(program: string, ...args: string[]): Promise<boolean> {
  const [status] = await once(spawn(program, args, { stdio: ['ignore', 2, 2] }), 'exit');
  return status === 0;
}

/** Installs the packages of `npm start` and `extraPackages`. Resolves with the reason why a cluster still cannot run, if any. */
export async function prepareHost(extraPackages: readonly string[]): Promise<string | undefined> {
  if (!(await succeeds('bash', 'scripts/install.sh', '--debian', ...extraPackages)))
    return 'failed to install the required Debian packages (see above)';
  if (!(await succeeds(process.execPath, 'scripts/fetch-haproxy.ts'))) return 'failed to fetch haproxy (see above)';
  const failure = probe(
    'ip link add name one type veth peer name two; ip link add name three type bridge; nft add table inet probe',
  );
  return failure === undefined ? undefined : `cannot use veth, bridges or nftables (${failure})`;
}

/** The tests that run in the VM, and their packages. */

/** What the tests need in the VM: Debian 13's versions of the programs of `npm start`, and those that the tests use. */
export const guestPackages = [
  ...['crun', 'runc', 'conmon', 'conntrack', 'zstd', 'e2fsprogs', 'busybox-static', 'golang-github-containers-common', 'haproxy'],
  ...['skopeo', 'docker-registry', 'lxcfs', 'strace', 'xz-utils', 'bzip2', 'containerd', 'containernetworking-plugins', 'git'],
  ...['btrfs-progs', 'xfsprogs', 'util-linux-extra', 'iptables', 'ufw', 'firewalld', 'wireguard-tools', 'curl', 'openssl'],
  ...['docker.io', 'docker-cli'],
];

const within = (directory: string, ...names: string[]) => names.map((name) => `${directory}/${name}.test.ts`);

/** What depends most on the kernel, on cgroups and on the versions of the host's programs. */
export const mainPaths = [
  'vm',
  ...within('host', 'trial-container'),
  ...within('agent', 'pod-lifecycle', 'pod-configuration', 'pressure', 'resize', 'streams', 'devices', 'seccomp', 'adoption'),
  ...within('volumes', 'local-disk', 'direct-io', 'shared-space', 'mirror-process', 'raw-devices'),
  ...within('network', 'services', 'policies', 'firewall'),
  ...within('lab', 'firewall'),
];

/** These need two CPUs. They run only if named. */
export const unsupported = within('agent', 'cpu-manager');

/**
 * A VM with cgroup v2 only: Debian's cloud kernel under qemu, without a disk or network. Its only file system is an initramfs
 * with the bundled agent and API, Node.js, runc, conmon and their dependencies.
 */

import { execFileSync, spawn } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  globSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { createInterface } from 'node:readline';
import { writePerlPrograms } from '../../../scripts/build.ts';
import { bundle } from '../../../scripts/bundle.ts';
import { staticBusybox } from '../../../scripts/image-archive.ts';
import { copyModule } from '../../support/kernel-modules.ts';

/** The kernel package, unpacked by test/long/cgroup2/run.sh. */
const kernelDir = '/var/cache/kontiki-emulator/kernel';

const perlModules = '/usr/lib/x86_64-linux-gnu/perl-base';

/** What the bundle loads from node_modules. The API's store imports LevelDB even when it is in memory. */
const addOnFiles = [
  'node-gyp-build',
  ...['classic-level/binding.js', 'classic-level/package.json', 'classic-level/prebuilds/linux-x64/classic-level.node'],
];

const programs = [
  ...['runc', 'crun', 'criu', 'conmon', 'tar', 'du', 'rm', 'cat', 'tee', 'sync', 'find', 'hostname', 'ip', 'sh', 'setsid'],
  ...['mount', 'umount', 'unshare', 'nsenter', 'perl', 'nft', 'apparmor_parser'],
];

/** Kernel modules in dependency order. All but the first are for CRIU, which inspects sockets and locks the network. */
const modules = [
  ...['fs/overlayfs/overlay', 'net/unix/unix_diag', 'net/ipv4/inet_diag', 'net/ipv4/tcp_diag', 'net/ipv4/udp_diag'],
  ...['net/packet/af_packet_diag', 'net/netlink/netlink_diag', 'lib/libcrc32c', 'net/netfilter/nfnetlink'],
  ...['net/netfilter/nf_tables', 'net/ipv4/netfilter/nf_defrag_ipv4', 'net/ipv6/netfilter/nf_defrag_ipv6'],
  ...['net/netfilter/nf_conntrack', 'net/netfilter/nf_conntrack_netlink'],
];

/** PID 1. Containers need a root that is its own mount, which the initramfs is not, so a bind mount of it becomes the root. */
const firstInit = `#!/bin/busybox sh
/bin/busybox mount --bind /machine /machine
cd /machine
/bin/busybox mount --move . /
exec /bin/busybox chroot . /init
`;

const init = `#!/bin/busybox sh
export KONTIKI_TEST_UNTIL_MS=300000 PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/bin HOME=/ NO_COLOR=1
/bin/busybox --install -s /usr/local/bin
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
mkdir -p /dev/pts /dev/shm /tmp
mount -t devpts devpts /dev/pts
mount -t tmpfs shm /dev/shm
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t securityfs securityfs /sys/kernel/security
mount --make-rshared /
${modules.map((name) => `insmod /modules/${basename(name)}.ko`).join('\n')}
ip link set lo up
hostname emulated
cd /kontiki
echo "booted after $(cut -d ' ' -f 1 /proc/uptime) s"
node --disable-warning=ExperimentalWarning guest.js 2>&1
echo "guest ended with $?"
poweroff -f
`;

function kernelFiles(): { image: string; modules: string[] } | undefined {
  const [image] = globSync(join(kernelDir, 'boot/vmlinuz-*'));
  const found = modules.flatMap((name) => globSync(join(kernelDir, `lib/modules/*/kernel/${name}.ko{,.xz}`)));
  return image && found.length === modules.length ? { image, modules: found } : undefined;
}

/**
 * Boots a VM built in `dir`, runs the bundle of `entry` in it, and passes each console line to `onLine`. Resolves when the VM
 * exits; rejects if it cannot start or is killed by the signal.
 */
export async function runInVm(entry: string, dir: string, signal: AbortSignal, onLine: (line: string) => void): Promise<void> {
  const kernel = kernelFiles();
  if (!kernel) throw new Error(`there is no kernel in ${kernelDir}: npm run test:long -- cgroup2 brings it`);
  const root = join(dir, 'initramfs', 'machine');
  mkdirSync(root, { recursive: true });
  await buildGuest(entry, join(root, 'kontiki'));
  furnish(root, kernel.modules);
  const image = join(dir, 'initramfs.cpio');
  pack(dirname(root), image);
  // An old CPU model: programs would use newer instructions, which are slow under emulation.
  const vmOptions = '-M pc -accel tcg,thread=multi -cpu Nehalem -smp 2 -m 1536 -display none -serial stdio -no-reboot';
  const options = [...vmOptions.split(' '), '-nic', 'none'];
  const boot = [
    '-kernel',
    kernel.image,
    '-initrd',
    image,
    '-append',
    'console=ttyS0 loglevel=3 panic=-1 cgroup_no_v1=all mitigations=off no_timer_check',
  ];
  const node = spawn('qemu-system-x86_64', [...options, ...boot], { stdio: ['ignore', 'pipe', 'inherit'], signal });
  createInterface({ input: node.stdout }).on('line', onLine);
  await new Promise<void>((resolve, reject) => {
    node.once('error', reject);
    node.once('close', () => resolve());
  });
}

async function buildGuest(entry: string, dir: string): Promise<void> {
  await bundle({ guest: entry, puller: 'src/images/puller/main.ts' }, relative('.', dir));
  for (const path of addOnFiles)
    cpSync(realpathSync(`node_modules/${path}`), join(dir, 'node_modules', path), { recursive: true });
  copyFileSync('dist/schemas.json', join(dir, 'schemas.json'));
  writePerlPrograms(dir);
  writeFileSync(join(dir, 'package.json'), '{"type":"module"}');
}

function furnish(root: string, kernelModules: string[]): void {
  for (const dir of ['proc', 'sys', 'dev', 'tmp', 'etc', 'bin', 'usr/local/bin', 'run'])
    mkdirSync(join(root, dir), { recursive: true });
  const libraries = new Set<string>();
  const needs = (file: string) => {
    const text = execFileSync('ldd', [file], { encoding: 'utf8' });
    for (const [library] of text.matchAll(/\/\S+\.so\S*/g)) libraries.add(library);
  };
  const add = (program: string, at: string) => {
    mkdirSync(join(root, dirname(at)), { recursive: true });
    copyFileSync(program, join(root, at));
    needs(program);
  };
  for (const program of programs) {
    const path = execFileSync('sh', ['-c', 'command -v "$1"', 'sh', program], { encoding: 'utf8' }).trim();
    add(realpathSync(path), `/usr/bin/${program}`);
  }
  add(process.execPath, '/usr/bin/node');
  mkdirSync(join(root, 'sbin'));
  symlinkSync('/usr/bin/apparmor_parser', join(root, 'sbin/apparmor_parser'));
  for (const module of globSync(join(root, 'kontiki/node_modules/**/*.node'))) needs(module);
  for (const library of libraries) {
    mkdirSync(join(root, dirname(library)), { recursive: true });
    copyFileSync(library, join(root, library));
  }
  cpSync(perlModules, join(root, perlModules), { recursive: true });
  copyFileSync(staticBusybox, join(root, 'bin/busybox'));
  symlinkSync('busybox', join(root, 'bin/sh'));
  mkdirSync(join(root, 'modules'));
  for (const module of kernelModules) copyModule(module, join(root, 'modules'));
  mkdirSync(join(root, 'usr/share/containers'), { recursive: true });
  copyFileSync('/usr/share/containers/seccomp.json', join(root, 'usr/share/containers/seccomp.json'));
  cpSync('/etc/apparmor.d/abi', join(root, 'etc/apparmor.d/abi'), { recursive: true });
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0:root:/:/bin/sh\n');
  writeFileSync(join(root, 'etc/resolv.conf'), readFileSync('/etc/resolv.conf'));
  writeFileSync(join(root, 'etc/os-release'), 'PRETTY_NAME="Emulated"\n');
  executable(join(root, 'init'), init);
}

function pack(dir: string, image: string): void {
  mkdirSync(join(dir, 'bin'));
  copyFileSync(staticBusybox, join(dir, 'bin/busybox'));
  executable(join(dir, 'init'), firstInit);
  execFileSync('sh', ['-c', 'find . | busybox cpio -o -H newc > "$1"', 'sh', image], {
    cwd: dir,
    stdio: ['ignore', 'ignore', 'ignore'],
  });
}

function executable(path: string, text: string): void {
  writeFileSync(path, text);
  chmodSync(path, 0o755);
}

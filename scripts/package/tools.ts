/**
 * tools/: the binaries that a daemon starts, with their libraries and data, taken from Debian packages. So a host needs no
 * distribution packages, and all nodes run the same versions.
 *
 * A binary names its loader and library directory by absolute paths, which are known only after unpacking. It gets placeholders,
 * which settle.sh overwrites. A path relative to the binary would not work: crun runs from an in-memory copy of itself.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, globSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DebianCopier, loaders } from './debian-copier.ts';
import type { DebianFiles } from './debian-files.ts';
import { repairProperties } from './elf.ts';
import { reserveLoaderPath } from './gitops-programs.ts';
import { removeHaproxy } from './haproxy.ts';
import { nftLibrary, withNftFix } from './nft-fix.ts';
import type { Architecture } from './tree.ts';

/** The binaries, by Debian package. docs/contributing/dependencies.md gives their purpose. */
const programs: Record<string, string> = {
  bzip2: 'bzip2',
  conmon: 'conmon',
  conntrack: 'conntrack',
  coreutils:
    'base64 cat chmod chown cp cut date dd df du env head id ln ls mkdir mkfifo mknod mktemp mv readlink rm rmdir sha256sum sleep sort stat sync tail tee timeout touch tr truncate uname wc',
  crun: 'crun',
  dash: 'dash',
  e2fsprogs: 'debugfs e2fsck mke2fs resize2fs tune2fs',
  findutils: 'find',
  grep: 'grep',
  gzip: 'gzip',
  haproxy: 'haproxy',
  hostname: 'hostname',
  iproute2: 'bridge ip ss',
  mount: 'losetup mount umount',
  nftables: 'nft',
  'perl-base': 'perl',
  sed: 'sed',
  tar: 'tar',
  tini: 'tini',
  'util-linux': 'blkid chrt fallocate flock fsfreeze nsenter setsid unshare',
  'wireguard-go': 'wireguard-go',
  'wireguard-tools': 'wg',
  'xz-utils': 'xz',
  zstd: 'zstd',
};
const otherNames = { 'mkfs.ext4': 'mke2fs', 'fsck.ext4': 'e2fsck', sh: 'dash' };

/**
 * tools/fallback comes last in PATH, for hosts that lack these binaries: the host's own match its configuration and firewall
 * rules better. Each is in tools/libexec, with a wrapper script in tools/fallback if needed.
 */
const fallbacks = {
  'tools/fallback/ssh': 'usr/bin/ssh',
  'tools/libexec/git': 'usr/bin/git',
  'tools/libexec/git-remote-http': 'usr/lib/git-core/git-remote-http',
  'tools/libexec/xtables-legacy-multi': 'usr/sbin/xtables-legacy-multi',
  'tools/libexec/xtables-nft-multi': 'usr/sbin/xtables-nft-multi',
};
const wrappers = { git: 'git.sh', 'xtables-legacy-multi': 'xtables.sh', 'xtables-nft-multi': 'xtables.sh' };
const gitNames = { 'git-remote-https': 'git-remote-http', 'git-upload-pack': 'git' };

/** Statically linked. unpack.sh takes its tar where the host has none. */
export const busyboxPath = 'tools/libexec/busybox';

/** Data files for the tools and for Kontiki, by name in tools/share. */
const data = {
  'seccomp.json': 'usr/share/containers/seccomp.json',
  'mke2fs.conf': 'etc/mke2fs.conf',
  perl: 'usr/lib/*-linux-gnu/perl-base',
  xtables: 'usr/lib/*-linux-gnu/xtables',
};
/** The packages of the seccomp profile and of the fallbacks, and what Node.js needs. */
const others = ['golang-github-containers-common', 'git', 'iptables', 'openssh-client', 'libstdc++6', 'libatomic1'];
export const toolPackages = [...Object.keys(programs), ...others, 'busybox-static'];

/** Placeholders that are long enough for any path. */
const [loaderPlaceholder, librariesPlaceholder] = ['/loader', '/folder'].map((name) => name.repeat(36)) as [string, string];

const patchelf = (...words: string[]) => execFileSync('patchelf', words, { encoding: 'utf8' });

/** Builds tools/ in `tree`, and links the tree's Node.js against it. Returns the packages used. */
export function makeTools(tree: string, architecture: Architecture, files: DebianFiles): string[] {
  const copier = new DebianCopier(files, tree);
  const take = (pattern: string, to: string) => copier.copy(pattern, to);
  // tools/ has the same haproxy, and its libraries.
  removeHaproxy(join(tree, 'programs'));

  const taken = Object.values(programs).flatMap((names) => names.split(' '));
  const executables = taken.map((name) => take(`{usr/,}{s,}bin/${name}`, `tools/bin/${name}`));
  for (const [name, program] of Object.entries(otherNames)) symlinkSync(program, join(tree, 'tools/bin', name));
  executables.push(...Object.entries(fallbacks).map(([to, pattern]) => take(pattern, to)));
  for (const [name, script] of Object.entries(wrappers))
    copyFileSync(`scripts/package/${script}`, join(tree, 'tools/fallback', name));
  for (const [name, program] of Object.entries(gitNames)) symlinkSync(program, join(tree, 'tools/libexec', name));
  for (const [name, pattern] of Object.entries(data)) take(pattern, `tools/share/${name}`);
  take('{usr/,}bin/busybox', busyboxPath);

  const [node = ''] = globSync('node_modules/node-linux-*/bin/node', { cwd: tree });
  const addOns = globSync(['node_modules/**/*.node', 'tools/share/{perl,xtables}/**/*.so'], { cwd: tree });
  const loader = `tools/lib/${loaders[architecture]}`;
  copier.copyLibraries([node, ...executables, ...addOns], 'tools/lib');
  copier.copyLibrary(loaders[architecture], loader);

  const nft = join(tree, 'tools/lib', nftLibrary);
  writeFileSync(nft, withNftFix(readFileSync(nft), architecture));

  const settled = [node, ...executables].filter((file) => isDynamic(join(tree, file)));
  const patchLines = settled.map((file) => {
    // Unlike RUNPATH, RPATH also applies to indirect dependencies, and takes precedence over LD_LIBRARY_PATH.
    patchelf('--force-rpath', '--set-rpath', librariesPlaceholder, '--set-interpreter', loaderPlaceholder, join(tree, file));
    const content = readFileSync(join(tree, file));
    repairProperties(content);
    writeFileSync(join(tree, file), content);
    return `${content.indexOf(loaderPlaceholder)} ${file} ${loader}\n${content.indexOf(librariesPlaceholder)} ${file} tools/lib\n`;
  });
  patchLines.push(...reserveLoaderPath(tree, loaderPlaceholder, loader));
  writeFileSync(join(tree, 'tools/places'), patchLines.join(''));
  copyFileSync('scripts/package/settle.sh', join(tree, 'tools/settle'));

  return copier.addNotices('tools/licenses');
}

/** `targetPath`: the final location of `tree`. Does nothing without tools. */
export function settleTools(tree: string, targetPath: string): void {
  if (existsSync(join(tree, 'tools'))) execFileSync('sh', [join(tree, 'tools/settle'), tree, targetPath]);
}

const isDynamic = (file: string) =>
  execFileSync('patchelf', ['--print-interpreter', file], { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }) !== '';

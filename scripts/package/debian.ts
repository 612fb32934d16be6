/** Builds the Debian package with dpkg-deb alone. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  chmodSync,
  copyFileSync,
  cpSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { systemdUnit } from '../../src/cli/install/service-files.ts';
import { kontikiProgram } from '../../src/cli/program.ts';
import { compress, normalizeMetadata } from './archive.ts';
import { bashCompletion, manualPage, zshCompletion } from './manual.ts';
import { noticesFile } from './notices.ts';
import { settleTools } from './tools.ts';
import type { Architecture } from './tree.ts';

export interface DebianPackage {
  architecture: Architecture;
  version: string;
  /** The mtime of all files, in seconds. */
  time: number;
}

/** In Debian, only a tilde sorts a development build before its release. */
export const debianVersion = (version: string): string => version.replace('-', '~');

const control = ({ architecture, version }: DebianPackage, installedKiB: number) => `Package: kontiki
Version: ${debianVersion(version)}
Architecture: ${architecture}
Maintainer: The Kontiki project <kontiki@localhost>
Installed-Size: ${installedKiB}
Recommends: apparmor, ca-certificates, kmod, runc
Suggests: bash-completion, criu, git, lxcfs, openssh-client
Section: admin
Priority: optional
Description: Kubernetes-compatible orchestrator with one daemon per node
 Turns Linux hosts into a cluster that you manage with kubectl. Needs no
 etcd, no containerd and no kubelet.
`;

/** The size in KiB as Debian counts it, independent of the file system. */
const sizeOf = (path: string) => {
  const about = lstatSync(path);
  return about.isFile() ? Math.ceil(about.size / 1024) : 1;
};

export function makeDebianPackage(file: string, tree: string, made: DebianPackage): void {
  const { version, time } = made;
  const root = mkdtempSync(join(tmpdir(), 'kontiki-deb-'));
  const targetPath = (path: string) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    return join(root, path);
  };
  const write = (path: string, content: string | Buffer) => writeFileSync(targetPath(path), content);
  const copy = (from: string, path: string) => copyFileSync(from, targetPath(path));
  try {
    chmodSync(root, 0o755);
    cpSync(tree, targetPath('usr/lib/kontiki'), { recursive: true, verbatimSymlinks: true });
    settleTools(join(root, 'usr/lib/kontiki'), '/usr/lib/kontiki');
    symlinkSync('../lib/kontiki/kontiki', targetPath('usr/bin/kontiki'));
    write(
      'usr/lib/systemd/system/kontiki.service',
      systemdUnit('/usr/bin/kontiki', 'man:kontiki(1) file:///usr/lib/kontiki/docs/README.md'),
    );
    copy('scripts/package/config.yaml', 'etc/kontiki/config.yaml');
    for (const name of ['reference.yaml', 'joining.yaml'])
      copy(`cluster-config/${name}`, `usr/share/doc/kontiki/examples/${name}`);
    symlinkSync('../../../lib/kontiki/docs/user/install.md', targetPath('usr/share/doc/kontiki/INSTALL.md'));
    copy('LICENSE', 'usr/share/doc/kontiki/copyright');
    symlinkSync(`../../../lib/kontiki/dist/${noticesFile}`, targetPath(`usr/share/doc/kontiki/${noticesFile}`));
    const program = kontikiProgram();
    write('usr/share/man/man1/kontiki.1.gz', compress(manualPage(program, version)));
    write('usr/share/bash-completion/completions/kontiki', bashCompletion(program));
    write('usr/share/zsh/vendor-completions/_kontiki', zshCompletion(program));
    // Listed before dpkg's control directory is added, which is not installed.
    const entries = readdirSync(root, { recursive: true, withFileTypes: true });
    const paths = entries.map(({ parentPath, name }) => join(parentPath, name));
    const installedKiB = paths.reduce((sum, path) => sum + sizeOf(path), 0);
    write('DEBIAN/control', control(made, installedKiB));
    write('DEBIAN/conffiles', '/etc/kontiki/config.yaml\n');
    const files = paths.filter((path) => lstatSync(path).isFile()).map((path) => relative(root, path));
    const sumOf = (path: string) => hash('md5', readFileSync(join(root, path)));
    const sums = files.filter((path) => path.startsWith('usr/')).sort();
    write('DEBIAN/md5sums', sums.map((path) => `${sumOf(path)}  ${path}\n`).join(''));
    for (const name of ['postinst', 'prerm', 'postrm']) {
      copy(`scripts/package/${name}`, `DEBIAN/${name}`);
      chmodSync(join(root, 'DEBIAN', name), 0o755);
    }
    normalizeMetadata(root, time);
    execFileSync('dpkg-deb', ['--root-owner-group', '-Zxz', '-z1', '--build', root, file], {
      stdio: ['ignore', 'ignore', 'inherit'],
      env: { PATH: process.env.PATH, LC_ALL: 'C', SOURCE_DATE_EPOCH: String(time) },
    });
  } finally {
    rmSync(root, { recursive: true });
  }
}

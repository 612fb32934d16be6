/** A VM with Debian's arm64 kernel, for what qemu does not translate for a single process. Its only file system is an initramfs. */
import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { debianFiles } from '../../../scripts/package/debian-files.ts';
import { copyModule } from '../../support/kernel-modules.ts';

const kernelPackage = 'linux-image-cloud-arm64';
/** In dependency order. Those that the kernel has built in are skipped. */
const modules = ['crc32c_generic', 'libcrc32c', 'nfnetlink', 'nf_tables'];
const timeoutMs = 10 * 60_000;

export interface Vm {
  /** Becomes the root file system. */
  root: string;
  /** Boots, and runs each shell script. Returns its output, followed by the line `exit STATUS`. */
  run<Name extends string>(scripts: Record<Name, string>): Record<Name, string>;
}

/** The VM has busybox and Debian's `packages`. */
export function prepareVm(dir: string, packages: readonly string[]): Vm {
  const { root } = debianFiles(join(dir, 'programs'), ['busybox-static', kernelPackage, ...packages], 'arm64');

  // That package only names the current kernel.
  const [metaPackage = ''] = globSync(join(dir, `programs/packages/${kernelPackage}_*`));
  const [current = ''] = execFileSync('dpkg-deb', ['--field', metaPackage, 'Depends'], { encoding: 'utf8' }).split(' ');
  const kernelRoot = debianFiles(join(dir, 'kernel'), [current], 'arm64').root;
  const [kernel = ''] = globSync(join(kernelRoot, 'boot/vmlinuz-*'));

  for (const name of ['modules', 'proc', 'dev', 'scripts', 'applets']) mkdirSync(join(root, name), { recursive: true });
  const moduleFiles = modules.flatMap((name) => globSync(join(kernelRoot, `lib/modules/*/kernel/**/${name}.ko`)));
  for (const file of moduleFiles) copyModule(file, join(root, 'modules'));

  function run<Name extends string>(scripts: Record<Name, string>): Record<Name, string> {
    for (const [name, script] of Object.entries<string>(scripts)) writeFileSync(join(root, 'scripts', name), script);
    const init = `#!/bin/busybox sh
      export PATH=/usr/sbin:/usr/bin:/applets
      /bin/busybox --install -s /applets
      mount -t proc proc /proc
      mount -t devtmpfs dev /dev
      ${moduleFiles.map((file) => `insmod /modules/${basename(file)}`).join('\n')}
      for name in ${Object.keys(scripts).join(' ')}; do echo "<$name>"; timeout 60 sh -e /scripts/$name 2>&1; echo "exit $?</$name>"; done
      poweroff -f`;
    writeFileSync(join(root, 'init'), init, { mode: 0o755 });

    const output = boot(kernel, root, join(dir, 'initramfs.cpio'));
    const outputOf = (name: string) => new RegExp(`<${name}>\\n(.*)</${name}>`, 's').exec(output)?.[1] ?? `not run:\n${output}`;
    return Object.fromEntries(Object.keys(scripts).map((name) => [name, outputOf(name)])) as Record<Name, string>;
  }

  return { root, run };
}

/** Returns what the console has shown. */
function boot(kernel: string, root: string, image: string): string {
  execFileSync('sh', ['-c', 'find . | busybox cpio -o -H newc > "$1"', 'sh', image], { cwd: root, stdio: 'ignore' });

  const options = '-M virt -cpu cortex-a53 -m 512 -display none -serial stdio -nic none -no-reboot'.split(' ');
  const args = [...options, '-kernel', kernel, '-initrd', image, '-append', 'console=ttyAMA0 loglevel=1 panic=-1'];
  return execFileSync('qemu-system-aarch64', args, { encoding: 'utf8', timeout: timeoutMs }).replaceAll('\r', '');
}

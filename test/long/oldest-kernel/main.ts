/** Boots a kernel under qemu, with only busybox and the release binary in memory. guest.sh runs the checks. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, cpSync, globSync, mkdirSync, realpathSync, renameSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { busyboxImage, staticBusybox, writeImageArchive } from '../../../scripts/image-archive.ts';
import { settleTools } from '../../../scripts/package/tools.ts';
import { ext4Features } from '../../../src/storage/index.ts';
import { countChecks } from '../../support/emulated-checks.ts';

const [kernelRoot = '', binary = ''] = process.argv.slice(2);

/** Containers need a root that is a mount of its own, which the initramfs is not. */
const init = `#!/host/bin/busybox sh
/host/bin/busybox mount --bind /host /host && cd /host && ./bin/busybox mount --move . / && exec ./bin/busybox chroot . /bin/busybox sh /guest.sh
`;

function makeInitramfs(directory: string): string {
  const root = join(directory, 'initramfs/host');
  for (const name of ['bin', 'opt']) mkdirSync(join(root, name), { recursive: true });
  copyFileSync(staticBusybox, join(root, 'bin/busybox'));
  const kubectl = execFileSync('sh', ['-c', 'command -v kubectl'], { encoding: 'utf8' }).trim();
  copyFileSync(realpathSync(kubectl), join(root, 'bin/kubectl'));
  cpSync(join(kernelRoot, 'lib/modules'), join(root, 'lib/modules'), { recursive: true });
  // Unpacking is slow under emulation, so it happens here.
  execFileSync(resolve(binary), ['--version'], { env: { ...process.env, KONTIKI_CACHE: join(directory, 'cache') } });
  renameSync(globSync(join(directory, 'cache/*'))[0] ?? '', join(root, 'opt/kontiki'));
  settleTools(join(root, 'opt/kontiki'), '/opt/kontiki');
  writeImageArchive(join(root, 'image.tar'), busyboxImage('test:1'));
  writeFileSync(join(root, 'ext4-features'), ext4Features);
  copyFileSync(join(import.meta.dirname, 'guest.sh'), join(root, 'guest.sh'));
  writeFileSync(join(root, '../init'), init, { mode: 0o755 });
  const file = join(directory, 'initramfs.cpio');
  execFileSync('sh', ['-c', 'find . | "$0" cpio -o -H newc >"$1"', staticBusybox, file], {
    cwd: join(root, '..'),
    stdio: 'ignore',
  });
  return file;
}

await countChecks(90, async (directory, signal, onLine) => {
  const [kernel = ''] = globSync(join(kernelRoot, 'boot/vmlinuz-*'));
  const hardware = '-M pc -accel tcg -cpu Nehalem -m 3072 -display none -serial stdio -no-reboot -nic none'.split(' ');
  // The guest's clock counts one nanosecond for each instruction. In real time the emulation is so slow that the daemon's watchdog fires.
  const clock = ['-icount', 'shift=0,sleep=off', '-rtc', 'clock=vm'];
  const boot = ['-kernel', kernel, '-initrd', makeInitramfs(directory)];
  const append = ['-append', 'console=ttyS0 loglevel=3 panic=-1 mitigations=off no_timer_check'];
  const qemu = spawn('qemu-system-x86_64', [...hardware, ...clock, ...boot, ...append], {
    stdio: ['ignore', 'pipe', 'inherit'],
    signal,
  });
  createInterface({ input: qemu.stdout }).on('line', onLine);
  await once(qemu, 'close');
});

/**
 * A user-mode Linux VM with Debian and systemd, without an external network. It reads the host's file system.
 * test/long/kernel/run.sh installs both.
 */
import { execFileSync, spawn } from 'node:child_process';
import { realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

export interface VmFiles {
  kernel: string;
  /** Not modified. */
  disk: string;
}

/** Runs the test files, passes each console line to `onLine`, and resolves when the VM exits. */
export async function runInVm(
  { kernel, disk }: VmFiles,
  files: string[],
  dir: string,
  signal: AbortSignal,
  onLine: (line: string) => void,
): Promise<void> {
  writeFileSync(join(dir, 'files'), files.map((file) => `${file}\n`).join(''));
  const kubectl = execFileSync('sh', ['-c', 'command -v kubectl'], { encoding: 'utf8' }).trim();
  symlinkSync(`/mnt${realpathSync(kubectl)}`, join(dir, 'kubectl'));
  const words = [
    ...['mem=3G', 'quiet', 'con=null', 'con0=null,fd:1', `uml_dir=${dir}`, `ubd0=${join(dir, 'changes')},${disk}`],
    ...[
      'root=/dev/ubda',
      'rw',
      'lsm=yama',
      'sysctl.kernel.io_uring_disabled=2',
      'systemd.show_status=0',
      'systemd.mask=getty.target',
    ],
    ...[`systemd.setenv=CHECKOUT=${process.cwd()}`, `systemd.setenv=TESTS=${dir}`],
  ];
  // The VM's memory is a file in TMPDIR.
  const env = { PATH: process.env.PATH, HOME: dir, TMPDIR: '/dev/shm' };
  const node = spawn(kernel, words, { stdio: ['ignore', 'pipe', 'inherit'], env, signal });
  createInterface({ input: node.stdout }).on('line', onLine);
  await new Promise<void>((resolve, reject) => {
    node.once('error', reject);
    node.once('close', () => resolve());
  });
}

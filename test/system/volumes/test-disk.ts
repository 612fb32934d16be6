/** A small in-memory disk with its own file system, and an agent's volumes on it. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { removeTree } from '../../../src/host/linux/file-systems/mounts.ts';
import { DetachedProcess } from '../../../src/host/linux/processes/detached-process.ts';
import { ignoring } from '../../../src/lib/errors.ts';
import { createLogger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { LocalDisk } from '../../../src/storage/local/local-disk.ts';
import { until } from '../agent/support/agent-lab.ts';

export const mebibyte = 1 << 20;
export const run = (command: string, ...args: string[]): string =>
  execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' });

/** mkfs.btrfs fails if it cannot read the backing file of any mounted loop device. So it must not see those of other tests. */
export function format(type: string, image: string, ...options: string[]): void {
  run('unshare', '--mount', 'sh', '-ec', 'mount -t tmpfs tmpfs /dev; exec "$0" -q "$@"', `mkfs.${type}`, ...options, image);
}

export class TestDisk {
  /** The mount point of the disk, which is also the agent's directory. */
  readonly root: string;
  readonly disk: LocalDisk;
  readonly executor: Executor;
  /** The commands that the agent has waited for. */
  readonly commands: string[][] = [];
  readonly #outside: string;
  #agent: { stop: AbortController; ended: Promise<void> } | undefined;

  private constructor(outside: string, executor: Executor, stallsBufferedDevices: boolean) {
    this.#outside = outside;
    this.root = join(outside, 'disk');
    this.executor = executor;
    const recording: Executor = {
      run: (command, args, options) => executor.run(this.#record(command, args), args, options),
      check: (command, args, options) => executor.check(this.#record(command, args), args, options),
      detach: (...args) => executor.detach(...args),
      close: () => executor.close(),
    };
    const [dir, blanks] = [join(this.root, 'volumes'), join(this.root, 'blanks')];
    this.disk = new LocalDisk({ dir, blanks, executor: recording, keepFree: () => 32 * mebibyte, stallsBufferedDevices });
  }

  /** Runs `test` with a disk, and removes it afterwards. */
  static async with(
    type: 'btrfs' | 'xfs' | 'ext4',
    options: string,
    test: (disk: TestDisk) => Promise<void>,
    { mebibytes = 512, sectorBytes = 512, stallsBufferedDevices = false } = {},
  ): Promise<void> {
    const outside = mkdtempSync(join(tmpdir(), 'kontiki-disk-'));
    const made = new TestDisk(outside, await createExecutor({ logger: createLogger('test', 'error') }), stallsBufferedDevices);
    try {
      run('mount', '-t', 'tmpfs', '-o', `size=${mebibytes + 88}m`, 'tmpfs', outside);
      mkdirSync(made.root);
      const image = join(outside, 'image');
      run('truncate', '--size', `${mebibytes}M`, image);
      format(type, image, ...(sectorBytes === 512 || type !== 'xfs' ? [] : ['-s', `size=${sectorBytes}`]));
      const device = run('losetup', '--find', '--show', '--sector-size', String(sectorBytes), image).trim();
      try {
        run('mount', '-o', options, device, made.root);
      } finally {
        run('losetup', '--detach', device);
      }
      await test(made);
    } finally {
      await made.#remove();
    }
  }

  #record(command: string, args: readonly string[]): string {
    this.commands.push([command, ...args]);
    return command;
  }

  startAgent(): void {
    const stop = new AbortController();
    this.#agent = { stop, ended: this.disk.space.share(systemClock, silentLogger, stop.signal) };
  }

  async stopAgent(): Promise<void> {
    this.#agent?.stop.abort();
    await this.#agent?.ended;
  }

  fileOf(handle: string): string {
    return join(this.root, 'volumes', handle.endsWith('.raw') ? handle : `${handle}.ext4`);
  }

  /** Returns the mount point, or the device node of a raw block volume. */
  async mount(handle: string, pod = handle, options: string[] = []): Promise<string> {
    const point = join(this.#outside, 'pods', pod);
    const isRaw = handle.endsWith('.raw');
    mkdirSync(isRaw ? join(point, '..') : point, { recursive: true });
    await (isRaw ? this.disk.attach(handle, point) : this.disk.mount(handle, point, options));
    return point;
  }

  /** Unmounts the volumes of all pods, and waits until the kernel has detached their loop devices. */
  async unmountAll(): Promise<void> {
    // The guard keeps a mount busy while it freezes or thaws the volume. The agent retries too.
    await until('the volumes are unmounted', () =>
      removeTree(join(this.#outside, 'pods'), this.executor).then(() => true, ignoring('StillMounted')),
    );
    await until('no volume has a loop device', async () => {
      await Promise.all([this.disk.space.release(), this.disk.devices.release()]);
      return !run('losetup', '--list', '--output', 'BACK-FILE').includes(`${this.root}/`);
    });
  }

  errorCount(handle: string): number {
    const device = run('losetup', '--associated', this.fileOf(handle), '--noheadings', '--output', 'NAME').trim();
    return Number(readFileSync(`/sys/fs/ext4/${basename(device)}/errors_count`, 'utf8'));
  }

  /** Simulates another program that takes all space but `left` bytes. */
  fill(left = 0): void {
    const directory = join(this.root, 'others');
    mkdirSync(directory, { recursive: true });
    for (const round of [1, 2, 3]) {
      run('sync', '-f', this.root);
      const { bavail, bsize } = statfsSync(this.root);
      const file = join(directory, `${round}-${left}`);
      spawnSync('fallocate', ['--length', String(bavail * bsize - left - 4 * mebibyte), file]);
      if (left === 0) spawnSync('dd', ['if=/dev/urandom', `of=${file}.rest`, 'bs=64k', 'conv=fsync']);
    }
  }

  free(): void {
    rmSync(join(this.root, 'others'), { recursive: true, force: true });
    run('sync', '-f', this.root);
  }

  async #remove(): Promise<void> {
    await this.stopAgent();
    if (existsSync(this.root)) this.free();
    await this.unmountAll();
    await new DetachedProcess({ executor: this.executor, file: join(this.root, 'volumes.guard.json') }).end();
    // The kernel releases the disk's loop device some time after its unmount.
    await removeTree(this.#outside, this.executor, { isPrivate: true });
    await this.executor.close();
  }
}

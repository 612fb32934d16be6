/** Captures the volumes of this disk as of one moment, for snapshots, clones and backups. ../capture has the method. */
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { convertingSuffix, dataBytes } from '../../host/linux/file-systems/copy-on-write.ts';
import { loopMounts } from '../../host/linux/file-systems/mounts.ts';
import { thawAbandoned } from '../capture/freezer.ts';
import { type CaptureListeners, runCapture } from '../capture/run-capture.ts';
import { type SpoolSpace, scratchFileIn, scratchSuffix } from '../capture/spool.ts';
import type { CaptureResult, CaptureTask } from '../capture/tasks.ts';
import type { VolumeSource } from '../capture/volume-reader.ts';
import { StorageError } from '../errors.ts';
import type { Mirrors } from '../replication/agent/mirrors.ts';
import { backingFile } from './raw-devices.ts';
import { fullDisk, ignoreMissing, sizeOf } from './volume-files.ts';

export interface DiskSnapshotsOptions {
  dir: string;
  executor: Executor;
  fileOf: (handle: string) => string;
  mirrors?: Pick<Mirrors, 'using' | 'copyFile'>;
  /** StorageError 'Volume' when the disk has less free space. */
  checkFreeSpace: (bytes: number) => Promise<void>;
  /** The bytes that can be written without erasing anything from the trash. */
  spareBytes: () => Promise<number>;
}

/** With it, a volume on a full disk can still be backed up. */
const memorySpool: SpoolSpace = { dir: '/dev/shm', bytesMax: 32 << 20 };

/** The index, the reads and the spool of a small capture are too small to slow down another one. */
const smallBytesMax = 128 << 20;
/** With less spare disk space or memory, small captures go in turn too. Each may spool to half of that space. */
const overlapDiskBytesMin = 4 * 2 ** 30;
const overlapMemoryBytesMin = 2 ** 30;

export class DiskSnapshots {
  readonly #options: DiskSnapshotsOptions;

  constructor(options: DiskSnapshotsOptions) {
    this.#options = options;
  }

  /** Removes a previous agent's unfinished snapshots, and thaws volumes that are still frozen. */
  async tidy(): Promise<void> {
    const { dir, executor } = this.#options;
    for (const name of (await readdir(dir).catch(ignoreMissing)) ?? []) {
      if (name.endsWith(scratchSuffix) || name.endsWith(convertingSuffix)) await rm(join(dir, name), { force: true });
      else if (name.endsWith('.ext4')) await thawAbandoned(executor, join(dir, name));
    }
  }

  /** The mount points of this disk's volumes, with their backing files. */
  async mounts(): Promise<{ file: string; point: string }[]> {
    const found: { file: string; point: string }[] = [];
    for (const { device, point } of loopMounts(await readFile('/proc/self/mountinfo', 'utf8'))) {
      const file = await backingFile(device);
      if (file && dirname(file) === this.#options.dir) found.push({ file, point });
    }
    return found;
  }

  /**
   * Returns the path of a copy, which the caller owns. It shares no blocks with the volume, since overwriting those would fail on a
   * full disk. StorageError 'Volume' when the disk has no space for it.
   */
  async take(handle: string, signal: AbortSignal): Promise<string> {
    const { executor, checkFreeSpace, dir } = this.#options;
    const source = await this.#sourceOf(handle);
    const bytes = await dataBytes(executor, source.content);
    await checkFreeSpace(bytes);

    const to = scratchFileIn(dir);
    try {
      await writeFile(to, '', { flag: 'wx', mode: 0o600 });
      await runCapture(executor, { task: { type: 'copy', to }, sources: [source], spool: await this.#spool(bytes) }, signal);
      return to;
    } catch (error) {
      await rm(to, { force: true });
      throw fullDisk(error);
    }
  }

  /** Whether a capture of these volumes may run beside others. */
  async mayOverlap(handles: readonly string[]): Promise<boolean> {
    const { executor, spareBytes } = this.#options;
    let bytes = 0;
    for (const handle of handles) bytes += await dataBytes(executor, this.#contentOf(handle));
    const hasRoom = (await spareBytes()) >= overlapDiskBytesMin && process.availableMemory() >= overlapMemoryBytesMin;
    return hasRoom && bytes <= smallBytesMax;
  }

  /** StorageError 'Volume' when it fails. */
  async capture(
    handles: readonly string[],
    task: CaptureTask,
    signal: AbortSignal,
    listeners?: CaptureListeners,
  ): Promise<CaptureResult> {
    const sources = await Promise.all(handles.map((handle) => this.#sourceOf(handle)));
    return runCapture(this.#options.executor, { task, sources, spool: await this.#spool(0) }, signal, listeners);
  }

  /**
   * A replicated volume is read from the local replica. Opening it proves that this replica is current. It does not stay open,
   * since a pod on another node would have to wait for the capture.
   */
  async #sourceOf(handle: string): Promise<VolumeSource> {
    const { fileOf, mirrors } = this.#options;
    await mirrors?.using(handle, async () => undefined);

    const content = this.#contentOf(handle);
    if (!(await sizeOf(content))) throw new StorageError('Volume', `volume ${handle} not found on this node's disk`);
    return { file: fileOf(handle), content };
  }

  #contentOf(handle: string): string {
    return this.#options.mirrors?.copyFile(handle) ?? this.#options.fileOf(handle);
  }

  /** Pods keep the other half of the spare space. */
  async #spool(reservedBytes: number): Promise<SpoolSpace> {
    const bytesMax = ((await this.#options.spareBytes()) - reservedBytes) / 2;
    return bytesMax > memorySpool.bytesMax ? { dir: this.#options.dir, bytesMax } : memorySpool;
  }
}

/**
 * Stores volumes on this node's disk. Each is a file, which enforces its size: either an ext4 file system mounted through a loop
 * device, or a raw block volume. File systems are thin-provisioned (thin-provisioner.ts); raw volumes are fully allocated. The kernel
 * frees the loop device on the last unmount. Each command locks the file, so that one that outlives its agent never overlaps with
 * one of the next agent.
 */

import { mkdir, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { HostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { sync } from '../../lib/files/sync.ts';
import { type Logger, silentLogger } from '../../lib/logging/logger.ts';
import { destroy, type RemovalReason } from '../../lib/removal.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import { type DiskShares, shareDisk } from '../../machinery/nodes/disk-shares.ts';
import { formatBytes } from '../../machinery/values/quantity.ts';
import { isSparse, volumeFileName } from '../../machinery/volumes/local.ts';
import { StorageError } from '../errors.ts';
import type { Mirrors } from '../replication/agent/mirrors.ts';
import { BlankFileSystems } from './blank-file-systems.ts';
import { DiskCopies } from './disk-copies.ts';
import { DiskSnapshots } from './disk-snapshots.ts';
import type { FileFacts } from './disposal.ts';
import { needsRepair } from './file-system-check.ts';
import { isRaw, RawDevices } from './raw-devices.ts';
import { initialAllocation, ThinProvisioner, type ThinProvisionerOptions } from './thin-provisioner.ts';
import {
  fullDisk,
  hasContent,
  ignoreMissing,
  outgrowsFileSystem,
  sizeOf,
  unfinishedGrowth,
  wasNeverMounted,
  withMountOptions,
} from './volume-files.ts';
import { type DeletedVolume, VolumeTrash, type VolumeTrashOptions } from './volume-trash.ts';

export interface LocalDiskOptions extends Pick<ThinProvisionerOptions, 'stallsBufferedDevices'> {
  /** The directory of the files. Must contain nothing else. */
  dir: string;
  /** The directory of the file system templates, on the same disk. */
  blanks: string;
  executor: Executor;
  /** How many bytes of a disk with this capacity must stay free. */
  keepFree: (capacity: number) => number;
  /** Default: `keepFree` is the only limit. */
  diskShares?: (capacity: number) => Pick<DiskShares, 'pressure' | 'volumeBytesMax'>;
  /** Removes unused images until `bytes` more fit on the disk. */
  freeImageCache?: (bytes: number) => Promise<unknown>;
  /** If unset, no volume is replicated. */
  mirrors?: Pick<Mirrors, 'copyFile' | 'using' | 'has' | 'replicaKind' | 'remove'>;
  /** The default threshold is that of a node without eviction thresholds. */
  trash?: Partial<Pick<VolumeTrashOptions, 'threshold' | 'onYield'>>;
  clock?: Clock;
  logger?: Logger;
}

/** A smaller file system would only hold its own metadata. */
const bytesMin = 1 << 20;
const blockBytes = 4_096;
const timeoutMs = 10 * 60_000;

/** Rounded down to whole Mi, since `formatBytes` gives other amounts no unit. */
const spaceText = (bytes: number) => formatBytes(bytes - (bytes % 2 ** 20));

/** A raw block volume grows at once, even in use. */
const growRawScript = `
  device=$(losetup --associated "$1" --noheadings --output NAME)
  [ -z "$device" ] || losetup --set-capacity "$device"`;
/**
 * The kernel resizes a mounted file system if the process has CAP_SYS_RESOURCE. Pods can then write to the new part at once, so
 * all of it must be allocated: $2 bytes are free. Exit code 3: not possible now; 4: e2fsck has failed. The volume may be
 * unmounted meanwhile, and its device reused for another file. An offline resize would corrupt the volume if resize2fs were
 * killed with its agent, so it runs in its own session, and the next agent waits for the lock. An unmounted volume is offline
 * only once its device is gone, when no container process has a copy of the mount.
 */
const growScript = `
  device_of() { losetup --associated "$1" --noheadings --output NAME; }
  device=$(device_of "$1")
  tries=50
  while [ -n "$device" ] && ! grep -qF " $device " /proc/self/mountinfo; do
    [ "$tries" -gt 0 ] || { echo "the kernel has not released $device yet" >&2; exit 3; }
    tries=$((tries - 1))
    sleep 0.1
    device=$(device_of "$1")
  done
  if [ -n "$device" ]; then
    before=$(blockdev --getsize64 "$device") && more=$(($(stat --format %s "$1") - before)) || exit 3
    if [ "$more" -gt 0 ]; then
      [ "$more" -le "$2" ] || { echo "the disk has too little free space to allocate the whole increase" >&2; exit 3; }
      fallocate --offset "$before" --length "$more" "$1" || exit 3
    fi
    losetup --set-capacity "$device" && resize2fs "$device" && [ "$(device_of "$1")" = "$device" ] || exit 3
    # Its new tables may have been written as holes.
    [ "$more" -le 0 ] || fallocate --offset "$before" --length "$more" "$1"
  else
    setsid --wait sh -c 'e2fsck -f -p "$1"; [ $? -le 1 ] || exit 4; resize2fs "$1" && debugfs -w -R "rmdir lost+found" "$1"' sh "$1"
  fi`;
/** The script also leaves a mounted file alone. */
const giveScript = '[ -z "$(losetup --associated "$1")" ] && mv "$1" "$2" && sync "$2" "$(dirname "$2")" "$(dirname "$1")"';
/** Leaves a mounted file alone. */
const removeScript = '[ -z "$(losetup --associated "$1")" ] && rm "$1"';

export class LocalDisk {
  readonly copies: DiskCopies;
  readonly snapshots: DiskSnapshots;
  readonly devices: RawDevices;
  readonly space: ThinProvisioner;
  readonly trash: VolumeTrash;
  readonly #logger: Logger;
  readonly #options: LocalDiskOptions;
  readonly #blanks: BlankFileSystems;
  /** Serializes creation and growth, so that each free space check includes the earlier volumes. */
  readonly #serialized = mutex();

  constructor(options: LocalDiskOptions) {
    const { clock = systemClock, logger = silentLogger, keepFree, trash } = options;
    this.#options = options;
    this.#logger = logger;
    const extend = (file: string, bytes: number) => this.#serialized(() => this.#extend(file, bytes));
    const fileOf = (handle: string) => this.#file(handle);
    const checkFreeSpace = (bytes: number) => this.#checkFreeSpace(bytes);
    this.space = new ThinProvisioner({ ...options, free: () => this.#free(), abovePressure: () => this.#abovePressure() });
    this.trash = new VolumeTrash({
      ...options,
      threshold: (capacity) => Math.max(keepFree(capacity), shareDisk(capacity).trash),
      ...trash,
      volumesInUse: () => this.space.list(),
      clock,
      logger,
    });
    this.copies = new DiskCopies({ executor: options.executor, fileOf, extend, checkFreeSpace, logger });
    this.#blanks = new BlankFileSystems({ dir: options.blanks, executor: options.executor });
    this.devices = new RawDevices(options);
    this.snapshots = new DiskSnapshots({ ...options, fileOf, checkFreeSpace, spareBytes: () => this.trash.spareBytes() });
  }

  /** Returns the size. Keeps an existing volume. StorageError 'Volume' when the disk cannot hold it. */
  make(handle: string, bytes: number): Promise<number> {
    const file = this.#file(handle);
    return this.#serialized(async () => {
      const { dir } = this.#options;
      const size = sizeFor(bytes);
      if ((await sizeOf(file)) !== undefined) return size;
      const unfinished = `${file}.new`;
      await rm(unfinished, { force: true });
      try {
        if (isRaw(file)) await this.#reserve(unfinished, size);
        else {
          await this.#checkSize(size);
          await this.#checkFreeSpace(initialAllocation(size));
          await this.#blanks.copyTo(unfinished, size);
          if (!isSparse(size)) await this.#allocate(unfinished, size);
        }
        await sync(unfinished);
        await rename(unfinished, file);
        await sync(dir);
      } catch (error) {
        await rm(unfinished, { force: true });
        throw fullDisk(error);
      }
      return size;
    });
  }

  /** Creates a volume with the current content of another. Returns the size. StorageError 'Volume' when the disk cannot hold it. */
  async clone(original: string, handle: string, bytes: number, signal: AbortSignal): Promise<number> {
    const file = this.#file(handle);
    const made = await sizeOf(file);
    if (made !== undefined) return made;
    const copy = await this.#using(original, async () => {
      await this.#sizeOf(original);
      return this.snapshots.take(original, signal);
    });
    try {
      // The original may be larger than its PersistentVolume states: it is growing, or the cluster was restored.
      const size = Math.max(sizeFor(bytes), (await stat(copy)).size);
      await this.#serialized(() => this.#extend(copy, size));
      await writeFile(unfinishedGrowth(file), '');
      await sync(copy);
      await rename(copy, file);
      await sync(this.#options.dir);
      return size;
    } catch (error) {
      await rm(copy, { force: true });
      throw fullDisk(error);
    }
  }

  /**
   * Creates a volume from the trash entry `trashed`. Returns the size. StorageError 'Volume' when the trash no longer has it, or
   * the disk cannot hold it.
   */
  restore(trashed: string, handle: string, bytes: number): Promise<number> {
    const file = this.#file(handle);
    return this.#serialized(async () => {
      const isThere = (await hasContent(file)) || (await this.trash.take(validHandle(trashed), file));
      if (!isThere) throw new StorageError('Volume', 'its data is no longer in the trash');
      const size = Math.max(sizeFor(bytes), (await stat(file)).size);
      // This also reallocates the space that the trash took from raw and small volumes.
      await this.#extend(file, size);
      if (!isRaw(file) && (await outgrowsFileSystem(file))) await writeFile(unfinishedGrowth(file), '');
      return size;
    });
  }

  /** Returns the size. Works while the volume is mounted, and never shrinks it. StorageError 'Volume' when the disk cannot hold it. */
  grow(handle: string, bytes: number): Promise<number> {
    return this.#using(handle, () => this.#serialized(() => this.#grow(handle, bytes)));
  }

  async #grow(handle: string, bytes: number): Promise<number> {
    const { executor } = this.#options;
    const file = this.#file(handle);
    const before = await this.#sizeOf(handle);
    const size = Math.max(sizeFor(bytes), before);
    if (size > before) {
      try {
        await writeFile(unfinishedGrowth(file), '');
        await this.#extend(file, size);
        // A mounted volume needs the added space at once.
        if (this.space.list().some((used) => used.file === file)) await this.#freeUp(size - before);
      } catch (error) {
        // Rolls back the extension. The file system has not grown yet.
        await executor.check('truncate', ['--size', String(before), file]);
        throw fullDisk(error);
      }
    }
    await this.#growToFile(file);
    return size;
  }

  /** StorageError 'Volume' when it is not on this node. An empty volume instead would look like data loss. */
  mount(handle: string, target: string, options: readonly string[] = []): Promise<void> {
    return this.#using(handle, async () => {
      const file = await this.#ready(handle, options.includes('ro'));
      const { size } = await stat(file);
      await this.#freeUp(initialAllocation(size));
      await this.space.mount(file, size, target, options).catch((error) => {
        throw withMountOptions(fullDisk(error), options);
      });
    });
  }

  /** Makes `target` the device node of a raw block volume. Rejects like `mount`. */
  attach(handle: string, target: string): Promise<void> {
    return this.#using(handle, async () => this.devices.attach(await this.#ready(handle), target));
  }

  /** Moves the volume's file to another directory on this disk, for replication. False while it is in use or missing. */
  async giveFile(handle: string, dir: string): Promise<boolean> {
    const file = this.#file(handle);
    if ((await sizeOf(file)) === undefined) return false;
    await this.space.release();
    await mkdir(dir, { recursive: true, mode: 0o700 });
    return this.#unlessMounted(giveScript, file, join(dir, basename(file)));
  }

  /** Whether the volume is on this disk, at least as a complete copy. */
  async has(handle: string): Promise<boolean> {
    const isMirrored = await this.#options.mirrors?.has(handle);
    if (isMirrored !== undefined) return isMirrored;
    await this.copies.adopt(handle);
    return (await hasContent(this.#file(handle))) || this.copies.isResting(handle);
  }

  /** What the disk proves about this node's file of the volume. */
  async inspect(handle: string): Promise<FileFacts> {
    const file = this.#file(handle);
    const replica = await this.#options.mirrors?.replicaKind(handle);
    if (replica) return { isBlank: false, isCompleteReplica: replica === 'complete' };

    const isPlain = !isRaw(file) && (await hasContent(file)) && !(await this.copies.hasCopy(handle));
    return { isBlank: isPlain && (await wasNeverMounted(file)), isCompleteReplica: false };
  }

  /** Erases this node's file of the volume. False while it is mounted anywhere. */
  remove(handle: string, reason: RemovalReason): Promise<boolean> {
    return this.#dispose(handle, reason, (file) =>
      destroy(file, { reason, logger: this.#logger }, () => this.#unlessMounted(removeScript, file)),
    );
  }

  /** Moves this node's file of the volume to the trash. False while it is mounted anywhere. */
  async moveToTrash(handle: string, deleted: DeletedVolume): Promise<boolean> {
    const reason = { type: 'object-deleted', kind: 'PersistentVolume', name: deleted.volume } as const;
    // During a move the data file has another name.
    await this.copies.adopt(handle);
    if (await this.copies.isResting(handle)) await this.copies.wake(handle);
    return this.#dispose(handle, reason, (file) =>
      this.trash.put(handle, deleted, (target) => this.#unlessMounted(giveScript, file, target)),
    );
  }

  /** `dispose` removes a file with the volume's data, or returns false if it is in use. */
  async #dispose(handle: string, reason: RemovalReason, dispose: (file: string) => Promise<boolean>): Promise<boolean> {
    const file = this.#file(handle);
    const isReleased = await this.#options.mirrors?.remove(handle, async (replica) => {
      if ((await sizeOf(replica)) === undefined || (await dispose(replica))) return;
      throw new StorageError('Volume', `${replica} is attached to a loop device`);
    });
    if (isReleased === false) return false;
    await rm(`${file}.new`, { force: true });
    await this.copies.forget(handle, reason);
    await this.space.forget(file);
    const size = await sizeOf(file);
    // An empty file is the mount point of a replicated volume.
    if (size === 0) return this.#unlessMounted(removeScript, file);
    return size === undefined || dispose(file);
  }

  async #unlessMounted(script: string, file: string, ...args: string[]): Promise<boolean> {
    const { exitCode } = await this.#options.executor.run('flock', [file, 'sh', '-c', script, 'sh', file, ...args], {
      timeoutMs,
    });
    return exitCode === 0;
  }

  /** Frees space for this node's replica of a volume, which will take `bytes` in all. */
  async freeSpaceForReplica(handle: string, bytes: number): Promise<void> {
    await this.#freeUp(Math.max(0, bytes - (await this.allocatedBytes(handle))));
  }

  /** What the volume, or this node's replica of it, takes of the disk. */
  async allocatedBytes(handle: string): Promise<number> {
    const file = await stat(this.#options.mirrors?.copyFile(handle) ?? this.#file(handle)).catch(ignoreMissing);
    return (file?.blocks ?? 0) * 512;
  }

  /** At most this much returns to the disk when others need it: the trash, and what volumes have not written yet. */
  reclaimableBytes(): number {
    return this.space.list().reduce((sum, { spare }) => sum + spare, this.trash.bytes());
  }

  /** The used bytes of each mounted volume. */
  async used(): Promise<Map<string, number>> {
    const used = new Map<string, number>();
    for (const { file, point } of await this.snapshots.mounts()) {
      const found = await statfs(point).catch(ignoreMissing);
      if (found) used.set(basename(file, '.ext4'), (found.blocks - found.bfree) * found.bsize);
    }
    for (const { handle, used: bytes } of this.space.list()) used.set(handle, bytes);
    return used;
  }

  /** Another node may have extended a replicated volume's file, and recorded that only locally. */
  async #isUnfinished(handle: string): Promise<boolean> {
    const file = this.#file(handle);
    if ((await sizeOf(unfinishedGrowth(file))) !== undefined) return true;
    return this.#options.mirrors?.copyFile(handle) !== undefined && !isRaw(file) && (await outgrowsFileSystem(file));
  }

  /** See Mirrors. */
  #using<T>(handle: string, work: () => Promise<T>): Promise<T> {
    return this.#options.mirrors?.using(handle, work) ?? work();
  }

  /** A read-only mount needs no growth, and so can rescue files from a damaged clone. */
  async #ready(handle: string, isReadOnly = false): Promise<string> {
    const file = this.#file(handle);
    await this.copies.adopt(handle);
    await this.#sizeOf(handle);
    if (!isReadOnly && (await this.#isUnfinished(handle))) await this.#growToFile(file);
    return file;
  }

  /** Call inside `#using`, which mounts a replicated volume. StorageError 'Volume' when the volume is not here. */
  async #sizeOf(handle: string): Promise<number> {
    const size = await sizeOf(this.#file(handle));
    const isBareMountPoint = size === 0 && this.#options.mirrors?.copyFile(handle) === undefined;
    if (size === undefined || isBareMountPoint) throw missing(handle);
    return size;
  }

  #file(handle: string): string {
    return join(this.#options.dir, volumeFileName(validHandle(handle)));
  }

  /** Creates or extends the file. */
  async #extend(file: string, bytes: number): Promise<void> {
    if (isRaw(file) || !isSparse(bytes)) return this.#reserve(file, bytes);
    await this.#checkSize(bytes);
    await this.#checkFreeSpace(initialAllocation(bytes - ((await sizeOf(file)) ?? 0)));
    await this.#options.executor.check('truncate', ['--size', String(bytes), file]);
  }

  async #reserve(file: string, bytes: number): Promise<void> {
    const before = await stat(file).catch(ignoreMissing);
    await this.#checkFreeSpace(Math.max(0, bytes - (before?.blocks ?? 0) * 512));
    try {
      await this.#allocate(file, bytes);
    } catch (error) {
      if (!before) await rm(file, { force: true });
      throw fullDisk(error);
    }
  }

  async #allocate(file: string, bytes: number): Promise<void> {
    await this.#options.executor.check('fallocate', ['--length', String(bytes), file], { timeoutMs });
  }

  /** The free bytes above the reserve; negative when the reserve is in use. */
  async #free(): Promise<number> {
    const { bavail, blocks, bsize } = await this.#space();
    return Math.floor(bavail * bsize - this.#options.keepFree(blocks * bsize));
  }

  /** The free bytes above the point at which the node has disk pressure. */
  async #abovePressure(): Promise<number> {
    const { bavail, blocks, bsize } = await this.#space();
    const shares = this.#options.diskShares?.(blocks * bsize);
    return shares ? bavail * bsize - shares.pressure : 0;
  }

  async #freeUp(bytes: number): Promise<void> {
    await this.trash.freeUp(bytes);
    // The volume may fit without that, so a container runtime that is down must not fail it.
    await this.#options.freeImageCache?.(bytes).catch((error) => this.#logger.warn({ error }, 'failed to remove unused images'));
  }

  /** Creates the directory first: a node that never had a volume has none. */
  async #space() {
    const { dir } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    return statfs(dir);
  }

  async #checkFreeSpace(bytes: number): Promise<void> {
    await this.#freeUp(bytes);
    const free = Math.max(0, await this.#free());
    if (bytes <= free) return;
    throw new StorageError('Volume', `the disk has only ${spaceText(free)} free, but ${formatBytes(bytes)} are needed`);
  }

  /** A volume may exceed the free space, but not the disk's capacity. */
  async #checkSize(bytes: number): Promise<void> {
    const { blocks, bsize } = await this.#space();
    const { diskShares, keepFree } = this.#options;
    const capacity = blocks * bsize;
    const most = Math.floor(diskShares?.(capacity).volumeBytesMax ?? capacity - keepFree(capacity));
    if (bytes <= most) return;
    throw new StorageError(
      'Volume',
      `the disk is too small for ${formatBytes(bytes)}: its capacity for volumes is ${spaceText(most)}`,
    );
  }

  /** Grows the file system to the size of its file. StorageError 'Volume' when that is not possible while it is in use. */
  async #growToFile(file: string): Promise<void> {
    await this.space.release();
    const args = [file, 'sh', '-c', isRaw(file) ? growRawScript : growScript, 'sh', file, String(await this.#free())];
    const { exitCode, stdout, stderr } = await this.#options.executor.run('flock', args, { timeoutMs });
    if (exitCode === 3)
      throw new StorageError('Volume', `the volume will be expanded when no pod uses it: ${stderr.trim().split('\n').at(-1)}`);
    if (exitCode === 4) {
      this.#logger.error({ file, output: `${stdout}${stderr}`.trim() }, "a volume's file system needs manual repair");
      throw needsRepair(file);
    }
    if (exitCode !== 0) throw new HostError('CommandFailed', `failed to expand ${file}: ${stdout}${stderr}`, { stderr });
    await rm(unfinishedGrowth(file), { force: true });
  }
}

function validHandle(handle: string): string {
  if (/^[a-z0-9][a-z0-9.-]*$/i.test(handle)) return handle;
  throw new StorageError('Volume', `volumeHandle "${handle}" may contain only letters, digits, dots and hyphens`);
}

const missing = (handle: string) => new StorageError('Volume', `volume ${handle} not found on this node's disk`);
const sizeFor = (bytes: number) => Math.max(bytesMin, Math.ceil(bytes / blockBytes) * blockBytes);

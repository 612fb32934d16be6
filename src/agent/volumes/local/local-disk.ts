/**
 * Stores volumes on this machine's disk. Each is a file, with an ext4 file system that is mounted through a loop device, or without one as a
 * raw device. So its size is enforced. A file system takes room as it is written (volume-room.ts), a raw device has all of it from the
 * beginning. The kernel frees the loop device with the last mount.
 * Each command holds a lock on the file, so that a command that outlives its agent and one of the next agent never run at the same time.
 */
import { mkdir, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { type Logger, silentLogger } from '../../../lib/logger.ts';
import { destroy, type RemovalReason } from '../../../lib/removal.ts';
import { formatBytes } from '../../../machinery/quantity.ts';
import { volumeFileName } from '../../../machinery/volumes/local.ts';
import { AgentError } from '../../errors.ts';
import type { Executor } from '../../host/types.ts';
import type { Mirrors } from '../../mirror/mirrors.ts';
import { BlankFileSystems } from './blank-file-systems.ts';
import { DiskCopies } from './disk-copies.ts';
import { DiskSnapshots } from './disk-snapshots.ts';
import { needsRepair } from './file-system-check.ts';
import { isRaw, RawDevices } from './raw-devices.ts';
import { fullDisk, ignoreMissing, outgrowsFileSystem, sizeOf, sync, unfinishedGrowth } from './volume-files.ts';
import { isSparse, roomToBegin, VolumeRoom } from './volume-room.ts';
import { type DeletedVolume, VolumeTrash, type VolumeTrashOptions } from './volume-trash.ts';

export interface LocalDiskOptions {
  /** The folder of the files. Nothing else may be in it. */
  folder: string;
  /** The folder of the empty file systems that new volumes are copied from, on the same disk. */
  blanks: string;
  executor: Executor;
  /** How many bytes of a disk with this capacity must stay free. */
  keepFree: (capacity: number) => number;
  /** Left out: no volume is mirrored. */
  mirrors?: Pick<Mirrors, 'copyFile' | 'using' | 'has' | 'remove'>;
  /** The default threshold is `keepFree`. */
  trash?: Partial<Pick<VolumeTrashOptions, 'threshold' | 'onYield'>>;
  clock?: Clock;
  logger?: Logger;
}

/** A smaller file system would only hold its own metadata. */
const bytesMin = 1 << 20;
const blockBytes = 4_096;
const timeoutMs = 10 * 60_000;
/** A raw device grows at once, also in use. */
const growRawScript = `
  device=$(losetup --associated "$1" --noheadings --output NAME)
  [ -z "$device" ] || losetup --set-capacity "$device"`;
/**
 * The kernel resizes a mounted file system, if the process has CAP_SYS_RESOURCE. Then pods can write to the new part at once, so the disk must
 * hold all of it: $2 bytes are free. Exit code 3: not possible now; 4: e2fsck has failed. The volume may be unmounted meanwhile, and its
 * device reused for another file. One at rest would be damaged if resize2fs were killed with its agent: it has a session of its own, and the next
 * agent waits for the lock. After it was unmounted, its device stays until no process of a container has a copy of the mount any more. Only then
 * is it at rest.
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
/** The script also keeps a file that is mounted. */
const giveScript = '[ -z "$(losetup --associated "$1")" ] && mv "$1" "$2" && sync "$2" "$(dirname "$2")" "$(dirname "$1")"';
/** Keeps a mounted file. */
const removeScript = '[ -z "$(losetup --associated "$1")" ] && rm "$1"';

export class LocalDisk {
  readonly copies: DiskCopies;
  readonly snapshots: DiskSnapshots;
  readonly devices: RawDevices;
  readonly room: VolumeRoom;
  readonly trash: VolumeTrash;
  readonly #logger: Logger;
  readonly #options: LocalDiskOptions;
  readonly #blanks: BlankFileSystems;
  /** Volumes are created and grown one after another, so that each check of free space includes the volumes before. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: LocalDiskOptions) {
    const { clock = systemClock, logger = silentLogger, keepFree, trash } = options;
    this.#options = options;
    this.#logger = logger;
    const extend = (file: string, bytes: number) => this.#inTurn(() => this.#extend(file, bytes));
    const fileOf = (handle: string) => this.#file(handle);
    const checkRoom = (bytes: number) => this.#checkRoom(bytes);
    this.room = new VolumeRoom({ ...options, free: () => this.#free() });
    this.trash = new VolumeTrash({
      ...options,
      threshold: keepFree,
      ...trash,
      volumesInUse: () => this.room.list(),
      clock,
      logger,
    });
    this.copies = new DiskCopies({ executor: options.executor, fileOf, extend, checkRoom, logger });
    this.#blanks = new BlankFileSystems({ folder: options.blanks, executor: options.executor });
    this.devices = new RawDevices(options);
    this.snapshots = new DiskSnapshots({ ...options, fileOf, checkRoom });
  }

  /** Returns the size. Keeps an existing volume. AgentError 'Volume' when the disk cannot hold it. */
  make(handle: string, bytes: number): Promise<number> {
    const file = this.#file(handle);
    return this.#inTurn(async () => {
      const { folder } = this.#options;
      const size = sizeFor(bytes);
      if ((await sizeOf(file)) !== undefined) return size;
      const unfinished = `${file}.new`;
      await rm(unfinished, { force: true });
      try {
        if (isRaw(file)) await this.#reserve(unfinished, size);
        else {
          await this.#checkSize(size);
          await this.#checkRoom(roomToBegin(size));
          await this.#blanks.copyTo(unfinished, size);
          if (!isSparse(size)) await this.#allocate(unfinished, size);
        }
        await sync(unfinished);
        await rename(unfinished, file);
        await sync(folder);
      } catch (error) {
        await rm(unfinished, { force: true });
        throw fullDisk(error);
      }
      return size;
    });
  }

  /** Makes a volume with the content that another one has now. Returns the size. AgentError 'Volume' when the disk cannot hold it. */
  async clone(original: string, handle: string, bytes: number, signal: AbortSignal): Promise<number> {
    const file = this.#file(handle);
    const made = await sizeOf(file);
    if (made !== undefined) return made;
    const copy = await this.#using(original, async () => {
      if ((await sizeOf(this.#file(original))) === undefined) throw missing(original);
      return this.snapshots.take(original, signal);
    });
    try {
      // The original may be larger than its PersistentVolume says: it is growing, or a snapshot of the cluster was restored.
      const size = Math.max(sizeFor(bytes), (await stat(copy)).size);
      await this.#inTurn(() => this.#extend(copy, size));
      await writeFile(unfinishedGrowth(file), '');
      await sync(copy);
      await rename(copy, file);
      await sync(this.#options.folder);
      return size;
    } catch (error) {
      await rm(copy, { force: true });
      throw fullDisk(error);
    }
  }

  /**
   * Makes a volume from the file that the trash keeps as `trashed`. Returns the size. AgentError 'Volume' when the trash no longer has it, or the
   * disk cannot hold it.
   */
  restore(trashed: string, handle: string, bytes: number): Promise<number> {
    const file = this.#file(handle);
    return this.#inTurn(async () => {
      const isThere = (await sizeOf(file)) !== undefined || (await this.trash.take(validHandle(trashed), file));
      if (!isThere) throw new AgentError('Volume', 'its data is no longer in the trash');
      const size = Math.max(sizeFor(bytes), (await stat(file)).size);
      // This also gives raw and small volumes the space back that the trash took from them.
      await this.#extend(file, size);
      if (!isRaw(file) && (await outgrowsFileSystem(file))) await writeFile(unfinishedGrowth(file), '');
      return size;
    });
  }

  /** Returns the size. Works while the volume is mounted, and never shrinks it. AgentError 'Volume' when the disk cannot hold it. */
  grow(handle: string, bytes: number): Promise<number> {
    return this.#using(handle, () => this.#inTurn(() => this.#grow(handle, bytes)));
  }

  async #grow(handle: string, bytes: number): Promise<number> {
    const { executor } = this.#options;
    const file = this.#file(handle);
    const before = await sizeOf(file);
    if (before === undefined) throw missing(handle);
    const size = Math.max(sizeFor(bytes), before);
    if (size > before) {
      try {
        await writeFile(unfinishedGrowth(file), '');
        await this.#extend(file, size);
        // A mounted volume needs the added space at once.
        if (this.room.list().some((used) => used.file === file)) await this.trash.makeRoom(size - before);
      } catch (error) {
        // Gives back what it has got. The file system is not larger yet.
        await executor.check('truncate', ['--size', String(before), file]);
        throw fullDisk(error);
      }
    }
    await this.#growToFile(file);
    return size;
  }

  /** AgentError 'Volume' when it is not on this machine. An empty volume instead would look like lost data. */
  mount(handle: string, target: string, options: readonly string[] = []): Promise<void> {
    return this.#using(handle, async () => {
      const file = await this.#ready(handle, options.includes('ro'));
      const { size } = await stat(file);
      await this.trash.makeRoom(roomToBegin(size));
      await this.room.mount(file, size, target, options).catch((error) => {
        throw fullDisk(error);
      });
    });
  }

  /** Makes `target` the node of a raw device. Rejects like `mount`. */
  attach(handle: string, target: string): Promise<void> {
    return this.#using(handle, async () => this.devices.attach(await this.#ready(handle), target));
  }

  /** Moves the volume's file to another folder of this disk, from which it is mirrored. False while it is in use or not there. */
  async giveFile(handle: string, folder: string): Promise<boolean> {
    const file = this.#file(handle);
    if ((await sizeOf(file)) === undefined) return false;
    await this.room.release();
    await mkdir(folder, { recursive: true, mode: 0o700 });
    return this.#unlessMounted(giveScript, file, join(folder, basename(file)));
  }

  /** Whether the volume is on this disk, at least as a complete copy. */
  async has(handle: string): Promise<boolean> {
    const isMirrored = await this.#options.mirrors?.has(handle);
    if (isMirrored !== undefined) return isMirrored;
    await this.copies.adopt(handle);
    return (await sizeOf(this.#file(handle))) !== undefined || this.copies.isResting(handle);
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
    // In the middle of a move the data has another name.
    await this.copies.adopt(handle);
    if (await this.copies.isResting(handle)) await this.copies.wake(handle);
    return this.#dispose(handle, reason, (file) =>
      this.trash.put(handle, deleted, async (target) => {
        const move = () => this.#unlessMounted(giveScript, file, target);
        if ((await sizeOf(target)) === undefined) return move();
        return destroy(target, { reason: { type: 'superseded', by: file }, logger: this.#logger }, move);
      }),
    );
  }

  /** `dispose` takes a file with the volume's data away, or says that it is in use. */
  async #dispose(handle: string, reason: RemovalReason, dispose: (file: string) => Promise<boolean>): Promise<boolean> {
    const file = this.#file(handle);
    const isReleased = await this.#options.mirrors?.remove(handle, async (replica) => {
      if ((await sizeOf(replica)) === undefined || (await dispose(replica))) return;
      throw new AgentError('Volume', `${replica} is attached to a loop device`);
    });
    if (isReleased === false) return false;
    await rm(`${file}.new`, { force: true });
    await this.copies.forget(handle, reason);
    await this.room.forget(file);
    const size = await sizeOf(file);
    // An empty file is the mount point of a mirrored volume.
    if (size === 0) return this.#unlessMounted(removeScript, file);
    return size === undefined || dispose(file);
  }

  async #unlessMounted(script: string, file: string, ...args: string[]): Promise<boolean> {
    const { exitCode } = await this.#options.executor.run('flock', [file, 'sh', '-c', script, 'sh', file, ...args], {
      timeoutMs,
    });
    return exitCode === 0;
  }

  /** Lets the trash yield to this node's replica of a mirrored volume, which will take `bytes` in all. */
  async makeRoomForReplica(handle: string, bytes: number): Promise<void> {
    const replica = await stat(this.#options.mirrors?.copyFile(handle) ?? this.#file(handle)).catch(ignoreMissing);
    await this.trash.makeRoom(Math.max(0, bytes - (replica?.blocks ?? 0) * 512));
  }

  /** How many bytes each volume holds that is mounted. */
  async used(): Promise<Map<string, number>> {
    const used = new Map<string, number>();
    for (const { file, point } of await this.snapshots.mounts()) {
      const found = await statfs(point).catch(ignoreMissing);
      if (found) used.set(basename(file, '.ext4'), (found.blocks - found.bfree) * found.bsize);
    }
    for (const { handle, used: bytes } of this.room.list()) used.set(handle, bytes);
    return used;
  }

  /** Another machine may have enlarged the file of a mirrored volume, and noted it there. */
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
    if ((await sizeOf(file)) === undefined) throw missing(handle);
    if (!isReadOnly && (await this.#isUnfinished(handle))) await this.#growToFile(file);
    return file;
  }

  #file(handle: string): string {
    return join(this.#options.folder, volumeFileName(validHandle(handle)));
  }

  /** Makes the file, or makes it larger. */
  async #extend(file: string, bytes: number): Promise<void> {
    if (isRaw(file) || !isSparse(bytes)) return this.#reserve(file, bytes);
    await this.#checkSize(bytes);
    await this.#checkRoom(roomToBegin(bytes - ((await sizeOf(file)) ?? 0)));
    await this.#options.executor.check('truncate', ['--size', String(bytes), file]);
  }

  async #reserve(file: string, bytes: number): Promise<void> {
    const before = await stat(file).catch(ignoreMissing);
    await this.#checkRoom(Math.max(0, bytes - (before?.blocks ?? 0) * 512));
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

  /** The room above what must stay free; negative when others have taken of that. */
  async #free(): Promise<number> {
    const { bavail, blocks, bsize } = await this.#space();
    return Math.floor(bavail * bsize - this.#options.keepFree(blocks * bsize));
  }

  /** Makes the folder for it: a machine that never had a volume has none. */
  async #space() {
    const { folder } = this.#options;
    await mkdir(folder, { recursive: true, mode: 0o700 });
    return statfs(folder);
  }

  async #checkRoom(bytes: number): Promise<void> {
    await this.trash.makeRoom(bytes);
    const free = Math.max(0, await this.#free());
    if (bytes <= free) return;
    throw new AgentError('Volume', `the disk has only ${formatBytes(free)} free, but ${formatBytes(bytes)} are needed`);
  }

  /** A volume may be larger than what is free now, but not larger than the disk. */
  async #checkSize(bytes: number): Promise<void> {
    const { blocks, bsize } = await this.#space();
    const most = Math.floor(blocks * bsize - this.#options.keepFree(blocks * bsize));
    if (bytes <= most) return;
    throw new AgentError(
      'Volume',
      `the disk is too small for ${formatBytes(bytes)}: its capacity for volumes is ${formatBytes(most)}`,
    );
  }

  /** Grows the file system to the size of its file. AgentError 'Volume' when that is not possible while it is in use. */
  async #growToFile(file: string): Promise<void> {
    await this.room.release();
    const args = [file, 'sh', '-c', isRaw(file) ? growRawScript : growScript, 'sh', file, String(await this.#free())];
    const { exitCode, stdout, stderr } = await this.#options.executor.run('flock', args, { timeoutMs });
    if (exitCode === 3)
      throw new AgentError('Volume', `the volume will be expanded when no pod uses it: ${stderr.trim().split('\n').at(-1)}`);
    if (exitCode === 4) {
      this.#logger.error({ file, output: `${stdout}${stderr}`.trim() }, "a volume's file system needs manual repair");
      throw needsRepair(file);
    }
    if (exitCode !== 0) throw new AgentError('CommandFailed', `failed to expand ${file}: ${stdout}${stderr}`, { stderr });
    await rm(unfinishedGrowth(file), { force: true });
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const next = this.#last.then(work);
    this.#last = next.catch(() => undefined);
    return next;
  }
}

function validHandle(handle: string): string {
  if (/^[a-z0-9][a-z0-9.-]*$/i.test(handle)) return handle;
  throw new AgentError('Volume', `volumeHandle "${handle}" may contain only letters, digits, dots and hyphens`);
}

const missing = (handle: string) => new AgentError('Volume', `volume ${handle} not found on this node's disk`);
const sizeFor = (bytes: number) => Math.max(bytesMin, Math.ceil(bytes / blockBytes) * blockBytes);

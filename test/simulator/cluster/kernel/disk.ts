/**
 * A disk with a file system like ext4: changes of directories are journaled in order, and any fsync commits all of them. A file's
 * content is durable after its own fsync, or after the kernel's writeback. A power loss keeps a random part of the rest.
 */
import type { Random } from '../../../../src/lib/random.ts';
import { systemError } from './socket.ts';
import type { World } from './world.ts';

const pageBytes = 4096;
const zeroPage = Buffer.alloc(pageBytes);
/** Linux' `dirty_expire_centisecs`, and ext4's commit interval. */
const writebackMs = 30_000;
const commitMs = 5_000;

/** Pages are never changed in place, so copies share them. A missing page reads as zeros. */
export class SimFile {
  pages = new Map<number, Buffer>();
  size = 0;
  mtimeMs = 0;
  /** The durable content of the pages that were written since the last sync. */
  unsynced: { pages: Map<number, Buffer | undefined>; size: number; sinceMs: number } | undefined;

  read(target: Uint8Array, position: number): number {
    const length = Math.max(0, Math.min(target.length, this.size - position));
    for (let done = 0; done < length;) {
      const offset = (position + done) % pageBytes;
      const page = this.pages.get(Math.floor((position + done) / pageBytes)) ?? zeroPage;
      done += page.copy(target, done, offset, Math.min(pageBytes, offset + length - done));
    }
    return length;
  }
}

export type SimDirectory = Map<string, SimFile | SimDirectory>;

/** Storage on this disk that is modelled outside its file system, such as the blocks of volumes. */
export interface Device<Image = unknown> {
  losePower(random: Random): void;
  takeImage(): Image;
  /** Undefined: the disk was replaced by an empty one. */
  putBack(image: Image | undefined): void;
}

export interface DiskImage {
  root: SimDirectory;
  devices: Map<Device, unknown>;
}

export class SimDisk {
  readonly totalBytes = 2 ** 34;
  readonly devices = new Set<Device>();
  root: SimDirectory = new Map();
  /** The mean duration of a sync. */
  syncMs = 0.5;
  hungUntilMs = 0;
  /** What another program has left free. Undefined: there is plenty. */
  freeBytes: number | undefined;
  readonly #world: World;
  readonly #random: Random;
  readonly #dirty = new Set<SimFile>();
  readonly #inodes = new Map<SimFile | SimDirectory, number>();
  #journal: { atMs: number; undo(): void }[] = [];

  constructor(world: World, name: string) {
    this.#world = world;
    this.#random = world.random(`${name} disk`);
  }

  /** How long an operation takes that starts now. */
  latencyMs(isSync: boolean): number {
    if (!isSync) return 0;
    return Math.max(0, this.hungUntilMs - this.#world.nowMs) + this.syncMs * (0.5 + this.#random.float());
  }

  inodeOf(entry: SimFile | SimDirectory): number {
    if (!this.#inodes.has(entry)) this.#inodes.set(entry, this.#inodes.size + 1);
    return this.#inodes.get(entry)!;
  }

  /** Throws ENOSPC. Negative for space that is freed. */
  allocate(bytes: number): void {
    if (this.freeBytes === undefined) return;
    if (bytes > this.freeBytes) throw systemError('ENOSPC', 'no space left on device');
    this.freeBytes -= bytes;
  }

  /** Adds, replaces or removes entries of directories, atomically. */
  link(...changes: [SimDirectory, string, SimFile | SimDirectory | undefined][]): void {
    const apply = (entries: typeof changes) => {
      for (const [directory, name, node] of entries) node ? directory.set(name, node) : directory.delete(name);
    };
    const before: typeof changes = changes.map(([directory, name]) => [directory, name, directory.get(name)]);
    apply(changes);
    this.#journal.push({ atMs: this.#world.nowMs, undo: () => apply(before) });
  }

  write(file: SimFile, bytes: Uint8Array, position: number): void {
    this.resize(file, Math.max(file.size, position + bytes.length));
    this.#world.usage.diskBytes += bytes.length;
    for (let done = 0; done < bytes.length;) {
      const [number, offset] = [Math.floor((position + done) / pageBytes), (position + done) % pageBytes];
      const piece = bytes.subarray(done, done + pageBytes - offset);
      const old = file.pages.get(number);
      done += piece.length;
      if (!old && zeroPage.compare(piece, 0, piece.length, 0, piece.length) === 0) continue;
      const page = Buffer.from(old ?? zeroPage);
      page.set(piece, offset);
      this.#setPage(file, number, page);
    }
  }

  resize(file: SimFile, size: number): void {
    this.allocate(size - file.size);
    const nowMs = this.#world.nowMs;
    if (!file.unsynced || nowMs - file.unsynced.sinceMs > writebackMs) {
      file.unsynced = { pages: new Map(), size: file.size, sinceMs: nowMs };
      this.#dirty.add(file);
    }
    if (size < file.size) {
      for (const [number, page] of file.pages) {
        const kept = size - number * pageBytes;
        if (kept < pageBytes) this.#setPage(file, number, kept > 0 ? Buffer.from(page).fill(0, kept) : undefined);
      }
    }
    file.size = size;
    file.mtimeMs = nowMs;
  }

  #setPage(file: SimFile, number: number, page: Buffer | undefined): void {
    const { pages } = file.unsynced!;
    if (!pages.has(number)) pages.set(number, file.pages.get(number));
    if (page) file.pages.set(number, page);
    else file.pages.delete(number);
  }

  sync(node: SimFile | SimDirectory): void {
    this.#world.usage.fsyncs++;
    this.#journal = [];
    if (node instanceof Map) return;
    node.unsynced = undefined;
    this.#dirty.delete(node);
  }

  syncAll(): void {
    for (const node of [this.root, ...this.#dirty]) this.sync(node);
  }

  losePower(): void {
    const nowMs = this.#world.nowMs;
    const open = this.#journal.filter(({ atMs }) => nowMs - atMs < commitMs);
    for (const { undo } of open.slice(this.#random.int(open.length + 1)).reverse()) undo();
    this.#journal = [];
    for (const file of this.#dirty) {
      const { pages, size, sinceMs } = file.unsynced!;
      if (nowMs - sinceMs < writebackMs) {
        this.#world.count('disk: unsynced writes at a power loss');
        for (const [number, page] of pages) if (this.#random.int(3) > 0) this.#setPage(file, number, page);
        if (this.#random.int(2) === 0) file.size = size;
      }
      this.sync(file);
    }
    this.hungUntilMs = 0;
    for (const device of this.devices) device.losePower(this.#random);
  }

  takeImage(): DiskImage {
    return { root: copyOf(this.root), devices: new Map([...this.devices].map((device) => [device, device.takeImage()])) };
  }

  /** The host must be off. Without an image, the disk is replaced by an empty one. */
  putBack(image: DiskImage | undefined): void {
    this.root = image ? copyOf(image.root) : new Map();
    for (const device of this.devices) device.putBack(image?.devices.get(device));
  }
}

function copyOf(directory: SimDirectory): SimDirectory {
  const copyFile = ({ pages, size, mtimeMs }: SimFile) => Object.assign(new SimFile(), { pages: new Map(pages), size, mtimeMs });
  return new Map([...directory].map(([name, node]) => [name, node instanceof Map ? copyOf(node) : copyFile(node)]));
}

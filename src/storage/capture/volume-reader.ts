/** The steps of one attempt to capture one volume. capture.ts puts them in order. */
import { createHmac } from 'node:crypto';
import { rmSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises';
import { chunkBytes, type Extent, type VolumeSink } from '../../backup/volumes/extents.ts';
import { cowFileSystemOf, directRunner, reflink } from '../../host/linux/file-systems/copy-on-write.ts';
import { errorMessage } from '../../lib/errors.ts';
import { isZero } from '../../lib/files/file-bytes.ts';
import { rawSuffix } from '../../machinery/volumes/local.ts';
import { attributeOf, changedSectors, devicesOf, isMounted } from './devices.ts';
import { CaptureError } from './errors.ts';
import { Ext4Image } from './ext4.ts';
import type { MountedVolume } from './freezer.ts';
import { ImageFile } from './image-file.ts';
import type { PageSet, Range } from './page-set.ts';
import { Spool, type SpoolSpace, scratchFileIn } from './spool.ts';
import { WriteTracker } from './write-tracker.ts';

export interface VolumeSource {
  /** The backing file of its loop device. */
  file: string;
  /** The file with its data: the same, or the local replica. */
  content: string;
}

export interface VolumeReaderOptions extends VolumeSource {
  sink: VolumeSink;
  /** The fingerprint of each chunk that the sink has, by its index. It outlives the attempt. */
  sent: Map<number, string>;
  spool: SpoolSpace;
  onProgress: (doneBytes: number, totalBytes: number) => void;
}

const fingerprintBytes = 18;
/** Longer than a tick of the clock that file times come from. */
const fileTimeTickMs = 20;
/** The timers of the tracker and the freezer run between batches. */
const rangesPerTurn = 64;

export const fingerprintOf = (data: Uint8Array, key: string): string =>
  createHmac('sha256', key).update(data).digest().toString('base64', 0, fingerprintBytes);

export const restless = () => new CaptureError('Tracking', 'pods write to it continuously: stop them, or pause their writes');

export class VolumeReader implements AsyncDisposable {
  /** Undefined if there is no file system to freeze. */
  readonly mounted: MountedVolume | undefined;
  /** Why the writes to its device are not tracked. */
  untracked: string | undefined;
  readonly #options: VolumeReaderOptions;
  readonly #resources = new AsyncDisposableStack();
  readonly #devices: string[];
  readonly #identity: string;
  readonly #image: ImageFile;
  readonly #spool: Spool;
  readonly #buffer = Buffer.allocUnsafe(chunkBytes);
  #tracker: WriteTracker | undefined;
  #fileSystem: Ext4Image | undefined;
  #clone: ImageFile | undefined;
  /** Without tracking: the stamp from before the last read. */
  #stamp = '';

  constructor(options: VolumeReaderOptions) {
    const { file, content, spool } = options;
    this.#options = options;
    this.#identity = this.#currentIdentity();
    this.#devices = devicesOf(file);
    this.#image = this.#resources.use(new ImageFile(content));
    this.#spool = this.#resources.use(new Spool(spool));

    const device = file.endsWith(rawSuffix) ? undefined : this.#devices.find(isMounted);
    this.mounted = device === undefined ? undefined : { file, device };
  }

  get bytes(): number {
    return this.#image.bytes;
  }

  get spooledBytes(): number {
    return this.#spool.bytes;
  }

  /** Whether pods can write to it while the others are frozen. */
  get isUnstoppable(): boolean {
    return this.#devices.length > 0 && !this.mounted;
  }

  /** `refusal`: a reason to do without tracking. */
  async startTracking(refusal: string | undefined): Promise<void> {
    const [device, ...others] = this.#devices;
    if (device === undefined) return;
    this.untracked = others.length > 0 ? 'it has several loop devices' : refusal;
    if (this.untracked) return;

    try {
      this.#tracker = this.#resources.use(await WriteTracker.start(device));
    } catch (error) {
      this.untracked = errorMessage(error);
    }
  }

  /** During the first freeze. */
  async begin(): Promise<void> {
    if (this.#tracker) this.#tracker.reset();
    else await this.#takeStamp();
    this.#fileSystem = this.#fileSystemOf(this.#image);
  }

  /** While pods write. */
  sendChunks(): Promise<void> {
    return this.#send(this.#image, this.#fileSystem);
  }

  /** Copies the tracked writes since the last call to the spool. Returns their size. */
  async spoolWrites(): Promise<number> {
    const written = this.#tracker?.take();
    if (!written) return 0;
    for (const range of this.#fileSystem?.journal ?? []) written.delete(range);

    let count = 0;
    for (const [offset, end] of written.ranges()) {
      this.#spool.write({ offset, data: this.#image.read(offset, this.#buffer.subarray(0, end - offset)) });
      if (++count % rangesPerTurn === 0) await nextTurn();
    }
    return written.bytes;
  }

  /** During the second freeze. Without tracking it takes a reflink, or else compares all used data with what was sent. */
  async findUntrackedWrites(): Promise<void> {
    if (this.#tracker || (!this.mounted && this.#stamp === this.#currentStamp())) return;
    await this.#takeStamp();
    this.#clone = await this.#reflink();
    if (this.#clone) return;

    for await (const chunk of this.#changedChunks(this.#image, this.#fileSystemOf(this.#image))) this.#spool.write(chunk);
  }

  /**
   * At the end of the second freeze. CaptureError if a write may have been missed. `isOnlyUnstoppable`: no other volume could
   * change meanwhile, so an atomic reflink defines the moment.
   */
  verify(isOnlyUnstoppable: boolean): void {
    const isSameFileSystem = this.#fileSystemOf(this.#image)?.generation === this.#fileSystem?.generation;
    if (!isSameFileSystem || this.#currentIdentity() !== this.#identity)
      throw new CaptureError('Disturbed', 'it was mounted, unmounted or resized meanwhile');

    if (this.#tracker) this.#tracker.verify();
    else if (this.#stamp !== this.#currentStamp() && !(this.#clone && isOnlyUnstoppable)) throw restless();
  }

  /** After the thaw. CaptureError if the kernel may have dropped a write. */
  verifyTracing(): void {
    this.#tracker?.verifyTracing();
  }

  /** After the thaw. */
  async sendRest(): Promise<void> {
    if (this.#clone) await this.#send(this.#clone, this.#fileSystemOf(this.#clone));
    for (const extent of this.#spool.extents(this.bytes)) await this.#options.sink.patch(extent);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }

  async #send(image: ImageFile, fileSystem: Ext4Image | undefined): Promise<void> {
    const { sink, sent } = this.#options;
    for await (const chunk of this.#changedChunks(image, fileSystem)) {
      await sink.chunk(chunk, chunk.fingerprint);
      sent.set(chunk.offset / chunkBytes, chunk.fingerprint);
    }
  }

  /** The chunks that differ from the sink's, with zeros for their unused pages. Each is valid until the next. */
  async *#changedChunks(image: ImageFile, fileSystem: Ext4Image | undefined): AsyncGenerator<Extent & { fingerprint: string }> {
    const { sink, sent, onProgress } = this.#options;
    const used = await image.dataPages();
    fileSystem?.deleteUnused(used);

    let doneBytes = 0;
    for (const index of chunksToCompare(used, sent)) {
      await nextTurn();
      const offset = index * chunkBytes;
      const data = this.#buffer.subarray(0, Math.min(chunkBytes, image.bytes - offset)).fill(0);
      for (const range of used.rangesIn(index)) doneBytes += this.#readInto(data, offset, image, range);
      onProgress(doneBytes, used.bytes);
      if (!sent.has(index) && isZero(data)) continue;

      const fingerprint = fingerprintOf(data, sink.fingerprintKey);
      if (sent.get(index) !== fingerprint) yield { offset, data, fingerprint };
    }
  }

  #readInto(chunk: Buffer, chunkOffset: number, image: ImageFile, [start, end]: Range): number {
    this.#tracker?.forget([start, end]);
    return image.read(start, chunk.subarray(start - chunkOffset, end - chunkOffset)).length;
  }

  /** The content of a raw block volume is its user's business, even if it looks like ext4. */
  #fileSystemOf(image: ImageFile): Ext4Image | undefined {
    if (this.#options.file.endsWith(rawSuffix)) return undefined;
    return new Ext4Image((offset, length) => image.read(offset, Buffer.allocUnsafe(length)), image.bytes);
  }

  async #reflink(): Promise<ImageFile | undefined> {
    const { file, content } = this.#options;
    if (!(await cowFileSystemOf(content))) return undefined;

    const path = scratchFileIn(dirname(file));
    try {
      return (await reflink(directRunner, content, path)) ? this.#resources.use(new ImageFile(path)) : undefined;
    } finally {
      rmSync(path, { force: true });
    }
  }

  #currentIdentity(): string {
    const { file, content } = this.#options;
    const { ino, size } = statSync(content);
    return [ino, size, ...devicesOf(file).map((device) => `${device}@${attributeOf(device, 'diskseq')}`)].join();
  }

  /** Changes with every write. */
  #currentStamp(): string {
    return [statSync(this.#options.content, { bigint: true }).mtimeNs, ...this.#devices.map(changedSectors)].join();
  }

  async #takeStamp(): Promise<void> {
    this.#stamp = this.#currentStamp();
    await delay(fileTimeTickMs);
  }
}

/** A chunk that was sent may have become a hole, which must read as zeros. */
function* chunksToCompare(used: PageSet, sent: ReadonlyMap<number, string>): Generator<number> {
  for (const index of sent.keys()) if (used.rangesIn(index).next().done) yield index;
  yield* used.chunks();
}

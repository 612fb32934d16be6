/** A backup target in memory. Each process has its own view of the disk, through which it meets its faults. */
import { oneChunk } from '../../../src/backup/chunks.ts';
import { type BackupTarget, type Stored, TargetError } from '../../../src/backup/target.ts';
import { readAll } from '../../../src/backup/volumes/blobs.ts';

/** Space is counted in blocks, so that the random bytes of encryption do not change a run. */
const blockBytes = 16 << 10;
const blocksOf = ({ length }: Buffer) => Math.floor(length / blockBytes) + 1;

export class Disk {
  /** In the order of their creation. A buffer is replaced, never changed. */
  readonly files = new Map<string, Buffer>();
  /** Files with a bad sector. */
  readonly unreadable = new WeakSet<Buffer>();
  blocksMax = Number.POSITIVE_INFINITY;

  get blocks(): number {
    return this.files.values().reduce((sum, file) => sum + blocksOf(file), 0);
  }
}

/** Runs before each call, and again after a change, whose response may be lost. It may wait or throw. */
export type Interceptor = (call: 'list' | 'read' | 'write' | 'remove' | 'answer', path: string) => unknown;

export class MemoryTarget implements BackupTarget {
  readonly #disk: Disk;
  readonly #intercept: Interceptor;

  constructor(disk: Disk, intercept: Interceptor = () => undefined) {
    this.#disk = disk;
    this.#intercept = intercept;
  }

  async checkWritable(): Promise<void> {
    await this.#intercept('list', '');
  }

  async list(dir: string): Promise<Stored[]> {
    return (await this.#below(dir)).filter(({ name }) => !name.includes('/')).sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async dirs(dir: string): Promise<string[]> {
    const nested = (await this.#below(dir)).filter(({ name }) => name.includes('/'));
    return [...new Set(nested.map(({ name }) => name.slice(0, name.indexOf('/'))))].sort();
  }

  async *read(path: string): AsyncGenerator<Uint8Array> {
    await this.#intercept('read', path);
    const file = this.#disk.files.get(path);
    if (!file) throw new TargetError('NoSuchBackup', `${path} does not exist`);
    if (this.#disk.unreadable.has(file)) throw Object.assign(new Error(`${path}: I/O error`), { code: 'EIO' });
    yield Buffer.from(file);
  }

  async write<T>(
    path: string,
    bytes: AsyncIterable<Uint8Array>,
    check: (written: AsyncIterable<Uint8Array>) => Promise<T>,
  ): Promise<T> {
    const file = Buffer.from(await readAll(bytes));
    const result = await check(oneChunk(file));

    await this.#intercept('write', path);
    if (this.#disk.blocks + blocksOf(file) > this.#disk.blocksMax) throw new TargetError('Full', `no space for ${path}`);
    this.#disk.files.set(path, file);
    await this.#intercept('answer', path);
    return result;
  }

  async remove(path: string): Promise<void> {
    await this.#intercept('remove', path);
    this.#disk.files.delete(path);
    await this.#intercept('answer', path);
  }

  /** Writes leave no partial files. */
  async tidy(dir: string): Promise<void> {
    await this.#intercept('list', dir);
  }

  async #below(dir: string): Promise<Stored[]> {
    await this.#intercept('list', dir);
    const prefix = dir === '' ? '' : `${dir}/`;
    const found: Stored[] = [];
    for (const [path, file] of this.#disk.files) {
      if (path.startsWith(prefix)) found.push({ name: path.slice(prefix.length), bytes: file.length });
    }
    return found;
  }
}

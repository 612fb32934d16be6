/**
 * A replica stored in local files: `HANDLE.ext4` or `HANDLE.raw` (data), `.marks` (see Regions) and `.json` (ReplicaState). On
 * creation, `.json` is written last.
 */
import { execFile } from 'node:child_process';
import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { ignoring } from '../../../lib/errors.ts';
import { writeAll } from '../../../lib/file-bytes.ts';
import type { ReplicaState } from '../history.ts';
import { Regions, regionBytes } from '../regions.ts';
import type { StoredReplica } from '../volume-replica.ts';
import { deallocate, preallocate } from './fallocate.ts';
import { runOn } from './file-commands.ts';
import { readState, writeState } from './state-file.ts';

const run = promisify(execFile);

/** Prints the start and end of each data extent. */
const dataParts = `
  open(my $file, '<', $ARGV[0]) or die "$ARGV[0]: $!\\n";
  my ($at, $size) = (0, -s $file);
  while (defined(my $data = sysseek($file, $at, 3))) { last if $data >= $size; $at = sysseek($file, $data, 4); print $data + 0, " $at\\n" }`;

interface Opened {
  file: FileHandle;
  marks: FileHandle;
  size: number;
}

export class FileReplica implements StoredReplica {
  readonly regions: Regions;
  readonly #path: string;
  readonly #file: FileHandle;
  readonly #marks: FileHandle;
  /** Syncs in flight. */
  readonly #syncs = new Set<Promise<void>>();
  /** The error of the last sync that failed. */
  #failure: unknown;
  #size: number;

  private constructor(path: string, { file, marks, size }: Opened, state: ReplicaState, noted: Uint32Array) {
    this.#path = path;
    this.#file = file;
    this.#marks = marks;
    this.#size = size;
    const store = {
      writeState: (next: ReplicaState) => writeState(`${path}.json`, next, this.#size),
      writeMarks: (first: number, changed: Uint32Array) => writeMarks(marks, first, changed),
    };
    this.regions = new Regions(store, state, noted);
  }

  /**
   * `fresh`: the state for a new replica, created from the existing file or an empty one. Undefined when there is no replica. A
   * replica with a missing or truncated file is lost, never empty: it opens with `common` 0.
   */
  static async open(dir: string, name: string, fresh?: ReplicaState): Promise<FileReplica | undefined> {
    const path = join(dir, name);
    const known = await readState(`${path}.json`);
    if (!known && !fresh) return undefined;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    const { O_RDWR, O_CREAT } = constants;
    const file = await open(path, O_RDWR | O_CREAT, 0o600);
    const marks = await open(`${path}.marks`, O_RDWR | O_CREAT, 0o600);
    const { size } = await file.stat();
    let noted = await readMarks(marks);
    let state = known?.state ?? fresh!;
    // Release 0.2.0 did not record the size, but its marks show where there was data.
    const sizeMin = Math.max(1, known?.size ?? 0, noted.findLastIndex((mark) => mark !== 0) * regionBytes + 1);
    if (known && state.common > 0 && size < sizeMin) state = { term: state.term, line: state.line, common: 0 };
    if (!known || noted.length === 0) {
      // Without marks, any region may have changed lately.
      noted = known ? new Uint32Array(Math.ceil(size / regionBytes)).fill(state.common + 1) : await regionsWithData(path, size);
      await marks.truncate(0);
      await writeMarks(marks, 0, noted);
    }
    if (state !== known?.state) await writeState(`${path}.json`, state, size);
    return new FileReplica(path, { file, marks, size }, state, noted);
  }

  /** Deletes a replica's metadata files. The agent moves or deletes the data file. */
  static async forget(dir: string, name: string): Promise<void> {
    for (const ending of ['.json', '.marks']) await rm(join(dir, name + ending), { force: true });
  }

  async isInPlace(): Promise<boolean> {
    const size = this.#size;
    const [opened, found] = await Promise.all([this.#file.stat(), stat(this.#path).catch(ignoring('ENOENT'))]);
    // Later writes may extend it to its size again.
    if (opened.size < size && this.regions.state.common > 0) await this.regions.setState({ common: 0, history: undefined });
    return found?.ino === opened.ino && opened.size >= size;
  }

  get size(): number {
    return this.#size;
  }

  async facts(): Promise<{ taken: number; modifiedMs: number }> {
    const { blocks, mtimeMs } = await this.#file.stat();
    return { taken: blocks * 512, modifiedMs: Math.floor(mtimeMs) };
  }

  async free(): Promise<number> {
    const { bavail, bsize } = await statfs(`/proc/self/fd/${this.#file.fd}`);
    return bavail * bsize;
  }

  async read(at: number, length: number): Promise<Uint8Array> {
    const data = Buffer.allocUnsafe(length);
    let done = 0;
    while (done < length) {
      const { bytesRead } = await this.#file.read(data, done, length - done, at + done);
      if (bytesRead === 0) break;
      done += bytesRead;
    }
    return data.subarray(0, done);
  }

  write(at: number, data: Uint8Array): Promise<void> {
    return writeAll(this.#file, data, at);
  }

  zero(at: number, length: number): Promise<void> {
    return deallocate(this.#file, at, length);
  }

  allocate(at: number, length: number): Promise<void> {
    return preallocate(this.#file, at, length);
  }

  async resize(size: number): Promise<void> {
    if (size <= this.#size) return;
    await this.#file.truncate(size);
    await this.#file.sync();
    this.#size = size;
  }

  async sync(): Promise<void> {
    const failure = this.#failure;
    const sync = this.#file.datasync();
    this.#syncs.add(sync);
    try {
      await sync;
      // The kernel reports an error to only one of several concurrent syncs.
      await Promise.all(this.#syncs);
      if (this.#failure !== failure) throw this.#failure;
    } catch (error) {
      this.#failure = error;
      // The page cache still holds the lost data, and would serve reads from it.
      await this.dropCache();
      throw error;
    } finally {
      this.#syncs.delete(sync);
    }
  }

  dropCache(): Promise<void> {
    return runOn(this.#file, 'dd', ['iflag=nocache', 'count=0', 'status=none'], 'if=/proc/self/fd/3');
  }

  async close(): Promise<void> {
    await Promise.all([this.#file.close(), this.#marks.close()]);
  }
}

async function readMarks(file: FileHandle): Promise<Uint32Array> {
  const bytes = await file.readFile();
  return new Uint32Array(bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + (bytes.length & ~3)));
}

async function writeMarks(file: FileHandle, first: number, marks: Uint32Array): Promise<void> {
  await writeAll(file, new Uint8Array(marks.buffer, marks.byteOffset, marks.byteLength), first * 4);
  await file.datasync();
}

/** The regions that held data before change tracking began. */
async function regionsWithData(path: string, size: number): Promise<Uint32Array> {
  const marks = new Uint32Array(Math.ceil(size / regionBytes));
  if ((await stat(path)).blocks === 0) return marks;
  const { stdout } = await run('perl', ['-e', dataParts, path], { maxBuffer: 1 << 28 });
  for (const line of stdout.trim().split('\n').filter(Boolean)) {
    const [from = 0, to = 0] = line.split(' ').map(Number);
    marks.fill(1, Math.floor(from / regionBytes), Math.ceil(to / regionBytes));
  }
  return marks;
}

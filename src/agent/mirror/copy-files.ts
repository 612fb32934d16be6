/**
 * A copy of a volume in files of this machine: `HANDLE.ext4` or `HANDLE.raw` with its bytes, `.marks` with what Regions notes, and `.json` with
 * its CopyState, which is written last when the copy is made.
 */
import { execFile } from 'node:child_process';
import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, readFile, rm, stat, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { errorCode } from '../../lib/errors.ts';
import { writeAll } from '../../lib/file-bytes.ts';
import { writeAtomic } from '../host/atomic-file.ts';
import { runOn } from './file-commands.ts';
import { giveRoom, takeRoom } from './file-room.ts';
import { type CopyState, Regions, regionBytes } from './regions.ts';
import type { VolumeCopy } from './volume-copy.ts';

const endings = ['', '.marks', '.json'];
const run = promisify(execFile);

/** Prints where the file has data: the beginning and the end of each part. */
const dataParts = `
  open(my $file, '<', $ARGV[0]) or die "$ARGV[0]: $!\\n";
  my ($at, $size) = (0, -s $file);
  while (defined(my $data = sysseek($file, $at, 3))) { last if $data >= $size; $at = sysseek($file, $data, 4); print $data + 0, " $at\\n" }`;

export class CopyFiles implements VolumeCopy {
  readonly regions: Regions;
  readonly #file: FileHandle;
  readonly #marks: FileHandle;
  /** Those under way. */
  readonly #syncs = new Set<Promise<void>>();
  /** The error of the last sync that failed. */
  #failure: unknown;
  #size: number;

  private constructor(file: FileHandle, marks: FileHandle, size: number, regions: Regions) {
    this.#file = file;
    this.#marks = marks;
    this.#size = size;
    this.regions = regions;
  }

  /** `state`: of a copy that is made now, from the file that is there or an empty one. Undefined when there is none. */
  static async open(folder: string, name: string, state?: CopyState): Promise<CopyFiles | undefined> {
    const path = join(folder, name);
    const known = await readState(`${path}.json`);
    if (!known && !state) return undefined;
    await mkdir(folder, { recursive: true, mode: 0o700 });
    const { O_RDWR, O_CREAT } = constants;
    const file = await open(path, O_RDWR | O_CREAT, 0o600);
    const marks = await open(`${path}.marks`, O_RDWR | O_CREAT, 0o600);
    const { size } = await file.stat();
    const store = {
      writeState: (next: CopyState) => writeAtomic(`${path}.json`, JSON.stringify(next)),
      async writeMarks(first: number, changed: Uint32Array) {
        await writeAll(marks, new Uint8Array(changed.buffer, changed.byteOffset, changed.byteLength), first * 4);
        await marks.datasync();
      },
    };
    if (!known && state) {
      const noted = await regionsWithData(path, size);
      if (noted.length > 0) await store.writeMarks(0, noted);
      await store.writeState(state);
    }
    const bytes = await marks.readFile();
    const read = new Uint32Array(bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + (bytes.length & ~3)));
    return new CopyFiles(file, marks, size, new Regions(store, known ?? state!, read));
  }

  static async remove(folder: string, name: string): Promise<void> {
    // Without its state it is no copy any more.
    for (const ending of endings.toReversed()) await rm(join(folder, name + ending), { force: true });
  }

  get size(): number {
    return this.#size;
  }

  /** How much of the disk it takes, and when it has changed. */
  async facts(): Promise<{ taken: number; modifiedMs: number }> {
    const { blocks, mtimeMs } = await this.#file.stat();
    return { taken: blocks * 512, modifiedMs: Math.floor(mtimeMs) };
  }

  /** How many bytes its disk has left. */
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
    return takeRoom(this.#file, at, length);
  }

  allocate(at: number, length: number): Promise<void> {
    return giveRoom(this.#file, at, length);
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
      // The kernel tells one error to one of those who ask at the same time.
      await Promise.all(this.#syncs);
      if (this.#failure !== failure) throw this.#failure;
    } catch (error) {
      this.#failure = error;
      // It still has in memory what is lost, and would read it from there.
      await runOn(this.#file, 'dd', ['iflag=nocache', 'count=0', 'status=none'], 'if=/proc/self/fd/3');
      throw error;
    } finally {
      this.#syncs.delete(sync);
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.#file.close(), this.#marks.close()]);
  }
}

async function readState(path: string): Promise<CopyState | undefined> {
  try {
    return JSON.parse(await readFile(path, 'utf8')) as CopyState;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

/** What was in the file before anybody noted changes. */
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

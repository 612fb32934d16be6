/** On-disk logs for tests: input, output and file contents. */
import fs, { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, join } from 'node:path';
import {
  ConsensusError,
  type Entry,
  FileLogStorage,
  type LogBatch,
  type SnapshotMeta,
  type StoredLog,
} from '../../../src/consensus/index.ts';
import type { Random } from '../../../src/lib/random.ts';

export const members = { voters: ['a', 'b'], votersOutgoing: [], learners: ['c'] };
export const hard = (term: number, commit = 0) => ({ term, vote: 'a', commit });
export const entry = (index: number, term: number, data = `${index}/${term}`): Entry => ({
  index,
  term,
  kind: 'normal',
  data: new Uint8Array(Buffer.from(data)),
});
export const entries = (from: number, to: number, term: number) =>
  Array.from({ length: to - from + 1 }, (_, n) => entry(from + n, term));
export const meta = (index: number, term: number): SnapshotMeta => ({ index, term, membership: members });

/** The files are in memory: nothing here depends on when the disk syncs, and it syncs thousands of times. */
const tmpfsRoot = '/dev/shm';
const dirs: string[] = [];
export function newDir(): string {
  const made = mkdtempSync(join(tmpfsRoot, 'kontiki-log-'));
  dirs.push(made);
  return made;
}
export function removeDirs(): void {
  for (const each of dirs.splice(0)) rmSync(each, { recursive: true });
}

/** Small files, so that a log soon has several. */
export const smallSegments = { segmentBytes: 4096 };

export async function written(path: string, ...batches: LogBatch[]): Promise<void> {
  const storage = await FileLogStorage.open(path, smallSegments);
  await storage.load();
  try {
    for (const batch of batches) await storage.write(batch);
  } finally {
    await storage.close();
  }
}

export async function loaded(path: string): Promise<StoredLog | undefined> {
  return (await FileLogStorage.open(path, smallSegments)).load();
}

async function failure(work: Promise<unknown>): Promise<ConsensusError> {
  try {
    await work;
  } catch (error) {
    if (error instanceof ConsensusError) return error;
    throw error;
  }
  throw new Error('that went well');
}
export const refusal = (path: string): Promise<ConsensusError> => failure(loaded(path));
export const codeOf = async (work: Promise<unknown>): Promise<string> => (await failure(work)).code;

/** The contents of a directory's files, by name. */
export type Files = Map<string, Buffer>;

export const readFiles = (path: string): Files =>
  new Map(
    readdirSync(path)
      .sort()
      .map((name) => [name, readFileSync(join(path, name))]),
  );

/** A new directory with these files. */
export function dirOf(files: Files): string {
  const path = newDir();
  for (const [name, bytes] of files) writeFileSync(join(path, name), bytes);
  return path;
}

/** One write to a file of the log. */
export interface DiskWrite {
  /** The directory's contents before the write. */
  before: Files;
  name: string;
  at: number;
  bytes: Buffer;
}

/** All writes to the files in `path` during `work`, in order. */
export async function writesDuring(path: string, work: () => Promise<void>): Promise<DiskWrite[]> {
  const writes: DiskWrite[] = [];
  const { write } = fs;
  const observed = (fd: number, bytes: Buffer, from: number, length: number, at: number, done: () => void) => {
    const name = basename(readlinkSync(`/proc/self/fd/${fd}`));
    writes.push({ before: readFiles(path), name, at, bytes: Buffer.from(bytes.subarray(from, from + length)) });
    write(fd, bytes, from, length, at, done);
  };
  fs.write = observed as unknown as typeof write;
  syncBuiltinESMExports();
  try {
    await work();
  } finally {
    fs.write = write;
    syncBuiltinESMExports();
  }
  return writes;
}

/** A random batch that is valid after `log`. */
export function randomBatch(log: StoredLog, random: Random): LogBatch {
  const last = log.base.index + log.entries.length;
  const term = log.hardState.term + random.int(2);
  const choice = random.int(10);
  if (choice === 0)
    return {
      hardState: hard(term, last + 5),
      snapshot: meta(last + 5, term),
      restoring: null,
      entries: random.int(2) ? [] : entries(last + 6, last + 8, term),
    };
  if (choice === 1) return { restoring: random.int(2) ? meta(last + 5, term) : null };
  if (choice <= 3 && log.entries.length > 0) {
    const at = log.entries[random.int(log.entries.length)]!;
    return { compactTo: meta(at.index, at.term) };
  }
  const from = log.base.index + 1 + random.int(log.entries.length + 1);
  return { hardState: hard(term, log.base.index), entries: entries(from, from + random.int(5), term) };
}

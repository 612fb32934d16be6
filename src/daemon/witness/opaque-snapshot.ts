/**
 * What a witness has in place of the state: a snapshot as bytes, which it cannot read, and from which its log goes on. Together they are all that
 * the cluster knows, so a machine that lacks something gets it from here. When the log has grown, another machine gives a newer snapshot.
 */

import { closeSync, createReadStream, openSync, readSync, renameSync, rmSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Entry, StateMachine } from '../../consensus/types.ts';
import type { Clock } from '../../lib/clock.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { syncNow } from '../../lib/sync.ts';
import { type OfferedSnapshot, readHead, snapshotHead, snapshotHeadBytes } from '../../peer/log/snapshot-head.ts';

type Position = { index: number; term: number };

/** The log is in memory. A newer snapshot is worth its way when so much has come since the last: as much as that, within these bounds. */
const usualLimits = { bytesMin: 4 << 20, bytesMax: 16 << 20, entriesMax: 4_000 };
/** The wait after a failure, as while no other machine can be reached. */
const retryMs = 30_000;

export interface OpaqueSnapshotOptions {
  file: string;
  /** Asks another machine for its state. */
  fetch: () => Promise<OfferedSnapshot>;
  clock: Clock;
  logger: Logger;
  limits?: typeof usualLimits;
}

export class OpaqueSnapshot implements StateMachine {
  readonly #options: OpaqueSnapshotOptions;
  #kept: Position = { index: 0, term: 0 };
  #bytes = 0;
  #applied = 0;
  /** What came since the snapshot. */
  #since = { entries: 0, bytes: 0 };
  /** Newer than the log may be. */
  #fetched: (Position & { bytes: number }) | undefined;
  #fetching = false;
  #failedMs = Number.NEGATIVE_INFINITY;

  constructor(options: OpaqueSnapshotOptions) {
    this.#options = options;
    rmSync(this.#newFile, { force: true });
    const found = headOf(options.file);
    if (!found) return;
    this.#kept = found;
    this.#bytes = statSync(options.file).size;
    this.#applied = found.index;
  }

  get #newFile(): string {
    return `${this.#options.file}.new`;
  }

  get #restoredFile(): string {
    return `${this.#options.file}.restored`;
  }

  durable(): Position {
    return this.#kept;
  }

  async apply(entries: Entry[]): Promise<void> {
    const last = entries.at(-1);
    if (!last) return;
    this.#applied = last.index;
    this.#since.entries += entries.length;
    for (const { data } of entries) this.#since.bytes += data.byteLength;
    this.#adopt();
    const { bytesMin, bytesMax, entriesMax } = this.#options.limits ?? usualLimits;
    const enough = Math.max(bytesMin, Math.min(this.#bytes, bytesMax));
    if (this.#since.entries > entriesMax || this.#since.bytes > enough) void this.#renew();
  }

  async snapshot(signal: AbortSignal): Promise<Position & { chunks: AsyncIterable<Uint8Array> }> {
    const { file } = this.#options;
    const kept = this.#kept;
    if (kept.index === 0) throw new Error('this witness has no snapshot yet');
    // Opened now, so that a newer one may take its name meanwhile.
    const handle = await open(file);
    const { index, term } = await readHeadOf(handle);
    const chunks = createReadStream(file, { fd: handle, start: snapshotHeadBytes, signal });
    // Whoever reads it learns of an error, but a transfer may end before anybody does.
    chunks.on('error', () => undefined);
    return { index, term, chunks };
  }

  async restore({ index, term }: Position, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const bytes = await writeSnapshot(this.#restoredFile, { index, term, chunks });
    this.#take(this.#restoredFile, { index, term, bytes });
    this.#applied = index;
  }

  async #renew(): Promise<void> {
    const { fetch, clock, logger } = this.#options;
    if (this.#fetching || this.#fetched || clock.monotonicMs() - this.#failedMs < retryMs) return;
    this.#fetching = true;
    try {
      const offered = await fetch();
      const bytes = await writeSnapshot(this.#newFile, offered);
      this.#fetched = { index: offered.index, term: offered.term, bytes };
      this.#adopt();
    } catch (error) {
      this.#failedMs = clock.monotonicMs();
      logger.warn({ error: errorMessage(error) }, 'failed to fetch a newer snapshot from any node; retrying');
    } finally {
      this.#fetching = false;
    }
  }

  /** Takes the fetched snapshot once the log has reached it: the log must go on from there. */
  #adopt(): void {
    const fetched = this.#fetched;
    if (!fetched || fetched.index > this.#applied) return;
    this.#fetched = undefined;
    // The leader has sent a newer one meanwhile.
    if (fetched.index <= this.#kept.index) return;
    this.#take(this.#newFile, fetched);
    this.#options.logger.info({ index: fetched.index, bytes: fetched.bytes }, 'stored a newer snapshot');
  }

  #take(written: string, { index, term, bytes }: Position & { bytes: number }): void {
    const { file } = this.#options;
    renameSync(written, file);
    syncNow(dirname(file));
    this.#kept = { index, term };
    this.#bytes = bytes;
    this.#since = { entries: 0, bytes: 0 };
  }
}

/** Returns how large it is. Durable when it resolves, but for its name. */
async function writeSnapshot(file: string, { index, term, chunks }: Omit<OfferedSnapshot, 'from'>): Promise<number> {
  const handle = await open(file, 'w', 0o600);
  let bytes = 0;
  try {
    await handle.writeFile(snapshotHead(index, term));
    for await (const chunk of chunks) {
      await handle.writeFile(chunk);
      bytes += chunk.byteLength;
    }
    await handle.sync();
  } finally {
    await handle.close();
  }
  return bytes;
}

function headOf(file: string): Position | undefined {
  let handle: number;
  try {
    handle = openSync(file, 'r');
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    throw error;
  }
  try {
    const head = Buffer.alloc(snapshotHeadBytes);
    readSync(handle, head, 0, snapshotHeadBytes, 0);
    return readHead(head);
  } finally {
    closeSync(handle);
  }
}

async function readHeadOf(handle: FileHandle): Promise<Position> {
  const { buffer } = await handle.read(Buffer.alloc(snapshotHeadBytes), 0, snapshotHeadBytes, 0);
  return readHead(buffer);
}

/**
 * A witness' state machine: a snapshot that it stores but cannot read. With the log after it, it can bring another node up to date.
 * When the log has grown, the witness downloads a newer snapshot from another node.
 */

import { dirname } from 'node:path';
import type { Entry, StateMachine } from '../../consensus/types.ts';
import type { Host } from '../../host/host.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';

type Position = { index: number; term: number };
type Snapshot = Position & { chunks: AsyncIterable<Uint8Array> };

/** The log is in memory. A download is worth it once the log is as large as the snapshot, within these bounds. */
const usualLimits = { bytesMin: 4 << 20, bytesMax: 16 << 20, entriesMax: 4_000 };
/** The delay after a failed download. */
const retryMs = 30_000;

export interface SnapshotFiles {
  /** Throws ENOENT if the file does not exist. */
  stat(file: string): Position & { bytes: number };
  /** A newer file may take the name while the chunks are read. */
  read(file: string, signal: AbortSignal): Promise<Snapshot>;
  /** Resolves with the size when the content is durable. The directory is not synced. */
  write(file: string, snapshot: Snapshot): Promise<number>;
}

export interface OpaqueSnapshotOptions {
  file: string;
  /** Downloads from another node. */
  download: () => Promise<Snapshot>;
  snapshotFiles: SnapshotFiles;
  host: Host;
  logger: Logger;
  limits?: Partial<typeof usualLimits>;
}

export class OpaqueSnapshot implements StateMachine {
  readonly #options: OpaqueSnapshotOptions;
  readonly #health: LoopHealth;
  #kept: Position = { index: 0, term: 0 };
  #bytes = 0;
  #applied = 0;
  /** The log since the snapshot. */
  #since = { entries: 0, bytes: 0 };
  /** It may be ahead of the log. */
  #fetched: (Position & { bytes: number }) | undefined;
  #fetching = false;
  #failedMs = Number.NEGATIVE_INFINITY;

  constructor(options: OpaqueSnapshotOptions) {
    this.#options = options;
    this.#health = new LoopHealth("the witness's snapshot", options.logger);
    options.host.files.remove(this.#newFile);
    try {
      const { index, term, bytes } = options.snapshotFiles.stat(options.file);
      this.#kept = { index, term };
      this.#bytes = bytes;
      this.#applied = index;
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error;
    }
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
    const { bytesMin, bytesMax, entriesMax } = { ...usualLimits, ...this.#options.limits };
    const enough = Math.max(bytesMin, Math.min(this.#bytes, bytesMax));
    if (this.#since.entries > entriesMax || this.#since.bytes > enough) void this.#renew();
  }

  async snapshot(signal: AbortSignal): Promise<Snapshot> {
    if (this.#kept.index === 0) throw new Error('this witness has no snapshot yet');
    return await this.#options.snapshotFiles.read(this.#options.file, signal);
  }

  async restore({ index, term }: Position, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const bytes = await this.#options.snapshotFiles.write(this.#restoredFile, { index, term, chunks });
    this.#take(this.#restoredFile, { index, term, bytes });
    this.#applied = index;
  }

  async #renew(): Promise<void> {
    const { download, host, logger } = this.#options;
    if (this.#fetching || this.#fetched || host.clock.monotonicMs() - this.#failedMs < retryMs) return;
    this.#fetching = true;
    try {
      const offered = await download();
      const bytes = await this.#options.snapshotFiles.write(this.#newFile, offered);
      this.#fetched = { index: offered.index, term: offered.term, bytes };
      this.#adopt();
    } catch (error) {
      this.#failedMs = host.clock.monotonicMs();
      this.#health.failed(error);
      logger.warn({ error: errorMessage(error) }, 'failed to fetch a newer snapshot from any node; retrying');
    } finally {
      this.#fetching = false;
    }
  }

  /** Adopts the fetched snapshot once the log has reached it: the log must continue from there. */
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
    const { file, host } = this.#options;
    host.files.rename(written, file);
    host.files.sync(dirname(file));
    this.#kept = { index, term };
    this.#bytes = bytes;
    this.#since = { entries: 0, bytes: 0 };
    this.#health.succeeded();
  }
}

/** Measures pod directories in the background, which is slow with many files. Requests wait briefly, then get the previous result. */

import { statfs } from 'node:fs/promises';
import { abortable } from '../../lib/async/deferred.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import { ignoring } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { DiskMeter } from '../eviction/disk-meter.ts';

export interface DirCount {
  usedBytes: number;
  inodesUsed: number;
}

export interface FileSystem {
  availableBytes: number;
  capacityBytes: number;
  inodesFree: number;
  inodes: number;
}

/** A directory's disk usage, with the size of its disk. */
export interface DirUsage extends FileSystem {
  /** `/dev/vda1`. */
  device: string;
  usedBytes: number;
}

export interface DiskStatsOptions {
  disk: Pick<DiskMeter, 'measure'>;
  clock: Clock;
  logger: Logger;
  /** Stops the measurement. */
  signal: AbortSignal;
}

/** How long results are cached. Directories without a result are measured at once. */
const countedMs = 15_000;
/** Measurements take at most a tenth of the time. */
const restPerCount = 9;
/** The cache time for automated, repeated requests. */
const countedForScrapesMs = 300_000;
const restPerCountForScrapes = 99;
/** How long a request waits for new results before it gets the previous ones. */
const waitMs = 2_000;
/** Directories per command. */
const dirsMax = 1_000;

export class DiskStats {
  readonly #options: DiskStatsOptions;
  #counts: ReadonlyMap<string, DirCount> = new Map();
  #counting: Promise<void> | undefined;
  #endedMs = Number.NEGATIVE_INFINITY;
  #tookMs = 0;

  constructor(options: DiskStatsOptions) {
    this.#options = options;
  }

  /** The results for the directories that were measured. Rejects with the signal's reason. */
  async counts(dirs: readonly string[]): Promise<ReadonlyMap<string, DirCount>> {
    const { clock, signal } = this.#options;
    this.#keepCounted(dirs, restPerCount, countedMs);
    if (this.#counting) await waitAtMost(clock, waitMs, abortable(this.#counting, signal));
    return this.#counts;
  }

  /** Returns cached results at once, and refreshes them in the background for at most 1% of the time. */
  latest(dirs: readonly string[]): ReadonlyMap<string, DirCount> {
    this.#keepCounted(dirs, restPerCountForScrapes, countedForScrapesMs);
    return this.#counts;
  }

  #keepCounted(dirs: readonly string[], restPerCount: number, countedMs: number): void {
    const unknown = dirs.some((dir) => !this.#counts.has(dir));
    const restMs = Math.max(this.#tookMs * restPerCount, unknown ? 0 : countedMs);
    if (this.#options.clock.monotonicMs() - this.#endedMs < restMs) return;
    // Not cleared in `#count`: without directories it would finish before this assignment.
    this.#counting ??= this.#count(dirs).finally(() => {
      this.#counting = undefined;
    });
  }

  async #count(dirs: readonly string[]): Promise<void> {
    const { clock, logger, signal, disk } = this.#options;
    const beganMs = clock.monotonicMs();
    const counts = new Map<string, DirCount>();
    try {
      for (let at = 0; at < dirs.length; at += dirsMax) {
        const part = dirs.slice(at, at + dirsMax);
        const bytes = await disk.measure(part, 'bytes', signal);
        const inodes = await disk.measure(part, 'inodes', signal);
        for (const dir of part) {
          counts.set(dir, { usedBytes: bytes?.get(dir) ?? 0, inodesUsed: inodes?.get(dir) ?? 0 });
        }
        if (!bytes || !inodes) return;
      }
      this.#counts = counts;
    } catch (error) {
      if (!signal.aborted) logger.warn({ error, folders: dirs.length }, 'failed to measure the disk usage of pods');
    } finally {
      this.#endedMs = clock.monotonicMs();
      this.#tookMs = this.#endedMs - beganMs;
    }
  }
}

/** The file system that contains a directory; undefined if the directory does not exist. */
export async function fileSystemOf(dir: string): Promise<FileSystem | undefined> {
  const found = await statfs(dir).catch(ignoring('ENOENT'));
  if (!found) return undefined;
  const { bavail, blocks, bsize, ffree, files } = found;
  return { availableBytes: bavail * bsize, capacityBytes: blocks * bsize, inodesFree: ffree, inodes: files };
}

/**
 * Keeps the files of deleted volumes until their retention ends, the disk runs short, or they are restored or purged. See
 * src/machinery/volumes/trash.ts.
 */

import { randomUUID } from 'node:crypto';
import { mkdir, rename, statfs, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { writeAtomic } from '../../host/linux/durable-file.ts';
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import { namedCalls } from '../../host/linux/perl/system-call-table.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { errorCode } from '../../lib/errors.ts';
import { sync } from '../../lib/files/sync.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type RemovalReason, removeData, removeScratch } from '../../lib/removal.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import type { TrashedVolume } from '../../machinery/volumes/deleted-volumes.ts';
import { volumeFileName } from '../../machinery/volumes/local.ts';
import type { SpaceConsumer } from './space-shares.ts';
import { TrashClock } from './trash-clock.ts';
import {
  isTrashEmpty,
  oldestEntries,
  pinFile,
  readTrash,
  recordFile,
  type TrashEntry,
  type TrashRecord,
  trashSuffix,
  unpinned,
} from './trash-files.ts';
import { trashFloor, trashPollMs } from './trash-space.ts';
import { ignoreMissing, sizeOf } from './volume-files.ts';

export interface VolumeTrashOptions {
  /** The volumes directory. */
  dir: string;
  executor: Executor;
  /** The free bytes that volumes may not use, on a disk with this capacity. */
  keepFree: (capacity: number) => number;
  /** The free bytes below which pods are evicted or images removed. */
  threshold: (capacity: number) => number;
  volumesInUse: () => readonly SpaceConsumer[];
  /** Called for each entry that is erased before its time because the disk is short of space. */
  onYield?: ((entry: TrashEntry) => void) | undefined;
  clock: Clock;
  logger: Logger;
}

export type DeletedVolume = Pick<TrashRecord, 'volume' | 'claim' | 'claimUid' | 'summary' | 'retentionMs'>;

/** Whether an entry must be pinned. Undefined while the PersistentVolumes are unknown: then pins stay, and nothing expires. */
export type PinRule = () => ((entry: Pick<TrashEntry, 'handle' | 'isPinned'>) => boolean) | undefined;

/** The pause while the trash is empty, and after a failure. */
const idleMs = 30_000;
/** A crash delays expiry by at most this. */
const saveIntervalMs = 10 * 60_000;
/** How often pins are updated for the daemon. The agent updates them before it erases anything. */
const pinIntervalMs = 10_000;
const timeoutMs = 10 * 60_000;
/** The types of ext4 and tmpfs. Other file systems free the blocks of a deleted file in the background. */
const freesAtOnce = [0xef53, 0x01021994];

export class VolumeTrash {
  readonly #options: VolumeTrashOptions;
  readonly #clock: TrashClock;
  readonly #serialized = mutex();
  /** Avoids polling on a node without trash. */
  #isEmpty: boolean;
  /** When pins and expiry are due, by the trash clock. */
  #nextReviewMs = 0;
  #pinRule: PinRule = () => undefined;
  #filled = new AbortController();

  constructor(options: VolumeTrashOptions) {
    this.#options = options;
    this.#clock = new TrashClock(options.dir, options.clock);
    this.#isEmpty = isTrashEmpty(options.dir);
  }

  /** Oldest first. */
  list(): TrashedVolume[] {
    const [nowMs, wallMs] = [this.#clock.nowMs(), this.#options.clock.wallMs()];
    return readTrash(this.#options.dir).map(({ record, changedMs, isPinned, ...entry }) => {
      if (!record) return { ...entry, volume: entry.handle, deletedAt: new Date(changedMs).toISOString() };
      const { trashedAtMs, retentionMs, ...known } = record;
      if (isPinned) return { ...entry, ...known };
      return { ...entry, ...known, expiresAt: new Date(wallMs + trashedAtMs + retentionMs - nowMs).toISOString() };
    });
  }

  /** The disk space that the trash can yield. */
  bytes(): number {
    return this.#isEmpty ? 0 : allocated(unpinned(readTrash(this.#options.dir)));
  }

  async has(handle: string): Promise<boolean> {
    return (await sizeOf(this.#fileOf(handle))) !== undefined;
  }

  /** `move` must move the volume's file to `target`. False when it reports that the file is in use. */
  async put(handle: string, deleted: DeletedVolume, move: (target: string) => Promise<boolean>): Promise<boolean> {
    const { dir, logger, executor } = this.#options;
    const file = this.#fileOf(handle);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    return this.#serialized(async () => {
      if (await this.has(handle)) await this.#setAside(handle);
      await this.#writeRecord(file, deleted);
      if (!(await move(file))) {
        if (!(await this.has(handle))) await removeScratch(recordFile(file));
        return false;
      }
      this.#isEmpty = false;
      this.#nextReviewMs = 0;
      logger.info({ file, ...deleted, summary: undefined }, 'moved a deleted volume to the trash');
      const args = [perlProgram('punch-unwritten.pl'), ...namedArguments({ ...namedCalls('fallocate'), file })];
      const { exitCode, stderr } = await executor.run('perl', args, { timeoutMs });
      if (exitCode !== 0) logger.warn({ file, stderr }, 'failed to release the preallocated space of a volume in the trash');
      this.#filled.abort();
      return true;
    });
  }

  /** After a cluster restore, one handle can have had two files, and either may be the one with the data. */
  async #setAside(handle: string): Promise<void> {
    const file = this.#fileOf(handle);
    const other = this.#fileOf(`earlier-${randomUUID().slice(0, 8)}-${handle}`);
    await rename(file, other);
    await rename(recordFile(file), recordFile(other)).catch(ignoreMissing);
  }

  async #writeRecord(file: string, deleted: DeletedVolume): Promise<void> {
    const { clock, logger } = this.#options;
    const record: TrashRecord = {
      ...deleted,
      deletedAt: new Date(clock.wallMs()).toISOString(),
      trashedAtMs: this.#clock.nowMs(),
    };
    try {
      await writeAtomic(recordFile(file), JSON.stringify(record));
    } catch (error) {
      // Users delete PVCs to free a full disk, so that must not fail.
      if (errorCode(error) !== 'ENOSPC') throw error;
      for (const left of [`${recordFile(file)}.new`, recordFile(file)]) await removeScratch(left);
      logger.warn({ file }, 'the disk is too full to write the metadata of a volume in the trash');
    }
  }

  /** Renames the entry to `target`. False when the trash does not have it. */
  take(handle: string, target: string): Promise<boolean> {
    return this.#serialized(async () => {
      const file = this.#fileOf(handle);
      if (!(await this.has(handle))) return false;
      await rename(file, target);
      await sync(this.#options.dir);
      await this.#dropRecord(file);
      this.#options.logger.info({ file, target }, 'restored a volume from the trash');
      return true;
    });
  }

  /** False when the trash does not have it. */
  async erase(handle: string, reason: RemovalReason): Promise<boolean> {
    if (!(await this.has(handle))) return false;
    return this.#serialized(async () => {
      const entry = readTrash(this.#options.dir).find((each) => each.handle === handle);
      if (entry) await this.#erase(entry.file, reason);
      return entry !== undefined;
    });
  }

  /**
   * Erases the oldest entries until the disk has enough free space, even after `bytes` more are taken. Erases nothing for a
   * request that would not fit anyway, such as a mistyped size. Returns whether anything was erased.
   */
  async freeUp(bytes = 0): Promise<boolean> {
    if (this.#isEmpty || (await this.#space()).spare >= bytes) return false;
    return this.#serialized(async () => {
      const { dir, executor, onYield } = this.#options;
      const { spare, usable, type } = await this.#space();
      const entries = await this.#updatePins();
      // The daemon or an operator may have removed them.
      this.#isEmpty = entries.length === 0;

      const requestedBytes = bytes <= usable + allocated(unpinned(entries)) ? bytes : 0;
      const toErase = oldestEntries(entries, requestedBytes - spare);
      for (const entry of toErase) {
        await this.#erase(entry.file, { type: 'disk-pressure' });
        onYield?.(entry);
      }
      if (toErase.length > 0 && !freesAtOnce.includes(type)) await executor.check('sync', ['--file-system', dir], { timeoutMs });
      return toErase.length > 0;
    });
  }

  /** Expires entries and watches the free space. Resolves after the signal was aborted. */
  async run(signal: AbortSignal, pinRule: PinRule): Promise<void> {
    this.#pinRule = pinRule;
    const { clock, logger } = this.#options;
    const onError = (error: unknown) => logger.warn({ error }, 'volume trash maintenance failed; retrying');
    const health = new LoopHealth('the volume trash', logger);
    let savedMs = clock.monotonicMs();
    while (!signal.aborted) {
      if (this.#filled.signal.aborted) this.#filled = new AbortController();
      let waitMs = idleMs;
      try {
        await this.freeUp();
        if (!this.#isEmpty && this.#clock.nowMs() >= this.#nextReviewMs) await this.#expire();
        if (!this.#isEmpty) waitMs = trashPollMs((await this.#space()).spare);
        if (clock.monotonicMs() - savedMs >= saveIntervalMs) {
          savedMs = clock.monotonicMs();
          await this.#saveClock();
        }
        health.succeeded();
      } catch (error) {
        health.failed(error);
        onError(error);
      }
      await delayUnlessAborted(clock, waitMs, AbortSignal.any([signal, this.#filled.signal]));
    }
    await this.#saveClock().catch(onError);
  }

  #expire(): Promise<void> {
    return this.#serialized(async () => {
      if (!this.#pinRule()) return;

      let nextMs = this.#clock.nowMs() + pinIntervalMs;
      for (const { file, record } of unpinned(await this.#updatePins())) {
        const expiresMs = record ? record.trashedAtMs + record.retentionMs : Number.POSITIVE_INFINITY;
        if (expiresMs > this.#clock.nowMs()) nextMs = Math.min(nextMs, expiresMs);
        else await this.#erase(file, { type: 'retention', setting: 'volumes.trashRetention' });
      }
      this.#nextReviewMs = nextMs;
    });
  }

  /** Returns all entries. */
  async #updatePins(): Promise<TrashEntry[]> {
    const mustPin = this.#pinRule();
    const entries = readTrash(this.#options.dir);
    if (!mustPin) return entries;

    for (const entry of entries.filter((each) => mustPin(each) !== each.isPinned)) {
      entry.isPinned = !entry.isPinned;
      await (entry.isPinned ? this.#pin(entry.file) : removeScratch(pinFile(entry.file)));
    }
    return entries;
  }

  async #pin(file: string): Promise<void> {
    try {
      await writeFile(pinFile(file), '');
      await sync(this.#options.dir);
    } catch (error) {
      // The other entries must still yield.
      if (errorCode(error) !== 'ENOSPC') throw error;
      this.#options.logger.warn({ file }, 'the disk is too full to pin a volume in the trash; retrying');
    }
  }

  #saveClock(): Promise<void> {
    return this.#serialized(async () => {
      if (!this.#isEmpty) await this.#clock.save();
    });
  }

  async #erase(file: string, reason: RemovalReason): Promise<void> {
    await removeData(file, { reason, logger: this.#options.logger });
    await this.#dropRecord(file);
  }

  async #dropRecord(file: string): Promise<void> {
    for (const left of [recordFile(file), pinFile(file)]) await removeScratch(left);
    this.#isEmpty = isTrashEmpty(this.#options.dir);
    if (this.#isEmpty) await this.#clock.discard();
  }

  /** The bytes that can be written without erasing an entry. */
  async spareBytes(): Promise<number> {
    const { spare, usable } = await this.#space();
    return unpinned(readTrash(this.#options.dir)).length === 0 ? usable : Math.min(spare, usable);
  }

  /** `spare`: the free bytes above the trash's floor. `usable`: those that volumes may take. */
  async #space(): Promise<{ spare: number; usable: number; type: number }> {
    const { dir, keepFree, threshold, volumesInUse } = this.#options;
    const { bavail, blocks, bsize, type } = await statfs(dir);
    const [free, capacity] = [bavail * bsize, blocks * bsize];
    const floors = { trash: threshold(capacity), volumes: keepFree(capacity) };
    return { spare: free - trashFloor(capacity, floors, volumesInUse()), usable: free - floors.volumes, type };
  }

  #fileOf(handle: string): string {
    return join(this.#options.dir, volumeFileName(handle) + trashSuffix);
  }
}

const allocated = (entries: readonly TrashEntry[]): number => entries.reduce((sum, entry) => sum + entry.allocatedBytes, 0);

/** Stores the audit entries of one control-plane node, each exactly once. See docs/adr/0009-audit-log.md. */

import type { AuditEntry, Tally } from '../../api/audit/entries.ts';
import type { Files } from '../../host/host.ts';
import { abortable } from '../../lib/async/deferred.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import * as shape from '../../lib/files/shape.ts';
import { parseDisposable } from '../../lib/files/stored-file.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, type Timer, timeoutSignal } from '../../lib/time/clock.ts';
import { holdsState } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { ClusterStore, Write } from '../../store/types.ts';
import { EntryBuffer } from './buffer.ts';
import { type Handover, isContinuous, withGaps } from './plan.ts';
import {
  compaction,
  coverageRecord,
  expiryMs,
  hasEntriesBefore,
  hasManyBatches,
  type NodeGap,
  putBatch,
  writerRecords,
} from './record.ts';

/** A new entry waits this long for others. */
const batchMs = 1_000;
/** A repetition waits this long, and during a flood so does every entry. */
export const auditDelayMsMax = 300_000;
/** The object history keeps all that is written. After a burst of this size, writes slow down to this rate. */
const burstBytes = 512 << 10;
const bytesPerMs = 0.2;
const retryMs = 5_000;
/** A stop waits this long for a quorum, and then saves the entries in a file. */
const stopTimeoutMs = 1_000;

interface Batch {
  id: string;
  entries: AuditEntry[];
}

const handoverShape = shape.object({
  incarnation: shape.integer,
  storedMs: shape.number,
  batches: shape.list(shape.object({ id: shape.string, entries: shape.list(shape.object({ user: shape.string })) })),
});

export interface AuditWriterOptions {
  store: ClusterStore;
  node: { id: string; nodeName: string; incarnation: number };
  files: Pick<Files, 'read' | 'write' | 'remove'>;
  handoverFile: string;
  clock: Clock;
  logger: Logger;
}

export class AuditWriter {
  readonly #options: AuditWriterOptions;
  readonly #buffer = new EntryBuffer();
  readonly #serially = mutex();
  readonly #health: LoopHealth;
  readonly #stopped = new AbortController();
  readonly #startMs: number;
  #handover: Handover | undefined;
  /** Taken from the buffer, but not known to be stored. */
  #unconfirmed: Batch[];
  #batchCount = 0;
  #due: { monotonicMs: number; timer: Timer } | undefined;
  /** When the bytes written so far would have been written at `bytesPerMs`. */
  #paidMs = Number.NEGATIVE_INFINITY;

  constructor(options: AuditWriterOptions) {
    const { files, handoverFile, clock, logger } = options;
    this.#options = options;
    this.#health = new LoopHealth('audit record', logger);
    this.#startMs = clock.wallMs();
    // The loss of a damaged file shows as a gap.
    const saved = parseDisposable<Handover & { batches: Batch[] }>(files.read(handoverFile), handoverShape);
    this.#handover = saved;
    this.#unconfirmed = saved?.batches ?? [];
  }

  /** Stores that this incarnation serves, so that its crash shows as a gap. */
  start(): void {
    this.#flushIn(0);
  }

  add(entry: AuditEntry): Tally {
    const { hasNew } = this.#buffer;
    const tally = this.#buffer.add(entry);
    if (!this.#due || hasNew !== this.#buffer.hasNew) this.#flushIn(this.#pauseMs);
    return tally;
  }

  /** Resolves when all entries so far are stored. */
  flush(signal: AbortSignal): Promise<void> {
    const until = AbortSignal.any([signal, this.#stopped.signal]);
    return abortable(
      this.#serially(() => this.#store(false, until)),
      until,
    );
  }

  /** Deletes the days that had expired at that time. Writes nothing if there are none. */
  expire(atMs: number, signal: AbortSignal): Promise<void> {
    return this.#serially(async () => {
      const { local } = this.#options.store;
      if (await hasEntriesBefore(local, expiryMs(atMs))) await this.#write(await compaction(local, expiryMs(atMs)), signal);
    });
  }

  async stop(): Promise<void> {
    const { clock, logger } = this.#options;
    this.#stopped.abort(new Error('the daemon is stopping'));
    this.#due?.timer.cancel();
    try {
      await this.#serially(() => this.#store(true, timeoutSignal(clock, stopTimeoutMs)));
    } catch (error) {
      logger.debug({ error }, 'failed to store the last audit entries; saving them for the next start');
      this.#handOver();
    }
  }

  #handOver(): void {
    const { store, node, files, handoverFile, logger } = this.#options;
    this.#takeBatch();
    const stored = writerRecords.at(node.id).get(store.local);
    // A gap before this incarnation must still be found by the next one.
    const hasGap = stored && !isContinuous(stored, node.incarnation, this.#handover);
    const handover = { incarnation: hasGap ? 0 : node.incarnation, storedMs: stored?.storedMs ?? 0 };
    try {
      files.write(handoverFile, JSON.stringify({ ...handover, batches: this.#unconfirmed }));
    } catch (error) {
      // A full disk must not fail the stop.
      logger.warn({ error }, 'failed to save the last audit entries; kontiki audit will report the gap');
    }
  }

  #flushIn(delayMs: number): void {
    const { clock, logger } = this.#options;
    const { signal } = this.#stopped;
    const monotonicMs = clock.monotonicMs() + delayMs;
    if (signal.aborted || (this.#due && this.#due.monotonicMs <= monotonicMs)) return;

    this.#due?.timer.cancel();
    const timer = clock.setTimer(delayMs, async () => {
      try {
        await this.flush(signal);
        this.#health.succeeded();
        this.#due = undefined;
        if (!this.#buffer.isEmpty) this.#flushIn(this.#pauseMs);
      } catch (error) {
        if (signal.aborted) return;
        this.#health.failed(error);
        logger.debug({ error }, 'failed to store audit entries; retrying');
        this.#due = undefined;
        this.#flushIn(retryMs);
      }
    });
    this.#due = { monotonicMs, timer };
  }

  get #pauseMs(): number {
    if (!this.#buffer.hasNew) return auditDelayMsMax;
    const owedMs = this.#paidMs - burstBytes / bytesPerMs - this.#options.clock.monotonicMs();
    return Math.min(Math.max(batchMs, owedMs), auditDelayMsMax);
  }

  #takeBatch(): void {
    if (this.#buffer.isEmpty) return;
    const { node } = this.#options;
    const id = `${node.nodeName}/${this.#startMs}-${node.incarnation}-${++this.#batchCount}`;
    this.#unconfirmed.push({ id, entries: this.#buffer.take() });
  }

  async #store(isClosed: boolean, signal: AbortSignal): Promise<void> {
    const { store, files, handoverFile } = this.#options;
    await store.barrier(signal);
    // While writes fail, new entries stay in the buffer, which is bounded.
    if (this.#unconfirmed.length > 0) await this.#storeUnconfirmed(false, signal);
    if (this.#handover) files.remove(handoverFile);
    this.#takeBatch();
    await this.#storeUnconfirmed(isClosed, signal);
    this.#handover = undefined;
    // If another node is first, it has done the work.
    if (!isClosed && hasManyBatches(store.local)) await this.#write(await compaction(store.local), signal);
  }

  async #storeUnconfirmed(isClosed: boolean, signal: AbortSignal): Promise<void> {
    for (;;) {
      const write = await this.#nextWrite(isClosed);
      if (!write || (await this.#write(write, signal))) break;
    }
    this.#unconfirmed = [];
  }

  /** Undefined if there is nothing to store. */
  async #nextWrite(isClosed: boolean): Promise<Write | undefined> {
    const { store, node, clock } = this.#options;
    const { id, nodeName, incarnation } = node;
    const nowMs = clock.wallMs();
    const own = writerRecords.at(id).read(store.local);
    const batches = this.#unconfirmed.filter((batch) => !own.value?.batches.includes(batch.id));
    const write = this.#coverageWrite(nowMs);
    if (batches.length + write.operations.length === 0 && own.value?.incarnation === incarnation && !isClosed) return undefined;

    const record = { nodeName, incarnation, storedMs: nowMs, batches: this.#unconfirmed.map((batch) => batch.id), isClosed };
    write.conditions.push(own.unchanged);
    write.operations.push(writerRecords.at(id).put(record));
    for (const batch of batches) write.operations.push(await putBatch(batch.id, batch.entries));
    return write;
  }

  /** Starts the record, or notes the gaps of this node and of those that have left the control plane. */
  #coverageWrite(nowMs: number): Write {
    const { store, node } = this.#options;
    const others = membersIn(store.local).filter((member) => holdsState(member) && member.id !== node.id);
    const { value: coverage, unchanged } = coverageRecord.read(store.local);
    const write: Write = { conditions: [], operations: [] };
    if (!coverage) {
      write.conditions.push(unchanged);
      write.operations.push(coverageRecord.put({ sinceMs: this.#startMs, gaps: [] }));
      // During an upgrade they serve without recording.
      for (const { id, nodeName } of others)
        write.operations.push(writerRecords.at(id).put({ nodeName, storedMs: this.#startMs, batches: [], isClosed: false }));
      return write;
    }

    const gaps: NodeGap[] = [];
    for (const [id, writer] of writerRecords.byId(store.local)) {
      const gap = { node: writer.nodeName, fromMs: writer.storedMs };
      if (id === node.id) {
        if (!isContinuous(writer, node.incarnation, this.#handover)) gaps.push({ ...gap, toMs: this.#startMs });
      } else if (!others.some((member) => member.id === id)) {
        write.conditions.push(writerRecords.at(id).read(store.local).unchanged);
        write.operations.push(writerRecords.at(id).delete());
        if (!writer.isClosed) gaps.push({ ...gap, toMs: nowMs });
      }
    }
    if (gaps.length > 0) {
      write.conditions.push(unchanged);
      write.operations.push(coverageRecord.put(withGaps(coverage, gaps)));
    }
    return write;
  }

  /** False after a conflict. */
  async #write(write: Write, signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#options;
    const bytes = write.operations.reduce((sum, operation) => sum + (operation.type === 'put' ? operation.value.length : 0), 0);
    const nowMs = clock.monotonicMs();
    const debtMsMax = burstBytes / bytesPerMs + auditDelayMsMax;
    this.#paidMs = Math.min(Math.max(this.#paidMs, nowMs) + bytes / bytesPerMs, nowMs + debtMsMax);
    return (await store.write(write, signal)).ok;
  }
}

/**
 * Scrubs the replicated volumes that this node is responsible for: one at a time, in slices, with the progress in the
 * PersistentVolume.
 */

import { abortable, type Deferred, deferred } from '../../../lib/async/deferred.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { type Clock, delay } from '../../../lib/time/clock.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import { localVolumeOf } from '../../../machinery/volumes/local.ts';
import { replicaMoveOf } from '../../../machinery/volumes/moving.ts';
import { isOnHold, type ReplicaRecord, replicaRecordOf } from '../../../machinery/volumes/replica-record.ts';
import {
  isScrubDue,
  lastScrub,
  type Scrub,
  scrubOf,
  scrubProgress,
  scrubRequest,
} from '../../../machinery/volumes/replica-status.ts';
import type { ScrubbedSlice, ScrubSlice } from './comparison.ts';

export interface ScrubberOptions {
  nodeName: string;
  volumes(): readonly PersistentVolume[];
  /** Begins a term if none is active. */
  scrub(volume: PersistentVolume, slice: ScrubSlice): Promise<ScrubbedSlice>;
  annotate(volume: PersistentVolume, annotations: Record<string, string | null>): Promise<void>;
  warn(volume: PersistentVolume, reason: string, message: string): void;
  clock: Clock;
  logger: Logger;
}

const sliceBytes = 1 << 30;
const bytesPerSecond = 32 << 20;
/** The pause between two slices. The term of a volume without pods ends in it, so that a pod can start on another node. */
const pauseMs = 15_000;
const pollMs = 1_000;

export class Scrubber {
  readonly #options: ScrubberOptions;
  /** When the next slice of a volume may begin (monotonic time). */
  readonly #pausedUntilMs = new Map<string, number>();
  readonly #health: LoopHealth;
  #changed: Deferred<void> | undefined;

  constructor(options: ScrubberOptions) {
    this.#options = options;
    this.#health = new LoopHealth('volume scrubs', options.logger);
  }

  /** Resolves after the signal was aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    while (!signal.aborted) {
      const volume = this.#next();
      try {
        if (volume) {
          await this.#scrubSlice(volume);
          this.#health.succeeded(volume.metadata.name);
        } else await this.#sleepIfUnused(signal);
        await delay(clock, pollMs, signal);
      } catch (error) {
        if (signal.aborted || !volume) return;
        this.#health.failed(error, { key: volume.metadata.name });
        logger.warn({ volume: volume.metadata.name, error }, 'volume scrub interrupted; it will resume later');
        this.#pausedUntilMs.set(volume.metadata.name, clock.monotonicMs() + pauseMs);
      }
    }
  }

  /** Must be called when a PersistentVolume changes. */
  wake(): void {
    this.#changed?.resolve();
  }

  /** Most nodes have no replicated volume, and polling would wake their agents every second. */
  async #sleepIfUnused(signal: AbortSignal): Promise<void> {
    const { nodeName, volumes } = this.#options;
    if (volumes().some((volume) => localVolumeOf(volume)?.node === nodeName && replicaRecordOf(volume))) return;

    this.#changed = deferred();
    await abortable(this.#changed.promise, signal);
  }

  /** Manually requested scrubs come first. */
  #next(): PersistentVolume | undefined {
    const { nodeName, volumes, clock } = this.#options;
    for (const [name, untilMs] of this.#pausedUntilMs) if (untilMs <= clock.monotonicMs()) this.#pausedUntilMs.delete(name);
    const due = volumes().filter((volume) => {
      const record = replicaRecordOf(volume);
      if (!record || record.current.length < 2 || isOnHold(record) || localVolumeOf(volume)?.node !== nodeName) return false;
      const isLeaving = volume.metadata.deletionTimestamp !== undefined || replicaMoveOf(volume) !== undefined;
      return !isLeaving && isScrubDue(volume, clock.wallMs());
    });
    this.#health.keepOnly(due.map(({ metadata }) => metadata.name));

    const ready = due.filter(({ metadata }) => !this.#pausedUntilMs.has(metadata.name));
    return ready.find((volume) => requestOf(volume) !== scrubOf(volume, lastScrub)?.request) ?? ready[0];
  }

  async #scrubSlice(volume: PersistentVolume): Promise<void> {
    const { nodeName, scrub, annotate, clock } = this.#options;
    const record = replicaRecordOf(volume)!;
    const before = resumable(volume, record, nodeName);
    const slice = await scrub(volume, { from: before?.offset ?? 0, bytes: sliceBytes, bytesPerSecond });
    const now: Scrub = {
      request: requestOf(volume),
      line: record.line,
      writer: nodeName,
      differing: added(slice.differing, before),
      offset: slice.next ?? 0,
      at: new Date(clock.wallMs()).toISOString(),
      coverage: 'all',
    };

    if (slice.next === undefined) {
      await annotate(volume, { [lastScrub]: JSON.stringify(now), [scrubProgress]: null });
    } else {
      await annotate(volume, { [scrubProgress]: JSON.stringify(now) });
      this.#pausedUntilMs.set(volume.metadata.name, clock.monotonicMs() + pauseMs);
    }
    this.#warnOf(volume, slice.differing);
  }

  #warnOf(volume: PersistentVolume, differing: Scrub['differing']): void {
    const { nodeName, warn } = this.#options;
    const others = Object.keys(differing).filter((node) => differing[node]! > 0);
    if (others.length === 0) return;
    const fix = `run kontiki why pvc/${volume.spec?.claimRef?.name} to see how to choose the replica to keep`;
    warn(volume, 'ReplicasDiffer', `The replica on ${nodeName} differs from that on ${others.join(' and ')}: ${fix}`);
  }
}

const requestOf = ({ metadata }: PersistentVolume) => metadata.annotations?.[scrubRequest];

const added = (differing: Scrub['differing'], before: Scrub | undefined): Scrub['differing'] =>
  Object.fromEntries(Object.entries(differing).map(([node, bytes]) => [node, bytes + (before?.differing[node] ?? 0)]));

/** A scrub restarts when it was requested again, has skipped data, or the replicas to compare have changed. */
function resumable(volume: PersistentVolume, record: ReplicaRecord, writer: string): Scrub | undefined {
  const scrub = scrubOf(volume, scrubProgress);
  return scrub?.coverage === 'all' && scrub.request === requestOf(volume) && compares(scrub, record, writer) ? scrub : undefined;
}

/** Whether the scrub compares the writer's replica with each of the others that are in sync. */
const compares = (scrub: Scrub, { current }: ReplicaRecord, writer: string): boolean =>
  scrub.writer === writer && current.every((node) => node === writer || scrub.differing[node] !== undefined);

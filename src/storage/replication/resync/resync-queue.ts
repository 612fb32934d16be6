/**
 * Schedules the resyncs that this node sends, piece by piece: the volumes most at risk first, and among them the one that is nearest to
 * its end. Those to one node share a window, which keeps its link and disk busy without a long backlog. See ADR 37.
 * A resync makes its replica unusable until it ends. So one for a complete replica begins only at its turn, and then keeps it.
 */
import type { Clock, Timer } from '../../../lib/time/clock.ts';
import { AdaptiveLimit } from '../protocol/adaptive-limit.ts';
import { ApplicationLoad } from './application-load.ts';

export interface ResyncSize {
  /** The follower. */
  readonly node: string;
  /** All bytes to compare or copy. */
  readonly bytes: number;
  /** The volume's in-sync replicas; 0 while its writes wait for this resync. */
  redundancy(): number;
}

export interface ResyncJob extends ResyncSize {
  /** It follows a `reserve`. */
  readonly hasTurn?: boolean;
  /** See ApplicationLoad. */
  followerLoad(): number;
  /** Begins the next step. */
  step(bytesMax: number): { bytes: number; done: Promise<void> };
}

export interface ResyncProgress {
  /** From 0 to 1. */
  done: number;
  /** With the wait for the resyncs ahead. Undefined until a rate is known. */
  secondsLeft?: number | undefined;
}

export interface QueuedResync {
  /** Rejects with the first error of a step, or with that of `cancel`. */
  readonly finished: Promise<void>;
  progress(): ResyncProgress;
  cancel(error: unknown): void;
}

interface Entry extends PromiseWithResolvers<void> {
  size: ResyncSize;
  /** Undefined for a reservation. */
  job: ResyncJob | undefined;
  hasTurn: boolean;
  startedBytes: number;
  doneBytes: number;
  steps: number;
}

/** No further step begins at either limit. */
const windowBytes = { min: 256 << 10, max: 8 << 20 };
const stepsMax = 16;
const stepUnitBytes = 64 << 10;
/** How long a step may wait behind others. Writes of applications wait as long. */
const backlogTargetMs = 100;
/** Beside busy applications, resyncs run only at the start of each period, but for no less than `shareMin` of it. */
const periodMs = 3_000;
const shareMin = 0.2;
/** A lower load pauses nothing, and a smaller resync is never paused. */
const loadMin = 0.05;
const pausedBytesMin = 16 << 20;
/** A resync that has its turn is overtaken only by one that is this many times smaller, or more at risk. */
const overtakeFactor = 10;

export class ResyncQueue {
  readonly load: ApplicationLoad;
  readonly #clock: Clock;
  /** By follower, so that a slow one does not delay the others. */
  readonly #lanes = new Map<string, Lane>();

  constructor(clock: Clock, load = new ApplicationLoad(clock)) {
    this.#clock = clock;
    this.load = load;
  }

  add(job: ResyncJob): QueuedResync {
    return this.#laneTo(job.node).add(job, job);
  }

  /** Holds a place for a resync that has not begun. `finished` resolves at its turn, and `cancel` gives up the place. */
  reserve(size: ResyncSize): QueuedResync {
    return this.#laneTo(size.node).add(size);
  }

  #laneTo(follower: string): Lane {
    for (const [node, lane] of this.#lanes) if (lane.isEmpty) this.#lanes.delete(node);

    const lane = this.#lanes.get(follower) ?? new Lane(this.#clock, this.load);
    this.#lanes.set(follower, lane);
    return lane;
  }
}

/** The resyncs to one follower. */
class Lane {
  readonly #clock: Clock;
  readonly #load: ApplicationLoad;
  readonly #entries = new Set<Entry>();
  readonly #window = new AdaptiveLimit(windowBytes);
  /** The quickest step so far, which stands for the round-trip time. */
  #fastestMs = Number.POSITIVE_INFINITY;
  #pause: Timer | undefined;
  #bytesPerMs: number | undefined;
  #sample: { sinceMs: number; bytes: number };

  constructor(clock: Clock, load: ApplicationLoad) {
    this.#clock = clock;
    this.#load = load;
    this.#sample = { sinceMs: clock.monotonicMs(), bytes: 0 };
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  add(size: ResyncSize, job?: ResyncJob): QueuedResync {
    const hasTurn = job?.hasTurn === true;
    const entry: Entry = { ...Promise.withResolvers<void>(), size, job, hasTurn, startedBytes: 0, doneBytes: 0, steps: 0 };
    this.#entries.add(entry);
    this.#advance(entry);
    return { finished: entry.promise, progress: () => this.#progressOf(entry), cancel: (error) => this.#cancel(entry, error) };
  }

  #advance(entry: Entry): void {
    if (entry.doneBytes === entry.size.bytes) {
      this.#entries.delete(entry);
      entry.resolve();
    }
    this.#fillWindow();
  }

  /** Its steps no longer count: they may hang on a disk. */
  #cancel(entry: Entry, error: unknown): void {
    this.#entries.delete(entry);
    entry.reject(error);
    this.#fillWindow();
  }

  #fillWindow(): void {
    this.#pause?.cancel();
    this.#grantTurns();
    const entries = this.#inOrder();

    for (;;) {
      const next = entries.find(({ job, startedBytes }) => job && startedBytes < job.bytes);
      const inFlight = sumOf(entries, ({ startedBytes, doneBytes }) => startedBytes - doneBytes);
      if (!next?.job || inFlight >= this.#window.bytes || sumOf(entries, ({ steps }) => steps) >= stepsMax) return;

      const pauseMs = this.#pauseMs(next.job);
      if (pauseMs > 0) {
        this.#pause = this.#clock.setTimer(pauseMs, () => this.#fillWindow());
        return;
      }
      this.#step(next, next.job, inFlight).catch((error) => this.#cancel(next, error));
    }
  }

  /** The next handshake overlaps the last window of the resyncs ahead. */
  #grantTurns(): void {
    let bytesAhead = 0;
    for (const entry of this.#inOrder()) {
      if (bytesAhead > windowBytes.max) return;
      bytesAhead += bytesLeftOf(entry);
      if (entry.job) continue;
      entry.hasTurn = true;
      entry.resolve();
    }
  }

  async #step(entry: Entry, job: ResyncJob, bytesAhead: number): Promise<void> {
    const sinceMs = this.#clock.monotonicMs();
    const { bytes, done } = job.step(stepUnitBytes * Math.floor(this.#window.bytes / 4 / stepUnitBytes));
    entry.startedBytes += bytes;
    entry.steps++;

    await done;
    entry.doneBytes += bytes;
    entry.steps--;

    const ms = this.#clock.monotonicMs() - sinceMs;
    this.#fastestMs = Math.min(this.#fastestMs, ms);
    // A piece that differs takes two round trips.
    this.#window.observe({ bytes: bytesAhead + bytes, ms, targetMs: 2 * this.#fastestMs + backlogTargetMs });
    this.#measureRate(bytes);
    this.#advance(entry);
  }

  /** Periods follow the wall clock, so that all resyncs to and from a node pause together. */
  #pauseMs(job: ResyncJob): number {
    if (job.redundancy() === 0 || job.bytes < pausedBytesMin) return 0;
    const load = Math.max(this.#load.measure(), job.followerLoad());
    if (load < loadMin) return 0;

    // An application also needs the CPU between its requests.
    const share = Math.max(shareMin, 1 - 2 * load);
    const phaseMs = this.#clock.wallMs() % periodMs;
    return phaseMs < share * periodMs ? 0 : Math.ceil(periodMs - phaseMs);
  }

  #measureRate(bytes: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.#sample.bytes += bytes;
    if (nowMs - this.#sample.sinceMs < periodMs) return;

    const rate = this.#sample.bytes / (nowMs - this.#sample.sinceMs);
    const average = this.#bytesPerMs ?? rate;
    // Equal pieces are only compared. Their rate would dominate the average long after copying has begun.
    this.#bytesPerMs = rate < average / 2 ? rate : (3 * average + rate) / 4;
    this.#sample = { sinceMs: nowMs, bytes: 0 };
  }

  #progressOf(entry: Entry): ResyncProgress {
    const entries = this.#inOrder();
    const bytes = sumOf(entries.slice(0, entries.indexOf(entry) + 1), bytesLeftOf);
    return {
      done: entry.size.bytes === 0 ? 1 : entry.doneBytes / entry.size.bytes,
      secondsLeft: this.#bytesPerMs && Math.ceil(bytes / this.#bytesPerMs / 1_000),
    };
  }

  #inOrder(): Entry[] {
    return [...this.#entries].sort((a, b) => a.size.redundancy() - b.size.redundancy() || rankOf(a) - rankOf(b));
  }
}

const bytesLeftOf = ({ size, doneBytes }: Entry): number => size.bytes - doneBytes;

const rankOf = (entry: Entry): number => bytesLeftOf(entry) / (entry.hasTurn ? overtakeFactor : 1);

const sumOf = (entries: readonly Entry[], of: (entry: Entry) => number): number =>
  entries.reduce((sum, entry) => sum + of(entry), 0);

/**
 * Detects an unresponsive thread or process. It counts its own rounds instead of time, so a stopped process, a suspended host or
 * a general slowdown, which delay both sides alike, cause no false alarm. Neither does starvation: while the other side
 * waits for a CPU, its silence counts by the CPU time that it gets.
 */
import type { Clock, Timer } from '../time/clock.ts';

/** Far longer than any task takes, even on an overloaded host. */
export const silenceMsMax = 30_000;
/** The other side loads its code before its first response, which is slow on a slow disk or an overloaded host. */
export const loadingMsMax = 120_000;
/** A starved thread is given up after this time, however little CPU time it got. */
export const starvedMsMax = 300_000;
/** A thread that wants to run is starved if it gets less than this share of a core. */
const starvedShare = 1 / 3;
const roundMs = 2_000;

/** The scheduler's view of a thread. */
export interface Activity {
  /** It runs, or waits for a CPU. */
  isRunnable: boolean;
  /** Its CPU time so far. */
  ranMs: number;
}

/** A thread, process or controller that the daemon monitors. */
export interface WatchedPart {
  name: string;
  /** How long ago it last made progress; 0 while it has nothing to do. */
  ageMs: number;
  /** It counts as hung from this age on. */
  ageMsMax: number;
  /** What it has been working on since then. */
  at?: string;
}

export interface WatchdogOptions {
  readonly clock: Clock;
  /** Resolves when the other side has responded. A rejection counts as no response. */
  readonly request: () => Promise<unknown>;
  /** Read only while the other side is unresponsive. Undefined: unknown, so it does not count as starved. */
  readonly activity?: (() => Activity | undefined) | undefined;
  /** Called once each time the other side is unresponsive for `silenceMsMax`. */
  readonly onSilent: () => void;
}

export class Watchdog {
  readonly #options: WatchdogOptions;
  #timer: Timer | undefined;
  #isWaiting = false;
  #silentMs = 0;
  #loadingMs = loadingMsMax;
  /** The other side's CPU time at the last round of this silence. */
  #ranMs: number | undefined;
  #stopped = false;

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  /** How long the other side has been unresponsive without being starved. It need not respond while it loads its code. */
  get silentMs(): number {
    return this.#silentMs;
  }

  start(): void {
    if (this.#stopped) return;
    if (!this.#isWaiting) void this.#request();
    this.#timer = this.#options.clock.setTimer(roundMs, () => this.#round());
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #round(): void {
    if (this.#isWaiting && this.#loadingMs > 0) this.#loadingMs -= roundMs;
    else if (this.#isWaiting) {
      const beforeMs = this.#silentMs;
      this.#silentMs += this.#stuckMs();
      if (beforeMs < silenceMsMax && this.#silentMs >= silenceMsMax) this.#options.onSilent();
    }
    this.start();
  }

  /** The part of the last round that starvation does not explain. */
  #stuckMs(): number {
    const before = this.#ranMs;
    const activity = this.#options.activity?.();
    this.#ranMs = activity?.ranMs;
    if (!activity?.isRunnable || before === undefined) return roundMs;
    const leastMs = (roundMs * silenceMsMax) / starvedMsMax;
    return Math.min(roundMs, Math.max(leastMs, Math.round((activity.ranMs - before) / starvedShare)));
  }

  async #request(): Promise<void> {
    this.#isWaiting = true;
    try {
      await this.#options.request();
      this.#silentMs = 0;
      this.#loadingMs = 0;
      this.#ranMs = undefined;
      this.#isWaiting = false;
    } catch {
      // After a failed ping the other side counts as unresponsive until a response arrives.
      this.#options.clock.setTimer(roundMs, () => void (this.#stopped || this.#request()));
    }
  }
}

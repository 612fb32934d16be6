/**
 * Detects an unresponsive thread or process. It counts its own rounds instead of time, so a stopped process, a suspended host or
 * a general slowdown, which delay both sides alike, cause no false alarm.
 */
import type { Clock, Timer } from './clock.ts';

/** Far longer than any task takes, even on an overloaded host. */
export const silenceMsMax = 30_000;
/** The other side loads its code before its first response, which is slow on a slow disk or an overloaded host. */
export const loadingMsMax = 120_000;
const roundMs = 2_000;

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
  readonly ask: () => Promise<unknown>;
  /** Called once each time the other side is unresponsive for `silenceMsMax`. */
  readonly onSilent: () => void;
}

export class Watchdog {
  readonly #options: WatchdogOptions;
  #timer: Timer | undefined;
  #asking = false;
  #silentRounds = 0;
  #loadingRounds = loadingMsMax / roundMs;
  #stopped = false;

  constructor(options: WatchdogOptions) {
    this.#options = options;
  }

  /** How long the other side has been unresponsive. It need not respond while it loads its code. */
  get silentMs(): number {
    return this.#silentRounds * roundMs;
  }

  start(): void {
    if (this.#stopped) return;
    if (!this.#asking) void this.#ask();
    this.#timer = this.#options.clock.setTimer(roundMs, () => this.#round());
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  #round(): void {
    if (this.#asking && this.#loadingRounds > 0) this.#loadingRounds--;
    else if (this.#asking && ++this.#silentRounds * roundMs === silenceMsMax) this.#options.onSilent();
    this.start();
  }

  async #ask(): Promise<void> {
    this.#asking = true;
    try {
      await this.#options.ask();
      this.#silentRounds = 0;
      this.#loadingRounds = 0;
      this.#asking = false;
    } catch {
      // After a failed ping the other side counts as unresponsive until a response arrives.
      this.#options.clock.setTimer(roundMs, () => void (this.#stopped || this.#ask()));
    }
  }
}

/**
 * Detects that another thread or process no longer answers. It counts its own rounds instead of time. When the whole process was
 * stopped, the machine slept, or everything is slow, both sides have lost the same time, and nobody is blamed.
 */
import type { Clock, Timer } from './clock.ts';

/** Far longer than any piece of work takes, even on an overloaded machine. */
export const silenceMsMax = 30_000;
/** The other side loads its program before its first answer, which takes long on a slow disk or an overloaded machine. */
export const loadingMsMax = 120_000;
const roundMs = 2_000;

/** A thread, process or control loop that this machine's daemon watches. */
export interface WatchedPart {
  name: string;
  /** How long ago it last made progress; 0 while it has nothing to do. */
  ageMs: number;
  /** It counts as hanging from this age on. */
  ageMsMax: number;
  /** What it has been working on since then. */
  at?: string;
}

export interface WatchdogOptions {
  readonly clock: Clock;
  /** Resolves when the other side has answered. A rejection counts as silence. */
  readonly ask: () => Promise<unknown>;
  /** Called once for each silence that reaches `silenceMsMax`. */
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

  /** How long the other side has not answered. While it loads its program, it need not. */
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
      // Whoever cannot be asked counts as silent until an answer comes.
      this.#options.clock.setTimer(roundMs, () => void (this.#stopped || this.#ask()));
    }
  }
}

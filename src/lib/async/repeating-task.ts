/**
 * Repeats a task. Each run starts `intervalMs` after the previous one has ended, so runs never overlap. Errors go to `onError`
 * and do not stop the repetition.
 */
import type { Clock, Timer } from '../time/clock.ts';
import type { LoopHealth } from './loop-health.ts';

export interface RepeatingTaskOptions {
  /** Makes lasting failures a problem of the cluster. Undefined only if they are expected, or reported in another way. */
  readonly health: LoopHealth | undefined;
  readonly clock: Clock;
  readonly intervalMs: number | (() => number);
  readonly run: (signal: AbortSignal) => Promise<void> | void;
  readonly onError: (error: unknown) => void;
}

/** The pause after `intervalMs` has thrown. */
const retryMs = 1_000;

export class RepeatingTask {
  readonly #options: RepeatingTaskOptions;
  #abort: AbortController | undefined;
  #timer: Timer | undefined;
  #running: Promise<void> | undefined;
  #again = false;

  constructor(options: RepeatingTaskOptions) {
    this.#options = options;
  }

  /** The first run starts at once. Does nothing when already started. */
  start(): void {
    if (this.#abort) return;
    this.#abort = new AbortController();
    this.#loop(this.#abort.signal);
  }

  /** Skips the interval: runs at once, or right after the current run. Does nothing unless started. */
  now(): void {
    this.#again = true;
    if (!this.#timer || !this.#abort) return;
    this.#timer.cancel();
    this.#timer = undefined;
    this.#loop(this.#abort.signal);
  }

  /** Resolves when the current run, if any, has ended. */
  async stop(): Promise<void> {
    this.#abort?.abort(new Error('stopped'));
    this.#abort = undefined;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#options.health?.stopped();
    await this.#running;
  }

  #loop(signal: AbortSignal): void {
    const { health, clock, run, onError } = this.#options;
    this.#again = false;
    this.#running = (async () => {
      try {
        await run(signal);
        health?.succeeded();
      } catch (error) {
        if (signal.aborted) return;
        health?.failed(error);
        onError(error);
      }
    })();
    void this.#running.then(() => {
      if (signal.aborted) return;
      this.#timer = clock.setTimer(this.#again ? 0 : this.#intervalMs(), () => {
        this.#timer = undefined;
        this.#loop(signal);
      });
    });
  }

  /** It may depend on the store, which refuses reads during a repair. */
  #intervalMs(): number {
    const { intervalMs, onError } = this.#options;
    try {
      return typeof intervalMs === 'number' ? intervalMs : intervalMs();
    } catch (error) {
      onError(error);
      return retryMs;
    }
  }
}

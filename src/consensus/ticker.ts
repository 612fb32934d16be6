/**
 * Counts the ticks of a clock without waking up for each. It sleeps until the tick at which something is due; those before it are counted
 * when somebody needs to know the time.
 */
import type { Clock, Timer } from '../lib/clock.ts';

/** Whoever is awake anyway looks after this many ticks at what the timer would look after. */
const lookTicks = 10;

export interface TickerOptions {
  clock: Clock;
  tickMs: number;
  /** The ticks until something is due. */
  due: () => number;
  /** Called with the ticks that have passed while nothing was due. */
  onPassed: (ticks: number) => void;
  /** Called when something may be due, and now and then. `late`: how many ticks ago that was, because this peer was stalled. */
  onDue: (ticks: number, late: number) => void;
}

export class Ticker {
  readonly #options: TickerOptions;
  #timer: Timer | undefined;
  /** The time up to which ticks were counted. */
  #countedMs = 0;
  #wakeMs = 0;
  /** When `onDue` was called last, on the same clock of ticks. */
  #lookedMs = 0;
  #hurries = false;
  #stopped = false;

  constructor(options: TickerOptions) {
    this.#options = options;
  }

  start(): void {
    this.#countedMs = this.#options.clock.monotonicMs();
    this.#lookedMs = this.#countedMs;
    this.#sleep();
  }

  /** Nothing is called after this. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** Counts the ticks that have passed, except for the one that the timer is set for. */
  catchUp(): void {
    if (this.#stopped) return;
    const { clock, tickMs, due, onPassed, onDue } = this.#options;
    const untilMs = Math.min(clock.monotonicMs(), this.#wakeMs - tickMs);
    const ticks = Math.floor((untilMs - this.#countedMs) / tickMs);
    if (ticks <= 0) return;
    this.#countedMs += ticks * tickMs;
    if (this.#countedMs - this.#lookedMs < lookTicks * tickMs) onPassed(ticks);
    else {
      this.#lookedMs = this.#countedMs;
      onDue(ticks, 0);
    }
    // What is due later than the timer expires can wait for that. To put the timer off with each frame costs more, and Node wakes up for a
    // timer that was cancelled all the same.
    if (!this.#stopped && this.#countedMs + due() * tickMs < this.#wakeMs) this.#sleep();
  }

  /** Wakes up at the next tick, because something waits for it. */
  hurry(): void {
    if (this.#wakeMs - this.#options.clock.monotonicMs() <= this.#options.tickMs) return;
    this.catchUp();
    this.#sleep(1);
    this.#hurries = true;
  }

  #sleep(ticksMax = Number.POSITIVE_INFINITY): void {
    if (this.#stopped) return;
    const { clock, tickMs, due } = this.#options;
    this.#timer?.cancel();
    this.#wakeMs = this.#countedMs + Math.max(1, Math.min(ticksMax, due())) * tickMs;
    this.#timer = clock.setTimer(Math.max(0, this.#wakeMs - clock.monotonicMs()), () => this.#wake());
  }

  #wake(): void {
    const { clock, tickMs, due, onPassed, onDue } = this.#options;
    const ticks = Math.round((this.#wakeMs - this.#countedMs) / tickMs);
    const late = Math.max(0, Math.floor((clock.monotonicMs() - this.#wakeMs) / tickMs));
    this.#countedMs = this.#wakeMs + late * tickMs;
    // Frames have put off what was due when the timer was set.
    if (late === 0 && !this.#hurries && ticks < due()) onPassed(ticks);
    else {
      this.#hurries = false;
      this.#lookedMs = this.#countedMs;
      onDue(ticks, late);
    }
    this.#sleep();
  }
}

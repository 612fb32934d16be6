/**
 * Remembers which loops are failing, so that no failure is only logged. A process or thread has one `FailingLoops`. Loops find it
 * through their logger, which every component has already. src/cluster/problems turns lasting failures into problems.
 */
import type { Logger } from '../logging/logger.ts';
import type { Clock } from '../time/clock.ts';

export interface FailureDetails {
  /** What failed, in a loop that works on many things. */
  key?: string;
  /** What the key stands for. */
  subject?: unknown;
  /** Nothing retries it, so it lasts until `succeeded` is called for its key. */
  isFinal?: boolean;
}

/** Failures without a success between them. Times are monotonic. */
export interface FailureStreak extends FailureDetails {
  loop: string;
  /** The latest one. */
  error: unknown;
  firstMs: number;
  lastMs: number;
}

const registries = new WeakMap<Logger, FailingLoops>();

export class FailingLoops {
  readonly clock: Clock;
  /** Only the loops with a failing key. Each has at most one entry for each key that it works on. */
  readonly streaks = new Map<LoopHealth, Map<string, FailureStreak>>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns a logger that writes to `logger`. Loops that use it, or one of its children, report here. */
  attach(logger: Logger): Logger {
    const attached: Logger = {
      debug: (fields, message) => logger.debug(fields, message),
      info: (fields, message) => logger.info(fields, message),
      warn: (fields, message) => logger.warn(fields, message),
      error: (fields, message) => logger.error(fields, message),
      child: (fields) => this.attach(logger.child(fields)),
    };
    registries.set(attached, this);
    return attached;
  }

  list(): FailureStreak[] {
    return [...this.streaks.values()].flatMap((byKey) => [...byKey.values()]);
  }
}

/** The results of one loop. Runners such as `RepeatingTask` call it; a hand-written loop does so itself. */
export class LoopHealth {
  readonly #loop: string;
  readonly #registry: FailingLoops | undefined;

  /** `loop` is shown to users, and is part of an alert's ID. */
  constructor(loop: string, logger: Logger) {
    this.#loop = loop;
    this.#registry = registries.get(logger);
  }

  get isFailing(): boolean {
    return this.#registry?.streaks.has(this) ?? false;
  }

  failed(error: unknown, details: FailureDetails = {}): void {
    if (!this.#registry) return;
    const { clock, streaks } = this.#registry;
    const { key = '' } = details;

    const byKey = streaks.get(this) ?? new Map<string, FailureStreak>();
    const lastMs = clock.monotonicMs();
    byKey.set(key, { ...details, loop: this.#loop, error, firstMs: byKey.get(key)?.firstMs ?? lastMs, lastMs });
    streaks.set(this, byKey);
  }

  /** Also for a key that is gone. */
  succeeded(key = ''): void {
    const byKey = this.#registry?.streaks.get(this);
    if (byKey?.delete(key) && byKey.size === 0) this.stopped();
  }

  /** Forgets the failures of all other keys. */
  keepOnly(keys: readonly string[]): void {
    for (const key of this.#registry?.streaks.get(this)?.keys() ?? []) if (!keys.includes(key)) this.succeeded(key);
  }

  /** Forgets all failures. */
  stopped(): void {
    this.#registry?.streaks.delete(this);
  }
}

/**
 * Limits the number of events about an object, like client-go: repeated events increase a count, many events that differ only in their
 * message are merged, and too frequent ones are dropped.
 */
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Clock } from '../../lib/time/clock.ts';

export interface Happening {
  /** The kind and uid of the object. */
  object: string;
  type: string;
  reason: string;
  message: string;
  fieldPath: string | undefined;
}

/** Events are merged after this many different messages with one reason within `similarMs`. */
const similarMax = 10;
const similarMs = 600_000;
/** How many events of one type about an object are allowed at once, and the time until another is allowed. */
const burst = 25;
const refillMs = 300_000;
/** The maximum number of objects and reasons tracked. */
const rememberedMax = 4_096;

interface Similar {
  messages: Set<string>;
  lastMs: number;
}

interface Tokens {
  left: number;
  atMs: number;
}

export class EventCorrelator {
  readonly #clock: Clock;
  readonly #similar = new BoundedMap<string, Similar>('similar Events', rememberedMax);
  readonly #tokens = new BoundedMap<string, Tokens>('Event rate limits', rememberedMax);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the event to create or update, with its content. Undefined: there were too many events about this object recently. */
  correlate({ object, type, reason, message, fieldPath }: Happening): { key: string; message: string } | undefined {
    // Each type has its own limit. Otherwise creating 25 pods would suppress the warning about the next one.
    if (!this.#take(`${object} ${type}`)) return undefined;
    const nowMs = this.#clock.monotonicMs();
    const kind = JSON.stringify([object, type, reason]);
    const known = this.#similar.get(kind);
    const similar = known && nowMs - known.lastMs <= similarMs ? known : { messages: new Set<string>(), lastMs: nowMs };
    similar.lastMs = nowMs;
    similar.messages.add(message);
    this.#similar.set(kind, similar);
    if (similar.messages.size < similarMax) return { key: JSON.stringify([object, type, reason, message, fieldPath]), message };
    similar.messages.delete(similar.messages.values().next().value!);
    return { key: kind, message: `(combined from similar events): ${message}` };
  }

  #take(key: string): boolean {
    const nowMs = this.#clock.monotonicMs();
    const { left, atMs } = this.#tokens.get(key) ?? { left: burst, atMs: nowMs };
    const now = Math.min(burst, left + (nowMs - atMs) / refillMs);
    this.#tokens.set(key, { left: now < 1 ? now : now - 1, atMs: nowMs });
    return now >= 1;
  }
}

/**
 * Tracks what a thread's control loops work on, and how long each has made no progress. The present key is known in all code that runs for
 * it, also after waiting. So whoever interrupts a blocked thread learns which key it was processing.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Clock } from '../../lib/clock.ts';
import type { Resource } from '../resources.ts';

/** Identifies an object. */
export interface ObjectPlace {
  resource: Resource;
  namespace?: string;
  name: string;
}

export interface Work {
  loop: string;
  key: string;
  /** The object of the key; left out: none in particular. */
  object?: ObjectPlace;
}

export interface LoopReport {
  loop: string;
  /** How long the slowest loop has made no progress; 0: nothing is in progress. */
  ageMs: number;
  /** What the slowest loop works on. */
  work?: Work;
}

interface Running {
  readonly work: Work;
  gotOnMs: number;
}

const running = new AsyncLocalStorage<{ entry: Running; clock: Clock }>();

/** The work for which the present code runs. */
export function currentWork(): Work | undefined {
  return running.getStore()?.entry.work;
}

/** Records progress: something that the present work waited for has arrived. */
export function gotOn(): void {
  const current = running.getStore();
  if (current) current.entry.gotOnMs = current.clock.monotonicMs();
}

export class LoopProgress {
  readonly #clock: Clock;
  readonly #loops = new Map<string, Set<Running>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The loop is reported from now on, even while it is idle. */
  add(loop: string): void {
    if (!this.#loops.has(loop)) this.#loops.set(loop, new Set());
  }

  async run(work: Work, task: () => Promise<void>): Promise<void> {
    this.add(work.loop);
    const loop = this.#loops.get(work.loop) as Set<Running>;
    const entry = { work, gotOnMs: this.#clock.monotonicMs() };
    loop.add(entry);
    try {
      await running.run({ entry, clock: this.#clock }, task);
    } finally {
      loop.delete(entry);
    }
  }

  report(): LoopReport[] {
    const nowMs = this.#clock.monotonicMs();
    return [...this.#loops].map(([loop, entries]) => {
      let oldest: Running | undefined;
      for (const entry of entries) if (!oldest || entry.gotOnMs < oldest.gotOnMs) oldest = entry;
      return oldest ? { loop, ageMs: nowMs - oldest.gotOnMs, work: oldest.work } : { loop, ageMs: 0 };
    });
  }
}

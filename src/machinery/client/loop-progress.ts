/**
 * Tracks what a thread's controllers are working on, and how long each has made no progress. The current key propagates across
 * awaits, so interrupting a blocked thread reveals which key it was processing.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import type { WorkTrail } from '../../lib/process/work-trail.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Resource } from '../resources/resources.ts';

export interface ObjectLocator {
  resource: Resource;
  namespace?: string;
  name: string;
}

export interface Work {
  loop: string;
  key: string;
  /** The key's object, if it has one. */
  object?: ObjectLocator;
}

export interface LoopReport {
  loop: string;
  /** How long the slowest controller has made no progress; 0: all are idle. */
  ageMs: number;
  /** What the slowest controller is working on. */
  work?: Work;
}

interface Running {
  readonly work: Work;
  gotOnMs: number;
}

const running = new AsyncLocalStorage<{ entry: Running; clock: Clock }>();

/** The work item of the current async context. */
export function currentWork(): Work | undefined {
  return running.getStore()?.entry.work;
}

/** Call when something that the current work item waited for has arrived. */
export function recordProgress(): void {
  const current = running.getStore();
  if (current) current.entry.gotOnMs = current.clock.monotonicMs();
}

export class LoopProgress {
  readonly #clock: Clock;
  readonly #trail: WorkTrail | undefined;
  readonly #loops = new Map<string, Set<Running>>();

  constructor(clock: Clock, trail?: WorkTrail) {
    this.#clock = clock;
    this.#trail = trail;
  }

  /** The controller is reported from now on, even while idle. */
  add(loop: string): void {
    if (!this.#loops.has(loop)) this.#loops.set(loop, new Set());
  }

  async run(work: Work, task: () => Promise<void>): Promise<void> {
    this.add(work.loop);
    const loop = this.#loops.get(work.loop) as Set<Running>;
    const entry = { work, gotOnMs: this.#clock.monotonicMs() };
    loop.add(entry);
    try {
      const trail = this.#trail;
      await running.run({ entry, clock: this.#clock }, trail ? () => trail.run(() => work, task) : task);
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

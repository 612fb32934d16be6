/** What the daemon needs from the operating system. Code that gets these through a Host can run in a simulation. */
import type { Clock } from '../lib/clock.ts';
import type { Random } from '../lib/random.ts';

export interface Host {
  readonly clock: Clock;
  /** For periodic work: its timers fire together, which saves wake-ups. A timer may be off by up to 250 ms. */
  readonly alignedClock: Clock;
  /** On a real host it is cryptographically secure. */
  readonly random: Random;
  readonly files: Files;
}

/** Small files that are read and written whole. */
export interface Files {
  /** Undefined if the file does not exist. */
  read(path: string): string | undefined;
  /** Atomic and durable: after a crash the file has its old or its new content. Mode 0600. */
  write(path: string, content: string | Uint8Array): void;
  exists(path: string): boolean;
  /** Removes one file, if it exists. */
  remove(path: string): void;
}

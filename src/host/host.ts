/** What the daemon needs from the operating system. Code that gets these through a Host can run in a simulation. */
import type { Duplex } from 'node:stream';
import type { Clock } from '../lib/clock.ts';
import type { Random } from '../lib/random.ts';

export interface Host {
  readonly clock: Clock;
  /** For periodic work: its timers fire together, which saves wake-ups. A timer may be off by up to 250 ms. */
  readonly alignedClock: Clock;
  /** Its monotonic time advances while the host is suspended, as that of other hosts does. For leases. */
  readonly bootClock: Clock;
  /** On a real host it is cryptographically secure. */
  readonly random: Random;
  readonly files: Files;
  readonly sockets: Sockets;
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

/** Unix sockets, by path. A connection may be half closed. */
export interface Sockets {
  /** Replaces a stale socket file. Only root may connect. */
  listen(path: string, onConnection: (connection: Duplex) => void): Promise<Listener>;
  /** `signal` cancels the attempt, not the connection. */
  dial(path: string, signal?: AbortSignal): Promise<Duplex>;
}

export interface Listener {
  /** Accepts no more connections. Open ones stay open. */
  close(): void;
}

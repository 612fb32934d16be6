/** What the daemon needs from the operating system. Code that gets these through a Host can run in a simulation. */

import type { KeyObject } from 'node:crypto';
import type { Duplex } from 'node:stream';
import type { Family } from '../lib/net/addresses.ts';
import type { Random } from '../lib/random.ts';
import type { Removal } from '../lib/removal.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Devices, Network, Route } from './interfaces.ts';

export interface Host {
  readonly clock: Clock;
  /** For periodic work: its timers fire together, which saves wake-ups. A timer may be off by up to 250 ms. */
  readonly alignedClock: Clock;
  /** Its monotonic time advances while the host is suspended, as that of other hosts does. For leases. */
  readonly bootClock: Clock;
  /** On a real host it is cryptographically secure. */
  readonly random: Random;
  readonly keys: Keys;
  readonly files: Files;
  readonly network: HostNetwork;
  readonly sockets: Sockets;
  /** `setImmediate`: runs the callback after the I/O events that are ready now. */
  readonly immediate: (callback: () => void) => void;
}

/** Keys that cannot be derived from `random`. */
export interface Keys {
  /** An ECDSA P-256 key pair. The public key is in SPKI DER. */
  ecdsa(): { publicKey: Buffer; privateKey: KeyObject };
}

export interface HostNetwork {
  devices(): Devices;
  /** The interface of the default route. */
  defaultDevice(family: Family): string | undefined;
  /** The IP addresses at which other hosts can reach this one. */
  addresses(): string[];
  /** The directly connected subnets. */
  subnets(): Network[];
  /** The routes through a gateway, without those of Kontiki's pod network. */
  routes(): Route[];
  /** This host's IP address of the other family, if it has one. */
  secondAddress(nodeIp: string): string | undefined;
  /** The IP addresses of a DNS name. Rejects if it has none. */
  resolve(name: string, signal: AbortSignal): Promise<string[]>;
  /** Whether a TCP port accepts connections. Undefined after a timeout. */
  probe(host: string, port: number): Promise<'open' | 'refused' | undefined>;
}

/** Small files that are read and written whole. */
export interface Files {
  /** Undefined if the file does not exist. */
  read(path: string): string | undefined;
  /** Throws if the file does not exist. */
  readBytes(path: string): Uint8Array;
  /** Atomic and durable: after a crash the file has its old or its new content. Mode 0600. */
  write(path: string, content: string | Uint8Array): void;
  /** Like `write`, but does not wait for the disk. A power failure may leave the file empty. */
  replace(path: string, content: string): void;
  exists(path: string): boolean;
  /** Removes one file, if it exists. */
  remove(path: string): void;
  /** Removes a tree that holds user data, and logs the reason. */
  removeData(path: string, removal: Removal): void;
  /** Creates missing parents too. Mode 0700. */
  makeDirectory(path: string): void;
  list(directory: string): string[];
  /** Durable only after `sync` of both directories. */
  rename(from: string, to: string): void;
  sync(path: string): void;
  /** Resolves symlinks. The directory need not exist. */
  realPath(directory: string): string;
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

/**
 * The link to one member. It dials the member, opens and monitors the long-lived streams, and reconnects when they are lost, as
 * long as the peer is a member. The peer with the smaller ID dials first; the other waits briefly for that. A relayed link moves
 * to a direct connection as soon as one opens, and stays up meanwhile.
 */

import type { Connection } from '@libp2p/interface';
import { abortable } from '../lib/async/deferred.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Random } from '../lib/random.ts';
import { backoffMs } from '../lib/time/backoff.ts';
import type { Clock, Timer } from '../lib/time/clock.ts';
import { abortConnection } from './connections.ts';
import { TransportError } from './errors.ts';
import { FrameWriter } from './frame-stream.ts';
import type { PeerId, Purpose } from './types.ts';

export const purposes: readonly Purpose[] = ['consensus', 'gossip'];
export const frameProtocol = (purpose: Purpose): string => `/kontiki/frames/${purpose}/1`;

/** The redial backoff, which grows from the first value to the second. */
const backoffMinMs = 100;
const backoffMaxMs = 3000;
/** The overall dial rate limit when many links are lost at once. Otherwise a busy node would do nothing but handshakes. */
const dialEveryMs = 10;
/**
 * The rate limit for the workers of a large cluster, from the first retry on. Each has few links and dials by itself, while
 * a node that has lost them all needs its time for those that reconnect.
 */
const slowDialEveryMs = 50;
/** How long the peer with the greater id waits for the other one to dial. */
const dialDeferMs = 300;
export const setupTimeoutMs = 5000;
/** The ticks that frames on a relayed connection have to arrive after the link has moved. Later ones are lost. */
const drainTicks = 3;

export interface LinkOptions {
  peer: PeerId;
  dialsFirst: boolean;
  clock: Clock;
  random: Random;
  logger: Logger;
  /** How many members have no link. */
  lost: () => number;
  /** Whether this member may be silent for longer: see `allowLongSilence` in types.ts. */
  allowsLongSilence: () => boolean;
  /** An open connection to this member. */
  existing: () => Connection | undefined;
  dial: (signal: AbortSignal) => Promise<Connection>;
  /** Whether the member's release may use this connection. */
  admits: (connection: Connection) => Promise<boolean>;
  /** Aborts every connection to this member. */
  abortAll: (reason: Error) => void;
  /** Called when the link becomes able to send, or unable. */
  onChange: (connected: boolean) => void;
  /** Called when the link has moved from a relayed connection to a direct one. */
  onMove?: () => void;
}

type Writers = ReadonlyMap<Purpose, FrameWriter>;

const firstEnded = (writers: Writers) => Promise.race([...writers.values()].map((writer) => writer.ended));

function closeAll(writers: Writers, reason: Error): void {
  for (const writer of writers.values()) writer.close(reason);
}

const asError = (reason: unknown) => (reason instanceof Error ? reason : new TransportError('StreamReset', errorMessage(reason)));

export class Link {
  readonly #options: LinkOptions;
  readonly #abort = new AbortController();
  #writers: Writers | undefined;
  #connection: Connection | undefined;
  #wake: (() => void) | undefined;
  #refused = false;
  /** The writers on the relayed connection that the link has left. */
  #draining: { writers: Writers; ticks: number } | undefined;

  constructor(options: LinkOptions) {
    this.#options = options;
    void this.#run();
  }

  get connected(): boolean {
    return this.#writers !== undefined;
  }

  /** The connection in use, while this link can send. Another one may be open. */
  get connection(): Connection | undefined {
    return this.#writers && this.#connection;
  }

  /**
   * Whether the other side was reached and did not accept this peer as a member. Reset by the next connection that is accepted.
   */
  get refused(): boolean {
    return this.#refused;
  }

  send(purpose: Purpose, frame: Uint8Array): boolean {
    return this.#writers?.get(purpose)?.send(frame) ?? false;
  }

  /** Ends the wait before the next attempt, because a connection has opened or an address has changed. */
  wake(): void {
    this.#wake?.();
  }

  /** Call every second. One stream that requests keepalives is enough per connection. */
  tick(allowsLongSilence: boolean): void {
    for (const [purpose, writer] of this.#writers ?? []) writer.tick(purpose === 'gossip', allowsLongSilence);
    if (this.#draining && ++this.#draining.ticks > drainTicks) this.#endDraining();
  }

  stop(reason: Error): void {
    this.#abort.abort(reason);
    this.#wake?.();
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort;
    let waitMs = backoffMinMs;
    while (!signal.aborted) {
      const startMs = this.#options.clock.monotonicMs();
      const reason = await this.#session(signal);
      if (signal.aborted) return;
      this.#options.logger.debug({ peer: this.#options.peer, error: errorMessage(reason) }, 'no link to the peer');
      // The backoff resets after a link that lasted for a while, and grows when links fail at once.
      if (this.#options.clock.monotonicMs() - startMs > backoffMaxMs) waitMs = backoffMinMs;
      const { lost, allowsLongSilence, existing, random } = this.#options;
      const lostCount = lost();
      const leastMs = allowsLongSilence() && !existing() ? lostCount * slowDialEveryMs : 0;
      await this.#pause(Math.max(waitMs, leastMs) * (0.5 + random.float() / 2));
      waitMs = backoffMs(1, waitMs, Math.max(backoffMaxMs, lostCount * dialEveryMs));
    }
  }

  /** Handles one connection from start to end. Returns why it ended. */
  async #session(signal: AbortSignal): Promise<unknown> {
    this.#connection = undefined;
    let reason: unknown;
    try {
      this.#connection = await this.#anyConnection(signal);
      this.#writers = await this.#open(this.#connection, signal);
      this.#refused = false;
      this.#options.onChange(true);
      if (!this.#connection.direct) await this.#moveToDirect(this.#writers, signal);
      reason = await abortable(firstEnded(this.#writers), signal);
    } catch (error) {
      reason = error;
    }
    const error = asError(reason);
    if (error instanceof TransportError && error.code === 'NotMember') this.#refused = true;
    const writers = this.#writers;
    this.#writers = undefined;
    if (writers) closeAll(writers, error);
    this.#endDraining();
    if (this.#connection) this.#release(this.#connection, error);
    if (writers) this.#options.onChange(false);
    return reason;
  }

  /** Resolves when the link has moved, or when the relayed connection has ended. */
  async #moveToDirect(relayed: Writers, signal: AbortSignal): Promise<void> {
    const { existing, onMove, logger, peer } = this.#options;
    const ended = firstEnded(relayed).then(() => undefined);
    let tried: Connection | undefined;
    for (;;) {
      const opened = Promise.withResolvers<Connection>();
      this.#wake = () => {
        const connection = existing();
        if (connection?.direct && connection !== tried) opened.resolve(connection);
      };
      this.#wake();
      tried = await abortable(Promise.race([ended, opened.promise]), signal);
      this.#wake = undefined;
      if (!tried) return;
      try {
        this.#writers = await this.#open(tried, signal);
        this.#connection = tried;
        this.#draining = { writers: relayed, ticks: 0 };
        return onMove?.();
      } catch (error) {
        logger.debug({ peer, error: errorMessage(error) }, 'the direct connection is unusable; the link stays relayed');
        this.#release(tried, asError(error));
      }
    }
  }

  #endDraining(): void {
    if (this.#draining) closeAll(this.#draining.writers, new TransportError('StreamReset', 'the link has moved'));
    this.#draining = undefined;
  }

  #release(connection: Connection, error: Error): void {
    const code = error instanceof TransportError ? error.code : undefined;
    // The node is gone or hangs, so its other connections are dead too.
    if (code === 'Silent') this.#options.abortAll(error);
    // An inbound connection may belong to a peer that is joining over it: it will be a member soon.
    else if (code !== 'NotMember' || connection.direction === 'outbound') abortConnection(connection, error);
  }

  async #anyConnection(signal: AbortSignal): Promise<Connection> {
    const { existing, dialsFirst } = this.#options;
    const first = existing();
    if (first) return first;
    if (!dialsFirst) {
      await this.#pause(dialDeferMs);
      signal.throwIfAborted();
      const inbound = existing();
      if (inbound) return inbound;
    }
    return this.#dialed(AbortSignal.any([signal, AbortSignal.timeout(setupTimeoutMs)]));
  }

  /**
   * A SYN lost in an outage is retransmitted a second later, and the other side may connect sooner. The dial then continues: Node
   * (26) reads freed memory when a connection is aborted while another one opens.
   */
  async #dialed(signal: AbortSignal): Promise<Connection> {
    const { existing, dial } = this.#options;
    const opened = Promise.withResolvers<Connection>();
    this.#wake = () => {
      const connection = existing();
      if (connection) opened.resolve(connection);
    };
    const dialing = dial(signal);
    try {
      const first = await Promise.race([dialing, opened.promise]);
      return existing() ?? first;
    } finally {
      this.#wake = undefined;
      dialing.catch(() => {
        // The caller has either the error or another connection.
      });
    }
  }

  async #open(connection: Connection, signal: AbortSignal): Promise<Writers> {
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(setupTimeoutMs)]);
    const isAdmitted = await abortable(this.#options.admits(connection), bounded);
    if (!isAdmitted) throw new TransportError('TooOld', 'the release of the peer is too old');

    const writers = new Map<Purpose, FrameWriter>();
    try {
      await Promise.all(
        purposes.map(async (purpose) => {
          const writer = new FrameWriter(await connection.newStream(frameProtocol(purpose), { signal: bounded }));
          writers.set(purpose, writer);
          await abortable(writer.accepted, bounded);
        }),
      );
      return writers;
    } catch (error) {
      closeAll(writers, asError(error));
      throw error;
    }
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const done = () => {
        timer.cancel();
        this.#wake = undefined;
        resolve();
      };
      const timer: Timer = this.#options.clock.setTimer(delayMs, done);
      this.#wake = done;
      if (this.#abort.signal.aborted) done();
    });
  }
}

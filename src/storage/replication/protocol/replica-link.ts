/** The writer's end of the connection to one replica. Tracks outstanding requests and how long they have waited. */

import { assert } from '../../../lib/assert.ts';
import { deferred } from '../../../lib/async/deferred.ts';
import type { Clock } from '../../../lib/time/clock.ts';
import type { History } from './history.ts';
import {
  type Channel,
  type FromReplica,
  followerTimeoutMs,
  type LeaseRequest,
  type MarkedState,
  protocolRevision,
  type ToReplica,
  unsupportedPeer,
} from './messages.ts';
import { SendWindow } from './send-window.ts';
import type { Extent } from './volume-replica.ts';

export type ReplicaChannel = Channel<ToReplica, FromReplica>;
export type Welcome = Extract<FromReplica, { type: 'welcome' }>;
type ReplicaResponse = Extract<FromReplica, { id: number }>;

/** The connection has closed. Carries the replica's error code, if it sent one. */
export class LinkEnded extends Error {
  readonly code: string | undefined;

  constructor(code?: string) {
    super(`the connection to the replica was closed${code ? `: ${code}` : ''}`);
    this.code = code;
  }
}

/** Requests a replica's state, and closes the channel. Undefined without a response. */
export async function inspect(channel: ReplicaChannel, clock: Clock): Promise<MarkedState | undefined> {
  const timeout = clock.setTimer(followerTimeoutMs, () => channel.close());
  try {
    channel.send({ type: 'inspect' });
    for await (const message of channel.received) if (message.type === 'inspection') return message;
  } catch {
    // A reset is no response either. The next connection shows whether the follower is there.
  } finally {
    timeout.cancel();
    channel.close();
  }
  return undefined;
}

export class ReplicaLink {
  readonly #channel: ReplicaChannel;
  readonly #clock: Clock;
  readonly #responses = new Map<number, { resolve(response: ReplicaResponse): void; reject(error: Error): void }>();
  /** The start times of outstanding requests, oldest first. */
  readonly #owed = new Map<unknown, number>();
  readonly #welcome = deferred<Welcome>();
  #lastReceivedMs: number;
  #id = 0;
  #ended: LinkEnded | undefined;
  readonly #closed = deferred<LinkEnded>();
  /** The replica has all data: what was sent to it, and everything before. Invariant: it implies `isWelcomed` and `isOpen`. */
  isWhole = false;
  /**
   * The sequence number of the last flush that the replica has acknowledged.
   * Invariant: it never decreases, and is at most `Flushes.order`.
   */
  flushed = 0;
  /** The last history that was sent, and the last checkpoint that the replica has stored. */
  history: History | undefined;
  checkpoint = 0;
  /** The lease requests since the replica's last message. */
  pendingLeaseRequests = 0;
  onGrant: ((requestedMs: number) => void) | undefined;
  /** The follower's ApplicationLoad. */
  load = 0;
  readonly window: SendWindow;
  /** Until then it gets no writes: they would wait for a follower that still hangs. The resync covers them. */
  isWelcomed = false;
  /** The follower has reported that its disk makes no progress. A late reply does not count: the network can cause that too. */
  isHung = false;

  constructor(channel: ReplicaChannel, clock: Clock) {
    this.#channel = channel;
    this.#clock = clock;
    this.#lastReceivedMs = clock.monotonicMs();
    this.window = new SendWindow(() => this.#ping(), clock);
    // It may never be awaited.
    this.#welcome.promise.catch(() => undefined);
    void this.#read().then((error) => this.#end(error));
  }

  get ended(): Promise<LinkEnded> {
    return this.#closed.promise;
  }

  get isOpen(): boolean {
    return this.#ended === undefined;
  }

  /** Whether a request is outstanding. */
  get isOwing(): boolean {
    return this.#owed.size > 0;
  }

  /** How long the replica has been silent with something outstanding; 0 when nothing is. */
  get silentMs(): number {
    return Math.min(this.owedMs, this.#clock.monotonicMs() - this.#lastReceivedMs);
  }

  /** The age of the oldest outstanding request. */
  get owedMs(): number {
    const [sinceMs] = this.#owed.values();
    return sinceMs === undefined ? 0 : this.#clock.monotonicMs() - sinceMs;
  }

  greet(hello: Extract<ToReplica, { type: 'hello' }>): Promise<Welcome> {
    this.#channel.send(hello);
    return this.#expect(hello, this.#welcome.promise);
  }

  send(message: ToReplica): void {
    if (!this.isOpen) return;
    this.#channel.send(message);
    if (message.type === 'write') this.window.noteSent(message.data.length);
    else if (message.type === 'zero') this.window.noteSent(0);
  }

  /** Does not count as outstanding: no write waits for it. */
  requestLease(request: LeaseRequest): void {
    if (!this.isWelcomed) return;
    this.pendingLeaseRequests++;
    this.send(request);
  }

  /** Rejects with LinkEnded, or with the replica's disk error. */
  request(message: (id: number) => ToReplica): Promise<ReplicaResponse> {
    if (this.#ended) return Promise.reject(this.#ended);
    const id = ++this.#id;
    const responded = new Promise<ReplicaResponse>((resolve, reject) => this.#responses.set(id, { resolve, reject }));
    this.send(message(id));
    return this.#expect(id, responded);
  }

  /** Empty if the follower cannot read the range. */
  async digest(at: number, length: number): Promise<Uint8Array> {
    const response = await this.request((id) => ({ type: 'digest', id, at, length }));
    assert(response.type === 'digest', 'a response has the type of its request');
    return response.digest;
  }

  /** See VolumeReplica. */
  async extents(at: number, length: number): Promise<Extent[]> {
    const response = await this.request((id) => ({ type: 'extents', id, at, length }));
    assert(response.type === 'extents', 'a response has the type of its request');
    return response.extents;
  }

  async #ping(): Promise<void> {
    const response = await this.request((id) => ({ type: 'ping', id }));
    if (response.type === 'pong') this.load = response.load;
  }

  close(): void {
    this.#end(new LinkEnded());
  }

  async #expect<T>(what: unknown, responded: Promise<T>): Promise<T> {
    this.#owed.set(what, this.#clock.monotonicMs());
    try {
      return await responded;
    } finally {
      this.#owed.delete(what);
    }
  }

  async #read(): Promise<LinkEnded> {
    try {
      for await (const message of this.#channel.received) {
        this.#lastReceivedMs = this.#clock.monotonicMs();
        this.pendingLeaseRequests = 0;
        if (message.type === 'welcome') {
          if (!(message.revision >= protocolRevision)) return new LinkEnded(unsupportedPeer);
          this.isWelcomed = true;
          this.#welcome.resolve(message);
        } else if (message.type === 'granted') this.onGrant?.(message.askedMs);
        else if (message.type === 'failed' && message.id === 0) return new LinkEnded(message.code);
        else if (message.type === 'here') this.isHung ||= message.isHung === true;
        else if (message.type !== 'inspection') this.#respond(message);
      }
    } catch {
      // Whatever the error, the next connection determines the replica's state.
    }
    return new LinkEnded();
  }

  #respond(response: ReplicaResponse): void {
    const waiting = this.#responses.get(response.id);
    this.#responses.delete(response.id);
    if (response.type !== 'failed') waiting?.resolve(response);
    else waiting?.reject(Object.assign(new Error(`the replica's disk returned ${response.code}`), { code: response.code }));
  }

  #end(error: LinkEnded): void {
    if (this.#ended) return;
    this.#ended = error;
    this.isWhole = false;
    this.#channel.close();
    this.#welcome.reject(error);
    for (const { reject } of this.#responses.values()) reject(error);
    this.#responses.clear();
    this.#closed.resolve(error);
  }
}

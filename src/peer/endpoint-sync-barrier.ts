/**
 * Waits until every live node has programmed its Service rules up to a revision. A deleted pod keeps serving until then. Each node
 * gets a request frame, and responds when its agent has synced.
 */
import { request } from 'node:http';
import { frameTypes } from '../gossip/frame-types.ts';
import type { Sockets } from '../host/host.ts';
import { abortable } from '../lib/async/deferred.ts';
import { type Clock, type Timer, timeoutSignal } from '../lib/time/clock.ts';

/** A request without a response is repeated after this time. */
const resendMs = 250;
const pollIntervalMs = 10;
const agentTimeoutMs = 5_000;
/** The limit of requests that wait for this node's agent. Further ones are dropped, and their senders repeat them. */
const respondingMax = 2_000;

const requestBytes = 13;
const responseBytes = 5;

export interface EndpointSyncBarrierOptions {
  /** The other live nodes that this one hears. */
  living: () => readonly string[];
  /** Workers of a large cluster do not hear each other. This node responds for these, too. */
  represented: () => readonly string[];
  send: (to: string, frame: Uint8Array) => boolean;
  /** Resolves when this node's agent has synced the revision. */
  ownAgent: (revision: number, signal: AbortSignal) => Promise<void>;
  clock: Clock;
}

interface Wait {
  revision: number;
  peers: () => readonly string[];
  done: PromiseWithResolvers<void>;
}

/** The revision that a node has confirmed, and the last request to it. */
interface Progress {
  revision: number;
  requested: { number: number; revision: number; atMs: number };
}

export class EndpointSyncBarrier {
  readonly #options: EndpointSyncBarrierOptions;
  readonly #waits = new Set<Wait>();
  readonly #progress = new Map<string, Progress>();
  readonly #responding = new Set<string>();
  #lastNumber = 0;
  #timer: Timer | undefined;

  constructor(options: EndpointSyncBarrierOptions) {
    this.#options = options;
  }

  /** Resolves when every live node has responded. Rejects with the signal's reason. */
  everywhere(revision: number, signal: AbortSignal): Promise<void> {
    return this.#wait(revision, this.#options.living, signal);
  }

  receive(from: string, bytes: Uint8Array): void {
    const frame = Buffer.from(bytes);
    if (frame[0] === frameTypes.syncRequest && frame.length === requestBytes) {
      void this.#respond(from, frame.readUInt32BE(1), frame.readDoubleBE(5));
    } else if (frame[0] === frameTypes.syncResponse && frame.length === responseBytes) {
      const progress = this.#progress.get(from);
      if (progress?.requested.number === frame.readUInt32BE(1))
        progress.revision = Math.max(progress.revision, progress.requested.revision);
    }
  }

  async #wait(revision: number, peers: () => readonly string[], signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const wait: Wait = { revision, peers, done: Promise.withResolvers() };
    this.#waits.add(wait);
    try {
      if (!this.#timer) this.#poll();
      await abortable(wait.done.promise, signal);
    } finally {
      this.#waits.delete(wait);
    }
  }

  /** Each node that is behind gets one request at a time, for the latest revision that a caller waits for. */
  #poll(): void {
    this.#timer = undefined;
    const latest = Math.max(...[...this.#waits].map(({ revision }) => revision));
    for (const [peers, waits] of Map.groupBy(this.#waits, (wait) => wait.peers)) {
      let reached = Number.POSITIVE_INFINITY;
      for (const peer of peers()) reached = Math.min(reached, this.#reached(peer, latest));
      for (const { revision, done } of waits) if (revision <= reached) done.resolve();
    }
    if (this.#waits.size > 0) this.#timer = this.#options.clock.setTimer(pollIntervalMs, () => this.#poll());
    else this.#progress.clear();
  }

  #reached(peer: string, revision: number): number {
    const { clock, send } = this.#options;
    const progress = this.#progress.get(peer);
    if (progress && progress.revision >= revision) return progress.revision;
    const nowMs = clock.monotonicMs();
    const hasResponse = progress !== undefined && progress.revision >= progress.requested.revision;
    if (progress && !hasResponse && nowMs - progress.requested.atMs < resendMs) return progress.revision;
    const number = progress?.requested.revision === revision ? progress.requested.number : this.#nextNumber();
    this.#progress.set(peer, { revision: progress?.revision ?? -1, requested: { number, revision, atMs: nowMs } });
    send(peer, encodeRequest(number, revision));
    return progress?.revision ?? -1;
  }

  #nextNumber(): number {
    this.#lastNumber = (this.#lastNumber + 1) >>> 0;
    return this.#lastNumber;
  }

  async #respond(to: string, number: number, revision: number): Promise<void> {
    const key = `${to} ${number}`;
    if (this.#responding.has(key) || this.#responding.size >= respondingMax) return;
    this.#responding.add(key);
    try {
      const { ownAgent, represented, clock } = this.#options;
      const signal = timeoutSignal(clock, agentTimeoutMs);
      const others = represented().length > 0 && this.#wait(revision, represented, signal);
      await Promise.all([ownAgent(revision, signal), others]);
      const frame = Buffer.alloc(responseBytes);
      frame[0] = frameTypes.syncResponse;
      frame.writeUInt32BE(number, 1);
      this.#options.send(to, frame);
    } catch {
      // The sender repeats its request while it waits.
    } finally {
      this.#responding.delete(key);
    }
  }
}

function encodeRequest(number: number, revision: number): Uint8Array {
  const frame = Buffer.alloc(requestBytes);
  frame[0] = frameTypes.syncRequest;
  frame.writeUInt32BE(number, 1);
  frame.writeDoubleBE(revision, 5);
  return frame;
}

/** Resolves when this node's agent has synced the revision. */
export async function agentSynced(sockets: Sockets, path: string, revision: number, signal: AbortSignal): Promise<void> {
  const socket = await sockets.dial(path, signal);
  return new Promise((resolve, reject) => {
    const call = request({ createConnection: () => socket, path: `/led/${revision}`, signal }, (response) => {
      response.resume();
      if (response.statusCode === 200) resolve();
      else reject(new Error(`the agent returned status ${response.statusCode}`));
    });
    call.on('error', reject);
    call.end();
  });
}

/**
 * Connections between machines over a network that is bad and not broken. They are TCP's: what gets lost comes late, what follows waits for it,
 * and after some silence the connection breaks and is made anew.
 */
import type { PeerId } from '../../../src/consensus/types.ts';
import type { Random } from '../../../src/lib/random.ts';

/** How good one direction of a connection is. */
export interface Quality {
  /** The share of lost packets, from 0 to 1. */
  loss: number;
  delayMs: number;
  /** Nothing arrives now. */
  isCut: boolean;
}

/**
 * TCP repeats a packet at the latest after the way there and back and this long, and again, since it learns that later ones have arrived. When
 * nothing arrives, it waits twice as long each time.
 */
const repeatMs = 200;
/** The transport ends a connection without a sign of life (src/transport/frame-stream.ts). */
const silenceMs = 2_500;
/** When a dialer asks, since the begin of an attempt; then follows the next one. */
const dialsMs = [0, 1_000, 3_000];
const dialingMs = 5_500;

interface Connection {
  peers: readonly [PeerId, PeerId];
  isOpen: boolean;
  /** The time since which a direction has been cut. */
  cutMs: number | undefined;
  /** The latest arrival in each direction, by receiver. */
  arrivals: Map<PeerId, number>;
  /** When it breaks, because one packet got lost again and again. */
  breaksMs: number;
  dialedMs: number;
  dials: number;
}

interface Frame<T> {
  atMs: number;
  order: number;
  to: PeerId;
  connection: Connection;
  content: T;
}

export interface LinksOptions {
  peers: readonly PeerId[];
  random: Random;
  quality: (from: PeerId, to: PeerId, nowMs: number) => Quality;
  onChange: (peer: PeerId, other: PeerId, connected: boolean) => void;
}

export class Links<T> {
  readonly #options: LinksOptions;
  readonly #connections: Connection[] = [];
  #frames: Frame<T>[] = [];
  #order = 0;

  constructor(options: LinksOptions) {
    this.#options = options;
    for (const [at, peer] of options.peers.entries()) {
      for (const other of options.peers.slice(at + 1)) {
        const peers = [peer, other] as const;
        this.#connections.push({ peers, isOpen: true, cutMs: undefined, dialedMs: 0, dials: 0, ...fresh() });
      }
    }
  }

  areConnected(one: PeerId, other: PeerId): boolean {
    return this.#between(one, other).isOpen;
  }

  /** Returns false when there is no connection. */
  send(from: PeerId, to: PeerId, content: T, nowMs: number): boolean {
    const connection = this.#between(from, to);
    if (!connection.isOpen) return false;
    const arrivesMs = Math.max(this.#arrival(from, to, nowMs), connection.arrivals.get(to) ?? 0);
    connection.arrivals.set(to, arrivesMs);
    if (arrivesMs - nowMs > silenceMs) connection.breaksMs = Math.min(connection.breaksMs, nowMs + silenceMs);
    this.#frames.push({ atMs: arrivesMs, order: this.#order++, to, connection, content });
    return true;
  }

  /** What has arrived by now, in the order of its arrival. */
  due(nowMs: number): { to: PeerId; content: T }[] {
    for (const connection of this.#connections) this.#check(connection, nowMs);
    const arrived = this.#frames.filter(({ atMs }) => atMs <= nowMs);
    if (arrived.length > 0) this.#frames = this.#frames.filter(({ atMs }) => atMs > nowMs);
    return arrived.sort((a, b) => a.atMs - b.atMs || a.order - b.order);
  }

  #between(one: PeerId, other: PeerId): Connection {
    return this.#connections.find(({ peers }) => peers.includes(one) && peers.includes(other))!;
  }

  #arrival(from: PeerId, to: PeerId, nowMs: number): number {
    const { quality, random } = this.#options;
    let waitsMs = repeatMs + quality(from, to, nowMs).delayMs + quality(to, from, nowMs).delayMs;
    for (let atMs = nowMs; ; atMs += waitsMs) {
      const { loss, delayMs, isCut } = quality(from, to, atMs);
      if (atMs - nowMs > silenceMs || (!isCut && random.float() >= loss)) return atMs + delayMs;
      if (isCut) waitsMs *= 2;
    }
  }

  #check(connection: Connection, nowMs: number): void {
    const [one, other] = connection.peers;
    const { quality } = this.#options;
    const isCut = quality(one, other, nowMs).isCut || quality(other, one, nowMs).isCut;
    connection.cutMs = isCut ? (connection.cutMs ?? nowMs) : undefined;
    if (!connection.isOpen) {
      this.#dial(connection, nowMs);
      return;
    }
    if (nowMs < connection.breaksMs && (connection.cutMs === undefined || nowMs - connection.cutMs < silenceMs)) return;
    Object.assign(connection, { dialedMs: nowMs, dials: 0 });
    this.#frames = this.#frames.filter((frame) => frame.connection !== connection);
    this.#change(connection, false);
  }

  #change(connection: Connection, isOpen: boolean): void {
    const [one, other] = connection.peers;
    connection.isOpen = isOpen;
    this.#options.onChange(one, other, isOpen);
    this.#options.onChange(other, one, isOpen);
  }

  #dial(connection: Connection, nowMs: number): void {
    const sinceMs = nowMs - connection.dialedMs;
    const dueMs = dialsMs[connection.dials];
    if (dueMs !== undefined && sinceMs >= dueMs) {
      connection.dials++;
      if (connection.cutMs !== undefined) return;
      Object.assign(connection, fresh());
      this.#change(connection, true);
    } else if (sinceMs >= dialingMs) Object.assign(connection, { dialedMs: nowMs, dials: 0 });
  }
}

const fresh = () => ({ arrivals: new Map<PeerId, number>(), breaksMs: Number.POSITIVE_INFINITY });

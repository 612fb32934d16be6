/**
 * Keeps track of connections and their owners. A connection belongs to a member when its peer was one at the time it opened.
 * Strangers' connections can only be used to ask to join: they are few and short, and end when idle. So do those of guests (guests.ts), a while
 * later. When two members have dialed each other, both connections stay open, and both sides prefer the same one.
 */
import type { Connection } from '@libp2p/interface';
import { TransportError } from './errors.ts';
import type { PeerId } from './types.ts';

/** Connections of peers that are not members. Further ones are refused, and idle ones are closed. */
const strangersMax = 64;
const strangerIdleMs = 15_000;
/** Guests may use their connections more slowly, as between two layers of an image, but not for ever. */
const guestIdleMs = 60_000;
const guestMsMax = 3_600_000;

interface Stranger {
  connection: Connection;
  openedMs: number;
  asks: number;
}

interface Guest {
  connection: Connection;
  openedMs: number;
  usedMs: number;
}

export interface ConnectionsOptions {
  id: PeerId;
  isMember: (peer: PeerId) => boolean;
  isGuest: (peer: PeerId) => boolean;
  nowMs: () => number;
  /** Called when a member's connection has opened. */
  onOpen: (peer: PeerId) => void;
}

export class Connections {
  readonly #options: ConnectionsOptions;
  readonly #members = new Map<PeerId, Set<Connection>>();
  readonly #strangers = new Map<Connection, Stranger>();
  readonly #guests = new Map<Connection, Guest>();
  /** Addresses that are being dialed to ask something there. */
  readonly #asked: string[] = [];

  constructor(options: ConnectionsOptions) {
    this.#options = options;
  }

  /** Whether to accept an inbound connection from this peer. Used by libp2p's connection gater. */
  admits(peer: PeerId): boolean {
    return this.#options.isMember(peer) || this.#options.isGuest(peer) || this.#strangers.size < strangersMax;
  }

  opened(connection: Connection): void {
    const peer = connection.remotePeer.toString();
    const isForAsking = this.#isForAsking(connection);
    if (!this.#options.isMember(peer) || isForAsking) {
      const nowMs = this.#options.nowMs();
      if (this.#options.isGuest(peer) && !isForAsking)
        this.#guests.set(connection, { connection, openedMs: nowMs, usedMs: nowMs });
      else this.#strangers.set(connection, { connection, openedMs: nowMs, asks: 0 });
      return;
    }
    const connections = this.#members.get(peer) ?? new Set();
    this.#members.set(peer, connections.add(connection));
    this.#options.onOpen(peer);
  }

  closed(connection: Connection): void {
    this.#strangers.delete(connection);
    this.#guests.delete(connection);
    const peer = connection.remotePeer.toString();
    const connections = this.#members.get(peer);
    if (connections?.delete(connection) && connections.size === 0) this.#members.delete(peer);
  }

  isMembers(connection: Connection): boolean {
    return this.#members.get(connection.remotePeer.toString())?.has(connection) ?? false;
  }

  /** Whether it was opened after an introduction. */
  isGuests(connection: Connection): boolean {
    return this.#guests.has(connection);
  }

  /** Open connections to guests, by their ids. */
  get guests(): ReadonlyMap<PeerId, Connection> {
    const open = [...this.#guests.keys()].filter(({ status }) => status === 'open');
    return new Map(open.map((connection) => [connection.remotePeer.toString(), connection]));
  }

  /**
   * The connection to use. When both sides have dialed, both choose the newest one that the peer with the smaller id has dialed.
   */
  preferred(peer: PeerId): Connection | undefined {
    const smaller = this.#options.id < peer ? 'outbound' : 'inbound';
    let best: Connection | undefined;
    for (const connection of this.#members.get(peer) ?? []) {
      if (connection.status !== 'open') continue;
      if (!best || connection.direction === smaller || best.direction !== smaller) best = connection;
    }
    return best;
  }

  abortMember(peer: PeerId, reason: Error): void {
    for (const connection of [...(this.#members.get(peer) ?? [])]) abortConnection(connection, reason);
  }

  abortGuest(peer: PeerId, reason: Error): void {
    for (const connection of [...this.#guests.keys()])
      if (connection.remotePeer.toString() === peer) abortConnection(connection, reason);
  }

  /** A connection to this address that opens during `dial` is used for asking only, even if a member answers there. */
  async dialToAsk(address: string, dial: () => Promise<Connection>): Promise<Connection> {
    this.#asked.push(address);
    try {
      return await dial();
    } finally {
      this.#asked.splice(this.#asked.indexOf(address), 1);
    }
  }

  /** Keeps a stranger's connection open during a question. */
  askStarted(connection: Connection): void {
    const stranger = this.#strangers.get(connection);
    if (stranger) stranger.asks++;
  }

  askEnded(connection: Connection): void {
    const stranger = this.#strangers.get(connection);
    if (!stranger) return;
    stranger.asks--;
    stranger.openedMs = this.#options.nowMs();
  }

  /** Must be called every second. */
  tick(): void {
    const nowMs = this.#options.nowMs();
    for (const { connection, openedMs, asks } of [...this.#strangers.values()]) {
      if (asks > 0 || nowMs - openedMs <= strangerIdleMs) continue;
      abortConnection(connection, new TransportError('NotMember', 'idle connection from a non-member'));
    }
    for (const guest of [...this.#guests.values()]) {
      if (guest.connection.streams.length > 0) guest.usedMs = nowMs;
      if (nowMs - guest.usedMs <= guestIdleMs && nowMs - guest.openedMs <= guestMsMax) continue;
      abortConnection(guest.connection, new TransportError('NotConnected', 'the guest connection expired'));
    }
  }

  #isForAsking(connection: Connection): boolean {
    const address = withoutPeer(connection.remoteAddr.toString());
    return connection.direction === 'outbound' && this.#asked.some((asked) => withoutPeer(asked) === address);
  }

  abortAll(reason: Error): void {
    for (const connections of [...this.#members.values()])
      for (const connection of [...connections]) abortConnection(connection, reason);
    for (const connection of [...this.#strangers.keys(), ...this.#guests.keys()]) abortConnection(connection, reason);
  }
}

/** Removes the peer id from the end of a multiaddr. */
export function withoutPeer(address: string): string {
  return address.replace(/\/p2p\/[^/]+$/, '');
}

/**
 * Resets all streams and the connection. A graceful close would end the streams as if each were complete. Does nothing to a lost
 * connection, where libp2p's abort throws.
 */
export function abortConnection(connection: Connection, reason: Error): void {
  if (connection.status !== 'open') return;
  try {
    connection.abort(reason);
  } catch (error) {
    // The connection was lost at this very moment, so the error does not matter. Others do.
    if (connection.status === 'open') throw error;
  }
}

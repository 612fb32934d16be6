/**
 * Tracks connections and their owners. A connection belongs to a member when its peer was one at the time it opened. Non-members'
 * connections can only be used for join requests: they are few and short, and close when idle. So do those of guests (guests.ts),
 * a while later. When two members have dialed each other, both connections stay open, and both sides prefer the same one. A
 * relayed connection is closed once a direct one has replaced it.
 */
import type { Connection, Stream } from '@libp2p/interface';
import { TransportError } from './errors.ts';
import type { PeerId } from './types.ts';

/** The limit on non-members' connections. Further ones are refused, and idle ones are closed. */
const nonMembersMax = 64;
const nonMemberIdleMs = 15_000;
/** Guests may idle longer, as between two layers of an image, but not forever. */
const guestIdleMs = 60_000;
const guestMsMax = 3_600_000;
/** Streams that are open when a direct connection replaces a relayed one may finish. After this time they are reset. */
export const drainMsMax = 600_000;

interface NonMember {
  connection: Connection;
  openedMs: number;
  openRequests: number;
  /** Called when no request is left. */
  waiting: (() => void)[];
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
  /** Whether the link to that member is up on a direct connection. */
  isLinkDirect: (peer: PeerId) => boolean;
}

export class Connections {
  readonly #options: ConnectionsOptions;
  readonly #members = new Map<PeerId, Set<Connection>>();
  readonly #nonMembers = new Map<Connection, NonMember>();
  readonly #guests = new Map<Connection, Guest>();
  /** The addresses that are being dialed for a request. */
  readonly #requested: string[] = [];
  readonly #awaited = new Set<{ peer: PeerId; take: (connection: Connection) => void }>();
  /** Members' relayed connections, with the time at which each was last the best one. */
  readonly #relayed = new Map<Connection, number>();

  constructor(options: ConnectionsOptions) {
    this.#options = options;
  }

  /** Whether to accept an inbound connection from this peer. Used by libp2p's connection gater. */
  admits(peer: PeerId): boolean {
    return this.#options.isMember(peer) || this.#options.isGuest(peer) || this.#nonMembers.size < nonMembersMax;
  }

  opened(connection: Connection): void {
    const peer = connection.remotePeer.toString();
    this.#add(peer, connection);
    if (connection.direction !== 'inbound') return;
    for (const awaited of [...this.#awaited]) if (awaited.peer === peer) awaited.take(connection);
  }

  /** Calls `take` with each connection that this peer opens, until the signal aborts. */
  onInbound(peer: PeerId, take: (connection: Connection) => void, signal: AbortSignal): void {
    const awaited = { peer, take };
    this.#awaited.add(awaited);
    signal.addEventListener('abort', () => this.#awaited.delete(awaited), { once: true });
  }

  #add(peer: PeerId, connection: Connection): void {
    const isForRequests = this.#isForRequests(connection);
    if (!this.#options.isMember(peer) || isForRequests) {
      const nowMs = this.#options.nowMs();
      if (this.#options.isGuest(peer) && !isForRequests)
        this.#guests.set(connection, { connection, openedMs: nowMs, usedMs: nowMs });
      else this.#nonMembers.set(connection, { connection, openedMs: nowMs, openRequests: 0, waiting: [] });
      return;
    }
    const connections = this.#members.get(peer) ?? new Set();
    this.#members.set(peer, connections.add(connection));
    if (!connection.direct) this.#relayed.set(connection, this.#options.nowMs());
    this.#options.onOpen(peer);
  }

  closed(connection: Connection): void {
    for (const done of this.#nonMembers.get(connection)?.waiting ?? []) done();
    this.#nonMembers.delete(connection);
    this.#relayed.delete(connection);
    this.#guests.delete(connection);
    const peer = connection.remotePeer.toString();
    const connections = this.#members.get(peer);
    if (connections?.delete(connection) && connections.size === 0) this.#members.delete(peer);
  }

  isMembers(connection: Connection): boolean {
    return this.#members.get(connection.remotePeer.toString())?.has(connection) ?? false;
  }

  /** Whether it is a guest's connection. */
  isGuests(connection: Connection): boolean {
    return this.#guests.has(connection);
  }

  /** Open connections to guests, by their ids. */
  get guests(): ReadonlyMap<PeerId, Connection> {
    const open = [...this.#guests.keys()].filter(({ status }) => status === 'open');
    return new Map(open.map((connection) => [connection.remotePeer.toString(), connection]));
  }

  /**
   * The connection to use: a direct one if possible. When both sides have dialed, both choose the newest one that the peer with the smaller id has dialed.
   */
  preferred(peer: PeerId): Connection | undefined {
    const smaller = this.#options.id < peer ? 'outbound' : 'inbound';
    let best: Connection | undefined;
    for (const connection of this.#members.get(peer) ?? []) {
      if (connection.status !== 'open') continue;
      if (best && best.direct !== connection.direct) best = best.direct ? best : connection;
      else if (!best || connection.direction === smaller || best.direction !== smaller) best = connection;
    }
    return best;
  }

  ofMember(peer: PeerId): Connection[] {
    return [...(this.#members.get(peer) ?? [])];
  }

  abortMember(peer: PeerId, reason: Error): void {
    for (const connection of this.ofMember(peer)) abortConnection(connection, reason);
  }

  abortGuest(peer: PeerId, reason: Error): void {
    for (const connection of [...this.#guests.keys()])
      if (connection.remotePeer.toString() === peer) abortConnection(connection, reason);
  }

  /** A connection to this address that opens during `dial` is used only for requests, even if the peer is a member. */
  async dialForRequest(address: string, dial: () => Promise<Connection>): Promise<Connection> {
    this.#requested.push(address);
    try {
      return await dial();
    } finally {
      this.#requested.splice(this.#requested.indexOf(address), 1);
    }
  }

  /** Keeps a non-member's connection open during a request. */
  requestStarted(connection: Connection): void {
    const nonMember = this.#nonMembers.get(connection);
    if (nonMember) nonMember.openRequests++;
  }

  requestEnded(connection: Connection): void {
    const nonMember = this.#nonMembers.get(connection);
    if (!nonMember) return;
    nonMember.openRequests--;
    nonMember.openedMs = this.#options.nowMs();
    if (nonMember.openRequests === 0) for (const done of nonMember.waiting.splice(0)) done();
  }

  /** A connection that this non-member has opened, and that a request keeps open. */
  requesting(peer: PeerId): Connection | undefined {
    const hasRequests = ({ connection, openRequests }: NonMember) =>
      openRequests > 0 &&
      connection.status === 'open' &&
      connection.direction === 'inbound' &&
      connection.remotePeer.toString() === peer;
    return [...this.#nonMembers.values()].findLast(hasRequests)?.connection;
  }

  /** Resolves when no request uses this non-member's connection. */
  async untilIdle(connection: Connection): Promise<void> {
    const nonMember = this.#nonMembers.get(connection);
    if (nonMember && nonMember.openRequests > 0) await new Promise<void>((resolve) => nonMember.waiting.push(resolve));
  }

  /** Call every second. */
  tick(): void {
    const nowMs = this.#options.nowMs();
    for (const { connection, openedMs, openRequests } of [...this.#nonMembers.values()]) {
      if (openRequests > 0 || nowMs - openedMs <= nonMemberIdleMs) continue;
      abortConnection(connection, new TransportError('NotMember', 'idle connection from a non-member'));
    }
    for (const guest of [...this.#guests.values()]) {
      if (guest.connection.streams.length > 0) guest.usedMs = nowMs;
      if (nowMs - guest.usedMs <= guestIdleMs && nowMs - guest.openedMs <= guestMsMax) continue;
      abortConnection(guest.connection, new TransportError('NotConnected', 'the guest connection expired'));
    }
    for (const [connection, bestMs] of [...this.#relayed]) {
      if (!this.#options.isLinkDirect(connection.remotePeer.toString())) this.#relayed.set(connection, nowMs);
      else if (!connection.streams.some(isInUse) || nowMs - bestMs > drainMsMax)
        abortConnection(connection, new TransportError('StreamReset', 'a direct connection has replaced the relayed one'));
    }
  }

  #isForRequests(connection: Connection): boolean {
    const address = withoutPeer(connection.remoteAddr.toString());
    return connection.direction === 'outbound' && this.#requested.some((requested) => withoutPeer(requested) === address);
  }

  abortAll(reason: Error): void {
    for (const connections of [...this.#members.values()])
      for (const connection of [...connections]) abortConnection(connection, reason);
    for (const connection of [...this.#nonMembers.keys(), ...this.#guests.keys()]) abortConnection(connection, reason);
  }
}

/** Gossipsub never closes its streams, and opens new ones on another connection by itself. */
const isInUse = ({ protocol }: Stream) => !protocol?.startsWith('/meshsub/');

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

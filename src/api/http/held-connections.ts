/**
 * Keeps the client connections that carry a pod's stream open in an outage. A worker that forwards one cannot see its requests through
 * TLS, so it is told. Its other connections end at once, and their clients fail over to another control-plane node.
 */
import type { IncomingMessage } from 'node:http';
import type { Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { connectionOf, wholeConnectionOf } from '../requests/exchange.ts';
import type { ForwardedClient } from './connections.ts';

/** Go's HTTP/2 client closes a connection after 45 s of silence. Without pings, a quiet log would have used up to 30 s of that. */
export const pingEveryMs = 5_000;

/** A property, since HTTP/2 shows its socket only through a proxy. */
const holder = Symbol('holder');
type Holdable = Socket & { [holder]?: ForwardedClient['hold'] };

interface Held {
  streams: number;
  nextPing?: Timer;
}

const held = new WeakMap<Http2Session | Socket, Held>();

export function setHolder(socket: Socket, hold: ForwardedClient['hold']): void {
  (socket as Holdable)[holder] = hold;
}

/** An upgraded connection is never released: it serves nothing else, and its last bytes count too. */
export function holdUpgrade(request: IncomingMessage): void {
  (request.socket as Holdable)[holder]?.(true);
}

/** Holds the connection of a request until the result is called. */
export function holdConnection(request: IncomingMessage, clock: Clock): () => void {
  const connection = wholeConnectionOf(request);
  const hold = (connectionOf(request) as Holdable)[holder];
  const state = held.getOrInsert(connection, { streams: 0 });

  function pingLater(session: Http2Session): void {
    state.nextPing = clock.setTimer(pingEveryMs, () => {
      if (session.destroyed) return;
      // The response does not matter: the client only has to hear something.
      session.ping(() => undefined);
      pingLater(session);
    });
  }

  if (state.streams++ === 0) {
    hold?.(true);
    if ('ping' in connection) pingLater(connection);
  }
  return () => {
    if (--state.streams > 0) return;
    state.nextPing?.cancel();
    hold?.(false);
  };
}

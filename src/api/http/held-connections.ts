/**
 * A worker that loses its link to this node closes the client connections that it forwards, so that their clients fail over. A pod's
 * stream (logs, exec) cannot fail over, so its connection is held: it stays open and waits for the link. The worker cannot see requests
 * through TLS, so this node tells it which connections to hold.
 */
import type { IncomingMessage } from 'node:http';
import type { Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import { connectionOf, wholeConnectionOf } from '../requests/exchange.ts';
import type { ForwardedClient } from './connections.ts';

/** Go's HTTP/2 client closes a connection after 45 s of silence. Without pings, a quiet log would have used up to 30 s of that. */
export const pingEveryMs = 5_000;

/** The socket's `ForwardedClient.hold`. A WeakMap would not do, since HTTP/2 shows its socket only through a proxy. */
const holdCallback = Symbol('holdCallback');
type ForwardedSocket = Socket & { [holdCallback]?: ForwardedClient['hold'] };

interface HeldConnection {
  /** The open streams of pods. The connection is released when the last one ends. */
  streams: number;
  nextPing?: Timer;
}

const heldConnections = new WeakMap<Http2Session | Socket, HeldConnection>();

export function setHoldCallback(socket: Socket, hold: ForwardedClient['hold']): void {
  (socket as ForwardedSocket)[holdCallback] = hold;
}

/** An upgraded connection is never released: it serves nothing else, and its last bytes count too. */
export function holdUpgrade(request: IncomingMessage): void {
  (request.socket as ForwardedSocket)[holdCallback]?.(true);
}

/** Holds the connection of a request until the returned function is called. */
export function holdConnection(request: IncomingMessage, clock: Clock): () => void {
  const connection = wholeConnectionOf(request);
  const setHeld = (connectionOf(request) as ForwardedSocket)[holdCallback];
  const state = heldConnections.getOrInsert(connection, { streams: 0 });

  function pingLater(session: Http2Session): void {
    state.nextPing = clock.setTimer(pingEveryMs, () => {
      if (session.destroyed) return;
      // The response does not matter: the client only has to hear something.
      session.ping(() => undefined);
      pingLater(session);
    });
  }

  if (state.streams++ === 0) {
    setHeld?.(true);
    if ('ping' in connection) pingLater(connection);
  }
  return () => {
    if (--state.streams > 0) return;
    state.nextPing?.cancel();
    setHeld?.(false);
  };
}

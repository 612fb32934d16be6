/**
 * Sends a request to a peer outside of a link. A peer behind NAT cannot be dialed, but it keeps dialing the members that it
 * knows. So the request uses whichever connection opens first.
 */
import type { Connection } from '@libp2p/interface';
import { errorCode, errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted } from '../lib/time/clock.ts';
import { abortConnection, type Connections } from './connections.ts';
import { TransportError } from './errors.ts';
import { requestOver, requestTimeoutMs } from './requests.ts';
import type { PeerId, TransportResponse } from './types.ts';

/** A member redials a lost one within this time (link.ts). A peer that has not connected by then is unreachable. */
const inboundWaitMs = 3_000;

export interface RequesterOptions {
  connections: Connections;
  dial: (address: string, signal: AbortSignal) => Promise<Connection>;
  /** The connection of a member's link, while that is up. */
  linkTo: (peer: PeerId) => Connection | undefined;
  clock: Clock;
  logger: Logger;
}

/**
 * `peer`: the peer expected at the address. Another may respond there. Rejects with TransportError 'RequestFailed', or the signal's
 * reason.
 */
export async function sendRequest(
  options: RequesterOptions,
  { address, peer }: { address: string; peer: PeerId | undefined },
  request: Uint8Array,
  signal: AbortSignal,
): Promise<TransportResponse> {
  const { connections, linkTo, logger } = options;
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(requestTimeoutMs)]);
  const existing = peer === undefined ? undefined : (linkTo(peer) ?? connections.requesting(peer));
  const connection = existing ?? (await connect(options, address, peer, bounded));
  if (existing) connections.requestStarted(existing);
  try {
    return { from: connection.remotePeer.toString(), response: await requestOver(connection, request, bounded, logger) };
  } finally {
    connections.requestEnded(connection);
    if (!existing && connection.direction === 'outbound') close(connection);
  }
}

const close = (connection: Connection) =>
  abortConnection(connection, new TransportError('RequestFailed', 'the request has completed'));

/** The caller must call `requestEnded` for the result. */
async function connect(
  options: RequesterOptions,
  address: string,
  peer: PeerId | undefined,
  signal: AbortSignal,
): Promise<Connection> {
  const { connections, dial, clock } = options;
  const startedMs = clock.monotonicMs();
  const over = new AbortController();
  const { promise, resolve, reject } = Promise.withResolvers<Connection>();
  const take = (connection: Connection) => {
    over.abort();
    connections.requestStarted(connection);
    resolve(connection);
  };
  if (peer !== undefined) connections.onInbound(peer, take, over.signal);
  connections
    .dialForRequest(address, () => dial(address, signal))
    .then(
      (connection) => (over.signal.aborted ? close(connection) : take(connection)),
      async (error: unknown) => {
        // A refusal comes from a host that can be dialed.
        const leftMs =
          peer === undefined || errorCode(error) === 'ECONNREFUSED' ? 0 : startedMs + inboundWaitMs - clock.monotonicMs();
        // The wait ends early when the peer connects or the caller gives up.
        if (leftMs > 0) await delayUnlessAborted(clock, leftMs, AbortSignal.any([over.signal, signal]));
        over.abort();
        const message = `cannot reach ${address}: ${errorMessage(error)}`;
        reject(signal.aborted ? signal.reason : new TransportError('RequestFailed', message, { address }, error));
      },
    );
  return await promise;
}

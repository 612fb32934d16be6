/** One request and one response between peers that need not know each other, as for a join. Size, time and concurrency are limited. */
import type { Connection, Stream } from '@libp2p/interface';
import { abortable } from '../lib/async/deferred.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { encodeFrame } from '../lib/streams/frames.ts';
import { toDuplex } from './duplex.ts';
import { readFrame } from './duplex-frame.ts';
import { TransportError } from './errors.ts';
import type { PeerId, RequestHandler } from './types.ts';

export const requestProtocol = '/kontiki/ask/1';
/** The size limit of a request or response. Larger and slower ones fail. */
export const requestBytesMax = 64 * 1024;
export const requestTimeoutMs = 10_000;
/** The limit on concurrent requests; more are refused. */
const requestsMax = 16;

const outcome = { failed: 0, responded: 1 } as const;

/** Queries over an open connection. Rejects with TransportError 'RequestFailed', or the signal's reason. */
export async function requestOver(
  connection: Connection,
  request: Uint8Array,
  signal: AbortSignal,
  logger: Logger,
  protocol = requestProtocol,
): Promise<Uint8Array> {
  if (request.length > requestBytesMax)
    throw new TransportError('RequestFailed', `a request of ${request.length} bytes is too large`);
  const bounded = AbortSignal.any([signal, AbortSignal.timeout(requestTimeoutMs)]);
  const duplex = toDuplex(await connection.newStream(protocol, { signal: bounded }));
  duplex.on('error', (error) => logger.debug({ error: errorMessage(error) }, 'the request was truncated'));
  try {
    duplex.write(encodeFrame(request));
    const reply = await readFrame(duplex, 1 + requestBytesMax, bounded);
    if (reply[0] !== outcome.responded) throw new TransportError('RequestFailed', 'the peer does not support this request');
    return reply.subarray(1);
  } finally {
    duplex.destroy();
  }
}

export class Responder {
  readonly #logger: Logger;
  #handler: RequestHandler | undefined;
  #inFlight = 0;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  handle(handler: RequestHandler): void {
    this.#handler = handler;
  }

  /** The libp2p handler of the protocol. */
  async accept(stream: Stream, connection: Connection): Promise<void> {
    const from = connection.remotePeer.toString();
    const duplex = toDuplex(stream);
    duplex.on('error', (error) => this.#logger.debug({ peer: from, error: errorMessage(error) }, 'the response was truncated'));
    const signal = AbortSignal.timeout(requestTimeoutMs);
    this.#inFlight++;
    try {
      const request = await readFrame(duplex, requestBytesMax, signal);
      const response = await this.#respond(from, request, signal);
      duplex.end(encodeFrame(response));
      duplex.resume();
    } catch (error) {
      this.#logger.debug({ peer: from, error: errorMessage(error) }, 'failed to read a request from a peer');
      duplex.destroy();
    } finally {
      this.#inFlight--;
    }
  }

  async #respond(from: PeerId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const failed = Uint8Array.of(outcome.failed);
    if (!this.#handler || this.#inFlight > requestsMax) return failed;
    try {
      const response = await abortable(this.#handler(from, request), signal);
      if (response.length > requestBytesMax)
        throw new TransportError('RequestFailed', `a response of ${response.length} bytes is too large`);
      return Buffer.concat([Uint8Array.of(outcome.responded), response]);
    } catch (error) {
      this.#logger.warn({ peer: from, error }, 'failed to respond to a request from a peer');
      return failed;
    }
  }
}

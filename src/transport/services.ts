/**
 * Byte streams to named services on other members. The opener sends the service's name as one frame, and the other side responds
 * with a frame of one byte. After that, both ends use the stream freely.
 */
import type { Duplex } from 'node:stream';
import type { Connection, Stream } from '@libp2p/interface';
import { errorCode, errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { encodeFrame } from '../lib/streams/frames.ts';
import { toDuplex } from './duplex.ts';
import { readFrame } from './duplex-frame.ts';
import { TransportError } from './errors.ts';
import type { ServiceHandler } from './types.ts';

export const serviceProtocol = '/kontiki/stream/1';
/** The limit for streams of one connection in one direction; more are refused. */
export const serviceStreamsMax = 1024;

const nameBytesMax = 1024;
const openTimeoutMs = 5000;
const response = { refused: 0, accepted: 1, unknown: 2 } as const;

export class Services {
  readonly #logger: Logger;
  readonly #mayUse: (connection: Connection, service: string) => boolean;
  readonly #handlers = new Map<string, ServiceHandler>();
  readonly #streams = new Set<Duplex>();

  constructor(logger: Logger, mayUse: (connection: Connection, service: string) => boolean) {
    this.#logger = logger;
    this.#mayUse = mayUse;
  }

  handle(service: string, handler: ServiceHandler): void {
    this.#handlers.set(service, handler);
  }

  /** Rejects with TransportError 'NotMember', 'NoSuchService' or 'StreamReset', or with the signal's reason. */
  async open(connection: Connection, service: string, signal: AbortSignal): Promise<Duplex> {
    const bounded = AbortSignal.any([signal, AbortSignal.timeout(openTimeoutMs)]);
    const duplex = this.#track(
      await connection.newStream(serviceProtocol, { signal: bounded, maxOutboundStreams: serviceStreamsMax }),
    );
    try {
      duplex.write(encodeFrame(Buffer.from(service)));
      const [code] = await readFrame(duplex, 1, bounded);
      if (code === response.refused)
        throw new TransportError('NotMember', 'the peer does not recognize this node as a cluster member');
      if (code !== response.accepted)
        throw new TransportError('NoSuchService', `the peer has no service ${service}`, { service });
      return duplex;
    } catch (error) {
      duplex.destroy();
      throw error;
    }
  }

  /** The libp2p handler of serviceProtocol. */
  async accept(stream: Stream, connection: Connection): Promise<void> {
    const from = connection.remotePeer.toString();
    const duplex = this.#track(stream);
    try {
      const name = (await readFrame(duplex, nameBytesMax, AbortSignal.timeout(openTimeoutMs))).toString();
      const handler = this.#handlers.get(name);
      if (!this.#mayUse(connection, name)) {
        duplex.end(encodeFrame(Uint8Array.of(response.refused)));
      } else if (!handler) {
        duplex.end(encodeFrame(Uint8Array.of(response.unknown)));
      } else {
        duplex.write(encodeFrame(Uint8Array.of(response.accepted)));
        handler(from, duplex);
        return;
      }
      duplex.resume();
    } catch (error) {
      // The opener may give up, and a lost connection resets all its streams at once.
      if (errorCode(error) !== 'StreamReset') this.#logger.warn({ peer: from, error }, 'failed to accept a stream');
      duplex.destroy();
    }
  }

  closeAll(reason: Error): void {
    for (const duplex of [...this.#streams]) duplex.destroy(reason);
  }

  #track(stream: Stream): Duplex {
    const duplex = toDuplex(stream);
    this.#streams.add(duplex);
    duplex.once('close', () => this.#streams.delete(duplex));
    // The connection may be lost before the stream's user listens for errors, which must not crash the process.
    duplex.on('error', (error) => this.#logger.debug({ error: errorMessage(error) }, 'a stream was reset'));
    return duplex;
  }
}

/** Adapts a TLS socket to libp2p's message stream interface. */
import { once } from 'node:events';
import type { TLSSocket } from 'node:tls';
import type { AbortOptions, MessageStream } from '@libp2p/interface';
import { AbstractMessageStream, type SendResult } from '@libp2p/utils';

/** The parts of a Uint8ArrayList that are used here. */
type Pieces = Parameters<AbstractMessageStream['sendData']>[0];

const joinedBytesMax = 4096;

export class SecuredStream extends AbstractMessageStream {
  readonly #socket: TLSSocket;
  readonly #connection: MessageStream;
  /** Resolves when the connection below has ended too. */
  #ended: Promise<void> | undefined;

  constructor(connection: MessageStream, socket: TLSSocket) {
    const { log, direction, inactivityTimeout, maxReadBufferLength } = connection;
    super({ log, direction, inactivityTimeout, maxReadBufferLength });
    this.#socket = socket;
    this.#connection = connection;
    socket.on('data', (data: Buffer) => this.onData(data));
    socket.on('drain', () => this.safeDispatchEvent('drain'));
    socket.on('error', (error) => connection.abort(error));
    if (socket.closed) this.#ended = Promise.resolve();
    else socket.once('close', () => void this.#endConnection());
    connection.addEventListener('close', ({ error, local }) => {
      socket.destroy();
      if (!error) this.onTransportClosed();
      else if (local) this.abort(error);
      else this.onRemoteReset();
    });
  }

  /** Everything that a connection's streams send in one callback becomes one record and one write, which wakes the other side once. */
  override sendData(pieces: Pieces): SendResult {
    const socket = this.#socket;
    if (socket.writableCorked === 0) {
      socket.cork();
      // This runs after all microtasks of this callback.
      queueMicrotask(() => process.nextTick(() => socket.uncork()));
    }
    const sentBytes = pieces.byteLength;
    let canSendMore = true;
    // Joining small pieces costs less than writing each, and copying large ones costs more.
    const parts = sentBytes < joinedBytesMax ? [pieces.subarray()] : pieces;
    for (const part of parts) canSendMore = socket.write(part);
    return { sentBytes, canSendMore };
  }

  override sendPause(): void {
    this.#socket.pause();
  }

  override sendResume(): void {
    this.#socket.resume();
  }

  override sendReset(error: Error): void {
    this.#socket.destroy();
    this.#connection.abort(error);
  }

  override async close(options?: AbortOptions): Promise<void> {
    if (!this.#ended) {
      this.#socket.destroySoon();
      await once(this.#socket, 'close', options?.signal ? { signal: options.signal } : {});
    }
    await this.#ended;
  }

  #endConnection(): Promise<void> {
    this.#ended = this.#connection.close().catch((error: Error) => this.#connection.abort(error));
    return this.#ended;
  }
}

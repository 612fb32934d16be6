/**
 * Frames raw bytes between the API and an agent, so that each side can signal end-of-stream. The path includes Unix sockets,
 * which cannot propagate a reset: without framing, a broken connection looks like a clean close, and a truncated file like a
 * complete one.
 */
import { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { KontikiError } from '../../lib/errors.ts';
import { channels, encodeFrame, FrameDecoder, writeFrames } from './stream-frames.ts';

/** Marks the agent's response to a port-forward, whose bytes are framed. Agents of 1.3.0 need it in the request, too. */
export const explicitEofHeader = 'kontiki-ends';
export const explicitEofValue = 'told';

/** The remote process reset its connection. Everything it sent before has arrived, and the path to it works. */
export class ConnectionResetError extends KontikiError<'ECONNRESET'> {
  constructor() {
    super('ECONNRESET', 'connection reset by peer');
  }
}

export class BrokenStreamError extends KontikiError<'StreamBroken'> {
  constructor() {
    super('StreamBroken', 'the connection closed unexpectedly');
  }
}

class ExplicitEofStream extends Duplex {
  readonly #carrier: Duplex;
  readonly #decoder = new FrameDecoder();
  #ended = false;
  /** Emitted once the preceding data has been read. */
  #failure: Error | undefined;

  constructor(carrier: Duplex) {
    super({ allowHalfOpen: true });
    this.#carrier = carrier;
    carrier.on('data', (chunk: Buffer) => this.#take(chunk));
    carrier.on('error', () => this.#over());
    carrier.on('end', () => this.#over());
    carrier.on('close', () => this.#over());
    carrier.on('timeout', () => this.emit('timeout'));
    if (carrier.destroyed) this.#over();
  }

  override read(size?: number): Buffer | null {
    const chunk = super.read(size) as Buffer | null;
    if (this.#failure && this.readableLength === 0) this.destroy(this.#failure);
    return chunk;
  }

  override _read(): void {
    this.#carrier.resume();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: (error?: Error | null) => void): void {
    if (chunk.length === 0) done();
    else writeFrames(this.#carrier, channels.stdin, chunk, done);
  }

  override _final(done: (error?: Error | null) => void): void {
    // The carrier stays open, because not all carriers support half-close.
    this.#carrier.write(closeFrame(channels.stdin), done);
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    // The other side closes, too, once it has read everything.
    if (error instanceof ConnectionResetError && this.#carrier.writable) this.#carrier.end(closeFrame(channels.error)).resume();
    else if (!error && this.#ended && this.writableFinished) this.#carrier.end().resume();
    else this.#carrier.destroy();
    done(error);
  }

  // http.Agent calls these methods on keep-alive connections.
  setTimeout(idleMs: number, onTimeout?: () => void): this {
    if (this.#carrier instanceof Socket) this.#carrier.setTimeout(idleMs);
    if (onTimeout && idleMs > 0) this.once('timeout', onTimeout);
    else if (onTimeout) this.removeListener('timeout', onTimeout);
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  ref(): this {
    if (this.#carrier instanceof Socket) this.#carrier.ref();
    return this;
  }

  unref(): this {
    if (this.#carrier instanceof Socket) this.#carrier.unref();
    return this;
  }

  #take(chunk: Buffer): void {
    if (this.#ended || this.destroyed) return;
    try {
      for (const { channel, payload } of this.#decoder.push(chunk)) {
        if (channel === channels.close) {
          this.#ended = true;
          if (payload[0] === channels.error) this.#fail(new ConnectionResetError());
          else this.push(null);
          return;
        }
        if (payload.length > 0 && !this.push(payload)) this.#carrier.pause();
      }
    } catch (error) {
      // A frame is too long, so the other side does not speak this protocol.
      this.destroy(error as Error);
    }
  }

  #over(): void {
    if (!this.#ended) this.#fail(new BrokenStreamError());
  }

  #fail(error: Error): void {
    if (this.readableLength === 0) this.destroy(error);
    else this.#failure ??= error;
  }
}

/** Names the closed channel: the error channel for a reset connection. */
const closeFrame = (channel: number) => encodeFrame(channels.close, Buffer.of(channel));

/** `carrier` must be unread. The result ends only on the other side's explicit EOF, and otherwise fails with BrokenStreamError. */
export function withExplicitEof(carrier: Duplex): Duplex {
  return new ExplicitEofStream(carrier);
}

/**
 * A libp2p stream as a Node.js Duplex, with back-pressure and half-close in both directions; destroying it resets the stream. It
 * ends only when the other side has ended it. A lost connection is an error, never a short file.
 *
 * The stream is never paused: what has arrived waits here, and the other side may send more only when the reader requests it
 * (stream-window.ts). So a reader of any speed holds at most one window in memory, and delays no other stream of the connection.
 */
import { Duplex } from 'node:stream';
import type { Stream } from '@libp2p/interface';
import { TransportError } from './errors.ts';
import { updateWindowWhenRead } from './stream-window.ts';

/** The size of one write to the connection. Other streams and keepalives wait for at most this much of each stream. */
const pieceBytesMax = 64 * 1024;

interface Writing {
  rest: Buffer;
  done: (error?: Error | null) => void;
}

class StreamDuplex extends Duplex {
  readonly #stream: Stream;
  readonly #wantMore: () => void;
  #remoteFinished: boolean;
  #finishing = false;
  #writing: Writing | undefined;

  constructor(stream: Stream) {
    super({ allowHalfOpen: true });
    this.#stream = stream;
    this.#wantMore = updateWindowWhenRead(stream);
    // The other side may have finished before anyone listened. A fully closed stream was cut off.
    this.#remoteFinished = stream.remoteWriteStatus === 'closed' && stream.status === 'open';
    stream.addEventListener('remoteCloseWrite', () => {
      this.#remoteFinished = true;
    });
    // libp2p sends its buffer in a microtask of this event, and accepts more only after that.
    stream.addEventListener('drain', () => queueMicrotask(() => this.#send()));
    stream.addEventListener('end', () => this.#ended());
    stream.addEventListener('close', (event) => this.#onClose(event.error));
    stream.addEventListener('message', (event) => {
      for (const part of event.data instanceof Uint8Array ? [event.data] : event.data) if (!this.destroyed) this.push(part);
    });
    if (stream.readableEnded) this.#ended();
    else if (stream.status !== 'open') this.#onClose(undefined);
  }

  override _read(): void {
    if (this.#remoteFinished || this.#stream.status !== 'open') return;
    try {
      this.#wantMore();
    } catch (error) {
      this.destroy(reset(error));
    }
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: Writing['done']): void {
    this.#writing = { rest: chunk, done };
    this.#send();
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#finishing = true;
    this.#stream.close().then(
      () => done(),
      (error: unknown) => done(reset(error)),
    );
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    const reason = error ?? new TransportError('StreamReset', 'the stream was destroyed');
    this.#stream.abort(reason);
    this.#written(reason);
    done(error);
  }

  /** Sends pending writes until the reader or the connection applies backpressure. */
  #send(): void {
    const stream = this.#stream;
    while (this.#writing && stream.status === 'open' && !stream.writableNeedsDrain && stream.writeBufferLength === 0) {
      if (this.#writing.rest.length === 0) this.#written();
      else this.#sendPiece(this.#writing);
    }
  }

  #sendPiece(writing: Writing): void {
    const { rest } = writing;
    writing.rest = rest.subarray(pieceBytesMax);
    try {
      this.#stream.send(rest.subarray(0, pieceBytesMax));
    } catch (error) {
      this.#written(reset(error));
    }
  }

  #written(error?: Error): void {
    const writing = this.#writing;
    this.#writing = undefined;
    writing?.done(error);
  }

  #ended(): void {
    if (this.destroyed) return;
    if (this.#remoteFinished) this.push(null);
    else this.destroy(reset(undefined));
  }

  #onClose(error: Error | undefined): void {
    // Both sides have finished, so what has arrived may be read to its end.
    if (this.#remoteFinished && this.#finishing && !error) return;
    this.destroy(reset(error));
  }
}

export function toDuplex(stream: Stream): Duplex {
  return new StreamDuplex(stream);
}

function reset(cause: unknown): TransportError {
  return new TransportError('StreamReset', 'the stream was reset before its end', {}, cause);
}

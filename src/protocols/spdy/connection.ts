/**
 * The subset of SPDY/3.1 that Kubernetes uses for exec, attach and port-forward: clients open streams, servers accept them.
 * Source: SPDY Protocol, Draft 3.1. Current clients do not use flow control, so only the connection limits sending until a client
 * first sends a window update; then its windows apply. Received data is credited when it is read, and if a client exceeds its
 * window, its connection is no longer read.
 */
import type { Duplex } from 'node:stream';
import { drained } from '../../lib/streams/drained.ts';
import { StreamError } from './errors.ts';
import {
  controlFrame,
  dataFrameHead,
  flagFin,
  frameTypes,
  resetCodes,
  type SpdyFrame,
  SpdyFrameReader,
  words,
} from './frames.ts';
import { HeaderCompressor, HeaderDecompressor, type SpdyHeaders } from './headers.ts';
import { type SpdyCarrier, SpdyStream, windowBytes } from './stream.ts';

/** Further streams are refused. A forwarded connection takes two, and a node accepts about a thousand. */
const streamsMax = 2_048;
const sendBytesMax = 64 * 1024;
const initialWindowSetting = 7;
const windowBytesMax = 2 ** 31 - 1;

export class SpdyConnection implements SpdyCarrier {
  readonly #socket: Duplex;
  readonly #onStream: (stream: SpdyStream) => void;
  readonly #streams = new Map<number, SpdyStream>();
  readonly #compressor = new HeaderCompressor();
  readonly #decompressor = new HeaderDecompressor();
  #lastStreamId = 0;
  /** The id of the last stream opened as a client. */
  #ownStreamId = -1;
  #closing = false;
  /** True once the client uses flow control. */
  #windowed = false;
  #initialWindowBytes = windowBytes;
  #sendWindowBytes = windowBytes;
  #uncreditedBytes = 0;
  /** Senders that wait for a larger window. */
  #waiting: (() => void)[] = [];

  /** `onStream` is called for each stream that the client opens, after it was accepted. A client leaves it out. */
  constructor(socket: Duplex, onStream: (stream: SpdyStream) => void = (stream) => void stream.destroy()) {
    this.#socket = socket;
    this.#onStream = onStream;
    // Readers notice the end of the connection, and failing writes do, too.
    socket.on('error', () => socket.destroy());
  }

  /** Reads until the connection is over. Rejects with StreamError 'SpdyProtocol' or the connection's error. */
  async run(): Promise<void> {
    const reader = new SpdyFrameReader();
    try {
      for await (const chunk of this.#socket as AsyncIterable<Buffer>) {
        for (const frame of reader.push(chunk)) await this.#handle(frame);
      }
      if (this.#isClient) this.#endStreams();
    } catch (error) {
      if (error instanceof RangeError) throw new StreamError('SpdyProtocol', 'a control frame is too short', {}, error);
      throw error;
    } finally {
      this.destroy();
    }
  }

  /** Opens a stream, as a client. The server may still refuse the stream, which destroys it. Calls must not overlap. */
  async open(headers: SpdyHeaders): Promise<SpdyStream> {
    this.#ownStreamId += 2;
    const id = this.#ownStreamId;
    const stream = this.#newStream(id, headers);
    const streamFields = Buffer.concat([words(id, 0), Buffer.alloc(2)]);
    this.#control(frameTypes.synStream, Buffer.concat([streamFields, await this.#compressor.compress(headers)]));
    return stream;
  }

  /** Notifies the client and closes. Resolves when everything is sent or the connection has ended. */
  async close(): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    if (!this.#socket.writable) return;
    this.#socket.write(controlFrame(frameTypes.goAway, 0, words(this.#lastStreamId, 0)));
    await new Promise<void>((resolve) => this.#socket.end(() => resolve()));
  }

  destroy(): void {
    this.#closing = true;
    for (const stream of [...this.#streams.values()]) stream.destroy();
    this.#streams.clear();
    this.#compressor.close();
    this.#decompressor.close();
    this.#socket.destroy();
    this.#wakeSenders();
  }

  async sendData(stream: SpdyStream, data: Buffer, fin: boolean): Promise<void> {
    let rest = data;
    do {
      if (rest.length > 0) await this.#waitForWindow(stream);
      if (!this.#socket.writable) throw new StreamError('ClientGone', 'the client connection is closed');
      const allowed = this.#windowed ? Math.max(0, this.#windowOf(stream)) : sendBytesMax;
      const bytes = Math.min(rest.length, sendBytesMax, allowed);
      const part = rest.subarray(0, bytes);
      rest = rest.subarray(bytes);
      this.#sendWindowBytes -= bytes;
      stream.sendWindowBytes -= bytes;
      this.#socket.cork();
      this.#socket.write(dataFrameHead(stream.id, fin && rest.length === 0, bytes));
      if (bytes > 0) this.#socket.write(part);
      this.#socket.uncork();
      await drained(this.#socket);
    } while (rest.length > 0);
  }

  credit(stream: SpdyStream, bytes: number): void {
    this.#credit(stream.id, bytes);
  }

  forget(stream: SpdyStream, reset: boolean): void {
    if (!this.#streams.delete(stream.id) || !reset || this.#closing || this.#isClient) return;
    this.#control(frameTypes.rstStream, words(stream.id, resetCodes.cancel));
  }

  /**
   * As a client, this side sends only data. Kubernetes' servers need no more, and a server that closes with unread input resets
   * the connection, which loses the end of its response.
   */
  get #isClient(): boolean {
    return this.#ownStreamId > 0;
  }

  #credit(id: number, bytes: number): void {
    if (!this.#isClient) this.#control(frameTypes.windowUpdate, words(id, bytes));
  }

  #windowOf(stream: SpdyStream): number {
    return Math.min(this.#sendWindowBytes, stream.sendWindowBytes);
  }

  /** Resolves when the stream may send. Rejects when it has ended. */
  async #waitForWindow(stream: SpdyStream): Promise<void> {
    while (this.#windowed && this.#windowOf(stream) <= 0) {
      if (stream.destroyed || this.#socket.destroyed) throw new StreamError('ClientGone', 'the stream is closed');
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  #wakeSenders(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  #control(type: number, payload: Buffer, flags = 0): void {
    if (this.#socket.writable) this.#socket.write(controlFrame(type, flags, payload));
  }

  async #handle(frame: SpdyFrame): Promise<void> {
    if (frame.kind === 'data') return this.#receive(frame.streamId, frame.payload, frame.fin);
    const { type, flags, payload } = frame;
    switch (type) {
      case frameTypes.synStream:
        return this.#open(payload, (flags & flagFin) !== 0);
      case frameTypes.synReply:
      case frameTypes.headers: {
        // The content does not matter, but the compression context needs it.
        await this.#decompressor.decompress(payload.subarray(4));
        return;
      }
      case frameTypes.rstStream:
        this.#reset(payload.readUInt32BE(0));
        return this.#wakeSenders();
      case frameTypes.settings:
        return this.#settings(payload);
      case frameTypes.ping:
        // Odd ids are the client's pings, even ones the server's. The others would be replies to this side's pings.
        if (payload.readUInt32BE(0) % 2 === (this.#isClient ? 0 : 1)) this.#control(frameTypes.ping, payload);
        return;
      case frameTypes.windowUpdate:
        return this.#enlarge(payload.readUInt32BE(0) & 0x7fff_ffff, payload.readUInt32BE(4) & 0x7fff_ffff);
      default:
        // GOAWAY: the client closes when its streams are done. Unknown frames are ignored, as the protocol requires.
        return;
    }
  }

  async #open(payload: Buffer, fin: boolean): Promise<void> {
    const id = payload.readUInt32BE(0) & 0x7fff_ffff;
    const headers = await this.#decompressor.decompress(payload.subarray(10));
    if (id % 2 === 0 || id <= this.#lastStreamId) throw new StreamError('SpdyProtocol', `stream ${id} is out of order`);
    this.#lastStreamId = id;
    if (this.#closing) return;
    if (this.#streams.size >= streamsMax) {
      return this.#control(frameTypes.rstStream, words(id, resetCodes.refusedStream));
    }
    const stream = this.#newStream(id, headers);
    this.#control(frameTypes.synReply, Buffer.concat([words(id), await this.#compressor.compress({})]));
    if (fin) stream.receive(Buffer.alloc(0), true);
    this.#onStream(stream);
  }

  /** Servers end a session by resetting its streams, whose last data may not have been read yet. */
  #reset(id: number): void {
    const stream = this.#streams.get(id);
    if (this.#isClient) stream?.receive(Buffer.alloc(0), true);
    else stream?.destroy();
  }

  /** Buffered data stays readable. */
  #endStreams(): void {
    for (const stream of this.#streams.values()) stream.receive(Buffer.alloc(0), true);
    this.#streams.clear();
  }

  #newStream(id: number, headers: SpdyHeaders): SpdyStream {
    const stream = new SpdyStream(id, headers, { carrier: this, sendWindowBytes: this.#initialWindowBytes });
    // Errors of abandoned streams cause 'close'.
    stream.on('error', () => stream.destroy());
    this.#streams.set(id, stream);
    return stream;
  }

  async #receive(id: number, data: Buffer, fin: boolean): Promise<void> {
    // The connection-level window is unused, so its credit does not wait for a reader.
    this.#uncreditedBytes += data.length;
    if (this.#uncreditedBytes >= windowBytes / 2) {
      this.#credit(0, this.#uncreditedBytes);
      this.#uncreditedBytes = 0;
    }
    await this.#streams.get(id)?.receive(data, fin);
  }

  #settings(payload: Buffer): void {
    const count = payload.readUInt32BE(0);
    for (let i = 0; i < count; i++) {
      const at = 4 + i * 8;
      if ((payload.readUInt32BE(at) & 0xff_ffff) !== initialWindowSetting) continue;
      const bytes = payload.readUInt32BE(at + 4);
      for (const stream of this.#streams.values()) stream.sendWindowBytes += bytes - this.#initialWindowBytes;
      this.#initialWindowBytes = bytes;
      this.#windowed = true;
    }
    this.#wakeSenders();
  }

  #enlarge(id: number, bytes: number): void {
    this.#windowed = true;
    const stream = this.#streams.get(id);
    if (id === 0) this.#sendWindowBytes += bytes;
    else if (stream) stream.sendWindowBytes += bytes;
    if (Math.max(this.#sendWindowBytes, stream?.sendWindowBytes ?? 0) > windowBytesMax) {
      throw new StreamError('SpdyProtocol', 'the flow-control window exceeds the protocol maximum');
    }
    this.#wakeSenders();
  }
}

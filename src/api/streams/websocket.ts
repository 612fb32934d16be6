/**
 * The WebSocket protocols of Kubernetes' clients: one connection carries all channels, and the first byte of a message selects the channel.
 * Sources: KEP-4006 (v5), and the messages of kubectl and the JavaScript and Python clients. The npm package `ws` implements WebSocket
 * itself.
 */

import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { createWebSocketStream, type ServerOptions, type WebSocket, WebSocketServer } from 'ws';
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { badRequest, type Status } from '../../machinery/values/status.ts';
import { channels } from '../../protocols/streams/stream-frames.ts';
import { type ClientSession, closeTimeoutMs, type SessionInput } from './session.ts';
import type { SessionOptions } from './stream-options.ts';

/** The reference server's limit: some clients send a whole file as one message. */
const messageBytesMax = 32 * 1024 * 1024;
/** The most buffered data for a slow client. */
const waitingBytesMax = 256 * 1024;
/**
 * How long the first message waits for the client's pong. kubectl 1.29 to 1.32 and others lose messages that arrive before their
 * channels are set up, and hang if the final one is among them. A client that responds to a ping is reading. On a busy host that
 * takes seconds.
 */
const readyTimeoutMs = 10_000;
export const normalClosure = 1000;

/** The library's types lack closeTimeout. */
const serverOptions: ServerOptions & { closeTimeout: number } = {
  noServer: true,
  clientTracking: false,
  perMessageDeflate: false,
  maxPayload: messageBytesMax,
  closeTimeout: closeTimeoutMs,
};

interface Dialect {
  /** Text messages: a digit for the channel, then base64. */
  base64: boolean;
  /** The session ends with a Status. Before v4 it ended with plain text, or nothing after success. */
  statusAtEnd: boolean;
  /** v5: channels can be half-closed, and nothing is sent until the client has responded to a ping. */
  halfClose: boolean;
}

const binary: Dialect = { base64: false, statusAtEnd: true, halfClose: false };
const oldBinary: Dialect = { ...binary, statusAtEnd: false };
const dialects: Record<string, Dialect> = {
  'v5.channel.k8s.io': { ...binary, halfClose: true },
  'v4.channel.k8s.io': binary,
  'v3.channel.k8s.io': oldBinary,
  'v2.channel.k8s.io': oldBinary,
  'channel.k8s.io': oldBinary,
  'v4.base64.channel.k8s.io': { ...binary, base64: true },
  'base64.channel.k8s.io': { ...oldBinary, base64: true },
};

export function isWebSocketRequest(request: IncomingMessage): boolean {
  return request.headers.upgrade?.toLowerCase() === 'websocket';
}

export function offeredProtocols(request: IncomingMessage): string[] {
  const offered = request.headers['sec-websocket-protocol'] ?? '';
  return offered
    .split(',')
    .map((protocol) => protocol.trim())
    .filter(Boolean);
}

/** The client's first supported choice; '' when it offers none. StatusError 400 when none is supported. */
export function chooseDialect(request: IncomingMessage): { protocol: string; dialect: Dialect } {
  const offered = offeredProtocols(request);
  if (offered.length === 0) return { protocol: '', dialect: oldBinary };
  for (const protocol of offered) {
    const dialect = ownProperty(dialects, protocol);
    if (dialect) return { protocol, dialect };
  }
  throw badRequest(`none of the WebSocket protocols ${offered.join(', ')} is supported`);
}

/**
 * Accepts the upgrade. `protocol` may contain a slash, which the standard forbids and the library rejects, so it is hidden from the
 * library. StatusError 400 when the request is not a WebSocket handshake.
 */
export function acceptWebSocket(
  { request, socket, head }: { request: IncomingMessage; socket: Duplex; head: Buffer },
  protocol: string,
): Promise<WebSocket> {
  const server = new WebSocketServer(serverOptions);
  delete request.headers['sec-websocket-protocol'];
  return new Promise((resolve, reject) => {
    server.on('wsClientError', (error) => reject(badRequest(`not a WebSocket handshake: ${error.message}`)));
    server.on('headers', (lines) => {
      if (protocol) lines.push(`Sec-WebSocket-Protocol: ${protocol}`);
    });
    server.handleUpgrade(request, socket, head, resolve);
  });
}

/** The messages of a WebSocket as a byte stream. Corked writes, such as a frame's header and data, reach `socket` as one. */
export function tunnelThrough(webSocket: WebSocket, socket: Duplex): Duplex {
  return createWebSocketStream(webSocket, {
    writev(chunks, done) {
      socket.cork();
      for (const [at, { chunk }] of chunks.entries()) webSocket.send(chunk, at === chunks.length - 1 ? done : undefined);
      socket.uncork();
    },
  });
}

/** A session over a WebSocket that was already accepted. */
export class WebSocketSession implements ClientSession {
  readonly #socket: WebSocket;
  readonly #dialect: Dialect;
  readonly #options: SessionOptions;
  readonly #clock: Clock;
  #ready: Promise<void> = Promise.resolve();
  /** Resolves when the last message has left. */
  #sent: Promise<void> = Promise.resolve();

  constructor(socket: WebSocket, dialect: Dialect, { session, clock }: { session: SessionOptions; clock: Clock }) {
    this.#socket = socket;
    this.#dialect = dialect;
    this.#options = session;
    this.#clock = clock;
  }

  start(input: SessionInput): void {
    const socket = this.#socket;
    socket.on('message', (data, isBinary) => {
      const message = this.#decode(data as Buffer, isBinary);
      if (!message) return;
      if (this.#dialect.halfClose && message.channel === channels.close) {
        const [channel] = message.payload;
        if (channel !== undefined) input.end(channel);
        return;
      }
      const full = input.data(message.channel, message.payload);
      if (!full) return;
      socket.pause();
      void full.then(() => socket.resume());
    });
    // 'close' follows an error.
    socket.on('error', () => socket.terminate());
    socket.on('close', () => input.gone());
    if (this.#dialect.halfClose) {
      this.#ready = this.#responded();
      return;
    }
    // Older clients expect an empty first message.
    const { stdout, stderr } = this.#options;
    void this.send(stdout ? channels.stdout : stderr ? channels.stderr : channels.error, Buffer.alloc(0));
  }

  /** Resolves when the client has responded to a ping, has disconnected, or takes too long. */
  #responded(): Promise<void> {
    const socket = this.#socket;
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(readyTimeoutMs, done);
      function done() {
        timer.cancel();
        socket.off('pong', done);
        socket.off('close', done);
        resolve();
      }
      socket.on('pong', done);
      socket.on('close', done);
      socket.ping();
    });
  }

  async send(channel: number, payload: Buffer): Promise<void> {
    const socket = this.#socket;
    await this.#ready;
    if (socket.readyState !== socket.OPEN) return;
    // A failed write closes the connection, which is handled there.
    this.#sent = new Promise<void>((resolve) =>
      socket.send(this.#encode(channel, payload), { binary: !this.#dialect.base64 }, () => resolve()),
    );
    if (socket.bufferedAmount >= waitingBytesMax) await this.#sent;
  }

  async finish(status: Status): Promise<void> {
    const socket = this.#socket;
    if (socket.readyState === socket.CLOSED) return;
    const closed = new Promise<void>((resolve) => socket.once('close', () => resolve()));
    await this.#ready;
    const text = this.#dialect.statusAtEnd ? JSON.stringify(status) : status.status === 'Failure' ? status.message : '';
    if (text) await this.send(channels.error, Buffer.from(text));
    // Further input is discarded, but must be read, or the client's close frame would not arrive.
    socket.resume();
    // The close timeout starts only when everything is sent.
    await this.#sent;
    socket.close(normalClosure);
    await closed;
  }

  destroy(): void {
    this.#socket.terminate();
  }

  #encode(channel: number, payload: Buffer): Buffer | string {
    return this.#dialect.base64 ? `${channel}${payload.toString('base64')}` : Buffer.concat([Buffer.of(channel), payload]);
  }

  #decode(data: Buffer, isBinary: boolean): { channel: number; payload: Buffer } | undefined {
    const [first] = data;
    if (first === undefined) return undefined;
    if (!this.#dialect.base64 || isBinary) return { channel: first, payload: data.subarray(1) };
    return { channel: first - '0'.charCodeAt(0), payload: Buffer.from(data.subarray(1).toString('latin1'), 'base64') };
  }
}

/**
 * All reads and watches of a node share one HTTP/2 connection to its upstream node; separate ones would each cost that node two
 * file descriptors and extra packets.
 */
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import http2, { type ClientHttp2Session } from 'node:http2';
import type { Duplex, Readable } from 'node:stream';
import type { Clock } from '../../lib/time/clock.ts';

/** Limits on unread bytes per response and in total, so that one stalled client blocks no others. */
const responseBytesMax = 1024 * 1024;
const allBytesMax = 256 * responseBytesMax;
/** Timeout for connecting, and then for the other node's first frame. */
const openMs = 20_000;

/** The parts of a response common to HTTP/1.1 and HTTP/2. */
export type ResponseStream = Readable & Pick<IncomingMessage, 'statusCode' | 'headers' | 'rawHeaders' | 'complete'>;

export class SharedConnection {
  /** The simulator, which has no HTTP/2, opens a connection for each read. */
  readonly connect: (signal: AbortSignal) => Promise<Duplex>;
  readonly #clock: Clock;
  #session: Promise<ClientHttp2Session> | undefined;

  constructor(connect: (signal: AbortSignal) => Promise<Duplex>, clock: Clock) {
    this.connect = connect;
    this.#clock = clock;
  }

  async get(path: string, headers: OutgoingHttpHeaders, signal: AbortSignal): Promise<ResponseStream> {
    const session = await this.#open();
    signal.throwIfAborted();
    const stream = session.request({ ...headers, ':method': 'GET', ':path': path }, { endStream: true, signal });
    return new Promise((resolve, reject) => {
      stream.once('response', (headers, _flags, rawHeaders: string[]) => {
        const isWhole = () => stream.readableEnded && !stream.aborted && stream.rstCode === http2.constants.NGHTTP2_NO_ERROR;
        const response = Object.assign(stream, { statusCode: headers[':status'], headers, rawHeaders, complete: false });
        resolve(Object.defineProperty(response, 'complete', { get: isWhole }));
      });
      stream.on('error', reject);
      stream.once('close', () => reject(new Error('the connection was lost')));
    });
  }

  close(): void {
    void this.#session?.then((session) => session.destroy()).catch(() => undefined);
  }

  #open(): Promise<ClientHttp2Session> {
    if (this.#session) return this.#session;
    const session = this.#begin(() => {
      // A newer session may have replaced it.
      if (this.#session === session) this.#session = undefined;
    });
    this.#session = session;
    return session;
  }

  async #begin(forget: () => void): Promise<ClientHttp2Session> {
    try {
      const socket = await this.connect(AbortSignal.timeout(openMs));
      const session = http2.connect('http://kontiki', {
        createConnection: () => socket,
        settings: { enablePush: false, initialWindowSize: responseBytesMax },
      });
      // It accepts no more requests; `close` follows when the running ones have ended.
      session.once('goaway', forget);
      session.once('close', forget);
      const late = this.#clock.setTimer(openMs, () => session.destroy());
      const hasResponded = await new Promise<boolean>((resolve) => {
        session.once('remoteSettings', () => resolve(true));
        session.once('close', () => resolve(false));
        session.on('error', () => resolve(false));
      });
      late.cancel();
      if (!hasResponded) throw new Error('the connection was lost');
      session.setLocalWindowSize(allBytesMax);
      return session;
    } catch (error) {
      forget();
      throw error;
    }
  }
}

/**
 * A request and its response, with one interface for HTTP/1.1 and HTTP/2. The few differences in Node's compatibility layer are handled
 * here and nowhere else. Aborted when the client disconnects.
 */
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import type { Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { promisify } from 'node:util';
import { constants, createGunzip, createGzip, gzip } from 'node:zlib';
import type { Deadlines } from '../../lib/time/deadlines.ts';
import { textOfHeader } from './header-text.ts';
import type { RelayedWrite } from './relayed-write.ts';
import type { User } from './user.ts';

const gzipAsync = promisify(gzip);
/** Smaller responses are not compressed. */
const gzipBytesMin = 128 * 1024;
const gzipLevel = 1;
/** Limit for unsent data of a streamed response. One event loop iteration writes several chunks. */
const aheadBytesMax = 256 * 1024;

type Http2Parts = { stream?: { session?: (Http2Session & { socket: Socket }) | undefined; writableLength: number } };

/** The abort reason of all finished requests. Shared, since capturing a stack is slow and useless here. */
const gone = new Error('the client disconnected');

/** The parsed first line of a request. */
export interface RequestLine {
  readonly method: string;
  readonly path: string;
  readonly query: URLSearchParams;
  /** The authenticated user, once known, before impersonation. */
  caller?: User | undefined;
  impersonated?: User | undefined;
  /** Set for a point-in-time read. */
  revision?: number | undefined;
}

export function requestLine(request: IncomingMessage): RequestLine {
  return { method: request.method ?? 'GET', path: pathOf(request), query: queryOf(request) };
}

function pathOf({ url = '/' }: IncomingMessage): string {
  const mark = url.indexOf('?');
  return mark < 0 ? url : url.slice(0, mark);
}

function queryOf(request: IncomingMessage): URLSearchParams {
  return new URLSearchParams(searchOf(request));
}

/** The query as it was sent, with its question mark; '' without one. */
export function searchOf({ url = '' }: IncomingMessage): string {
  const mark = url.indexOf('?');
  return mark < 0 ? '' : url.slice(mark);
}

export interface ExchangeObserver {
  onRequestBody(body: Buffer): Promise<void>;
  onResponseBody(body: Uint8Array, contentType: string): void;
  onOpened(code: number): void;
}

export class Exchange implements RequestLine {
  readonly request: IncomingMessage;
  readonly method: string;
  readonly path: string;
  #query: URLSearchParams | undefined;
  readonly #response: ServerResponse;
  /** Created on demand: most requests need no signal, and it would cost more than most other steps. */
  #abort: AbortController | undefined;
  /** Why the exchange is over. */
  #end: Error | undefined;
  readonly #watchers: ((reason: Error) => void)[] = [];
  #late: Error | undefined;
  #onLate: ((reason: Error) => void) | undefined;
  readonly #headers: Record<string, string | string[]> = {};
  caller: User | undefined;
  impersonated: User | undefined;
  revision: number | undefined;
  /** Set for a write that another member relays. */
  relayed: RelayedWrite | undefined;
  /** Set for the requests of a restore from the history. */
  isRestore = false;
  /** Sees the bodies, and the headers of a streamed response. */
  observer: ExchangeObserver | undefined;
  /** Limits each wait for the client, in a response without a deadline. A longer wait resets the response. */
  stalls: Deadlines | undefined;

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.request = request;
    this.#response = response;
    this.method = request.method ?? 'GET';
    this.path = pathOf(request);
    response.on('close', () => this.#finish(gone));
    // A broken connection is handled on 'close', but without this listener the error would be uncaught.
    response.on('error', () => this.#finish(new Error('the connection was lost')));
    request.on('error', () => this.#finish(new Error('the connection was lost')));
  }

  /** Parsed lazily: with a thousand requests in one packet, each must be cheap until it is scheduled. */
  get query(): URLSearchParams {
    this.#query ??= queryOf(this.request);
    return this.#query;
  }

  /** True once the response is complete or the client has disconnected. */
  get over(): boolean {
    return this.#end !== undefined;
  }

  /** Calls `watcher` once the exchange is over, or at once if it is. */
  whenOver(watcher: (reason: Error) => void): void {
    if (this.#end) watcher(this.#end);
    else this.#watchers.push(watcher);
  }

  /** Aborted when the exchange is over. */
  get signal(): AbortSignal {
    if (!this.#abort) {
      const abort = new AbortController();
      this.#abort = abort;
      this.whenOver((reason) => abort.abort(reason));
    }
    return this.#abort.signal;
  }

  #finish(reason: Error): void {
    if (this.#end) return;
    this.#end = reason;
    for (const watcher of this.#watchers.splice(0)) watcher(reason);
  }

  /** The error of a request whose deadline has passed. */
  get late(): Error | undefined {
    return this.#late;
  }

  markLate(reason: Error): void {
    this.#late ??= reason;
    this.#onLate?.(reason);
  }

  /** Calls `listener` when the deadline passes, or at once if it has. Only the reader of the body may use this. */
  whenLate(listener: (reason: Error) => void): void {
    if (this.#late) listener(this.#late);
    else this.#onLate = listener;
  }

  get started(): boolean {
    return this.#response.headersSent;
  }

  /** The response's code; undefined until its head is sent. */
  get code(): number | undefined {
    return this.#response.headersSent ? this.#response.statusCode : undefined;
  }

  header(name: string): string {
    const value = this.request.headers[name];
    return textOfHeader(Array.isArray(value) ? value.join(', ') : (value ?? ''));
  }

  setHeader(name: string, value: string | string[]): void {
    this.#headers[name] = value;
  }

  /** Keeps the values that the header already has. */
  addHeader(name: string, values: readonly string[]): void {
    this.#headers[name] = [this.#headers[name] ?? [], ...values].flat();
  }

  /** Unsent bytes. */
  get pendingBytes(): number {
    const { stream } = this.#response as unknown as Http2Parts;
    return stream?.writableLength ?? this.#response.writableLength;
  }

  /** Sends a complete response. */
  async send(code: number, contentType: string, body: Uint8Array): Promise<void> {
    this.observer?.onResponseBody(body, contentType);
    let bytes = body;
    if (bytes.length >= gzipBytesMin && this.#acceptsGzip()) {
      bytes = await gzipAsync(bytes, { level: gzipLevel });
      this.#headers['content-encoding'] = 'gzip';
      this.#variesByEncoding();
    }
    this.#start(code, contentType, bytes.length);
    this.#response.end(bytes);
  }

  /** Sends a complete, already compressed response. */
  async sendGzipped(code: number, contentType: string, body: Buffer): Promise<void> {
    this.#variesByEncoding();
    if (!this.#acceptsGzip()) return this.stream(code, contentType, createGunzip({ chunkSize: aheadBytesMax }).end(body));
    this.#headers['content-encoding'] = 'gzip';
    this.#start(code, contentType, body.length);
    this.#response.end(body);
  }

  /** Streams a response of unknown length, with backpressure. The first chunks should be large enough for compression to pay off. */
  async stream(code: number, contentType: string, chunks: Iterable<Buffer> | AsyncIterable<Buffer>): Promise<void> {
    const zip = this.#acceptsGzip() ? createGzip({ level: gzipLevel, flush: constants.Z_NO_FLUSH }) : undefined;
    if (zip) {
      this.#headers['content-encoding'] = 'gzip';
      this.#variesByEncoding();
    }
    this.#start(code, contentType, undefined);
    const into = zip ?? this.#response;
    zip?.pipe(this.#response);
    for await (const chunk of chunks) {
      if (this.over) break;
      if (!into.write(chunk) && into.writableLength > aheadBytesMax) await this.#drained(into);
    }
    into.end();
  }

  /** Adds to Vary, so that caches keep compressed and plain responses apart. */
  #variesByEncoding(): void {
    const { vary } = this.#headers;
    this.#headers.vary = vary ? `${vary}, accept-encoding` : 'accept-encoding';
  }

  /** Sends the head at once; the body follows with `write`. */
  open(code: number, contentType: string): void {
    this.#start(code, contentType, undefined);
    this.#response.flushHeaders();
    this.observer?.onOpened(code);
  }

  /** Sends another server's response headers unchanged; the body follows with `write`. */
  relay(code: number, headers: OutgoingHttpHeaders): void {
    this.#response.writeHead(code, { ...this.#headers, ...headers });
    this.#response.flushHeaders();
    this.observer?.onOpened(code);
  }

  /** False when the client is slow: then await `drained` before the next write, if possible. */
  write(chunk: Buffer): boolean {
    return this.over || this.#response.write(chunk);
  }

  /** For a large body. It waits only for a client that is far behind, so that several chunks share a system call. */
  async writeAhead(chunk: Buffer): Promise<void> {
    if (!this.write(chunk) && this.pendingBytes > aheadBytesMax) await this.drained();
  }

  /**
   * With HTTP/1.1, `write` holds bytes back until all promise callbacks have run, including the responses to the writes that
   * caused a watch's events.
   */
  writeAtOnce(chunk: Buffer): void {
    const isHeldBack = this.request.httpVersionMajor < 2 && !this.over;
    if (isHeldBack) this.#response.cork();
    this.write(chunk);
    if (isHeldBack) this.#response.uncork();
  }

  /** Resolves when the client has caught up or disconnected. To be awaited after `write` has returned false. */
  drained(): Promise<void> {
    return this.#drained(this.#response);
  }

  end(): void {
    if (!this.over) this.#response.end();
  }

  /** Aborts the response, so that the client sees it is incomplete. */
  destroy(): void {
    // Without an error, HTTP/2 would report a regular end.
    this.#response.destroy(this.request.httpVersionMajor < 2 ? undefined : new Error('the response is incomplete'));
  }

  /** Like `destroy`, but needs nothing of the client. Unsent bytes are dropped, and the exchange is over at once. */
  reset(): void {
    const reason = new Error('the client did not read the response in time');
    // A pipelined response has no socket yet. Without an error, HTTP/2 would report a regular end.
    if (this.request.httpVersionMajor < 2) this.request.socket.destroy();
    else this.#response.destroy(reason);
    this.#finish(reason);
  }

  #drained(writable: NodeJS.WritableStream): Promise<void> {
    if (this.over) return Promise.resolve();

    return new Promise((resolve) => {
      const stall = this.stalls?.add(() => this.reset());
      const done = () => {
        stall?.cancel();
        writable.removeListener('drain', done);
        this.signal.removeEventListener('abort', done);
        resolve();
      };
      writable.once('drain', done);
      this.signal.addEventListener('abort', done, { once: true });
    });
  }

  #acceptsGzip(): boolean {
    return /(^|[\s,])gzip\s*(,|;|$)/.test(this.header('accept-encoding'));
  }

  #start(code: number, contentType: string, length: number | undefined): void {
    this.#response.writeHead(code, {
      'cache-control': 'no-cache, private',
      ...this.#headers,
      'content-type': contentType,
      ...(length === undefined ? {} : { 'content-length': String(length) }),
    });
  }
}

/** The connection of a request, which HTTP/2 hides. */
export function connectionOf(request: IncomingMessage): Socket {
  return (request as unknown as Http2Parts).stream?.session?.socket ?? request.socket;
}

/** What to destroy to end everything on a request's connection. */
export function wholeConnectionOf(request: IncomingMessage): Http2Session | Socket {
  return (request as unknown as Http2Parts).stream?.session ?? request.socket;
}

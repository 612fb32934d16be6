/**
 * Relays a worker agent's requests to a control-plane node. Only small writes are buffered. If that node fails, a request is
 * retried on another one when safe: it was not sent yet, it is a read whose response has not begun, or it is a write whose body
 * and response fit the buffer. Such a write has an id, by which the next node finds its outcome. Other writes get 503; watches
 * end.
 */

import { randomUUID } from 'node:crypto';
import http, { type IncomingMessage, type OutgoingHttpHeaders, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { StatusError, serviceUnavailable } from '../../machinery/values/status.ts';
import type { Authenticate } from '../http/handler.ts';
import { encodeMemberUser, memberUserHeader } from '../http/member-user.ts';
import { isTrue } from '../http/negotiation.ts';
import { sendStatus } from '../http/responses.ts';
import { Listeners } from '../http/server.ts';
import { Exchange } from '../requests/exchange.ts';
import {
  encodeRelayedWrite,
  relayedWriteHeader,
  revisionHeader,
  revisionPath,
  unknownOutcome,
} from '../requests/relayed-write.ts';
import type { User } from '../requests/user.ts';
import { anonymous } from '../requests/user.ts';
import type { Relay, RelayOptions } from '../types.ts';
import { BodyBuffers } from './body-buffers.ts';
import { type ResponseStream, SharedConnection } from './shared-connection.ts';

/** Concurrent requests and watches; each needs an upstream stream. Further ones get 503. */
export const relayedMax = 380;
/** Attempts per request while upstream nodes fail. Then it gets 503. */
const attemptsMax = 5;
/** Idle connections that are kept, and for how long. */
const idleConnectionsMax = 32;
const idleMs = 60_000;
/** The revision sent with a write must not be older, since the store remembers only recent requests. */
const revisionAgeMsMax = 100;

/** Hop-by-hop headers (RFC 9110, 7.6.1), and those in which only a relay may name the user. */
const ownHeaders = new Set([
  ...[
    'connection',
    'keep-alive',
    'proxy-connection',
    'te',
    'trailer',
    'transfer-encoding',
    'upgrade',
    'http2-settings',
    'expect',
  ],
  memberUserHeader,
  relayedWriteHeader,
]);

class Connections extends http.Agent {
  readonly #connect: RelayOptions['connect'];

  constructor(connect: RelayOptions['connect']) {
    super({ keepAlive: true, maxFreeSockets: idleConnectionsMax, timeout: idleMs });
    this.#connect = connect;
  }

  override createConnection(_options: unknown, done: (error: Error | null, socket?: Duplex) => void): undefined {
    this.#connect(AbortSignal.timeout(idleMs)).then(
      (socket) => done(null, socket),
      (error: Error) => done(error),
    );
  }
}

export function createRelay({ connect, clock, logger }: RelayOptions): Relay {
  const relaying = new Relaying(connect, clock, logger);
  const listeners = new Listeners({
    service: {
      userOf: () => anonymous,
      request: (request, response, authenticate) => void relaying.request(request, response, authenticate),
      // Agents request no upgrades.
      upgrade: ({ socket }) => socket.destroy(),
    },
    logger,
  });
  return {
    listenSocket: (path, user) => listeners.listenSocket(path, user),
    async close() {
      relaying.endLongRunning();
      await listeners.close();
      relaying.close();
    },
  };
}

class Relaying {
  readonly #connect: RelayOptions['connect'];
  readonly #connections: Connections;
  readonly #reads: SharedConnection;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #bodyBuffers = new BodyBuffers();
  #inFlight = 0;
  /** Clients of watches, which end when the relay closes. All others may finish. */
  readonly #longRunning = new Set<{ destroy(): void }>();
  #seen: { revision: number; atMs: number } | undefined;

  constructor(connect: RelayOptions['connect'], clock: Clock, logger: Logger) {
    this.#connect = connect;
    this.#clock = clock;
    this.#connections = new Connections(connect);
    this.#reads = new SharedConnection(connect, clock);
    this.#logger = logger;
  }

  endLongRunning(): void {
    for (const client of this.#longRunning) client.destroy();
  }

  close(): void {
    this.#connections.destroy();
    this.#reads.close();
  }

  /** Never rejects. */
  async request(request: IncomingMessage, response: ServerResponse, authenticate: Authenticate): Promise<void> {
    const exchange = new Exchange(request, response);
    this.#inFlight++;
    if (isTrue(exchange.query.get('watch')) || isTrue(exchange.query.get('follow'))) this.#longRunning.add(exchange);
    try {
      if (this.#inFlight > relayedMax) throw serviceUnavailable(`more than ${relayedMax} requests are in flight on this node`);
      const headers = headersFor(request, await authenticate(exchange.signal));
      if (onlyReads(exchange)) await this.#pass(exchange, response, headers);
      else await this.#write(exchange, response, headers);
    } catch (error) {
      await this.#fail(exchange, error);
    } finally {
      this.#inFlight--;
      this.#longRunning.delete(exchange);
    }
  }

  async #write(exchange: Exchange, response: ServerResponse, headers: OutgoingHttpHeaders): Promise<void> {
    const held = await this.#bodyBuffers.take(exchange.request);
    try {
      if (!held.whole && headers['content-length'] === undefined) headers['transfer-encoding'] = 'chunked';
      if (!held.whole) return await copied(await this.#request(exchange, headers, { begun: held.begun }), response, exchange);
      const body = Buffer.concat(held.begun);
      await this.#writeOnce(exchange, response, { ...headers, 'content-length': String(body.length) }, body);
    } finally {
      held.release();
    }
  }

  /** Retries a write under one id until a node responds. */
  async #writeOnce(exchange: Exchange, response: ServerResponse, headers: OutgoingHttpHeaders, body: Buffer): Promise<void> {
    const id = randomUUID();
    const since = await this.#recentRevision(exchange);
    if (since === undefined) return;
    await this.#attempts(exchange, async (attempt) => {
      headers[relayedWriteHeader] = encodeRelayedWrite({ id, attempt, since });
      const result = await this.#request(exchange, headers, { begun: [body], whole: true, fresh: attempt > 1 });
      const held = await this.#bodyBuffers.take(result).catch((error: Error) => Promise.reject(unknownOutcome(error.message)));
      try {
        if (!held.whole) return await copied(result, response, exchange, held.begun);
        response.writeHead(result.statusCode ?? 502, endToEnd(result));
        response.end(Buffer.concat(held.begun));
      } finally {
        held.release();
      }
    });
  }

  /** A recent revision, from which the store can find the write if its response is lost. Undefined if the client has disconnected. */
  async #recentRevision(exchange: Exchange): Promise<number | undefined> {
    const nowMs = this.#clock.monotonicMs();
    if (this.#seen && nowMs - this.#seen.atMs < revisionAgeMsMax) return this.#seen.revision;
    await this.#attempts(exchange, async (attempt) => {
      const to = { method: 'GET', path: revisionPath };
      const response = await this.#request(exchange, { host: 'kontiki' }, { to, whole: true, fresh: attempt > 1 });
      response.resume();
      const revision = response.headers[revisionHeader];
      if (revision === undefined) throw serviceUnavailable('the upstream control-plane node did not report its revision');
      this.#seen = { revision: Number(revision), atMs: nowMs };
    });
    return exchange.signal.aborted ? undefined : this.#seen?.revision;
  }

  async #pass(exchange: Exchange, response: ServerResponse, headers: OutgoingHttpHeaders): Promise<void> {
    await this.#attempts(exchange, async (attempt) => {
      const { method, url = '/' } = exchange.request;
      const result =
        method === 'GET'
          ? this.#reads.get(url, headers, exchange.signal)
          : this.#request(exchange, headers, { fresh: attempt > 1 });
      await copied(await result, response, exchange);
    });
  }

  /** Retries requests that fail before their response has begun. */
  async #attempts(exchange: Exchange, run: (attempt: number) => Promise<void>): Promise<void> {
    let lost: unknown;
    for (let attempt = 1; ; attempt++) {
      try {
        return await run(attempt);
      } catch (error) {
        if (exchange.signal.aborted) return;
        this.#logger.debug({ error: errorMessage(error), path: exchange.path, attempt }, 'failed to relay a request');
        // Remember this error: even if the next attempt is not sent at all, this one may have taken effect.
        if (error instanceof StatusError) lost = error;
        else if (!onlyReads(exchange)) throw lost ?? error;
        if (exchange.started || attempt >= attemptsMax) throw lost ?? error;
      }
    }
  }

  /**
   * Sends the request and resolves with the response headers. `begun` is the buffered part of the body; `whole` means that it is
   * complete. `fresh` uses a new connection, since all idle ones may go to the failed node. `to` overrides the path.
   */
  async #request(
    exchange: Exchange,
    headers: OutgoingHttpHeaders,
    { begun = [], whole = false, fresh = false, to = { method: exchange.method, path: exchange.request.url } }: SendOptions,
  ): Promise<IncomingMessage> {
    const { request, signal } = exchange;
    const socket = fresh ? await this.#connect(signal) : undefined;
    const transport = socket ? { createConnection: () => socket } : { agent: this.#connections };
    return await new Promise((resolve, reject) => {
      const outgoing = http.request({ ...transport, ...to, headers });
      const onAbort = () => outgoing.destroy(new Error('the client disconnected'));
      signal.addEventListener('abort', onAbort, { once: true });
      outgoing.once('close', () => signal.removeEventListener('abort', onAbort));
      let sent = false;
      outgoing.once('socket', () => {
        sent = true;
      });
      outgoing.once('response', resolve);
      outgoing.on('error', (error) => reject(sent ? unknownOutcome(error.message) : error));
      for (const chunk of begun) outgoing.write(chunk);
      if (whole) outgoing.end();
      // Without a body, the stream has already ended.
      else request.pipe(outgoing);
    });
  }

  async #fail(exchange: Exchange, error: unknown): Promise<void> {
    if (exchange.signal.aborted) return;
    if (exchange.started) return exchange.destroy();
    try {
      await sendStatus(exchange, asStatus(error));
    } catch (cause) {
      this.#logger.debug({ error: cause, path: exchange.path }, 'failed to send an error response to the client');
      exchange.destroy();
    }
  }
}

interface SendOptions {
  begun?: readonly Buffer[];
  whole?: boolean;
  fresh?: boolean;
  to?: { method: string; path: string | undefined };
}

const onlyReads = ({ method }: Exchange) => method === 'GET' || method === 'HEAD';

function asStatus(error: unknown): StatusError {
  return error instanceof StatusError ? error : serviceUnavailable(errorMessage(error));
}

/** Repeated headers stay separate. */
function headersFor(request: IncomingMessage, user: User): Record<string, string | string[]> {
  // The other node knows a worker's user from the connection. It needs the header once it counts this node as control plane.
  return { ...endToEnd(request), host: request.headers.host ?? 'kontiki', [memberUserHeader]: encodeMemberUser(user) };
}

function endToEnd({ rawHeaders, headers }: Pick<ResponseStream, 'rawHeaders' | 'headers'>): Record<string, string | string[]> {
  const named = new Set((headers.connection ?? '').toLowerCase().split(/[\s,]+/));
  const kept: Record<string, string | string[]> = {};
  for (let i = 0; i + 1 < rawHeaders.length; i += 2) {
    const [name, value] = [rawHeaders[i]?.toLowerCase() ?? '', rawHeaders[i + 1] ?? ''];
    if (name.startsWith(':') || ownHeaders.has(name) || named.has(name)) continue;
    const before = kept[name];
    kept[name] = before === undefined ? value : [...(Array.isArray(before) ? before : [before]), value];
  }
  return kept;
}

/** Resolves when the response is complete or either side disconnects. In that case the client sees that it is incomplete. */
function copied(
  result: ResponseStream,
  response: ServerResponse,
  exchange: Exchange,
  begun: readonly Buffer[] = [],
): Promise<void> {
  return new Promise((resolve) => {
    response.writeHead(result.statusCode ?? 502, endToEnd(result));
    response.flushHeaders();
    for (const chunk of begun) response.write(chunk);
    const over = () => {
      if (!result.complete) exchange.destroy();
      result.destroy();
      resolve();
    };
    result.once('close', over);
    result.on('error', over);
    response.once('close', over);
    // HTTP/2 also emits 'end' for a truncated response.
    result.pipe(response, { end: false });
    result.once('end', () => result.complete && response.end());
  });
}

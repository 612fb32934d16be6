/**
 * Proxies requests to another server: bodies, watches and upgrades, unbuffered and with backpressure. Only links that must point
 * through the proxy are changed.
 */
import { type IncomingMessage, type OutgoingHttpHeaders, STATUS_CODES } from 'node:http';
import { type Duplex, pipeline, type Readable } from 'node:stream';
import { createBrotliDecompress, createGunzip, createInflate } from 'node:zlib';
import { abortable } from '../../lib/async/deferred.ts';
import { errorCode } from '../../lib/errors.ts';
import { noteDeadChunk } from '../../lib/process/dead-chunks.ts';
import { drained } from '../../lib/streams/drained.ts';
import { failure, StatusError, serviceUnavailable } from '../../machinery/values/status.ts';
import type { Exchange } from '../requests/exchange.ts';
import { relay } from '../streams/port-forward.ts';
import { failureText } from '../upstream/failure-text.ts';
import type { Server, Upstreams } from '../upstream/upstream.ts';
import { forwardedHeaders, ownCookie, responseHeaders } from './headers.ts';

/** Decoders by Content-Encoding. */
const decoders = new Map<string, () => Duplex[]>([
  ['identity', () => []],
  ['gzip', () => [createGunzip()]],
  ['x-gzip', () => [createGunzip()]],
  ['deflate', () => [createInflate()]],
  ['br', () => [createBrotliDecompress()]],
]);

export interface Forwarding {
  server: Server;
  /** The path with its query. */
  path: string;
  /** Added to the request's headers, or replacing them. */
  headers: OutgoingHttpHeaders;
  /** Undefined for a server that is part of this API: it gets and sets no cookies, and must not redirect. */
  site?: Site;
}

/** A server with its own pages for browsers. */
export interface Site {
  /** Its path in this API, with a trailing slash. Its cookies are scoped to it. */
  path: string;
  /** Rewrites redirects and HTML links to point through the proxy. */
  ownLink(url: string): string;
}

/** Resolves when the response is complete or the client has disconnected. StatusError 503 when the server is unreachable. */
export async function forward(
  upstreams: Upstreams,
  exchange: Exchange,
  forwarding: Forwarding,
  signal: AbortSignal,
): Promise<void> {
  const response = await responseTo(upstreams, exchange, forwarding, signal);
  refuseRedirect(response, forwarding);
  const { headers, body } = await withOwnLinks(response, exchange.method, forwarding);
  exchange.relay(response.statusCode ?? 502, headers);
  try {
    for await (const chunk of body as AsyncIterable<Buffer>) {
      if (exchange.signal.aborted) break;
      await exchange.writeAhead(chunk);
      noteDeadChunk(chunk);
    }
    exchange.end();
  } catch {
    // The server aborted, so the client must see that the response is incomplete.
    exchange.destroy();
  }
}

/** StatusError 502 when a part of this API would redirect the client, possibly with its credentials. */
function refuseRedirect(response: IncomingMessage, { site }: Forwarding): void {
  const { statusCode = 0, headers } = response;
  if (site || statusCode < 300 || statusCode > 399 || headers.location === undefined) return;
  response.destroy();
  throw failure(502, 'InternalError', 'the backend attempted to redirect this request, which is not permitted');
}

async function withOwnLinks(
  response: IncomingMessage,
  method: string,
  { site }: Forwarding,
): Promise<{ headers: OutgoingHttpHeaders; body: Readable }> {
  const headers = responseHeaders(response.headers, site?.path);
  if (!site) return { headers, body: response };
  const { ownLink } = site;
  if (headers.location) headers.location = ownLink(String(headers.location));
  const encoding = String(headers['content-encoding'] ?? 'identity').toLowerCase();
  const decode = decoders.get(encoding);
  const isPage = /^text\/html\s*(;|$)/i.test(String(headers['content-type'] ?? ''));
  // Partial content cannot be rewritten.
  if (!isPage || !decode || method === 'HEAD' || response.statusCode === 206) return { headers, body: response };
  for (const name of ['content-length', 'content-encoding', 'accept-ranges']) delete headers[name];
  // Loaded lazily: its tables would add milliseconds to every start.
  const { HtmlLinks } = await import('./html-links.ts');
  const page = new HtmlLinks(ownLink);
  // The reader of `page` sees all errors, including a truncated response.
  pipeline([response, ...decode(), page], () => undefined);
  return { headers, body: page };
}

async function responseTo(
  upstreams: Upstreams,
  exchange: Exchange,
  { server, path, headers, site }: Forwarding,
  outer: AbortSignal,
): Promise<IncomingMessage> {
  const { request, method } = exchange;
  const signal = AbortSignal.any([exchange.signal, outer]);
  const all = { ...forwardedHeaders(request.headers, site?.path), ...headers };
  const bodied = request.headers['content-length'] !== undefined || !['GET', 'HEAD', 'DELETE', 'OPTIONS'].includes(method);
  const send = () => {
    // A body can be sent only once, so it needs a fresh connection.
    const outgoing = upstreams.start(server, { method, path, headers: all, signal, fresh: bodied });
    const responded = new Promise<IncomingMessage>((resolve, reject) => {
      outgoing.on('response', (response) => {
        // Node.js takes a broken connection for the end of a body without a length.
        outgoing.on('error', (error) => response.complete || response.destroy(error));
        resolve(response);
      });
      outgoing.on('error', reject);
    });
    if (bodied) request.pipe(outgoing);
    else outgoing.end();
    return { outgoing, received: abortable(responded, signal) };
  };
  const first = send();
  try {
    return await first.received;
  } catch (error) {
    // The agent reports a pod's closed port with a Status of its own.
    if (signal.aborted || (error instanceof StatusError && error.code === 503)) throw error;
    if (!bodied && first.outgoing.reusedSocket && errorCode(error) === 'ECONNRESET') return send().received;
    throw serviceUnavailable(`error trying to reach service: ${failureText(error, server)}`);
  }
}

export interface ClientUpgrade {
  request: IncomingMessage;
  socket: Duplex;
  head: Buffer;
}

/** Resolves when the connection closes. StatusError 503 while a regular response is still possible. */
export async function forwardUpgrade(
  upstreams: Upstreams,
  { request, socket, head }: ClientUpgrade,
  forwarding: Forwarding,
  signal: AbortSignal,
): Promise<void> {
  const { server, path, headers, site } = forwarding;
  const all = {
    ...forwardedHeaders(request.headers, site?.path),
    ...headers,
    connection: 'Upgrade',
    upgrade: request.headers.upgrade,
  };
  const outgoing = upstreams.start(server, { method: request.method ?? 'GET', path, headers: all, signal, fresh: true });
  const responded = new Promise<{ response: IncomingMessage; stream?: Duplex; first?: Buffer }>((resolve, reject) => {
    outgoing.on('upgrade', (response, stream, first) => resolve({ response, stream, first }));
    outgoing.on('response', (response) => resolve({ response }));
    outgoing.on('error', reject);
  });
  outgoing.end();
  let result: Awaited<typeof responded>;
  try {
    result = await abortable(responded, signal);
  } catch (error) {
    if (signal.aborted || error instanceof StatusError) throw error;
    throw serviceUnavailable(`error trying to reach service: ${failureText(error, server)}`);
  }
  const { response, stream, first } = result;
  if (!stream) {
    refuseRedirect(response, forwarding);
    socket.write(headOf(response, site?.path, ['Connection: close']));
    await relayBody(response, socket);
    return;
  }
  stream.on('error', () => stream.destroy());
  const onAbort = () => {
    stream.destroy();
    // The relay may be waiting for a client that reads nothing.
    socket.destroy();
  };
  signal.addEventListener('abort', onAbort, { once: true });
  socket.write(headOf(response, site?.path, []));
  if (head.length > 0) socket.unshift(head);
  if (first?.length) stream.unshift(first);
  try {
    await relay(socket, stream);
  } finally {
    signal.removeEventListener('abort', onAbort);
    socket.destroy();
  }
}

/** An upgrade response keeps all headers, including hop-by-hop ones, except foreign cookies. */
function headOf(response: IncomingMessage, path: string | undefined, more: string[]): Buffer {
  const { statusCode = 502, rawHeaders, headers } = response;
  const between = headers['transfer-encoding']
    ? /^(connection|transfer-encoding|keep-alive|content-length|clear-site-data)$/i
    : /^(connection|keep-alive|clear-site-data)$/i;
  const lines = [`HTTP/1.1 ${statusCode} ${STATUS_CODES[statusCode] ?? 'Unknown'}`];
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = rawHeaders[at] ?? '';
    const value = /^set-cookie$/i.test(name) ? ownCookie(rawHeaders[at + 1] ?? '', path) : rawHeaders[at + 1];
    if (value !== undefined && (statusCode === 101 || !between.test(name))) lines.push(`${name}: ${value}`);
  }
  // Node maps each byte to a character; this maps them back.
  return Buffer.from(`${[...lines, ...more].join('\r\n')}\r\n\r\n`, 'latin1');
}

/** The body ends with the connection. */
async function relayBody(response: IncomingMessage, socket: Duplex): Promise<void> {
  for await (const chunk of response as AsyncIterable<Buffer>) {
    if (socket.destroyed) return;
    if (!socket.write(chunk)) await drained(socket);
  }
  socket.end();
}

/**
 * A GET request like the kubelet's. Servers behind probes often deviate from HTTP, and a healthy container must not be restarted for what
 * Go's client accepts. Node's parser rejects much of that even in its lenient mode, so the little that a probe needs is parsed here.
 */
import { on } from 'node:events';
import { isIP, connect as openTcp, type Socket } from 'node:net';
import { connect as openTls } from 'node:tls';
import { ByteSource } from '../../../../images/index.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { lookupUntil } from '../../../../lib/net/lookup.ts';

export interface HttpReply {
  code: number;
  location: string | undefined;
  /** The beginning of the body. */
  body: string;
  /** Why the body was cut off after valid headers. */
  broken?: string;
}

export interface HttpGetRequest {
  url: URL;
  /** The path and query to send. */
  target: string;
  /** The headers in this order and spelling, without `Host`. */
  headers: readonly (readonly [name: string, value: string])[];
  /** Replaces the URL's host. */
  hostHeader: string | undefined;
}

interface Head {
  code: number;
  location: string | undefined;
  /** Infinite: until the server closes. */
  bodyBytes: number | 'in chunks';
}

/** A probe or hook fails if its response headers are longer. */
const headBytesMax = 1024 * 1024;
/** The rest of a longer body is not read. */
const bodyBytesMax = 10 * 1024;
/** Kubelets send the port even if it is the default. */
const defaultPorts: Record<string, number> = { 'http:': 80, 'https:': 443 };

/** Rejects when there is no response. `signal` cancels the request. */
export async function httpGet(request: HttpGetRequest, signal: AbortSignal): Promise<HttpReply> {
  const text = requestText(request);
  signal.throwIfAborted();
  const socket = open(request.url, signal);
  // Readers get the errors; later ones do not matter.
  socket.on('error', () => undefined);
  try {
    const chunks = on(socket, 'data', { close: ['end', 'close'], signal });
    const source = new ByteSource(firstOf(chunks), () => new Error('unexpected EOF'));
    socket.write(text);
    const { code, location, bodyBytes } = await readHead(source);
    const parts: Buffer[] = [];
    const broken = await readBody(source, bodyBytes, parts).then(() => undefined, errorMessage);
    return { code, location, body: Buffer.concat(parts).toString(), ...(broken === undefined ? {} : { broken }) };
  } finally {
    socket.destroy();
  }
}

function open({ protocol, hostname, port }: URL, signal: AbortSignal): Socket {
  const host = hostname.replace(/^\[|\]$/g, '');
  const to = { host, port: Number(port) || defaultPorts[protocol]!, lookup: lookupUntil(signal) };
  if (protocol === 'http:') return openTcp(to);
  if (protocol !== 'https:') throw new Error(`unsupported protocol scheme "${protocol.slice(0, -1)}"`);
  return openTls({ ...to, ...(isIP(host) ? {} : { servername: host }), rejectUnauthorized: false });
}

async function* firstOf(events: AsyncIterable<Buffer[]>): AsyncGenerator<Buffer> {
  for await (const [chunk] of events) yield chunk!;
}

function requestText({ url, target, headers, hostHeader }: HttpGetRequest): string {
  const host = hostHeader || `${url.hostname}:${url.port || defaultPorts[url.protocol]}`;
  const lines: (readonly [string, string])[] = [['Host', host], ...headers];
  if (!headers.some(([name]) => name.toLowerCase() === 'connection')) lines.push(['Connection', 'close']);
  for (const [name, value] of lines) {
    if (!isToken(name)) throw new Error(`net/http: invalid header field name ${JSON.stringify(name)}`);
    if (hasControls(value)) throw new Error(`net/http: invalid header field value for ${JSON.stringify(name)}`);
  }
  return `GET ${target} HTTP/1.1\r\n${lines.map(([name, value]) => `${name}: ${value.trim()}\r\n`).join('')}\r\n`;
}

const isToken = (name: string) => /^[\w!#$%&'*+.^`|~-]+$/.test(name);
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
const hasControls = (value: string) => /[\x00-\x08\x0a-\x1f\x7f]/.test(value);

function malformed(what: string, line: string): Error {
  return new Error(`net/http: HTTP/1.x transport connection broken: malformed ${what} ${JSON.stringify(line.slice(0, 200))}`);
}

/** Reads the headers of the final response, skipping 1xx responses. */
async function readHead(source: ByteSource): Promise<Head> {
  let left = headBytesMax;
  const next = async () => {
    const line = await source.line(left);
    left -= (line?.length ?? 0) + 1;
    return line?.toString('latin1').trimEnd();
  };
  for (;;) {
    const first = await next();
    if (first === undefined) throw new Error('EOF');
    const [, version, digits] = /^HTTP\/(\d\.\d) +(\d{3})(?: |$)/.exec(first) ?? [];
    if (version === undefined) throw malformed('HTTP response', first);
    const headers = await readHeaders(next);
    const code = Number(digits);
    if (code >= 200 || code === 101)
      return { code, location: headers.get('location'), bodyBytes: bodyBytes(version, code, headers) };
  }
}

/** Chunked encoding overrides Content-Length. HTTP/1.0 has no chunks. */
function bodyBytes(version: string, code: number, headers: ReadonlyMap<string, string>): Head['bodyBytes'] {
  if (code < 200 || code === 204 || code === 304) return 0;
  const encoding = headers.get('transfer-encoding');
  if (encoding !== undefined && version >= '1.1') {
    if (encoding.toLowerCase() !== 'chunked') throw new Error(`unsupported transfer encoding: ${JSON.stringify(encoding)}`);
    return 'in chunks';
  }
  const length = headers.get('content-length') || undefined;
  if (length === undefined) return Number.POSITIVE_INFINITY;
  if (!/^\d+$/.test(length)) throw new Error(`bad Content-Length ${JSON.stringify(length)}`);
  return Number(length);
}

async function readHeaders(next: () => Promise<string | undefined>): Promise<Map<string, string>> {
  const headers = new Map<string, string>();
  let last: string | undefined;
  for (;;) {
    const line = await next();
    if (line === undefined) throw new Error('unexpected EOF');
    if (line === '') return headers;
    if (/^[ \t]/.test(line) && last !== undefined) {
      headers.set(last, `${headers.get(last)} ${line.trim()}`);
      continue;
    }
    const colon = line.indexOf(':');
    // Some servers put a space after the name.
    const name = line.slice(0, Math.max(colon, 0)).trimEnd();
    const value = line.slice(colon + 1).trim();
    if (!isToken(name) || hasControls(value)) throw malformed('MIME header line:', line);
    last = name.toLowerCase();
    const before = headers.get(last);
    if (last === 'content-length' && before !== undefined && before !== value) {
      throw new Error(`http: message cannot contain multiple Content-Length headers; got ["${before}" "${value}"]`);
    }
    if (before === undefined) headers.set(last, value);
  }
}

async function readBody(source: ByteSource, bytes: Head['bodyBytes'], parts: Buffer[]): Promise<void> {
  let bytesLeft = bodyBytesMax;
  const take = async (length: number) => {
    for (let left = Math.min(length, bytesLeft); left > 0;) {
      const part = await source.some(left);
      if (!part && length === Number.POSITIVE_INFINITY) return;
      if (!part) throw new Error('unexpected EOF');
      parts.push(part);
      left -= part.length;
      bytesLeft -= part.length;
    }
  };
  if (bytes !== 'in chunks') return take(bytes);
  while (bytesLeft > 0) {
    const line = (await source.line(bodyBytesMax))?.toString('latin1');
    if (line === undefined) throw new Error('unexpected EOF');
    const [, size] = /^([\da-f]{1,16})[ \t\r]*(?:;|$)/i.exec(line) ?? [];
    if (size === undefined) throw new Error('invalid byte in chunk length');
    const length = Number.parseInt(size, 16);
    if (length === 0) return;
    await take(length);
    // The line feed after the chunk.
    if (bytesLeft > 0) await source.line(bodyBytesMax);
  }
}

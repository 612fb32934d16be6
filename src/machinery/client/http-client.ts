/**
 * The Client over HTTP/1.1: through a Unix socket (the agent to its daemon) or HTTPS (to another peer, and for the CLI).
 * Connections are reused; each watch has its own and delivers an event as soon as it is complete. An unreachable server or
 * a disconnect causes StatusError 503, which callers retry like any other 503.
 */

import http from 'node:http';
import https from 'node:https';
import { Readable } from 'node:stream';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import { framesOf } from '../../lib/streams/frames.ts';
import { readJson } from '../bodies/exact-json.ts';
import type { KubeObject } from '../kinds/types.ts';
import { compressedEventsType, decompressEvent } from '../network/compressed-events.ts';
import { apiVersionOf, type Resource } from '../resources/resources.ts';
import { failure, internalError, type Status, StatusError, type StatusReason, serviceUnavailable } from '../values/status.ts';
import type { Actor, Client, List, ListOptions, PatchType, WatchEvent, WatchOptions } from './client.ts';
import { listQuery, pathOf, type Query, queryText, watchQuery, writeQuery } from './request-paths.ts';

export interface Credentials {
  cert?: string;
  key?: string;
  headers?: Record<string, string | string[]>;
}

export interface RemoteServer {
  url: string;
  cert?: string;
  key?: string;
  /** Default: the CAs that this process trusts. */
  ca?: string;
  /** The name in the server's certificate. Default: the host of `url`. */
  servername?: string;
  rejectUnauthorized?: boolean;
  /** Called before each request, for credentials that expire. */
  credentials?: () => Promise<Credentials>;
  /** The HTTP agent for indirect connections. The client takes ownership of it. */
  agent?: http.Agent;
}

export type HttpClientOptions = ({ socketPath: string } | RemoteServer) & {
  /** The field manager for writes without a fieldManager. */
  userAgent?: string;
  /** Called when each response begins. */
  onResponse?: (method: string, code: number, seconds: number) => void;
  /** Aborts requests without a signal of their own, since without a quorum a write may block forever. */
  signal?: AbortSignal;
};

/** How long to wait for a response. */
const silenceMsMax = 60_000;
/** Servers send a bookmark about every minute, so a watch without data for longer has lost its server. */
const watchSilenceMsMax = 180_000;
/** The longest event; an object has at most 3 MiB. */
const eventBytesMax = 16 * 1024 * 1024;
/** The largest response, since lists are read as a whole. */
const responseBytesMax = 1024 * 1024 * 1024;

const patchContentTypes: Record<PatchType, string> = {
  json: 'application/json-patch+json',
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
  apply: 'application/apply-patch+yaml',
};

const reasons: Record<number, StatusReason> = {
  400: 'BadRequest',
  401: 'Unauthorized',
  403: 'Forbidden',
  404: 'NotFound',
  405: 'MethodNotAllowed',
  406: 'NotAcceptable',
  409: 'Conflict',
  410: 'Gone',
  413: 'RequestEntityTooLarge',
  415: 'UnsupportedMediaType',
  422: 'Invalid',
  429: 'TooManyRequests',
  503: 'ServiceUnavailable',
  504: 'Timeout',
};

interface HttpRequest {
  method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  path: string;
  query?: Query;
  body?: unknown;
  contentType?: string;
  accept?: string;
  as?: Actor | undefined;
  signal?: AbortSignal | undefined;
  /** 0: no timeout. */
  silenceMs?: number;
}

export interface HttpClient extends Client {
  /**
   * Sends a raw request and returns the response stream, without a timeout. `path` may have a query. A `body` that is not a
   * stream is sent as JSON. StatusError unless the code is 2xx.
   */
  stream(method: HttpRequest['method'], path: string, body?: object, signal?: AbortSignal): Promise<http.IncomingMessage>;
  close(): void;
}

/** `close` ends idle connections; active requests and watches end by their signals. */
export function createHttpClient(options: HttpClientOptions): HttpClient {
  const connection = openConnection(options);
  const request = <T>(what: HttpRequest) =>
    connection.requestJson({ ...what, signal: what.signal ?? options.signal }) as Promise<T>;

  return {
    get: async (resource, name, { namespace, subresource, resourceVersion, signal } = {}) =>
      request({ method: 'GET', path: pathOf(resource, namespace, name, subresource), query: { resourceVersion }, signal }),

    async list<T extends KubeObject>(resource: Resource<T>, options: ListOptions = {}): Promise<List<T>> {
      const response = await request<{ metadata?: { resourceVersion?: string }; items?: T[] | null }>({
        method: 'GET',
        path: pathOf(resource, options.namespace),
        query: listQuery(resource, options),
        signal: options.signal,
      });
      const items = response.items ?? [];
      for (const item of items) {
        item.apiVersion ??= apiVersionOf(resource);
        item.kind ??= resource.kind;
      }
      return { resourceVersion: response.metadata?.resourceVersion ?? '', items };
    },

    watch: (resource, options) => watchEvents(connection, resource, options),

    create: async (resource, object, options = {}) =>
      request({
        method: 'POST',
        path: pathOf(resource, options.namespace ?? object.metadata.namespace, options.name, options.subresource),
        query: writeQuery(options),
        as: options.as,
        body: { apiVersion: apiVersionOf(resource), kind: resource.kind, ...object },
        signal: options.signal,
      }),

    update: async (resource, object, options = {}) =>
      request({
        method: 'PUT',
        path: pathOf(resource, options.namespace ?? object.metadata.namespace, object.metadata.name, options.subresource),
        query: writeQuery(options),
        as: options.as,
        body: object,
        signal: options.signal,
      }),

    patch: async (resource, name, type, patch, options = {}) =>
      request({
        method: 'PATCH',
        path: pathOf(resource, options.namespace, name, options.subresource),
        query: writeQuery(options),
        as: options.as,
        body: patch,
        contentType: patchContentTypes[type],
        signal: options.signal,
      }),

    async delete(resource, name, options = {}) {
      const { namespace, signal, as, ...rest } = options;
      const body = { kind: 'DeleteOptions', apiVersion: 'v1', ...rest };
      await request({ method: 'DELETE', path: pathOf(resource, namespace, name), body, as, signal });
    },

    stream(method, path, body, signal = options.signal) {
      const accept = 'application/octet-stream, application/json';
      const contentType = Buffer.isBuffer(body) ? 'application/octet-stream' : undefined;
      return connection.open({ method, path, body, contentType, accept, silenceMs: 0, signal });
    },

    close: () => connection.close(),
  };
}

const encodeBody = (body: unknown): Buffer => (Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body)));

interface Connection {
  /** The response, once its headers have arrived. Rejects with StatusError unless the code is 2xx. */
  open(what: HttpRequest): Promise<http.IncomingMessage>;
  requestJson(what: HttpRequest): Promise<unknown>;
  close(): void;
}

function openConnection(options: HttpClientOptions): Connection {
  const remote = 'socketPath' in options ? undefined : options;
  const base = new URL(remote?.url ?? 'http://localhost');
  const { Agent, request } = base.protocol === 'https:' ? https : http;
  const agent = remote?.agent ?? new Agent({ keepAlive: true });
  const prefix = base.pathname.replace(/\/$/, '');
  const target: https.RequestOptions =
    'socketPath' in options
      ? { socketPath: options.socketPath }
      : {
          host: base.hostname.replace(/^\[|\]$/g, ''),
          port: base.port || (base.protocol === 'https:' ? 443 : 80),
          ca: options.ca,
          cert: options.cert,
          key: options.key,
          servername: options.servername,
          rejectUnauthorized: options.rejectUnauthorized,
        };
  const unreachable = (error: unknown) => serviceUnavailable(`the API server is unreachable: ${errorMessage(error)}`);

  const send = async (what: HttpRequest): Promise<http.IncomingMessage> =>
    sendAs(what, remote?.credentials && (await remote.credentials()));
  const sendAs = (what: HttpRequest, { headers, ...certificate }: Credentials = {}): Promise<http.IncomingMessage> =>
    new Promise((resolve, reject) => {
      const { signal } = what;
      if (signal?.aborted) return reject(signal.reason);
      const beganMs = performance.now();
      const streamed = what.body instanceof Readable ? what.body : undefined;
      const body = what.body === undefined || streamed ? undefined : encodeBody(what.body);
      const outgoing = request({
        ...target,
        ...certificate,
        agent,
        method: what.method,
        path: `${prefix}${what.path}${queryText(what.query)}`,
        timeout: what.silenceMs ?? silenceMsMax,
        headers: {
          host: base.host,
          accept: what.accept ?? 'application/json',
          'user-agent': options.userAgent ?? 'kontiki',
          ...(body ? { 'content-type': what.contentType ?? 'application/json', 'content-length': body.length } : {}),
          // A server that rejects a long body then closes the connection instead of draining it.
          ...(streamed ? { connection: 'close' } : {}),
          ...headers,
          ...(what.as && { 'impersonate-user': what.as.name, 'impersonate-group': what.as.groups }),
        },
      });
      const onAbort = () => outgoing.destroy(new Error('aborted'));
      signal?.addEventListener('abort', onAbort, { once: true });
      outgoing.on('close', () => signal?.removeEventListener('abort', onAbort));
      outgoing.on('timeout', () => outgoing.destroy(new Error('request timed out')));
      outgoing.on('response', (response) => {
        options.onResponse?.(what.method, response.statusCode ?? 0, (performance.now() - beganMs) / 1_000);
        resolve(response);
      });
      outgoing.on('error', (error) => {
        if (signal?.aborted) reject(signal.reason);
        // The server closed an idle connection just as it was reused. Repeating a read is harmless, repeating a write might not be.
        else if (outgoing.reusedSocket && what.method === 'GET' && errorCode(error) === 'ECONNRESET') resolve(send(what));
        else reject(unreachable(error));
      });
      if (!streamed) return outgoing.end(body);
      streamed.pipe(outgoing);
      streamed.on('error', (error) => {
        // A local error of the request body, not a server error.
        reject(error);
        outgoing.destroy();
      });
    });

  const readAll = async (response: http.IncomingMessage, signal: AbortSignal | undefined): Promise<Buffer> => {
    const chunks: Buffer[] = [];
    let size = 0;
    try {
      for await (const chunk of response as AsyncIterable<Buffer>) {
        size += chunk.length;
        if (size > responseBytesMax) throw new Error(`the response exceeds ${responseBytesMax} bytes`);
        chunks.push(chunk);
      }
    } catch (error) {
      if (signal?.aborted) throw signal.reason;
      throw unreachable(error);
    }
    return Buffer.concat(chunks, size);
  };

  const open = async (what: HttpRequest) => {
    const response = await send(what);
    const code = response.statusCode ?? 0;
    if (code >= 200 && code < 300) return response;
    throw statusOf(code, (await readAll(response, what.signal)).toString());
  };

  return {
    open,
    async requestJson(what) {
      const body = (await readAll(await open(what), what.signal)).toString();
      try {
        return readJson(body);
      } catch (error) {
        throw internalError(`the response to ${what.method} ${what.path} is not JSON: ${errorMessage(error)}`);
      }
    },
    close: () => agent.destroy(),
  };
}

async function* watchEvents<T extends KubeObject>(
  connection: Connection,
  resource: Resource<T>,
  options: WatchOptions,
): AsyncGenerator<WatchEvent<T>> {
  const { signal, networkOnly, namesOnly } = options;
  const response = await connection.open({
    method: 'GET',
    path: pathOf(resource, options.namespace),
    query: watchQuery(resource, options),
    ...((networkOnly || namesOnly) && { accept: `${compressedEventsType}, application/json` }),
    signal,
    silenceMs: watchSilenceMsMax,
  });
  try {
    const isCompressed = response.headers['content-type'] === compressedEventsType;
    for await (const data of isCompressed ? framesOf(response, eventBytesMax) : lines(response)) {
      const json = isCompressed ? decompressEvent(data, eventBytesMax) : data;
      const event = readJson(json.toString()) as WatchEvent<T> | { type: 'ERROR'; object: Status };
      if (event.type === 'ERROR') throw new StatusError(event.object);
      yield event;
    }
  } catch (error) {
    if (signal.aborted) throw signal.reason;
    if (error instanceof StatusError) throw error;
    throw serviceUnavailable(`watch of ${resource.resource} failed: ${errorMessage(error)}`);
  } finally {
    response.destroy();
  }
}

/** Splits a stream of bytes into lines; a character may be divided between two chunks. */
async function* lines(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let parts: Buffer[] = [];
  let size = 0;
  for await (const chunk of stream) {
    let start = 0;
    for (let end = chunk.indexOf(10); end >= 0; end = chunk.indexOf(10, start)) {
      parts.push(chunk.subarray(start, end));
      const line = parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts);
      parts = [];
      size = 0;
      start = end + 1;
      if (line.length > 0) yield line;
    }
    if (start === chunk.length) continue;
    parts.push(chunk.subarray(start));
    size += chunk.length - start;
    if (size > eventBytesMax) throw new Error(`watch event exceeds ${eventBytesMax} bytes`);
  }
}

function statusOf(code: number, body: string): StatusError {
  try {
    const status = JSON.parse(body) as Status;
    if (status.kind === 'Status') return new StatusError({ ...status, code: status.code ?? code });
  } catch {
    // The response is not from an API server but, for example, from a proxy; its text becomes the message.
  }
  return failure(
    code,
    reasons[code] ?? 'InternalError',
    body.slice(0, 1024).trim() || `the server responded with status ${code}`,
  );
}

/**
 * HTTP/1.1 clients for servers in and around the cluster: webhooks, extension API servers, targets of `proxy` subresources. Each new
 * connection resolves its destination again; idle connections are reused.
 */

import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import tls from 'node:tls';
import { abortable } from '../../lib/async/deferred.ts';
import { errorCode } from '../../lib/errors.ts';
import { outgoingTunnel } from '../../lib/http/client.ts';
import { connectTcp } from '../../lib/net/connect-tcp.ts';
import { trustSystemCas } from '../../lib/net/system-trust.ts';
import { unreachable } from '../../lib/net/unreachable-addresses.ts';
import { duplexOf } from '../../lib/streams/duplex-of.ts';
import { readWhole } from '../../lib/streams/read-all.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { type AgentConnector, openAgentStream } from '../streams/agent-link.ts';
import type { Destination } from './destinations.ts';
import { certificateError } from './server-certificate.ts';

/** Connections to one webhook, extension server or proxied port, and how many of them are kept idle. Requests wait for a free one. */
const socketsMax = 256;
const idleSocketsMax = 32;
/** Go servers close idle connections after a few minutes; this timeout is shorter. */
const idleMs = 60_000;
/** A connection that takes longer fails: 500 for webhooks, 503 for all others. */
const dialMs = 10_000;
/** Accept what Go's client accepts, since servers depend on it. */
const lenience = { insecureHTTPParser: true, maxHeaderSize: 1024 * 1024 };

export interface TlsTrust {
  /** PEM: root or intermediate CAs, or the server's own certificate. Default: the host's trusted CAs. */
  ca?: string;
  /** Accepts any certificate. */
  insecure?: boolean;
  /** The client certificate, PEM. */
  cert?: string;
  key?: string;
  /** The name expected in the server's certificate. */
  serverName: string;
}

/** A server, however it is reached. */
export interface Server {
  /** Requests with the same key share connections, so servers that differ in any way need different keys. */
  key: string;
  /** Called for each new connection. Throws StatusError when there is no destination. */
  destination(): Destination;
  /** Default: plain HTTP. */
  tls?: TlsTrust;
  /** Whether connections to a pod pause in an outage. By default they end at once, so that another pod can be tried. */
  isHeld?: boolean;
}

export interface UpstreamRequest {
  method: string;
  /** The path with its query. */
  path: string;
  headers: http.OutgoingHttpHeaders;
  signal: AbortSignal;
  /** Uses a new connection. */
  fresh?: boolean;
}

type Callback = (error: Error | null, socket?: Duplex) => void;
type Dialing = { server: Server };

export interface UpstreamOptions {
  agents: AgentConnector;
  clock: Clock;
  /** Closes all connections. */
  closing: AbortSignal;
}

export class Upstreams {
  readonly #options: UpstreamOptions;
  readonly #plain: http.Agent;
  readonly #secure: https.Agent;
  #fresh = 0;

  constructor(upstream: UpstreamOptions) {
    this.#options = upstream;
    const options = { keepAlive: true, maxSockets: socketsMax, maxFreeSockets: idleSocketsMax, timeout: idleMs };
    this.#plain = new http.Agent(options);
    this.#secure = new https.Agent(options);
    const create = (dialing: unknown, callback: Callback) => {
      this.#connect((dialing as Dialing).server).then(
        (socket) => callback(null, socket),
        (error: Error) => callback(error),
      );
      return undefined;
    };
    for (const agent of [this.#plain, this.#secure]) {
      Object.assign(agent, { createConnection: create, getName: (dialing: unknown) => (dialing as Dialing).server.key });
    }
    upstream.closing.addEventListener('abort', () => [this.#plain, this.#secure].map((agent) => agent.destroy()), { once: true });
  }

  /** Returns a request to which the caller writes the body. Aborted by the signal. */
  start(requested: Server, { method, path, headers: wanted, signal, fresh }: UpstreamRequest): ClientRequest {
    const server = fresh ? { ...requested, key: `${requested.key}#${this.#fresh++}` } : requested;
    const headers = fresh ? { connection: 'close', ...wanted } : wanted;
    const request = server.tls ? https.request : http.request;
    const agent = server.tls ? this.#secure : this.#plain;
    const until = AbortSignal.any([signal, this.#options.closing]);
    const options = { ...lenience, server, agent, method, path, headers, signal: until };
    return request(options as http.RequestOptions);
  }

  /**
   * Sends a body and reads the whole response. Retries once if the server had closed a reused connection. Rejects with RangeError
   * when the response exceeds `bytesMax`.
   */
  async request(
    server: Server,
    requested: UpstreamRequest & { body?: Buffer; bytesMax: number },
  ): Promise<{ code: number; body: Buffer }> {
    let request = this.start(server, requested);
    let response: IncomingMessage;
    try {
      response = await abortable(responseOf(request, requested.body), requested.signal);
    } catch (error) {
      if (!request.reusedSocket || errorCode(error) !== 'ECONNRESET') throw error;
      request = this.start(server, requested);
      response = await abortable(responseOf(request, requested.body), requested.signal);
    }
    const tooLarge = () => new RangeError(`the response exceeds ${requested.bytesMax} bytes`);
    return { code: response.statusCode ?? 0, body: await readWhole(response, requested.bytesMax, tooLarge) };
  }

  async #connect(server: Server): Promise<Duplex> {
    const socket = await dial(server, this.#options);
    return server.tls ? secured(socket, server.tls, this.#options.clock) : socket;
  }
}

function responseOf(request: ClientRequest, body: Buffer = Buffer.alloc(0)): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request.on('response', resolve);
    request.on('error', reject);
    request.end(body);
  });
}

function secured(socket: Duplex, { ca, cert, key, serverName, insecure }: TlsTrust, clock: Clock): Duplex {
  if (!ca) trustSystemCas();
  const secure = tls.connect({
    // Node.js closes a new connection if data arrives before the request is sent, which can be part of the TLS handshake when this
    // thread is busy. It does not check this for a wrapped stream.
    socket: duplexOf(socket, socket),
    ...(ca ? { ca } : {}),
    ...(cert && key ? { cert, key } : {}),
    // Server Name Indication does not support addresses (RFC 6066, 3), but certificates do.
    ...(isIP(serverName) ? { host: serverName } : { servername: serverName, host: serverName }),
    // With a bundle, the listener below decides.
    rejectUnauthorized: !insecure && !ca,
    // A trusted intermediate certificate suffices, as in Go.
    allowPartialTrustChain: true,
    ALPNProtocols: ['http/1.1'],
    minVersion: 'TLSv1.2',
  });
  if (ca && !insecure) {
    // Node.js emits this synchronously at the end of the handshake, so a refused server gets no byte of the request.
    secure.once('secureConnect', () => {
      const error = certificateError(secure, ca, serverName, clock.wallMs());
      if (error) secure.destroy(error);
    });
  }
  // If the request was aborted meanwhile, Node.js destroys the connection, and an unhandled error would crash the process.
  secure.on('error', () => undefined);
  return secure;
}

/** Rejects after 10 s. */
async function dial(server: Server, { agents, clock, closing }: UpstreamOptions): Promise<Duplex> {
  const destination = server.destination();
  const late = new AbortController();
  const timer = clock.setTimer(dialMs, () => late.abort(new Error(`connection timed out after ${dialMs / 1000} s`)));
  const signal = AbortSignal.any([closing, late.signal]);
  try {
    if (destination.type === 'address') {
      const { url, host, port, guarded } = destination;
      const tunnel = url && outgoingTunnel(url, signal);
      return await (tunnel ?? connectTcp({ host, port, blockList: guarded ? unreachable : undefined }, signal));
    }
    if (destination.type === 'agent') return await agents.connect(destination.nodeName, signal);
    const { nodeName, namespace, pod, port } = destination;
    const path = `/portforward/${encodeURIComponent(namespace)}/${encodeURIComponent(pod)}?port=${port}&to=pod`;
    return await openAgentStream({ agents, nodeName, path, signal, isHeld: server.isHeld === true });
  } finally {
    timer.cancel();
  }
}

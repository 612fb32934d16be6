/**
 * The client for all HTTP that leaves the cluster: as requests, as an agent of node:http, or as a bare connection. Each follows the
 * proxy variables (../net/proxy.ts). scripts/http-rule.ts rejects other clients.
 *
 * It speaks HTTP/1.1. fetch acts as a browser: it blocks ports, and over HTTP/2 receives only 256 KiB per round trip.
 */
import { once } from 'node:events';
import http, { type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import { errorCode } from '../errors.ts';
import { isLoopback, proxyFor } from '../net/proxy.ts';
import { trustSystemCas } from '../net/system-trust.ts';
import { agentThrough, type Connecting } from './agent.ts';
import { openTunnel } from './tunnel.ts';

export interface OutgoingOptions {
  /** PEM. `ca` is trusted in addition to the host's CAs. */
  tls?: { ca?: string | undefined; cert?: string | undefined; key?: string | undefined } | undefined;
  /** Which servers need a trusted certificate. Default: all. */
  verifies?: 'all' | 'remote' | 'none';
  /** Accepts responses that break HTTP's rules, such as Content-Length beside chunks. For content that is verified otherwise. */
  isLenient?: boolean;
  /** Replaces the proxy variables: the path of a proxy's Unix socket, or false for no proxy. */
  proxy?: string | false | undefined;
}

export interface OutgoingRequest {
  /** Default: GET. */
  method?: string;
  /** They also go to the targets of redirects. */
  headers?: OutgoingHttpHeaders;
  /** The Authorization header. It is requested again at each redirect. */
  authorizationFor?: (url: URL) => string | undefined;
  body?: string | Uint8Array | undefined;
  /** Also aborts the response. */
  signal: AbortSignal;
}

export interface OutgoingResponse {
  /** After redirects. */
  url: URL;
  status: number;
  /** Read it to its end, or discard it. */
  message: IncomingMessage;
}

/** More redirects count as a loop. */
const redirectsMax = 10;
const redirectStatuses = [301, 302, 303, 307, 308];
/** An idle connection is then closed, before most servers do so. */
const idleMs = 4_000;
/** Signed URLs and cookies can exceed Node's 16 KiB. */
const headerBytesMax = 1024 * 1024;

/** Sends requests to any server, and reuses connections. Idle ones do not keep the process alive. */
export class OutgoingClient {
  readonly #options: OutgoingOptions;
  /** By protocol and proxy. */
  readonly #agents = new Map<string, http.Agent>();
  #context: SecureContext | undefined;

  constructor(options: OutgoingOptions = {}) {
    this.#options = options;
  }

  /** Follows the redirects of a GET or HEAD. Those of other methods are returned: a body must not reach another server unasked. */
  async send(start: URL, request: OutgoingRequest): Promise<OutgoingResponse> {
    const follows = ['GET', 'HEAD'].includes(request.method ?? 'GET');
    for (let url = start, redirects = 0; ; redirects++) {
      const response = await this.sendOnce(url, request);
      const next = follows ? redirectTarget(response) : undefined;
      if (!next) return response;

      await discard(response.message);
      if (redirects === redirectsMax) throw new Error('too many redirects');
      url = next;
    }
  }

  /** Follows no redirect. */
  async sendOnce(url: URL, request: OutgoingRequest): Promise<OutgoingResponse> {
    const { method = 'GET', body, signal } = request;
    const authorization = request.authorizationFor?.(url);
    const headers = { 'user-agent': 'kontiki', ...request.headers, ...(authorization && { authorization }) };
    const isSecure = url.protocol === 'https:';
    const options: https.RequestOptions & Connecting = {
      method,
      headers,
      agent: this.#agentFor(url),
      maxHeaderSize: headerBytesMax,
      insecureHTTPParser: this.#options.isLenient ?? false,
      signal,
      connectSignal: signal,
      ...(isSecure && this.#tlsFor(url)),
    };

    for (;;) {
      signal.throwIfAborted();
      const sent = (isSecure ? https : http).request(url, options);
      // After the response has begun, its reader gets the error.
      sent.on('error', () => undefined);
      try {
        const [message] = await once(sent.end(body), 'response');
        return { url, status: message.statusCode, message };
      } catch (error) {
        signal.throwIfAborted();
        // The server may have closed an idle connection. Each repetition uses one up.
        if (!sent.reusedSocket || !isBrokenConnection(error)) throw error;
      }
    }
  }

  #agentFor(url: URL): http.Agent {
    const { proxy: fixed } = this.#options;
    const proxy = fixed === false || isLoopback(url) ? undefined : (fixed ?? proxyFor(url, process.env));
    const key = `${url.protocol}${proxy}`;
    return this.#agents.getOrInsertComputed(key, () => agentThrough(proxy, url, { keepAlive: true, timeout: idleMs }));
  }

  #tlsFor(url: URL): { secureContext: SecureContext; rejectUnauthorized: boolean } {
    const { tls, verifies = 'all' } = this.#options;
    trustSystemCas();
    // As in Go and curl, a trusted certificate need not be a root.
    this.#context ??= createSecureContext({
      ...tls,
      ca: tls?.ca && [...getCACertificates(), tls.ca],
      allowPartialTrustChain: true,
    });
    return {
      secureContext: this.#context,
      rejectUnauthorized: verifies === 'all' || (verifies === 'remote' && !isLoopback(url)),
    };
  }
}

export const isBrokenConnection = (error: unknown): boolean => ['ECONNRESET', 'EPIPE'].includes(errorCode(error) ?? '');

/** Undefined if the response is no redirect to an HTTP URL. */
export function redirectTarget({ url, status, message }: OutgoingResponse): URL | undefined {
  const { location } = message.headers;
  const target = redirectStatuses.includes(status) && location !== undefined ? URL.parse(location, url.href) : null;
  return target && /^https?:$/.test(target.protocol) ? target : undefined;
}

/** Whether the credentials for `server` may go to `target`: it has the same host and port, and does not drop TLS. */
export function sharesCredentials(server: URL, target: URL): boolean {
  return target.host === server.host && (target.protocol === 'https:' || server.protocol === 'http:');
}

/** Drops the rest of a response. Its connection is reused if all of it has arrived. */
export async function discard(message: IncomingMessage): Promise<void> {
  if (!message.complete) return void message.destroy();
  // Nobody needs the content, so its loss is no error.
  await finished(message.resume()).catch(() => undefined);
}

/** For requests to this server only. */
export function outgoingAgent(server: URL, options: https.AgentOptions): http.Agent {
  return agentThrough(proxyFor(server, process.env), server, options);
}

/** For callers with their own pool and TLS. Undefined if the server is reached directly. */
export function outgoingTunnel(server: URL, signal: AbortSignal): Promise<Socket> | undefined {
  const proxy = proxyFor(server, process.env);
  return proxy && openTunnel(proxy, server, signal);
}

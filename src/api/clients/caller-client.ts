/**
 * A client for work that outlives the request that started it. Its requests run in-process as the original caller, through
 * authorization, admission, flow control and audit.
 */
import http from 'node:http';
import { duplexPair } from 'node:stream';
import { createHttpClient, type HttpClient } from '../../machinery/client/http-client.ts';
import { connectionOf } from '../requests/exchange.ts';

/** Headers carried over from the original request: user agent, client address and impersonation. */
export function callerHeaders(request: http.IncomingMessage): Record<string, string | string[]> {
  const { headers } = request;
  const isKept = (name: string) => ['user-agent', 'kontiki-page'].includes(name) || name.startsWith('impersonate-');
  const addresses = [headers['x-forwarded-for'] ?? [], connectionOf(request)?.remoteAddress ?? []].flat();
  return {
    ...Object.fromEntries(Object.entries(headers).flatMap(([name, value]) => (value && isKept(name) ? [[name, value]] : []))),
    ...(addresses.length > 0 && { 'x-forwarded-for': addresses.join(', ') }),
  };
}

/** `serve` handles each request as the original caller. `signal` aborts them. */
export function callerClient(
  serve: http.RequestListener,
  headers: Record<string, string | string[]>,
  signal: AbortSignal,
): HttpClient {
  const credentials = async () => ({ headers });
  return createHttpClient({ url: 'http://localhost', agent: new Inside(http.createServer(serve)), credentials, signal });
}

class Inside extends http.Agent {
  readonly #server: http.Server;

  constructor(server: http.Server) {
    super({ keepAlive: true });
    this.#server = server;
  }

  override createConnection(): ReturnType<http.Agent['createConnection']> {
    const [near, far] = duplexPair();
    this.#server.emit('connection', far);
    const itself = () => near;
    // The HTTP agent calls these on its sockets. The server enforces request timeouts.
    return Object.assign(near, { setTimeout: itself, setKeepAlive: itself, setNoDelay: itself, ref: itself, unref: itself });
  }
}

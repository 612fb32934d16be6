/**
 * Serves the calls of table.ts over HTTP: to root on the control socket, and to other nodes. Requests are JSON; responses are JSON or a
 * stream of bytes. Errors are `{error, code, fields}` with a 4xx or 5xx status; a stream that fails is cut off.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { type Duplex, Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { Listener, Sockets } from '../host/host.ts';
import { errorMessage, KontikiError } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { readWhole } from '../lib/streams/read-all.ts';
import { authorize } from './authorize.ts';
import type { CallingNode, Handlers } from './table.ts';

/** A worker serves fewer calls. */
const elsewhere = 'run the command on a control-plane node (see kontiki member list), or upgrade this node';

export class ControlServer {
  readonly #server: Server;
  readonly #handlers: Partial<Handlers>;
  /** Connections from other nodes. */
  readonly #members = new Map<Duplex, CallingNode>();
  readonly #logger: Logger;
  #listener: Listener | undefined;
  /** How the history names root. */
  rootName: string | undefined;
  /** Called when a call of root has succeeded. */
  onRootCall: ((name: string, request: unknown) => void) | undefined;

  constructor(handlers: Partial<Handlers>, logger: Logger) {
    this.#handlers = handlers;
    this.#logger = logger;
    this.#server = createServer((request, response) => void this.#serve(request, response));
    // The Host listens instead of the server. This event starts the request timeouts and connection tracking.
    this.#server.emit('listening');
  }

  async listen(sockets: Sockets, path: string): Promise<void> {
    this.#listener = await sockets.listen(path, (connection) => this.#server.emit('connection', connection));
  }

  /** Serves the calls of another node over this connection. */
  take(socket: Duplex, member: CallingNode): void {
    this.#members.set(socket, member);
    socket.once('close', () => this.#members.delete(socket));
    this.#server.emit('connection', socket);
  }

  close(): void {
    this.#listener?.close();
    this.#server.close();
    this.#server.closeAllConnections();
    for (const socket of this.#members.keys()) socket.destroy();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const name = `${request.method} ${request.url}`;
    const gone = new AbortController();
    response.once('close', () => gone.abort(new Error('the caller disconnected')));
    try {
      const caller = this.#members.get(request.socket) ?? 'root';
      const route = authorize(this.#handlers, name, caller);
      if (!route) return send(response, 404, { error: `the daemon on this node does not serve ${name}: ${elsewhere}` });
      const body = await readBody(request, route.bytesMax);
      const result = await route.handle(body, gone.signal, undefined, caller === 'root' ? this.rootName : undefined);
      if (caller === 'root') this.onRootCall?.(name, body);
      if (isByteStream(result)) await sendBytes(response, result);
      else send(response, 200, result ?? {});
    } catch (error) {
      if (gone.signal.aborted) this.#logger.debug({ error, name }, 'control API client disconnected');
      else this.#logger.warn({ error, name }, 'control API request failed');
      if (response.headersSent) response.destroy();
      else
        send(response, 500, {
          error: errorMessage(error),
          ...(error instanceof KontikiError && { code: error.code, fields: error.fields }),
        });
    }
  }
}

async function readBody(request: IncomingMessage, bytesMax: number): Promise<unknown> {
  const tooLarge = () => new Error(`the request body exceeds ${bytesMax} bytes`);
  const text = (await readWhole(request, bytesMax, tooLarge)).toString();
  return text ? JSON.parse(text) : undefined;
}

function isByteStream(response: unknown): response is AsyncIterable<Uint8Array> {
  return typeof response === 'object' && response !== null && Symbol.asyncIterator in response;
}

async function sendBytes(response: ServerResponse, bytes: AsyncIterable<Uint8Array>): Promise<void> {
  response.writeHead(200, { 'content-type': 'application/octet-stream' });
  await pipeline(Readable.from(bytes, { objectMode: false, highWaterMark: 1024 * 1024 }), response);
}

function send(response: ServerResponse, code: number, value: unknown): void {
  response.writeHead(code, { 'content-type': 'application/json' }).end(JSON.stringify(value));
}

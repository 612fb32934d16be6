/**
 * The kubelet API port: serves the agent's endpoints to authorized clients. Prometheus, metrics servers and others find it
 * through the Node. The daemon supplies and renews its certificate.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { closeWhenVanished } from '../../lib/net/vanished-clients.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import {
  authenticatedGroup,
  bearerToken,
  certifiedUser,
  hasExpired,
  isRevocable,
  nodesGroup,
  type TlsFiles,
} from '../../machinery/access/credentials.ts';
import type { Client } from '../../machinery/client/client.ts';
import { agentPath, isAllowedAgentRequest } from '../../machinery/nodes/kubelet-paths.ts';
import { StatusError, unauthorized } from '../../machinery/values/status.ts';
import { isKubeletPath, type Permission, permissionFor } from './permissions.ts';
import { type ReviewedUser, Reviews, revocableKeptMs } from './reviews.ts';

export interface KubeletPortOptions {
  nodeName: string;
  address: string;
  port: number;
  client: Pick<Client, 'create'>;
  /** Handles an authorized request. Its url is the agent's. */
  respond(request: IncomingMessage, response: ServerResponse): void;
  /** Reports that the port is unavailable. */
  warn(message: string): void;
  onChange(): void;
  clock: Clock;
  logger: Logger;
}

/** Further connections are closed. */
const connectionsMax = 256;
/** Retry interval for a port in use. Meanwhile the Node reports port 0 and the event KubeletPortUnavailable. */
const retryMs = 10_000;
/** Prometheus keeps its connection between scrapes. */
const keepAliveMs = 180_000;
/** Timeout for a new connection's request headers. */
const headMsMax = 10_000;

export class KubeletPort {
  readonly #options: KubeletPortOptions;
  readonly #reviews: Reviews;
  #server: Server | undefined;
  #retry: Timer | undefined;
  #problem: string | undefined;
  #closed = false;

  constructor(options: KubeletPortOptions) {
    this.#options = options;
    this.#reviews = new Reviews(options);
  }

  /** The port that the Node reports; 0 while another program holds it. */
  get port(): number {
    return this.#problem === undefined ? this.#options.port : 0;
  }

  /** The first certificate opens the port. Later ones are for new connections. */
  renewTls(tls: TlsFiles): void {
    const context = { ...tls, minVersion: 'TLSv1.2' } as const;
    this.#server?.setSecureContext(context);
    if (this.#server || this.#closed) return;
    const limits = { handshakeTimeout: headMsMax, headersTimeout: headMsMax, connectionsCheckingInterval: headMsMax };
    const server = createServer({ ...context, ...limits, requestCert: true, rejectUnauthorized: false });
    server.maxConnections = connectionsMax;
    server.keepAliveTimeout = keepAliveMs;
    server.on('connection', (socket: Socket) => closeWhenVanished(socket, this.#options.clock));
    server.on('request', (request, response) => void this.#serve(request, response));
    server.on('tlsClientError', (error) => this.#options.logger.debug({ error }, 'TLS handshake failed on the kubelet port'));
    server.on('error', (error) => this.#failed(error));
    server.on('listening', () => this.#became(undefined));
    this.#server = server;
    this.#listen();
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#retry?.cancel();
    const server = this.#server;
    if (!server) return;
    const closed = new Promise<void>((resolve) => server.close(() => resolve()));
    server.closeAllConnections();
    await closed;
  }

  #listen(): void {
    const { address, port } = this.#options;
    if (!this.#closed && !this.#server?.listening) this.#server?.listen({ host: address, port });
  }

  #failed(error: Error): void {
    const { address, port, clock } = this.#options;
    const taken = errorCode(error) === 'EADDRINUSE';
    this.#became(
      taken
        ? `port ${port} is in use by another process, so this node's metrics cannot be scraped there; to find the process: ss -ltnp; to use another port, set agent.kubeletPort`
        : `cannot listen on port ${port} at ${address}: ${errorMessage(error)}`,
    );
    this.#retry = clock.setTimer(retryMs, () => this.#listen());
  }

  #became(problem: string | undefined): void {
    if (problem === this.#problem) return;
    this.#problem = problem;
    if (problem !== undefined) this.#options.warn(problem);
    this.#options.onChange();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = 'GET' } = request;
    try {
      // Dot segments are resolved first, so that authorization applies to the path actually served.
      const url = URL.parse(`http://agent${request.url}`);
      if (!url) return void respondAndClose(response, 400, 'Bad Request');
      const user = await this.#userOf(request);
      const right = permissionFor(method, url.pathname);
      // The API uses the same permission to let nodes read the volumes that move to them.
      const isNode = user.groups?.includes(nodesGroup);
      if (isNode || !(await this.#reviews.mayUse(user, right))) {
        const { verb, subresources } = right;
        const requested = `user=${user.username}, verb=${verb}, resource=nodes, subresource(s)=[${subresources.join(' ')}]`;
        return void respondAndClose(response, 403, `Forbidden (${requested})`);
      }
      if (!isKubeletPath(url.pathname)) return void respondAndClose(response, 404, 'Not Found');
      if (!isAllowedAgentRequest(method, url.pathname)) return void respondAndClose(response, 405, 'Method Not Allowed');
      request.url = `${agentPath(url.pathname)}${url.search}`;
      if (isRevocable(user)) this.#endWhenRefused(user, right, response);
      this.#options.respond(request, response);
    } catch (error) {
      if (error instanceof StatusError && error.code === 401) return void respondAndClose(response, 401, 'Unauthorized');
      this.#options.logger.warn({ error }, 'failed to authorize a request on the kubelet port');
      respondAndClose(response, 503, `failed to authorize the request with the API server: ${errorMessage(error)}`);
    }
  }

  /** A response may be long-lived, such as a followed log, and the client's certificate or token may be revoked meanwhile. */
  #endWhenRefused(user: ReviewedUser, right: Permission, response: ServerResponse): void {
    const { clock, logger } = this.#options;
    const recheck = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: revocableKeptMs,
      run: async () => void ((await this.#reviews.mayUse(user, right)) || response.destroy()),
      onError: (error) => logger.debug({ error }, 'failed to re-authorize an open request on the kubelet port'),
    });
    recheck.start();
    response.once('close', () => void recheck.stop());
  }

  /** StatusError 401 without a valid certificate or token. */
  async #userOf(request: IncomingMessage): Promise<ReviewedUser> {
    const token = bearerToken(request);
    const socket = request.socket as TLSSocket;
    const certified = socket.authorized || token === undefined ? certifiedUser(socket) : undefined;
    if (certified && !hasExpired(certified, this.#options.clock.wallMs())) {
      const { name, groups, extra } = certified;
      return { username: name, groups: [...new Set([...groups, authenticatedGroup])], extra };
    }
    const user = token === undefined ? undefined : await this.#reviews.userOf(token);
    if (!user) throw unauthorized();
    return user;
  }
}

/** Closes the connection, so that unauthorized clients cannot exhaust the connection limit. */
function respondAndClose(response: ServerResponse, code: number, text: string): void {
  response.writeHead(code, { 'content-type': 'text/plain; charset=utf-8', connection: 'close' }).end(`${text}\n`);
}

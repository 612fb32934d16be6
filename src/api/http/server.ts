/**
 * The listeners: HTTPS with HTTP/2 and 1.1 on TCP, and plain HTTP/1.1 on Unix sockets. They manage connections; the handler serves the
 * requests.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import { chmod, rm } from 'node:fs/promises';
import http, { type IncomingMessage, type ServerResponse } from 'node:http';
import http2 from 'node:http2';
import { type AddressInfo, isIPv4, Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type SecureContextOptions, type TLSSocket, Server as TlsServer } from 'node:tls';
import { errorCode } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { closeWhenVanished } from '../../lib/net/vanished-clients.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import type { TlsFiles } from '../../machinery/access/credentials.ts';
import { failure } from '../../machinery/values/status.ts';
import type { Connection } from '../access/certificates/guard.ts';
import type { OpenRequest } from '../access/issued/guard.ts';
import { connectionOf, wholeConnectionOf } from '../requests/exchange.ts';
import type { User } from '../requests/user.ts';
import { authenticated } from '../requests/user.ts';
import type { CertificateFor, ForwardedClient, ListenOptions, MemberCaller } from './connections.ts';
import { fixEarlyRequests } from './early-requests.ts';
import type { Authenticate } from './handler.ts';
import { setHoldCallback } from './held-connections.ts';
import { memberUser } from './member-user.ts';

/** Go clients close idle connections after 90 s. A server that closes earlier can lose their requests. */
const keepAliveTimeoutMs = 180_000;
const headersTimeoutMs = 60_000;
/** Timeout for the TLS handshake. */
const usualHandshakeMs = 30_000;
/** Timeout for the first HTTP/2 request. Go clients keep an unused connection for 90 s. */
const firstRequestMs = 95_000;
/** Limit for the request line and headers, as in Kubernetes; it includes the command of an exec. Larger ones get 431. */
const headerBytesMax = 1024 * 1024 + 4096;
const http1Options = { maxHeaderSize: headerBytesMax };
/** Every watch of a client is a stream on its one connection. */
const concurrentStreamsMax = 1_000;
const http2Settings = { maxConcurrentStreams: concurrentStreamsMax, maxHeaderListSize: headerBytesMax };
/** How long active requests may take to finish when the server stops. */
const closeGraceMs = 5_000;
/** During shutdown, how long a keep-alive client has to send one more request. Its response closes the connection. */
const lastRequestMs = 100;
/** Cached certificates for nodes that forward clients, of 45 KiB each. Beyond it, the oldest is issued again when needed. */
const certificatesMax = 256;

interface Http2WithHttp1 extends http2.Http2SecureServer {
  keepAliveTimeout: number;
  headersTimeout: number;
}

/** The handler of a listener's requests. Its functions must not throw. */
export interface Service {
  /** Authenticates a request on a TLS connection, by certificate or token. */
  userOf(request: IncomingMessage, socket: Socket, signal: AbortSignal): Promise<User> | User;
  /**
   * Returns the user, or rejects with StatusError 401. If access is revoked later, destroys `connection`, unless `lifetime` has
   * closed. Default: admits everyone.
   */
  admit?(user: User, connection: Connection, lifetime: Connection | ServerResponse, signal: AbortSignal): Promise<User>;
  /** Like `admit`, for tokens: one connection may carry many. Throws StatusError 401. */
  admitToken?(user: User, request: OpenRequest): void;
  /** Starts at once if the time slice allows, otherwise after earlier requests of the same origin. Default: always at once. */
  inTurn?(begin: () => void, fromMember: boolean): void;
  /** `fromMember`: it came through the members' socket, where headers may name the user. */
  request(request: IncomingMessage, response: ServerResponse, authenticate: Authenticate, fromMember: boolean): void;
  upgrade(upgrade: { request: IncomingMessage; socket: Duplex; head: Buffer }, authenticate: Authenticate): void;
}

export class Listeners {
  readonly #service: Service;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #handshakeMs: number;
  readonly #servers = new Set<Server>();
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<http2.ServerHttp2Session>();
  /** In-flight HTTP/1.1 responses. */
  readonly #responses = new Set<ServerResponse>();
  /** These servers never listen; `takeMember` hands them connections. */
  readonly #forMembers = http.createServer(http1Options);
  readonly #forReadsOfMembers = http2.createServer({ settings: http2Settings });
  readonly #members = new WeakMap<Socket | http2.Http2Session, MemberCaller>();
  /** Servers that never listen, keyed by certificate names; `takeClient` hands them connections. */
  readonly #forClients = new Map<string, Promise<Http2WithHttp1>>();
  /** The connections from `takeMember` and `takeClient`, as HTTP sees them. */
  readonly #forwarded = new Set<Socket>();
  /** Member connections that use HTTP/2. */
  readonly #forReads = new WeakSet<Socket>();
  readonly #clients = new AsyncLocalStorage<ForwardedClient>();
  #certificateFor: CertificateFor | undefined;
  /** The server opened by `listenTls`. */
  #main: { server: Http2WithHttp1; host: string } | undefined;
  #closing = false;

  constructor(options: { service: Service; logger: Logger; clock?: Clock; handshakeMs?: number }) {
    this.#service = options.service;
    this.#logger = options.logger;
    this.#clock = options.clock ?? systemClock;
    this.#handshakeMs = options.handshakeMs ?? usualHandshakeMs;
    for (const server of [this.#forMembers, this.#forReadsOfMembers]) {
      this.#serve(server, (request, response) => (signal) => this.#userOfMember(request, response, signal), true);
    }
    this.#keepSessions(this.#forReadsOfMembers);
  }

  /** Returns the port. Rejects with the system's error when it cannot listen. */
  async listenTls(options: ListenOptions): Promise<number> {
    const server = this.#secureServer(options.tls);
    server.on('connection', (socket: Socket) => closeWhenVanished(socket, this.#clock));
    this.#certificateFor = options.certificateFor;
    await listening(server, () => server.listen({ host: options.host, port: options.port }));
    this.#main = { server, host: options.host };
    return (server.address() as AddressInfo).port;
  }

  /**
   * Also serves HTTPS on an IP address that this node holds temporarily, at the same port. Resolves with a function that closes
   * the listener and its connections, so that clients fail over to another node.
   */
  async serveAt(address: string): Promise<() => void> {
    if (!this.#main) throw new Error('this server is not listening yet');
    const { server, host } = this.#main;
    const { port } = server.address() as AddressInfo;
    const isServed = host === '::' || host === address || (host === '0.0.0.0' && isIPv4(address));
    const further = isServed ? undefined : new Server({ noDelay: true }, (socket) => server.emit('connection', socket));
    if (further) await listening(further, () => further.listen({ host: address, port }));
    return () => {
      further?.close();
      const isThere = ({ localAddress }: Socket) => localAddress === address || localAddress === `::ffff:${address}`;
      for (const socket of this.#sockets) if (isThere(socket)) socket.destroy();
    };
  }

  #secureServer(tls: TlsFiles): Http2WithHttp1 {
    const server = http2.createSecureServer({
      ...secureContext(tls),
      allowHTTP1: true,
      requestCert: true,
      rejectUnauthorized: false,
      handshakeTimeout: this.#handshakeMs,
      // HTTP/2 does this itself. Without it, a small part of a response may wait until the client has acknowledged the previous one.
      noDelay: true,
      settings: http2Settings,
      // Node.js passes on all HTTP server options, but its types list only some.
      http1Options: http1Options as object,
    }) as Http2WithHttp1;
    this.#keepSessions(server);
    server.on('tlsClientError', (error) => this.#logger.debug({ error }, 'a TLS handshake failed'));
    this.#serve(server, (request, response) => async (signal) => {
      const user = await this.#service.userOf(request, connectionOf(request), signal);
      this.#service.admitToken?.(user, streamOf(response));
      const connection = wholeConnectionOf(request);
      return this.#service.admit?.(user, connection, connection, signal) ?? user;
    });
    return server;
  }

  #keepSessions(server: http2.Http2Server | http2.Http2SecureServer): void {
    server.on('session', (session) => {
      this.#sessions.add(session);
      // Connections forwarded by other nodes may be half-open. Their watches would outlive the client and buffer events.
      session.socket.allowHalfOpen = false;
      session.on('close', () => this.#sessions.delete(session));
      session.on('error', (error: Error) => this.#logger.debug({ error }, 'client connection error'));
      // The handshake finished after shutdown began. Otherwise requests would keep coming until connections are force-closed.
      if (this.#closing) session.close();
      else endWhenIdle(session, this.#clock);
    });
    const { inTurn } = this.#service;
    if (inTurn) this.#timeSliceStreams(server, (begin) => inTurn(begin, server === this.#forReadsOfMembers));
  }

  /** Applies to new connections only. */
  renewTls(tls: TlsFiles): void {
    // Certificates for forwarded clients are reissued on demand.
    this.#forClients.clear();
    for (const server of this.#servers) if (server instanceof TlsServer) server.setSecureContext(secureContext(tls));
  }

  /**
   * Serves a raw connection forwarded by another node. TLS terminates here, with a certificate for that node's names. Rejects
   * when none can be issued.
   */
  async takeClient(socket: Socket, client: ForwardedClient): Promise<void> {
    const server = await this.#serverNamed(client.names);
    if (this.#closing) return void socket.destroy();
    this.#clients.run(client, () => server.emit('connection', socket));
  }

  #serverNamed(names: readonly string[]): Promise<Http2WithHttp1> {
    const key = names.join();
    const known = this.#forClients.get(key);
    if (known) return known;
    if (!this.#certificateFor) throw new Error('this server has no certificates for other nodes');
    const made = this.#certificateFor(names).then((tls) => {
      const server = this.#secureServer(tls);
      // Use the client address reported by the forwarding node, which is the socket's actual peer.
      server.prependListener('secureConnection', (client: TLSSocket) => {
        const { address, hold } = this.#clients.getStore() ?? {};
        Object.defineProperty(client, 'remoteAddress', { value: address });
        setHoldCallback(client, hold);
        this.#pass(client);
      });
      return server;
    });
    made.catch(() => this.#forClients.delete(key));
    const [oldest] = this.#forClients.keys();
    if (oldest !== undefined && this.#forClients.size >= certificatesMax) this.#forClients.delete(oldest);
    this.#forClients.set(key, made);
    return made;
  }

  /** Replaces a socket that an earlier process left at `path`. */
  listenSocket(path: string, user: User): Promise<void> {
    const known = authenticated(user);
    return this.#listenLocally(path, () => () => known);
  }

  /** Serves requests that another member relays over this connection: reads by HTTP/2, writes by HTTP/1.1. */
  takeMember(socket: Socket, caller: MemberCaller): void {
    this.#pass(socket);
    const take = (isHttp2: boolean) => {
      if (this.#closing) return void socket.destroy();
      if (!isHttp2) {
        this.#members.set(socket, caller);
        return void this.#forMembers.emit('connection', socket);
      }
      this.#forReads.add(socket);
      this.#forReadsOfMembers.once('session', (session) => this.#members.set(session, caller));
      this.#forReadsOfMembers.emit('connection', socket);
    };
    whenHttpVersionKnown(socket, take);
  }

  #pass(socket: Socket): void {
    this.#forwarded.add(socket);
    socket.once('close', () => this.#forwarded.delete(socket));
  }

  async #userOfMember(request: IncomingMessage, response: ServerResponse | Duplex, signal: AbortSignal): Promise<User> {
    const { user, namesUsers } = this.#members.get(wholeConnectionOf(request))!;
    if (!namesUsers) return user;
    const named = memberUser(request) ?? (await this.#service.userOf(request, connectionOf(request), signal));
    this.#service.admitToken?.(named, streamOf(response));
    // Other requests on this connection may belong to other users.
    return this.#service.admit?.(named, wholeConnectionOf(request), response, signal) ?? named;
  }

  async #listenLocally(path: string, authenticate: (request: IncomingMessage) => Authenticate): Promise<void> {
    const server = http.createServer(http1Options);
    this.#serve(server, authenticate);
    await rm(path, { force: true });
    await listening(server, () => server.listen(path));
    await chmod(path, 0o600);
  }

  /**
   * Stops listening and drains active requests. HTTP/2 clients get a GOAWAY. HTTP/1.1 clients may be sending a request right now,
   * so idle connections stay open briefly. Finally all connections are force-closed.
   */
  async close(): Promise<void> {
    this.#closing = true;
    const timer = setTimeout(() => this.#breakAll(), closeGraceMs);
    // The servers' own `close` would end idle connections at once.
    for (const server of this.#servers) Server.prototype.close.call(server);
    for (const session of this.#sessions) session.close();
    for (const response of this.#responses) response.shouldKeepAlive = false;
    await this.#quiet();
    this.#closeIdleForwarded();
    await Promise.all([...this.#servers].map((server) => new Promise<void>((resolve) => server.close(() => resolve()))));
    await Promise.all([...this.#forwarded].map((socket) => new Promise((resolve) => socket.once('close', resolve))));
    clearTimeout(timer);
    this.#servers.clear();
  }

  /** Resolves when no connection is left, at the latest after `lastRequestMs`. */
  #quiet(): Promise<void> {
    return new Promise((resolve) => {
      // After an event loop stall, read pending data first.
      const timer = setTimeout(() => setImmediate(resolve), lastRequestMs);
      const check = () => {
        if (this.#sockets.size > 0) return;
        clearTimeout(timer);
        resolve();
      };
      for (const socket of this.#sockets) socket.once('close', check);
      check();
    });
  }

  /** A server closes its own idle connections, but not those handed to it. HTTP/2 ends its sessions itself. */
  #closeIdleForwarded(): void {
    const busy = new Set([...this.#responses].map(({ socket }) => socket));
    for (const socket of this.#forwarded) {
      const isHttp2 = (socket as Partial<TLSSocket>).alpnProtocol === 'h2' || this.#forReads.has(socket);
      if (!isHttp2 && !busy.has(socket)) socket.destroy();
    }
  }

  #breakAll(): void {
    for (const session of this.#sessions) session.destroy();
    for (const socket of this.#sockets) socket.destroy();
  }

  /**
   * Hundreds of streams may open in one packet. Node.js' compatibility layer creates a request and a response for each, which
   * costs more than the stream itself, so it gets them in time slices.
   */
  #timeSliceStreams(server: http2.Http2Server | http2.Http2SecureServer, inTurn: (begin: () => void) => void): void {
    const listeners = server.listeners('stream') as ((...stream: unknown[]) => void)[];
    server.removeAllListeners('stream');
    server.on('stream', (stream, ...rest) => {
      // The client may cancel before that.
      stream.on('error', () => undefined);
      inTurn(() => {
        if (stream.destroyed) return;
        for (const listener of listeners) listener.call(server, stream, ...rest);
      });
    });
  }

  #serve(
    server: http.Server | http2.Http2Server | Http2WithHttp1,
    authenticate: (request: IncomingMessage, response: ServerResponse | Duplex) => Authenticate,
    fromMembers = false,
  ): void {
    const events = server as http.Server;
    events.keepAliveTimeout = keepAliveTimeoutMs;
    events.headersTimeout = headersTimeoutMs;
    // Node.js would end the upload of a volume after five minutes. The handler has deadlines for ordinary requests.
    events.requestTimeout = 0;
    fixEarlyRequests(events);
    events.on('request', (request: IncomingMessage, response: ServerResponse) => {
      if (request.httpVersionMajor < 2) {
        if (this.#closing) response.shouldKeepAlive = false;
        this.#responses.add(response);
        response.once('close', () => this.#responses.delete(response));
      }
      this.#service.request(request, response, authenticate(request, response), fromMembers);
    });
    events.on('upgrade', (request: IncomingMessage, socket: Duplex, head: Buffer) => {
      this.#service.upgrade({ request, socket, head }, authenticate(request, socket));
    });
    events.on('clientError', (error: Error, socket: Duplex) => {
      this.#logger.debug({ error }, 'a connection sent invalid HTTP');
      if (errorCode(error) === 'HPE_HEADER_OVERFLOW') refuseHeaders(socket, this.#clock);
      else socket.destroy();
    });
    events.on('connection', (socket: Socket) => {
      this.#sockets.add(socket);
      socket.on('close', () => this.#sockets.delete(socket));
    });
    this.#servers.add(server as Server);
  }
}

/** An HTTP/2 response does not tell whether it is closed. */
const streamOf = (response: ServerResponse | Duplex): OpenRequest => (response as { stream?: Duplex }).stream ?? response;

/** The parser reports the error again for each further piece of the request. */
function refuseHeaders(socket: Duplex, clock: Clock): void {
  if (!socket.writable) return;
  const message = 'the request line and headers exceed 1 MiB: pass a long command to the container on its standard input';
  const body = JSON.stringify(failure(431, 'RequestEntityTooLarge', message).status);
  const head = `HTTP/1.1 431 Request Header Fields Too Large\r\nConnection: close\r\nContent-Type: application/json`;
  socket.end(`${head}\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  // Closing while the client still sends would reset the connection, and discard the response.
  const timer = clock.setTimer(closeGraceMs, () => socket.destroy());
  socket.once('close', () => timer.cancel());
}

/** HTTP/2 begins with `PRI`, and no HTTP/1.1 method begins with `PR`. */
function whenHttpVersionKnown(socket: Socket, onKnown: (isHttp2: boolean) => void): void {
  let begun = Buffer.alloc(0);
  const check = () => {
    const chunk = socket.read() as Buffer | null;
    if (chunk) begun = Buffer.concat([begun, chunk]);
    if (begun.length < 2) return;
    socket.off('readable', check);
    socket.unshift(begun);
    onKnown(begun.toString('latin1', 0, 2) === 'PR');
  };
  socket.on('readable', check);
  check();
}

/** Closes idle sessions, since connections cost memory and anyone can open one. Clients get a GOAWAY first, so no request is lost. */
function endWhenIdle(session: http2.ServerHttp2Session, clock: Clock): void {
  let inFlight = 0;
  let timer = clock.setTimer(firstRequestMs, end);
  session.on('stream', (stream) => {
    inFlight++;
    timer.cancel();
    stream.once('close', () => {
      inFlight--;
      if (inFlight === 0 && !session.closed) timer = clock.setTimer(keepAliveTimeoutMs, end);
    });
  });
  session.once('close', () => timer.cancel());
  function end(): void {
    session.close();
    // Otherwise a client that never closes its end would hold the connection.
    timer = clock.setTimer(lastRequestMs, () => session.destroy());
  }
}

function secureContext({ ca, cert, key }: TlsFiles): SecureContextOptions {
  return { ca, cert, key, minVersion: 'TLSv1.2' };
}

function listening(server: Server | Http2WithHttp1, start: () => void): Promise<void> {
  return new Promise((resolve, reject) => {
    const events = server as Server;
    events.once('error', reject);
    events.once('listening', () => {
      events.removeListener('error', reject);
      resolve();
    });
    start();
  });
}

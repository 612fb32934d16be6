/**
 * The agent's HTTP server on a Unix socket: logs, exec, attach, port-forward, images, usage, a summary. It trusts everyone who can open the
 * socket (mode 0600), since the API has already checked the user.
 */

import { chmod, mkdir, rm } from 'node:fs/promises';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { dirname } from 'node:path';
import type { Duplex } from 'node:stream';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Executor } from '../../host/executor.ts';
import type { BlobStore, ImageSpace, ImageStore } from '../../images/index.ts';
import { tryParse } from '../../lib/collections/json.ts';
import { errorCode, errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { UserSlots } from '../../machinery/access/user-slots.ts';
import type { ConnectionResult, ConnectionTest } from '../../machinery/network/network-probe.ts';
import type { EvidenceRequest } from '../../machinery/pods/evidence.ts';
import type { NodeSearch } from '../../machinery/pods/log-search.ts';
import { badRequest, failure, internalError, StatusError } from '../../machinery/values/status.ts';
import { type ClusterDns, deniesByDefault, type IngressServer, type PodNetwork, runBy } from '../../network/index.ts';
import { explicitEofHeader, explicitEofValue, withExplicitEof } from '../../protocols/streams/explicit-eof.ts';
import { streamUpgrade, streamUserHeader } from '../../protocols/streams/stream-frames.ts';
import { connectPod } from '../cri/cni-plugin.ts';
import type { RetainedLogs } from '../layout/retained-logs.ts';
import type { PodManager } from '../pods/pod-manager.ts';
import type { PodRuntime, Sandboxes } from '../runtime/types.ts';
import type { StandbyImages } from '../standby/standby-images.ts';
import type { UsageStats } from '../stats/usage-stats.ts';
import type { UsageHistory } from '../usage-history/usage-history.ts';
import { bodyOf } from './body.ts';
import { checkpoint } from './checkpoint.ts';
import { type DriverCallsOptions, serveDriverCall } from './driver-calls.ts';
import { collectEvidence } from './evidence.ts';
import { FrameSocket } from './frame-socket.ts';
import { serveImageBlobs } from './image-blobs.ts';
import { serveImages } from './images.ts';
import type { NodeLogSearch } from './log-search/node-search.ts';
import { serveLogs } from './logs.ts';
import { movedTags } from './moved-tags.ts';
import { type NodeResponse, serveNodePath } from './node-paths.ts';
import { servePortForward } from './port-forward.ts';
import { serveRetainedLogs } from './retained-logs.ts';
import type { Sessions } from './sessions.ts';
import { serveNodeLogs } from './system-logs.ts';
import { type TagDigestOptions, tagDigest } from './tag-digest.ts';
import { type ContainerAddress, findAttachable, findPod, findRunning } from './targets.ts';
import { serveVolume, type VolumeSources } from './volumes.ts';

export interface StreamsServerOptions extends DriverCallsOptions, TagDigestOptions {
  socketPath: string;
  dataDir: string;
  manager: PodManager;
  standby: Pick<StandbyImages, 'keep' | 'namespacesOf'>;
  runtime: PodRuntime;
  sessions: Sessions;
  network: PodNetwork;
  sandboxes: Pick<Sandboxes, 'recordNetworkError'>;
  executor: Executor;
  images: ImageStore;
  imageSpace?: ImageSpace | undefined;
  imageBlobs: BlobStore;
  stats: UsageStats;
  history: UsageHistory;
  retainedLogs: RetainedLogs;
  logSearch: NodeLogSearch;
  volumes: VolumeSources;
  ingress: IngressServer;
  dns: Pick<ClusterDns, 'metrics' | 'servers' | 'problem'>;
  configuration: () => object;
  /** The body of GET /summary. */
  summary: () => Promise<unknown>;
  /** Resolves once this node routes Service traffic by the EndpointSlices as of this revision. */
  endpointsSynced: (revision: number, signal: AbortSignal) => Promise<void>;
  testConnection: (test: ConnectionTest, signal: AbortSignal) => Promise<ConnectionResult>;
  /** Called when images were added or removed. */
  onImagesChanged: () => void;
  clock: Clock;
  logger: Logger;
}

/** Concurrent sessions: exec, attach and port-forward together. Further ones get 429, unless their user has none yet. */
export const sessionsMax = 1_000;
const testBytesMax = 64 * 1024;
const pack = promisify(gzip);
/** Shorter responses are not compressed. */
const compressBytesMin = 64 * 1024;
/** A server that listens on `localhost` may have only one of them. */
const loopbacks = ['127.0.0.1', '::1'];
/** Hundreds of images with their pull secrets. A longer list is refused. */
const standbyBytesMax = 16 * 2 ** 20;

export class StreamsServer {
  readonly #options: StreamsServerOptions;
  readonly #server: Server;
  readonly #stop = new AbortController();
  readonly #sessions = new Set<Duplex>();
  readonly #slots = new UserSlots(sessionsMax);

  constructor(options: StreamsServerOptions) {
    this.#options = options;
    // The command of an exec is in the URL. The API takes 1 MiB, and escaping may triple that.
    this.#server = createServer({ maxHeaderSize: 4 * 1024 * 1024 }, (request, response) => {
      // Node.js caches the Date header with a timer, which would wake the agent again after each of the daemon's polls.
      response.sendDate = request.url !== '/summary';
      void this.respond(request, response);
    });
    this.#server.on('upgrade', (request, socket, head) => void this.#upgrade(request, socket, head));
    this.#server.requestTimeout = 0; // Image uploads have no time limit.
  }

  async listen(): Promise<void> {
    const { socketPath } = this.#options;
    await mkdir(dirname(socketPath), { recursive: true });
    await rm(socketPath, { force: true });
    await new Promise<void>((resolve, reject) => this.#server.once('error', reject).listen(socketPath, resolve));
    await chmod(socketPath, 0o600);
  }

  /** Ends every session. */
  async close(): Promise<void> {
    this.#stop.abort(new Error('the agent is stopping'));
    for (const socket of this.#sessions) socket.destroy();
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    this.#server.closeAllConnections();
    await closed;
  }

  /** Handles a request from the socket, or one that is already authorized. */
  async respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const gone = new AbortController();
    response.on('close', () => gone.abort(new Error('the client disconnected')));
    const signal = AbortSignal.any([gone.signal, this.#stop.signal]);
    try {
      await this.#route(request, response, signal);
    } catch (error) {
      if (response.headersSent && !signal.aborted) this.#options.logger.warn({ error, url: request.url }, 'response aborted');
      if (signal.aborted || response.headersSent) return void response.destroy();
      const status = statusOf(error);
      if (status.code >= 500) this.#options.logger.warn({ error, url: request.url }, 'request failed');
      sendJson(response, status.code, status.status);
    }
  }

  async #route(request: IncomingMessage, response: ServerResponse, signal: AbortSignal): Promise<void> {
    const { manager, clock, summary, dns, executor } = this.#options;
    const url = new URL(`http://agent${request.url}`);
    const [what, ...names] = url.pathname.slice(1).split('/').map(decodeURIComponent);
    const route = `${request.method} ${what}`;
    if (route === 'GET healthz') {
      response.writeHead(200, { 'content-type': 'text/plain' }).end('ok');
    } else if (route === 'GET summary') sendJson(response, 200, await summary());
    else if (route === 'GET dns') sendJson(response, 200, { servers: dns.servers, problem: dns.problem });
    else if (route === 'GET firewall') sendJson(response, 200, { deniesByDefault: await deniesByDefault(runBy(executor)) });
    else if (route === 'GET led') {
      await this.#options.endpointsSynced(Number(names[0]), signal);
      sendJson(response, 200, {});
    } else if (what === 'images') {
      const result = await serveImages(this.#options, request, response, names[0], url.searchParams, signal);
      if (result !== undefined) sendJson(response, 200, result);
    } else if (what === 'image-blobs') {
      const result = await serveImageBlobs(this.#options.imageBlobs, request, response, names[0], url.searchParams);
      if (result !== undefined) sendJson(response, 200, result);
    } else if (route === 'GET moved-tags') {
      const [namespace = '', pod = ''] = names;
      sendJson(response, 200, await movedTags(this.#options, { namespace, pod }, signal));
    } else if (route === 'POST tag-digest') {
      sendJson(response, 200, await tagDigest(this.#options, request, signal));
    } else if (route === 'POST standby-images') {
      sendJson(response, 200, await this.#options.standby.keep(JSON.parse(String(await bodyOf(request, standbyBytesMax)))));
    } else if (route === 'POST connection-test') {
      const test = tryParse((await bodyOf(request, testBytesMax)).toString()) as ConnectionTest;
      sendJson(response, 200, await this.#options.testConnection(test, signal));
    } else if (route === 'POST evidence') {
      const requested = tryParse((await bodyOf(request, testBytesMax)).toString()) as EvidenceRequest | undefined;
      sendJson(response, 200, await collectEvidence(this.#options, requested, signal));
    } else if (route === 'POST pod-counters') {
      sendJson(response, 200, await this.#options.stats.podCounters());
    } else if (route === 'POST backend-counters') {
      sendJson(response, 200, await this.#options.ingress.counters());
    } else if (what === 'csi') {
      sendJson(response, 200, await serveDriverCall(this.#options, request, names, url.searchParams, signal));
    } else if (route === 'POST pod-network') {
      const [podUid = ''] = names;
      const { searchParams: query } = url;
      const pluginRequest = { podUid, netns: query.get('netns') ?? '', device: query.get('device') ?? '' };
      const connected = connectPod(this.#options, pluginRequest, manager.get(podUid)?.pod());
      connected.catch((error: unknown) => this.#options.sandboxes.recordNetworkError?.(podUid, error));
      sendJson(response, 200, await connected);
    } else if (route === 'POST checkpoint') {
      sendJson(response, 200, await checkpoint(this.#options, containerAddress(names), url.searchParams));
    } else if (what === 'volumes') {
      await serveVolume(this.#options.volumes, { request, response, names, query: url.searchParams }, signal);
    } else if (route === 'GET logs') {
      await serveLogs(manager, containerAddress(names), url.searchParams, response, clock, signal);
    } else if (route === 'GET retained-logs' || route === 'GET retained-logs-by-name') {
      sendJson(response, 200, await serveRetainedLogs(this.#options.retainedLogs, [what!, ...names], url.searchParams, signal));
    } else if (route === 'POST log-search') {
      const search = tryParse((await bodyOf(request, testBytesMax)).toString()) as NodeSearch;
      sendJson(response, 200, await this.#options.logSearch.search(search, signal));
    } else if (route === 'GET system-logs') {
      await serveNodeLogs(this.#options.dataDir, names, response, signal);
    } else {
      const result = request.method === 'GET' ? await serveNodePath(this.#options, url.pathname, url.searchParams) : undefined;
      if (!result) throw failure(404, 'NotFound', `unknown agent endpoint: ${request.method} ${url.pathname}`);
      await sendCompressed(request, response, result);
    }
  }

  async #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const { logger } = this.#options;
    socket.on('error', () => {}); // Each session has its own listener; before one exists, errors have no recipient.
    this.#sessions.add(socket);
    socket.once('close', () => this.#sessions.delete(socket));
    try {
      const release = this.#slots.take(decodeURIComponent(String(request.headers[streamUserHeader] ?? '')));
      if (!release) throw failure(429, 'TooManyRequests', 'too many streaming sessions on this node');
      socket.once('close', release);
      await this.#session(request, socket, head);
    } catch (error) {
      const status = statusOf(error);
      if (status.code >= 500) logger.warn({ error, url: request.url }, 'session failed');
      refuse(socket, status);
    }
  }

  async #session(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    const { manager, sessions } = this.#options;
    if (request.method !== 'POST' || request.headers.upgrade !== streamUpgrade)
      throw badRequest(`expected POST with Upgrade: ${streamUpgrade}`);
    const url = new URL(`http://agent${request.url}`);
    const query = url.searchParams;
    const [what, ...names] = url.pathname.slice(1).split('/').map(decodeURIComponent);
    const flag = (name: string) => query.get(name) === 'true' || query.get(name) === '1';
    const flags = { stdin: flag('stdin'), stdout: flag('stdout'), stderr: flag('stderr'), tty: flag('tty') };
    if (what === 'exec') {
      const { target } = findRunning(manager, containerAddress(names));
      const argv = query.getAll('command');
      if (argv.length === 0) throw badRequest('you must specify at least one command for the container');
      accept(socket);
      await sessions.exec({ ...flags, target, argv }, new FrameSocket(socket), head);
    } else if (what === 'attach') {
      const found = findAttachable(manager, containerAddress(names), flags);
      if (flags.tty && !found.container.tty)
        throw badRequest(`Unable to use a TTY - container ${found.container.name} did not allocate one`);
      accept(socket);
      await sessions.attach(found, flags, new FrameSocket(socket), head);
    } else if (what === 'portforward') {
      const [namespace = '', pod = ''] = names;
      const port = Number(query.get('port'));
      if (!Number.isInteger(port) || port < 1 || port > 65_535) throw badRequest(`"${query.get('port')}" is not a valid port`);
      const worker = findPod(manager, { namespace, pod }, query.get('uid'));
      if (worker.record.status?.phase !== 'Running')
        throw badRequest(`unable to forward port because pod is not running. Current status=${worker.record.status?.phase}`);
      const { podIP } = worker.record.status;
      const toPod = query.get('to') === 'pod';
      if (toPod && !podIP) throw failure(503, 'ServiceUnavailable', 'the pod has no IP address yet');
      const hosts = toPod && podIP ? [podIP] : loopbacks;
      const open = () => {
        accept(socket, `${explicitEofHeader}: ${explicitEofValue}\r\n`);
        if (head.length > 0) socket.unshift(head);
        return withExplicitEof(socket);
      };
      await servePortForward(worker, { port, hosts, socket, open, failsWithPod: toPod });
    } else throw failure(404, 'NotFound', `unknown agent endpoint: ${request.method} ${url.pathname}`);
  }
}

function containerAddress(names: string[]): ContainerAddress {
  const [namespace, pod, container] = names;
  if (!namespace || !pod || !container || names.length > 3) throw badRequest('expected NAMESPACE/POD/CONTAINER');
  return { namespace, pod, container };
}

function accept(socket: Duplex, more = ''): void {
  socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${streamUpgrade}\r\n${more}\r\n`);
}

/** Refuses an upgrade with an ordinary response that contains a Status. */
function refuse(socket: Duplex, error: StatusError): void {
  if (socket.destroyed || socket.writableEnded) return;
  const body = JSON.stringify(error.status);
  socket.end(
    `HTTP/1.1 ${error.code} ${error.reason ?? 'Error'}\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\nConnection: close\r\n\r\n${body}`,
  );
}

function statusOf(error: unknown): StatusError {
  if (error instanceof StatusError) return error;
  if (errorCode(error) === 'ENOENT') return internalError('the container no longer exists');
  return internalError(errorMessage(error));
}

function sendJson(response: ServerResponse, code: number, body: unknown): void {
  send(response, code, 'application/json', JSON.stringify(body));
}

/** Metrics of many pods compress twentyfold, which costs less than encrypting and sending them. */
async function sendCompressed({ headers }: IncomingMessage, response: ServerResponse, { contentType, text }: NodeResponse) {
  const accepts = /\bgzip\b(?!;q=0(\.0*)?(,|$))/.test(String(headers['accept-encoding'] ?? ''));
  if (!accepts || text.length < compressBytesMin) return send(response, 200, contentType, text);
  const body = await pack(text, { level: 1 });
  response.writeHead(200, { 'content-type': contentType, 'content-encoding': 'gzip', 'content-length': body.length }).end(body);
}

function send(response: ServerResponse, code: number, contentType: string, text: string): void {
  response.writeHead(code, { 'content-type': contentType, 'content-length': Buffer.byteLength(text) }).end(text);
}

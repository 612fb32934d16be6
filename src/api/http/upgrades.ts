/**
 * HTTP/1.1 upgrades: exec, attach and port-forward as WebSocket (GET) or SPDY/3.1 (POST), watches and logs as WebSocket. Requests are
 * authenticated and authorized as usual; then the stream handler gets the socket.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { badRequest } from '../../machinery/values/status.ts';
import type { Aggregator } from '../aggregation/aggregator.ts';
import { type Forwarding, forwardUpgrade } from '../proxy/forward.ts';
import { proxyTarget } from '../proxy/targets.ts';
import { type Registry, unknownResource } from '../registry.ts';
import { type RequestLine, requestLine, searchOf } from '../requests/exchange.ts';
import type { RequestNotes } from '../requests/notes.ts';
import type { User } from '../requests/user.ts';
import type { AgentConnector } from '../streams/agent-link.ts';
import { handlePodStream, openPodLog } from '../streams/index.ts';
import { openLogSocket } from '../streams/log-socket.ts';
import { chooseContainer, connectObject, type PodStreamRequest } from '../streams/stream-options.ts';
import { refuseUpgrade } from '../streams/upgrade.ts';
import { isWebSocketRequest } from '../streams/websocket.ts';
import type { Upstreams } from '../upstream/upstream.ts';
import type { Authenticate, AuthorizedRoute, RequestHandler } from './handler.ts';
import { holdUpgrade } from './held-connections.ts';
import { countRequest } from './metrics/metrics.ts';
import type { ResourceHandler } from './resource-handler.ts';
import { leadsToPod } from './routes.ts';
import { negotiatedRequest, openWatchSocket } from './watch-socket.ts';

const streamKinds: PodStreamRequest['kind'][] = ['exec', 'attach', 'portforward'];

export interface UpgradeOptions {
  handler: RequestHandler;
  registry: Registry;
  resources: ResourceHandler;
  agents: AgentConnector;
  upstreams: Upstreams;
  aggregator: Aggregator;
  logger: Logger;
  closing: AbortSignal;
}

/** Never rejects; always responds or closes the socket. */
export async function handleUpgrade(
  options: UpgradeOptions,
  upgrade: { request: IncomingMessage; socket: Duplex; head: Buffer },
  authenticate: Authenticate,
): Promise<void> {
  const { request, socket, head } = upgrade;
  const { handler, agents, logger, closing } = options;
  const gone = new AbortController();
  socket.on('close', () => gone.abort(new Error('the client disconnected')));
  socket.on('error', (error) => logger.debug({ error }, 'stream connection error'));
  const signal = AbortSignal.any([gone.signal, closing]);
  const line = requestLine(request);
  const audit = handler.audit(line, request);
  // Undefined when the client disconnects before the response.
  let code: number | undefined;
  if (audit) socket.once('close', () => handler.ended(audit, code));
  const took = () => {
    code = 101;
    if (route) handler.served(line, request, route);
    if (audit) handler.switched(audit);
  };
  let stream: PodStreamRequest;
  let route: AuthorizedRoute | undefined;
  try {
    const user = await handler.identify(line, request, authenticate, signal, audit);
    const authorized = await handler.authorize(line, user, signal, audit);
    route = authorized;
    if (authorized && leadsToPod(authorized.route)) holdUpgrade(request);
    const forwarding = await forwardingOf(options, request, { line, user, signal, authorized, notes: audit?.notes });
    if (forwarding) {
      took();
      return await forwardUpgrade(options.upstreams, upgrade, forwarding, signal);
    }
    if (authorized?.verb === 'watch' && isWebSocketRequest(request)) {
      const watch = await options.resources.watchFor(negotiatedRequest(line, request), { ...authorized, user, signal });
      const output = await openWatchSocket(upgrade);
      took();
      return await counted(authorized, () => watch(output));
    }
    if (authorized?.route.subresource === 'log' && authorized.verb === 'get' && isWebSocketRequest(request)) {
      const log = await openPodLog(await podOf(options, { user, signal, authorized, notes: audit?.notes }), line.query, {
        agents,
        signal,
      });
      const run = await openLogSocket(upgrade, log).catch((error: unknown) => {
        log.destroy();
        throw error;
      });
      took();
      return await counted(authorized, run);
    }
    const target = await streamTarget(options, line, { user, signal, authorized, notes: audit?.notes });
    stream = { ...target, userName: user.name, request, socket, head, query: line.query };
    took();
  } catch (error) {
    const status = handler.statusOf(line, error);
    code = status.code;
    audit?.failed(status.status);
    handler.failed(line, request, status);
    return refuseUpgrade(socket, status);
  }
  try {
    await counted(route, () => handlePodStream(stream, { agents, logger, signal, closing }));
  } catch (error) {
    logger.warn({ error, kind: stream.kind, pod: stream.pod.metadata.name }, 'a stream failed');
    socket.destroy();
  }
}

async function counted(requested: AuthorizedRoute | undefined, run: () => Promise<void>): Promise<void> {
  const count = requested && countRequest({ ...requested, long: true });
  try {
    await run();
  } finally {
    count?.end(101);
  }
}

interface Identified {
  user: User;
  signal: AbortSignal;
  authorized: AuthorizedRoute | undefined;
  notes: RequestNotes | undefined;
}

/** The extension API server to which an upgrade is forwarded, if any. */
async function forwardingOf(
  { registry, aggregator }: UpgradeOptions,
  request: IncomingMessage,
  { line, user, signal, authorized, notes }: Identified & { line: RequestLine },
): Promise<Forwarding | undefined> {
  const { resolved, subresource, name, namespace } = authorized?.route ?? {};
  if (authorized && !resolved) return aggregator.forwarding(line.path, searchOf(request), user);
  if (!resolved || subresource !== 'proxy' || name === undefined || !resolved.kind.subresources?.includes('proxy')) {
    return undefined;
  }
  if (resolved.kind.namespaced && namespace === undefined) throw unknownResource();
  const { method, path } = line;
  return proxyTarget(
    registry,
    { resolved, namespace, name, subresource, user, signal, notes },
    { method, path, search: searchOf(request) },
  );
}

/** The pod whose log is requested. */
async function podOf({ registry }: UpgradeOptions, { user, signal, authorized, notes }: Identified): Promise<Pod> {
  const { resolved, name, namespace } = authorized?.route ?? {};
  if (!resolved?.kind.subresources?.includes('log') || name === undefined || namespace === undefined) throw unknownResource();
  return (await registry.get({ resolved, namespace, name, user, signal, notes })).object as Pod;
}

async function streamTarget(
  { registry }: UpgradeOptions,
  line: RequestLine,
  { user, signal, authorized, notes }: Identified,
): Promise<{ kind: PodStreamRequest['kind']; pod: Pod }> {
  const { resolved, subresource, name, namespace } = authorized?.route ?? {};
  const kind = streamKinds.find((candidate) => candidate === subresource);
  if (!resolved || !kind || !resolved.kind.subresources?.includes(kind) || name === undefined || namespace === undefined) {
    throw unknownResource();
  }
  const target = { resolved, namespace, name, user, signal, notes };
  const { object } = await registry.get(target);
  const pod = object as Pod;
  if (kind !== 'portforward') chooseContainer(pod, line.query.get('container'));
  if (!pod.spec?.nodeName) throw badRequest(`pod ${name} does not have a host assigned`);
  await registry.connect({ ...target, subresource: kind }, connectObject(kind, pod, line.query));
  return { kind, pod };
}

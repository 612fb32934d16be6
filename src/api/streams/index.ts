/**
 * Pod streams: logs, exec, attach and port-forward, translated from the client's protocol (WebSocket or SPDY/3.1) to the agent's.
 * Until the agent accepts, errors are regular HTTP responses with a Status; after that they are sent in the stream.
 */
import type { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, systemClock } from '../../lib/time/clock.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { badRequest, internalError, StatusError } from '../../machinery/values/status.ts';
import { type AgentConnector, openAgentDownload, openAgentStream } from './agent-link.ts';
import { portForwardProtocol, servePortForward } from './port-forward.ts';
import { type ClientSession, runSession } from './session.ts';
import { SpdySession, spdySessionProtocols } from './spdy-session.ts';
import {
  chooseContainer,
  logPath,
  type PodStreamRequest,
  type SessionOptions,
  sessionOptions,
  sessionPath,
} from './stream-options.ts';
import { acceptSpdy, chooseStreamProtocol, isSpdyRequest, refuseUpgrade } from './upgrade.ts';
import {
  acceptWebSocket,
  chooseDialect,
  isWebSocketRequest,
  offeredProtocols,
  tunnelThrough,
  WebSocketSession,
} from './websocket.ts';
import { choosePortDialect, serveWebSocketPorts, wantedPorts } from './websocket-ports.ts';

/** SPDY inside WebSocket messages: the port-forward protocol of newer clients. */
const tunnelProtocol = `SPDY/3.1+${portForwardProtocol}`;

export interface StreamOptions {
  agents: AgentConnector;
  logger: Logger;
  /** Ends the stream at any time. */
  signal: AbortSignal;
  /** Ends a running exec or attach instead of `signal`, which may abort while a disconnected client's input is still in flight. */
  closing?: AbortSignal;
  /** Default: the system clock. */
  clock?: Clock;
}

type Upgrade = PodStreamRequest & StreamOptions & { clock: Clock };

/** Completes the upgrade and serves the stream. Resolves when it ends, even after errors; never rejects. */
export async function handlePodStream(request: PodStreamRequest, options: StreamOptions): Promise<void> {
  const upgrade: Upgrade = { clock: systemClock, ...request, ...options };
  try {
    await (request.kind === 'portforward' ? forwardPorts(upgrade) : openSession(upgrade, request.kind));
  } catch (error) {
    const refusal = error instanceof StatusError ? error : internalError(errorMessage(error));
    if (!options.signal.aborted) refuseUpgrade(request.socket, refusal);
    else request.socket.destroy();
  }
}

/**
 * Streams a container's log. Rejects with StatusError: 400 when the container is not clear, 422 for invalid options, the agent's error, or
 * 503 when the agent cannot be reached. Destroy the stream to end the request.
 */
export async function openPodLog(
  pod: Pod,
  query: URLSearchParams,
  { agents, signal }: { agents: AgentConnector; signal: AbortSignal },
): Promise<Readable> {
  const path = logPath(pod, chooseContainer(pod, query.get('container')), query);
  return openAgentDownload({ agents, nodeName: nodeOf(pod), path, signal });
}

/** StatusError 400 or 422 for a log request that no node could serve. */
export function checkLogRequest(pod: Pod, query: URLSearchParams): void {
  logPath(pod, chooseContainer(pod, query.get('container')), query);
}

function nodeOf(pod: Pod): string {
  if (pod.spec?.nodeName) return pod.spec.nodeName;
  throw badRequest(`pod ${pod.metadata.name} does not have a host assigned`);
}

/** Rejects only while a regular response is still possible. */
async function openSession(upgrade: Upgrade, kind: 'exec' | 'attach'): Promise<void> {
  const { pod, userName, query, request, agents, clock, logger, signal, closing = signal } = upgrade;
  const options = sessionOptions(kind, query);
  const path = sessionPath(kind, pod, chooseContainer(pod, query.get('container')), query);
  const accept = negotiateSession(request);
  const opening = new AbortController();
  const giveUp = () => opening.abort(signal.reason);
  signal.throwIfAborted();
  signal.addEventListener('abort', giveUp, { once: true });
  const agent = await openAgentStream({ agents, nodeName: nodeOf(pod), path, userName, signal: opening.signal }).finally(() =>
    signal.removeEventListener('abort', giveUp),
  );
  let client: ClientSession;
  try {
    client = await accept(upgrade, options);
  } catch (error) {
    agent.destroy();
    if (error instanceof StatusError) throw error;
    logger.debug({ error, pod: pod.metadata.name }, 'the client disconnected before its session started');
    upgrade.socket.destroy();
    return;
  }
  // A client that left before the upgrade will never report that.
  if (signal.aborted) return void agent.destroy();
  await runSession(client, agent, { options, clock, logger, signal: closing });
}

type Accept = (upgrade: Upgrade, options: SessionOptions) => Promise<ClientSession>;

/** Negotiates the session's protocol. StatusError when the client offers no supported one. */
function negotiateSession(request: IncomingMessage): Accept {
  if (isWebSocketRequest(request)) {
    const { protocol, dialect } = chooseDialect(request);
    return async (upgrade, session) => {
      const { clock } = upgrade;
      return new WebSocketSession(await acceptWebSocket(upgrade, protocol), dialect, { session, clock });
    };
  }
  requireSpdy(request);
  const protocol = chooseStreamProtocol(request, spdySessionProtocols);
  return async ({ socket, head, clock, signal }, options) => {
    acceptSpdy(socket, head, protocol);
    const session = new SpdySession(socket, { protocol, session: options, clock });
    const onAbort = () => session.destroy();
    signal.addEventListener('abort', onAbort, { once: true });
    try {
      await session.opened();
    } finally {
      signal.removeEventListener('abort', onAbort);
    }
    return session;
  };
}

function requireSpdy(request: IncomingMessage): void {
  if (!isSpdyRequest(request)) throw badRequest('Upgrade request required');
}

async function forwardPorts(upgrade: Upgrade): Promise<void> {
  const { pod, userName, request, socket, head, agents, clock, logger, signal, query } = upgrade;
  nodeOf(pod);
  const context = { pod, userName, agents, clock, logger, signal };
  if (!isWebSocketRequest(request)) {
    requireSpdy(request);
    const protocol = chooseStreamProtocol(request, [portForwardProtocol]);
    acceptSpdy(socket, head, protocol);
    return servePortForward(socket, context);
  }
  if (offeredProtocols(request).includes(tunnelProtocol)) {
    return servePortForward(tunnelThrough(await acceptWebSocket(upgrade, tunnelProtocol), socket), context);
  }
  const ports = wantedPorts(query);
  const { protocol, base64 } = choosePortDialect(request);
  return serveWebSocketPorts(await acceptWebSocket(upgrade, protocol), ports, { ...context, base64 });
}

/**
 * Port-forward: for each connection to the local port, the client opens two streams, `data` and `error`, with the pod's port and a common
 * request id. Each pair gets its own connection to the agent.
 */
import type { Duplex } from 'node:stream';
import { retry } from '../../lib/async/retry.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { drained } from '../../lib/streams/drained.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { outageMsMax } from '../../machinery/nodes/stream-outage.ts';
import { SpdyConnection } from '../../protocols/spdy/connection.ts';
import type { SpdyStream } from '../../protocols/spdy/stream.ts';
import { ConnectionResetError } from '../../protocols/streams/explicit-eof.ts';
import { type AgentConnector, NodeUnreachableError, openAgentStream } from './agent-link.ts';
import { parsePort, portForwardPath } from './stream-options.ts';

export const portForwardProtocol = 'portforward.k8s.io';

const pairTimeoutMs = 30_000;
const retryMs = 500;

export interface ForwardContext {
  pod: Pod;
  userName: string;
  agents: AgentConnector;
  clock: Clock;
  logger: Logger;
  signal: AbortSignal;
}

interface Pair {
  error?: SpdyStream;
  data?: SpdyStream;
  /** Ends the wait for the other stream of the pair. */
  timeout: Timer;
}

/** Serves a SPDY connection, already upgraded, until the client closes it. */
export async function servePortForward(socket: Duplex, context: ForwardContext): Promise<void> {
  const { signal, logger } = context;
  const over = new AbortController();
  const inner: ForwardContext = { ...context, signal: AbortSignal.any([signal, over.signal]) };
  const pairs = new Map<string, Pair>();
  const connection = new SpdyConnection(socket, (stream) => join(stream, pairs, inner));
  const onAbort = () => connection.destroy();
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    await connection.run();
  } catch (error) {
    if (!signal.aborted) logger.debug({ error, pod: context.pod.metadata.name }, 'port-forward connection error');
  } finally {
    signal.removeEventListener('abort', onAbort);
    for (const { timeout } of pairs.values()) timeout.cancel();
    over.abort(new Error('the client has closed the port-forward'));
  }
}

/** Keeps a stream until the other one of its pair arrives. */
function join(stream: SpdyStream, pairs: Map<string, Pair>, context: ForwardContext): void {
  const { streamtype, requestid = '' } = stream.headers;
  if (streamtype !== 'error' && streamtype !== 'data') return void stream.destroy();
  let pair = pairs.get(requestid);
  if (!pair) {
    pair = { timeout: context.clock.setTimer(pairTimeoutMs, () => dropIncomplete(requestid, pairs)) };
    pairs.set(requestid, pair);
  }
  if (pair[streamtype]) return void stream.destroy();
  pair[streamtype] = stream;
  const { error, data } = pair;
  if (!error || !data) return;
  pairs.delete(requestid);
  pair.timeout.cancel();
  void forward(error, data, context);
}

function dropIncomplete(id: string, pairs: Map<string, Pair>): void {
  const pair = pairs.get(id);
  pairs.delete(id);
  pair?.error?.destroy();
  pair?.data?.destroy();
}

/** Forwards one connection to a port of the pod. Never rejects: errors are sent on the error stream. */
async function forward(error: SpdyStream, data: SpdyStream, context: ForwardContext): Promise<void> {
  const { pod, signal } = context;
  error.resume();
  let agent: Duplex | undefined;
  try {
    agent = await openPort(parsePort(data.headers.port), context);
    await relay(data, agent);
    error.end();
  } catch (failure) {
    // kubectl drops all connections on any reported error, but a reset affects only this one.
    if (failure instanceof ConnectionResetError) {
      error.end();
      return void data.destroy();
    }
    if (!signal.aborted) {
      const { name, uid } = pod.metadata;
      error.end(`error forwarding port ${data.headers.port} to pod ${name}, uid ${uid}: ${errorMessage(failure)}`);
    }
    data.end();
    // Discard further client data, which has no other reader.
    if (!agent) data.resume();
  }
}

/** Waits for the node in an outage, since kubectl ends the whole port-forward when one connection fails. Rejects like `openAgentStream`. */
function openPort(port: number, { pod, userName, agents, clock, signal }: ForwardContext): Promise<Duplex> {
  const target = { agents, nodeName: pod.spec?.nodeName ?? '', path: portForwardPath(pod, port), userName, signal };
  const deadlineMs = clock.monotonicMs() + outageMsMax;
  const isRetryable = (error: unknown) => error instanceof NodeUnreachableError && clock.monotonicMs() < deadlineMs;
  return retry({ clock, delayMs: retryMs, isRetryable, signal }, () => openAgentStream(target));
}

/**
 * Copies both directions, each at its reader's speed. Resolves when the pod has ended its side; what the client still sends goes on to the
 * pod. Rejects when the pod's connection breaks. If the client's side breaks, so does the pod's, but clients also close when the pod has
 * ended.
 */
export async function relay(client: Duplex, agent: Duplex): Promise<void> {
  let close = () => void agent.destroy();
  const onClose = () => close();
  client.once('close', onClose);
  agent.once('close', () => client.off('close', onClose));
  void pump(client, agent).catch(onClose);
  try {
    await pump(agent, client);
    close = () => void agent.end();
  } catch (error) {
    agent.destroy();
    if (!client.destroyed) throw error;
  }
}

async function pump(from: Duplex, to: Duplex): Promise<void> {
  for await (const chunk of from.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    // Read on even if the data cannot be delivered: unread data would block other streams of the connection.
    if (to.writable && !to.write(chunk)) await drained(to);
  }
  // Wait for the flush, since the caller may close the connection afterwards.
  if (to.writable) await new Promise<void>((resolve) => to.end(() => resolve()));
}

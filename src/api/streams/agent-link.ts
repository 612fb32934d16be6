/**
 * Requests to a node agent's HTTP server, over any byte stream. One request per connection: a streamed response, or an upgrade to
 * frames or raw bytes.
 */

import { request as httpRequest, type IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { abortable } from '../../lib/async/deferred.ts';
import { tryParse } from '../../lib/collections/json.ts';
import { readUpTo } from '../../lib/streams/read-all.ts';
import { failure, type Status, StatusError, serviceUnavailable } from '../../machinery/values/status.ts';
import { explicitEofHeader, explicitEofValue, withExplicitEof } from '../../protocols/streams/explicit-eof.ts';
import { streamUpgrade, streamUserHeader } from '../../protocols/streams/stream-frames.ts';

const errorBodyBytesMax = 64 * 1024;

/** Opens byte streams to the HTTP server of a node's agent, wherever it runs. */
export interface AgentConnector {
  /** Rejects with StatusError 503 when that node cannot be reached. A held stream pauses in an outage; others end at once. */
  connect(nodeName: string, signal: AbortSignal, options?: { isHeld: boolean }): Promise<Duplex>;
}

export interface AgentTarget {
  agents: AgentConnector;
  nodeName: string;
  /** The path with its query, for example `/logs/default/web/app?follow=true`. */
  path: string;
  /** Ends the connection at any time. */
  signal: AbortSignal;
  /** See AgentConnector. Default: true. */
  isHeld?: boolean;
  /** Whose session it is, for the agent's limit. Streams without one count as one user's. */
  userName?: string;
}

/** The connection ended before the agent had responded. */
export class NodeUnreachableError extends StatusError {}

/**
 * Sends a POST that turns the connection into a stream. Rejects with the agent's StatusError, 503 when it cannot be reached, or the
 * signal's reason. The caller must destroy the stream.
 */
export async function openAgentStream(target: AgentTarget): Promise<Duplex> {
  const headers = {
    connection: 'Upgrade',
    upgrade: streamUpgrade,
    [explicitEofHeader]: explicitEofValue,
    [streamUserHeader]: encodeURIComponent(target.userName?.toWellFormed() ?? ''),
  };
  const response = await send(target, 'POST', headers);
  if ('stream' in response) return response.stream;
  throw await statusErrorOf(response.response);
}

/** Sends a GET and returns the response stream. Rejects like `openAgentStream`. Destroy the stream to end the request. */
export async function openAgentDownload(target: AgentTarget): Promise<IncomingMessage> {
  const result = await send(target, 'GET', { connection: 'close' });
  if ('stream' in result) {
    result.stream.destroy();
    throw serviceUnavailable('the node upgraded the connection to an unexpected protocol');
  }
  const { response } = result;
  if (response.statusCode !== 200) throw await statusErrorOf(response);
  const onAbort = () => response.destroy(target.signal.reason);
  target.signal.addEventListener('abort', onAbort, { once: true });
  response.once('close', () => target.signal.removeEventListener('abort', onAbort));
  return response;
}

type AgentResponse = { stream: Duplex } | { response: IncomingMessage };

async function send(target: AgentTarget, method: string, headers: Record<string, string>): Promise<AgentResponse> {
  const { agents, nodeName, path, signal, isHeld = true } = target;
  signal.throwIfAborted();
  const connection = await agents.connect(nodeName, signal, { isHeld });
  const onAbort = () => connection.destroy();
  signal.addEventListener('abort', onAbort, { once: true });
  connection.once('close', () => signal.removeEventListener('abort', onAbort));
  if (signal.aborted) onAbort();
  try {
    return await abortable(exchange(connection, path, method, headers), signal);
  } catch (error) {
    connection.destroy();
    if (signal.aborted || error instanceof StatusError) throw error;
    throw new NodeUnreachableError(serviceUnavailable(`node ${nodeName} is unreachable: ${(error as Error).message}`).status);
  }
}

function exchange(connection: Duplex, path: string, method: string, headers: Record<string, string>): Promise<AgentResponse> {
  return new Promise((resolve, reject) => {
    const request = httpRequest({ createConnection: () => connection, method, path, headers: { host: 'agent', ...headers } });
    request.on('upgrade', (response, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      const stream = response.headers[explicitEofHeader] === explicitEofValue ? withExplicitEof(socket) : socket;
      // An error without a reader causes 'close', which every reader handles.
      stream.on('error', () => stream.destroy());
      resolve({ stream });
    });
    request.on('response', (response) => {
      response.on('close', () => connection.destroy());
      resolve({ response });
    });
    request.on('error', reject);
    request.end();
  });
}

/** The Status in the body, or one derived from the HTTP code. */
async function statusErrorOf(response: IncomingMessage): Promise<StatusError> {
  const text = (await readUpTo(response, errorBodyBytesMax)).toString('utf8', 0, errorBodyBytesMax);
  const status = parseStatus(text);
  if (status?.status === 'Failure') return new StatusError(status);
  const code = response.statusCode ?? 500;
  return failure(code >= 400 ? code : 502, 'InternalError', `the node responded with ${code}: ${text.slice(0, 1024)}`);
}

export function parseStatus(text: string): Status | undefined {
  const value = tryParse(text) as Partial<Status> | null | undefined;
  return value?.kind === 'Status' && (value.status === 'Success' || value.status === 'Failure') ? (value as Status) : undefined;
}

/** Short requests from controllers to agents. */
import { errorMessage } from '../../lib/errors.ts';
import { StatusError, serviceUnavailable } from '../../machinery/values/status.ts';
import { parseStatus } from '../streams/agent-link.ts';
import type { Upstreams } from './upstream.ts';

const responseBytesMax = 16 * 1024 * 1024;

export interface AgentQuery {
  nodeName: string;
  path: string;
  /** A request with a body is a POST. */
  body?: Uint8Array;
  timeoutMs: number;
  signal?: AbortSignal;
}

/** Returns the agent's JSON response. Rejects with StatusError. */
export async function callAgent(upstreams: Upstreams, requested: AgentQuery): Promise<unknown> {
  const { nodeName, path, body, timeoutMs, signal } = requested;
  const timeout = AbortSignal.timeout(timeoutMs);
  const server = { key: `agent:${nodeName}`, destination: () => ({ type: 'agent', nodeName }) as const };
  const request = {
    method: body ? 'POST' : 'GET',
    path,
    headers: { host: 'agent', 'content-length': body?.length ?? 0 },
    body: Buffer.from(body ?? []),
    bytesMax: responseBytesMax,
    signal: signal ? AbortSignal.any([signal, timeout]) : timeout,
  };
  const response = await upstreams.request(server, request).catch((error: unknown) => {
    throw serviceUnavailable(`the agent of node ${nodeName} is not responding: ${errorMessage(error)}`);
  });
  const text = response.body.toString('utf8');
  if (response.code === 200) return JSON.parse(text);
  const status = parseStatus(text);
  throw status
    ? new StatusError(status)
    : serviceUnavailable(`the agent of node ${nodeName} responded with status ${response.code}`);
}

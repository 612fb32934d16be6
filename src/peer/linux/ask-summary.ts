/** Asks this node's agent for the summary that heartbeats carry. */
import { request } from 'node:http';
import { json } from 'node:stream/consumers';
import type { Summary } from '../../gossip/agent-summary.ts';

/** By then the leader has declared the node lost. The agent is asked again on a new connection. */
const timeoutMs = 15_000;

/** Undefined when the agent does not respond. That needs no log line: `agentReady: false` in the heartbeat reports it. */
export function askSummary(socketPath: string, signal: AbortSignal): Promise<Summary | undefined> {
  return new Promise((resolve) => {
    const failed = () => resolve(undefined);
    const call = request({ socketPath, path: '/summary', timeout: timeoutMs, signal }, (response) => {
      json(response).then((body) => resolve(response.statusCode === 200 ? (body as Summary) : undefined), failed);
    });
    call.on('timeout', () => call.destroy());
    call.on('error', failed).end();
  });
}

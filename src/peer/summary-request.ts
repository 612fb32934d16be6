/** Queries this node's agent for the summary that heartbeats carry. */
import type { Summary } from '../gossip/agent-summary.ts';
import type { Host } from '../host/host.ts';
import { jsonPoller } from '../host/json-poller.ts';

/** By then the leader has declared the node lost. The agent is queried again on a new connection. */
const timeoutMs = 15_000;

type RequestSummary = (signal: AbortSignal) => Promise<Summary | undefined>;

/** Resolves with undefined when the agent does not respond. That needs no log line: `agentReady: false` in the heartbeat reports it. */
export function summaryReader({ sockets, alignedClock: clock }: Host, socketPath: string): RequestSummary {
  return jsonPoller({ sockets, socketPath, url: '/summary', clock, timeoutMs }) as RequestSummary;
}

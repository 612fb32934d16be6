/** Asks the machine's agent for its summary. A file of its own, since a witness has no agent, and no memory for HTTP. */
import { request } from 'node:http';
import type { Summary } from '../../gossip/agent-summary.ts';

/** The agent answers from memory, so one that takes a second is stuck. */
const timeoutMs = 1_000;

/** Undefined when the agent does not answer. */
export function askSummary(socketPath: string): Promise<Summary | undefined> {
  return new Promise((resolve) => {
    const call = request({ socketPath, path: '/summary', timeout: timeoutMs }, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('error', () => resolve(undefined));
      response.on('end', () => {
        try {
          resolve(response.statusCode === 200 ? (JSON.parse(Buffer.concat(chunks).toString()) as Summary) : undefined);
        } catch {
          resolve(undefined);
        }
      });
    });
    call.on('timeout', () => call.destroy());
    // No need to log it: `agentReady: false` in the heartbeat tells the whole cluster.
    call.on('error', () => resolve(undefined));
    call.end();
  });
}

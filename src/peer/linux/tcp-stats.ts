/** Reads the kernel's TCP statistics for the connections between nodes, with `ss`. */

import type { Counted } from '../../gossip/index.ts';
import { execFile } from '../../host/linux/processes/spawn.ts';
import { canonical, hostPort } from '../../lib/net/addresses.ts';

const timeoutMs = 5_000;
/** A thousand nodes with two connections to each. */
const outputBytesMax = 8 * 1024 * 1024;

/**
 * The counters by remote HOST:PORT. `port`: the peer port; for nodes with another port, only inbound connections are found.
 * Rejects when `ss` fails.
 */
export function tcpStats(port: number): Promise<Map<string, Counted>> {
  const args = ['-HtinO', 'state', 'established', `( sport = :${port} or dport = :${port} )`];
  return new Promise((resolve, reject) => {
    execFile('ss', args, { timeout: timeoutMs, maxBuffer: outputBytesMax }, (error, stdout) => {
      if (error) reject(error);
      else resolve(countsIn(stdout));
    });
  });
}

/** Parses the lines of `ss -HtinO`: two queues, the local and the remote address, and the connection's statistics. */
export function countsIn(text: string): Map<string, Counted> {
  const found = new Map<string, Counted>();
  for (const line of text.split('\n')) {
    const [, , , end = ''] = line.trim().split(/\s+/);
    const number = (pattern: RegExp) => Number(pattern.exec(line)?.[1] ?? 0);
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(end) ?? [];
    if (host === undefined || port === undefined) continue;
    // Late packets were retransmitted too; the receiver reports them as duplicates.
    const lost = number(/\bretrans:\d+\/(\d+)/) - number(/\bdsack_dups:(\d+)/);
    const counted = { sent: number(/\bdata_segs_out:(\d+)/), lost, roundTripMs: number(/\bminrtt:([\d.]+)/) };
    found.set(hostPort(canonical(host.replace('::ffff:', '')), port), counted);
  }
  return found;
}

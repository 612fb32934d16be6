/** What the kernel counts about the connections between nodes, as `ss` tells it. */
import { execFile } from 'node:child_process';
import type { Counted } from '../../gossip/index.ts';
import { canonical, hostPort } from '../../lib/addresses.ts';

const timeoutMs = 5_000;
/** A thousand nodes with two connections to each. */
const outputBytesMax = 8 * 1024 * 1024;

/**
 * The counts by the other end, as HOST:PORT. `port`: where peers listen; of nodes with another port only connections that they have made are
 * found. Rejects when `ss` cannot tell.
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

/** Lines of `ss -HtinO`: two queues, this end, the other end, and what is known of the connection. */
export function countsIn(text: string): Map<string, Counted> {
  const found = new Map<string, Counted>();
  for (const line of text.split('\n')) {
    const [, , , end = ''] = line.trim().split(/\s+/);
    const number = (pattern: RegExp) => Number(pattern.exec(line)?.[1] ?? 0);
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(end) ?? [];
    if (host === undefined || port === undefined) continue;
    // Packets that came late were repeated, too: the other side tells that it has them twice.
    const lost = number(/\bretrans:\d+\/(\d+)/) - number(/\bdsack_dups:(\d+)/);
    const counted = { sent: number(/\bdata_segs_out:(\d+)/), lost, roundTripMs: number(/\bminrtt:([\d.]+)/) };
    found.set(hostPort(canonical(host.replace('::ffff:', '')), port), counted);
  }
  return found;
}

/**
 * Resets this node's TCP connections to a pod that is gone. Without its conntrack entry, the next packet of a connection through a
 * Service is refused. That packet may never come, so the sockets of clients on this node are aborted too.
 */

import type { Executor } from '../../../host/executor.ts';
import { inNetwork } from '../../../host/linux/executor/system-calls.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { familyOf } from '../../../lib/net/addresses.ts';
import { NetworkError } from '../../errors.ts';
import { hasCounted } from './stale-flows.ts';

/** The kernel limits the size of a socket filter. More connections take several commands. */
const connectionsPerFilter = 200;

/** Prints only the open connections. Closed ones can be far more, and would fill the executor's output. */
const deletion = `conntrack -D -f "$1" -p tcp -r "$2" |
sed -nE 's/^[^=]* (ESTABLISHED|SYN_SENT) src=([^ ]+) dst=([^ ]+) sport=([^ ]+) dport=([^ ]+) .*/\\2 \\3 \\4 \\5/p'`;

/** `netnsOf`: the network namespace of the local pod with this IP address. */
export async function resetConnections(
  { executor, logger }: { executor: Executor; logger: Logger },
  podIp: string,
  netnsOf: (ip: string) => string | undefined,
): Promise<void> {
  const { stdout, stderr } = await executor.run('sh', ['-c', deletion, 'sh', familyOf(podIp).toLowerCase(), podIp]);
  if (!hasCounted(stderr)) throw new NetworkError('Network', `failed to delete conntrack entries: ${stderr}`, { podIp });

  // The executor cuts the output off after about 25,000 connections. The rest end with their next packet.
  const flows = [...stdout.matchAll(/^(\S+) (\S+) (\d+) (\d+)\n/gm)];
  for (const [netns, ofClient] of Map.groupBy(flows, ([, client = '']) => netnsOf(client))) {
    for (let at = 0; at < ofClient.length; at += connectionsPerFilter) {
      const filter = ofClient
        .slice(at, at + connectionsPerFilter)
        .map(([, src, dst, sport, dport]) => `( src [${src}]:${sport} and dst [${dst}]:${dport} )`);
      const args = ['--kill', '--tcp', '--numeric', filter.join(' or ')];
      const result = await (netns ? executor.run(...inNetwork(netns, 'ss', args)) : executor.run('ss', args));
      // A client that has just ended must not keep the others waiting.
      if (result.exitCode !== 0) logger.warn({ podIp, stderr: result.stderr }, 'failed to abort sockets to a dead pod');
    }
  }
  if (flows.length > 0) logger.info({ code: 'ConnectionsReset', podIp, count: flows.length }, 'reset connections to a dead pod');
}

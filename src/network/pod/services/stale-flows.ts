/**
 * Deletes stale UDP conntrack entries. The kernel picks a flow's destination once, and a UDP flow lasts as long as packets come.
 * So a steady sender would keep reaching a deleted pod, or nothing if it started before the pod. Flows are compared with the
 * current host ports and Services; after a deletion the next packet starts a new flow.
 */

import type { Executor } from '../../../host/executor.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import { type Family, parseAddress } from '../../../lib/net/addresses.ts';
import type { PodRange } from '../addresses/address.ts';
import type { HostPortForward, ServiceBackend, ServiceFrontend } from '../types.ts';

/** Flows with the same destination and reply source. */
export interface FlowGroup {
  address: string;
  port: number;
  replySource: string;
  replyPort: number;
}

/** The current backends of an address and port, or of a port of the node. */
export interface UdpTarget {
  address?: string;
  /** 0: all ports. */
  port: number;
  to: readonly ServiceBackend[];
}

export interface NodeAddressing {
  addresses: readonly string[];
  podRanges: readonly PodRange[];
}

/** Pure. */
export function udpTargets(forwards: readonly HostPortForward[], frontends: readonly ServiceFrontend[]): UdpTarget[] {
  return [
    ...forwards
      .filter(({ protocol }) => protocol === 'udp')
      .map(({ hostIp, hostPort, podIp, port }) => ({ address: hostIp, port: hostPort, to: [{ ip: podIp, port }] })),
    ...frontends
      .filter(({ protocol }) => protocol === 'udp' || protocol === 'all')
      .map(({ ip, port, backends, outside = [] }) => ({ address: ip, port, to: [...backends, ...outside] })),
  ];
}

/** Lists the distinct destinations of UDP flows, since a busy node has tens of thousands of flows. */
const listing = `command -v conntrack >/dev/null || exit 127
conntrack -L -f "$1" -p udp |
sed -nE 's/^[^=]*src=[^ ]+ dst=([^ ]+) sport=[^ ]+ dport=([^ ]+) .*src=([^ ]+) dst=[^ ]+ sport=([^ ]+) .*/\\1 \\2 \\3 \\4/p' | sort -u`;

/** conntrack prints the number of flows, unless it failed. */
export const hasCounted = (stderr: string) => stderr.includes('flow entries have been');

export async function deleteStaleFlows(
  { executor, logger }: { executor: Executor; logger: Logger },
  udpRoutes: readonly UdpTarget[],
  node: NodeAddressing,
  family: Family = 'IPv4',
): Promise<void> {
  const kind = family.toLowerCase();
  const { exitCode, stdout, stderr } = await executor.run('sh', ['-c', listing, 'sh', kind]);
  if (exitCode === 127) {
    const message =
      'conntrack is not installed (Debian package conntrack): long-lived UDP flows to host ports and Services may not reach new pods';
    if (udpRoutes.length > 0) logger.warn({}, message);
    return;
  }
  if (!hasCounted(stderr))
    logger.warn({ stderr }, 'failed to list conntrack entries: long-lived UDP flows may not reach new pods');
  for (const flow of staleFlows(parseFlows(stdout), udpRoutes, node)) {
    const flowFilter = ['-d', flow.address, '--dport', flow.port, '-r', flow.replySource, '--reply-port-src', flow.replyPort];
    // The exit code is also 1 when the flows have ended by themselves.
    const { stderr } = await executor.run('conntrack', ['-D', '-f', kind, '-p', 'udp', ...flowFilter.map(String)]);
    if (!hasCounted(stderr)) logger.warn({ flow, stderr }, 'failed to delete stale UDP conntrack entries');
  }
}

export function parseFlows(text: string): FlowGroup[] {
  return text.split('\n').flatMap((line) => {
    const [address, port, replySource, replyPort] = line.split(' ');
    return replyPort ? [{ address: address!, port: Number(port), replySource: replySource!, replyPort: Number(replyPort) }] : [];
  });
}

/** Flows with a wrong destination, and flows to a pod whose host port or service no longer exists. Pure. */
export function staleFlows(flows: readonly FlowGroup[], udpRoutes: readonly UdpTarget[], node: NodeAddressing): FlowGroup[] {
  // 127.0.0.1 is the only loopback address that is forwarded to pods.
  const own = new Set(node.addresses.filter((address) => !/^(127\.(?!0\.0\.1$)|::1$)/.test(address)));
  const byTarget = new Map(udpRoutes.map((udpRoute) => [`${udpRoute.address ?? ''}:${udpRoute.port}`, udpRoute]));
  const isPod = (text: string) => {
    const address = parseAddress(text) ?? 0;
    return node.podRanges.some(({ first, last }) => address >= first && address <= last);
  };
  return flows.filter(({ address, port, replySource, replyPort }) => {
    const ofAllPorts = byTarget.get(`${address}:0`);
    if (ofAllPorts) return !ofAllPorts.to.some(({ ip }) => ip === replySource);

    const udpRoute = byTarget.get(`${address}:${port}`) ?? (own.has(address) ? byTarget.get(`:${port}`) : undefined);
    if (udpRoute?.to.length) return !udpRoute.to.some((target) => target.ip === replySource && target.port === replyPort);
    return replySource !== address && isPod(replySource);
  });
}

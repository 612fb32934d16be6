/** Whether a new host and the cluster can connect to each other. One direction is enough. */

import { addressesOf } from '../../config/linux/node-ip.ts';
import { hostPort } from '../../lib/net/addresses.ts';
import { probeTcpPort } from '../../lib/net/tcp-port-probe.ts';
import { unreachable } from '../../lib/net/unreachable-addresses.ts';
import { sshHostname } from './ssh-session.ts';

const peerPort = 7420;
/** Each attempt waits a second, and one packet may be lost. */
const attemptsMax = 3;

/** A `probeTcpPort`, retried while there is no response. */
export async function responseOf(host: string, port: number): ReturnType<typeof probeTcpPort> {
  for (let attempt = 1; ; attempt++) {
    const response = await probeTcpPort(host, port);
    if (response !== undefined || attempt === attemptsMax) return response;
  }
}

/** The IP address of each target whose peer port is reachable from here. A refused connection counts: nothing listens there yet. */
export async function reachableHosts(targets: readonly string[]): Promise<Map<string, string>> {
  const reachable = new Map<string, string>();
  const examine = async (target: string) => {
    const hostname = await sshHostname(target);
    const [address] = hostname ? await addressesOf(hostPort(hostname, peerPort)) : [];
    // A loopback address is a forwarded SSH port.
    if (!address || unreachable.check(address, address.includes(':') ? 'ipv6' : 'ipv4')) return;
    if (await responseOf(address, peerPort)) reachable.set(target, address);
  };
  await Promise.all(targets.map(examine));
  return reachable;
}

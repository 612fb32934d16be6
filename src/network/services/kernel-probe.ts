/** Requests a response from the kernel of another node, which needs neither its daemon nor its agent, nor CPU time for a process. */
import { connect } from 'node:net';
import { errorCode } from '../../lib/errors.ts';
import { familyOf, formatAddress, plus } from '../../lib/net/addresses.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import { addressesOf } from '../pod/addresses/ranges.ts';

export interface ProbeTarget {
  host: string;
  port: number;
}

/** Nothing listens there, and host firewalls are open for it from the pod network. */
const discardPort = 9;
/** EINVAL: a blackhole route. Other errors are refusals, or this node's own, such as a lack of file descriptors. */
const silences = ['EHOSTUNREACH', 'ENETUNREACH', 'EINVAL', 'ETIMEDOUT', 'ABORT_ERR'];

/** The node's gateway address: packets take the path to its pods, and a node that has just booted does not have it. */
export function gatewayTarget({ spec }: Node): ProbeTarget | undefined {
  const range = spec?.podCIDR && addressesOf(spec.podCIDR, familyOf(spec.podCIDR));
  return range ? { host: formatAddress(plus(range[0], 1)), port: discardPort } : undefined;
}

/** For CNI plugins, whose gateways are unknown. `port` must be open between nodes. */
export function nodeIpTarget({ status }: Node, port: number): ProbeTarget | undefined {
  const host = status?.addresses?.find(({ type }) => type === 'InternalIP')?.address;
  return host ? { host, port } : undefined;
}

/** Whether a TCP connection is accepted or refused before `signal` aborts. Never rejects. */
export function kernelResponds(target: ProbeTarget, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...target, signal });
    socket.on('error', (error) => resolve(!silences.includes(errorCode(error) ?? '')));
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}

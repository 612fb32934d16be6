/** Evaluates NetworkPolicies for a packet, from the same allowances as the kernel's rules. Pure. */
import { type Address, lastOf, parseAddress } from '../../lib/net/addresses.ts';
import type { Range } from '../pod/addresses/ranges.ts';
import type { Allowance } from '../pod/types.ts';

export interface Packet {
  protocol: 'tcp' | 'udp' | 'sctp';
  /** The pod's port, after any Service translation. */
  port: number;
}

/** Undefined allowances: the pod is not isolated in this direction. Undefined peer: any external address. */
export function allows(allowances: readonly Allowance[] | undefined, peer: string | undefined, packet: Packet): boolean {
  if (!allowances) return true;
  const address = peer === undefined ? undefined : parseAddress(peer);
  return allowances.some(({ pods, blocks, ports }) => {
    const isMeant = pods
      ? peer !== undefined && pods.ips.includes(peer)
      : !blocks || blocks.some((block) => holds(block, address));
    return isMeant && opens(ports, packet);
  });
}

const opens = (ports: Allowance['ports'], packet: Packet) =>
  !ports || ports.some(({ protocol, range }) => protocol === packet.protocol && (!range || holds(range, packet.port)));

/** The addresses that `allows` accepts without being pods. Undefined: all. */
export function allowedBlocks(allowances: readonly Allowance[] | undefined, packet: Packet): Range<Address>[] | undefined {
  const open = allowances?.filter(({ pods, ports }) => !pods && opens(ports, packet));
  return open?.every(({ blocks }) => blocks) ? open.flatMap(({ blocks = [] }) => blocks) : undefined;
}

/** An undefined value matches only the full range. */
function holds([first, last]: Range<Address>, value: Address | undefined): boolean {
  if (value === undefined) return Number(first) === 0 && last >= lastOf(first, 0);
  return first <= value && value <= last;
}

/** A node's pod CIDRs. Pure. */

import { type Address, bitsOf, bytesOf, firstOf, lastOf, parseAddress, plus } from '../../../lib/net/addresses.ts';
import { NetworkError } from '../../errors.ts';

export interface PodRange {
  /** The range, for example 10.42.1.0/24 or fd42::/64. */
  cidr: string;
  first: Address;
  last: Address;
  prefixBits: number;
}

/** Enough for a gateway and pods, but not more than a node can use. */
const prefixBitsMin = 8;
const spareBitsMin = 2;
/** Far more addresses than a node has pods. */
const tried = 2 ** 20;

/** NetworkError 'Network' unless it is a range with zero host bits. */
export function parseRange(cidr: string): PodRange {
  const refuse = () => new NetworkError('Network', `invalid pod CIDR: ${JSON.stringify(cidr)}`, { cidr });
  const [address = '', bits = ''] = cidr.split('/');
  const prefixBits = Number(bits);
  const first = parseAddress(address);
  if (first === undefined || !/^\d{1,3}$/.test(bits) || prefixBits < prefixBitsMin) throw refuse();
  const spareBits = bitsOf(first) - prefixBits;
  if (spareBits < spareBitsMin) throw refuse();
  const last = lastOf(first, prefixBits);
  if (firstOf(first, prefixBits) !== first) throw refuse();
  return { cidr, first, last, prefixBits };
}

/**
 * 0a:58 followed by the address, like CNI's bridge plugin. A later pod with the same address has the same MAC, so stale ARP
 * entries do no harm. For IPv6 it uses the bits that distinguish nodes and pods.
 */
export function macOf(address: Address): string {
  const bytes = bytesOf(address);
  const four = bytes.length === 4 ? bytes : [0, 1, 2, 3].map((index) => bytes[index + 4]! ^ bytes[index + 12]!);
  return ['0a', '58', ...four.map((byte) => byte.toString(16).padStart(2, '0'))].join(':');
}

/** The bridge's address, the pods' default gateway. All pods see it as the source of the node's own packets. */
export function gatewayOf(range: Pick<PodRange, 'first'>): Address {
  return plus(range.first, 1);
}

/**
 * The next free address after `previous`, wrapping around, so that an address is reused as late as possible. Undefined when all are taken.
 */
export function nextAddress(range: PodRange, taken: ReadonlySet<Address>, previous: Address): Address | undefined {
  const lowest = plus(gatewayOf(range), 1);
  const count = Math.min(Number(BigInt(range.last) - BigInt(lowest)), tried);
  const start = previous >= lowest && previous < range.last ? Number(BigInt(previous) - BigInt(lowest)) + 1 : 0;
  for (let step = 0; step < count; step++) {
    const address = plus(lowest, (start + step) % count);
    if (!taken.has(address)) return address;
  }
  return undefined;
}

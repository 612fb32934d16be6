/** Divides the cluster CIDR into per-node pod CIDRs. Pure. */
import { bitsOf, firstOf, formatAddress, lastOf, parseAddress } from '../../lib/net/addresses.ts';

const nodeMaskBits = { 32: 24, 128: 64 } as const;
const prefixBitsMin = { 32: 8, 128: 48 } as const;

/** The lowest free /24 (IPv6: /64) of `clusterCidr`, if any. Throws RangeError for an unusable CIDR. */
export function nextPodCidr(clusterCidr: string, used: ReadonlySet<string>): string | undefined {
  const [text = '', bitsText = ''] = clusterCidr.split('/');
  const address = parseAddress(text);
  const prefixBits = Number(bitsText);
  const bits = text.includes(':') ? 128 : 32;
  const nodeBits = nodeMaskBits[bits];
  if (address === undefined || !/^\d+$/.test(bitsText) || prefixBits < prefixBitsMin[bits] || prefixBits > nodeBits) {
    throw new RangeError(`the pod CIDR ${clusterCidr} must be an IPv4 CIDR of /24 or larger, or an IPv6 CIDR from /48 to /64`);
  }
  const step = 1n << BigInt(bitsOf(address) - nodeBits);
  const last = BigInt(lastOf(address, prefixBits));
  for (let first = BigInt(firstOf(address, prefixBits)); first <= last; first += step) {
    const cidr = `${formatAddress(bits === 32 ? Number(first) : first)}/${nodeBits}`;
    if (!used.has(cidr)) return cidr;
  }
  return undefined;
}

/** The /24 (IPv6: /64) of `clusterCidr` that has this IP address, if any. */
export function podCidrOf(clusterCidr: string, ip: string): string | undefined {
  const [text = '', prefixBits] = clusterCidr.split('/');
  const [base, address] = [parseAddress(text), parseAddress(ip)];
  if (base === undefined || address === undefined || bitsOf(base) !== bitsOf(address)) return undefined;
  if (firstOf(base, Number(prefixBits)) !== firstOf(address, Number(prefixBits))) return undefined;

  const nodeBits = nodeMaskBits[bitsOf(address)];
  return `${formatAddress(firstOf(address, nodeBits))}/${nodeBits}`;
}

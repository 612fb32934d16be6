/** Lists of IP addresses and CIDRs. Pure. */
import ipaddr from 'ipaddr.js';
import type { Cidr } from './checked.ts';

/** The family and the significant bits. A range contains those whose text starts with its own. */
function bitsOf(range: Cidr): string {
  const [address, length] = range.includes('/') ? ipaddr.parseCIDR(range) : [ipaddr.parse(range), undefined];
  const bits = address.toByteArray().map((byte) => byte.toString(2).padStart(8, '0'));
  return (address.kind() === 'ipv4' ? '4' : '6') + bits.join('').slice(0, length);
}

function coveredBy(outer: readonly Cidr[]): (range: Cidr) => boolean {
  const prefixes = new Set(outer.map(bitsOf));
  const lengths = [...new Set([...prefixes].map(({ length }) => length))];

  return (range) => {
    const bits = bitsOf(range);
    return lengths.some((length) => prefixes.has(bits.slice(0, length)));
  };
}

/** The intersection of two lists. */
export const commonRanges = (some: readonly Cidr[], others: readonly Cidr[]): Cidr[] => [
  ...new Set([...some.filter(coveredBy(others)), ...others.filter(coveredBy(some))]),
];

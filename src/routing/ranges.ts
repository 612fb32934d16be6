/** Lists of IP addresses and CIDRs in annotations. Pure. */
import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';

/** The library also accepts 10.1, 010.0.0.1 and fe80::1%eth0, which the proxy rejects or misreads. */
export const isRange = (text: string) =>
  isIP(text.replace(/\/\d+$/, '')) > 0 && !text.includes('%') && (ipaddr.isValid(text) || ipaddr.isValidCIDR(text));

const parsed = (range: string) => {
  const [address, length] = range.includes('/') ? ipaddr.parseCIDR(range) : [ipaddr.parse(range), 128];
  return { address, length: Math.min(length, address.kind() === 'ipv4' ? 32 : 128) };
};

/** The intersection of two CIDR lists. */
export function commonRanges(some: readonly string[], others: readonly string[]): string[] {
  const within = (inner: string, outer: string) => {
    const [a, b] = [parsed(inner), parsed(outer)];
    return a.address.kind() === b.address.kind() && a.length >= b.length && a.address.match(b.address as never, b.length);
  };
  const inBoth = some.flatMap((one) => others.flatMap((other) => (within(one, other) ? one : within(other, one) ? other : [])));
  return [...new Set(inBoth)];
}

/** The names of IP addresses in reverse lookups. Pure. */
import { isIPv6 } from 'node:net';
import { type Address, parseAddress } from '../../lib/net/addresses.ts';
import { addressesOf, type Range } from '../pod/addresses/ranges.ts';

export const reverseZones = ['in-addr.arpa', 'ip6.arpa'];

export const reverseZoneOf = (name: string): string | undefined =>
  name.endsWith('.arpa') ? reverseZones.find((zone) => name.endsWith(`.${zone}`)) : undefined;

/** The name below in-addr.arpa or ip6.arpa. */
export function reverseName(ip: string): string {
  if (!isIPv6(ip)) return `${ip.split('.').toReversed().join('.')}.in-addr.arpa`;
  const digits = (parseAddress(ip) ?? 0).toString(16).padStart(32, '0');
  return `${[...digits].toReversed().join('.')}.ip6.arpa`;
}

/** The addresses that a name below in-addr.arpa or ip6.arpa covers: one, or all with that prefix. */
export function addressesBehind(name: string): Range<Address> | undefined {
  const [, written = '', kind] = /^(.+)\.(in-addr|ip6)\.arpa$/.exec(name) ?? [];
  const all = written.split('.').toReversed();
  if (kind === 'in-addr') {
    const bytes = all.slice(0, 4);
    return addressesOf(`${[...bytes, 0, 0, 0].slice(0, 4).join('.')}/${bytes.length * 8}`, 'IPv4');
  }
  const digits = all.slice(0, 32);
  if (kind !== 'ip6' || digits.some((digit) => digit.length !== 1)) return undefined;
  const groups = digits.join('').padEnd(32, '0').match(/.{4}/g) ?? [];
  return addressesOf(`${groups.join(':')}/${digits.length * 4}`, 'IPv6');
}

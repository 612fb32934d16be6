/** IP addresses and CIDRs of both families: IPv4 as numbers, IPv6 as bigints. Pure. */
import { isIPv4, isIPv6 } from 'node:net';
import ipaddr from 'ipaddr.js';

export type Family = 'IPv4' | 'IPv6';

export const families: readonly Family[] = ['IPv4', 'IPv6'];

export const familyOf = (text: string): Family => (isIPv6(text.split('/')[0] ?? '') ? 'IPv6' : 'IPv4');

export type Address = number | bigint;

export function parseAddress(text: string): Address | undefined {
  if (text.includes(':')) {
    if (!ipaddr.IPv6.isValid(text) || text.includes('%')) return undefined;
    return BigInt(`0x${Buffer.from(ipaddr.IPv6.parse(text).toByteArray()).toString('hex')}`);
  }
  const parts = text.split('.');
  if (parts.length !== 4 || !parts.every((part) => /^\d{1,3}$/.test(part) && Number(part) < 256)) return undefined;
  return parts.reduce((value, part) => value * 256 + Number(part), 0);
}

export function formatAddress(address: Address): string {
  if (typeof address === 'bigint') return new ipaddr.IPv6(bytesOf(address)).toRFC5952String();
  return bytesOf(address).join('.');
}

/** The canonical text of an address; IPv6 has many spellings. */
export function canonical(text: string): string {
  const address = parseAddress(text);
  return address === undefined ? text : formatAddress(address);
}

/** The text of an address for other programs. Undefined if it is none, or is IPv4-mapped: programs disagree on its family. */
export function canonicalIp(text: string): string | undefined {
  if (isIPv4(text)) return text;

  const address = parseAddress(text);
  const isMapped = typeof address === 'bigint' && address >> 32n === 0xffffn;
  return address === undefined || isMapped ? undefined : formatAddress(address);
}

/** Like `canonicalIp`, and clears the host bits. An address alone stands for itself. */
export function canonicalCidr(text: string): string | undefined {
  const [, ip = '', bits] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const address = parseAddress(canonicalIp(ip) ?? '');
  if (address === undefined) return undefined;

  const prefixBits = Number(bits ?? bitsOf(address));
  return prefixBits <= bitsOf(address) ? `${formatAddress(firstOf(address, prefixBits))}/${prefixBits}` : undefined;
}

/** `host:port`, with IPv6 in brackets. */
export const hostPort = (host: string, port: number | string): string => `${isIPv6(host) ? `[${host}]` : host}:${port}`;

/** A node's libp2p multiaddr. */
export const peerAddress = (ip: string, port: number): string => `/${isIPv6(ip) ? 'ip6' : 'ip4'}/${ip}/tcp/${port}`;

export const bitsOf = (address: Address): 32 | 128 => (typeof address === 'bigint' ? 128 : 32);

/** The first address of the subnet with this prefix length that contains `address`. */
export function firstOf(address: Address, prefixBits: number): Address {
  if (typeof address === 'bigint') return (address >> BigInt(128 - prefixBits)) << BigInt(128 - prefixBits);
  const size = 2 ** (32 - prefixBits);
  return Math.floor(address / size) * size;
}

export function lastOf(address: Address, prefixBits: number): Address {
  const first = firstOf(address, prefixBits);
  return typeof first === 'bigint' ? first + (1n << BigInt(128 - prefixBits)) - 1n : first + 2 ** (32 - prefixBits) - 1;
}

export const plus = <T extends Address>(address: T, count: number): T =>
  (typeof address === 'bigint' ? address + BigInt(count) : Number(address) + count) as T;

export function bytesOf(address: Address): number[] {
  return [...Buffer.from(address.toString(16).padStart(bitsOf(address) / 4, '0'), 'hex')];
}

/** Ranges of addresses of one family, and of ports. Both ends are included. Pure. */
import {
  type Address,
  bitsOf,
  type Family,
  familyOf,
  firstOf,
  formatAddress,
  lastOf,
  parseAddress,
  plus,
} from '../../../lib/net/addresses.ts';

export type Range<T extends Address = number> = readonly [first: T, last: T];

const compare = (a: Address, b: Address) => (a < b ? -1 : Number(a > b));

/** Returns sorted ranges that do not overlap. */
export function mergeRanges<T extends Address>(ranges: readonly Range<T>[]): Range<T>[] {
  const merged: [T, T][] = [];
  for (const [first, last] of ranges.toSorted((a, b) => compare(a[0], b[0]))) {
    const before = merged.at(-1);
    if (!before || first > plus(before[1], 1)) merged.push([first, last]);
    else if (last > before[1]) before[1] = last;
  }
  return merged;
}

export function withoutRanges<T extends Address>(range: Range<T>, holes: readonly Range<T>[]): Range<T>[] {
  const left: Range<T>[] = [];
  let [next] = range;
  for (const [first, last] of mergeRanges(holes)) {
    if (first > range[1]) break;
    if (first > next) left.push([next, plus(first, -1)]);
    next = next > last ? next : plus(last, 1);
  }
  return next <= range[1] ? [...left, [next, range[1]]] : left;
}

/** The addresses of a block such as 10.0.0.0/8, whatever its host bits are. Undefined for the other family. */
export function addressesOf(block: string, family: Family): Range<Address> | undefined {
  const [text = '', bits] = block.split('/');
  const address = parseAddress(text);
  if (address === undefined || familyOf(text) !== family) return undefined;
  const prefixBits = Number(bits ?? bitsOf(address));
  return [firstOf(address, prefixBits), lastOf(address, prefixBits)];
}

/** The fewest CIDRs that make up the range. */
export function cidrsOf([first, last]: Range<Address>): string[] {
  const cidrs: string[] = [];
  for (let next = first; next <= last;) {
    let bits = 0;
    while (firstOf(next, bits) !== next || lastOf(next, bits) > last) bits++;
    cidrs.push(`${formatAddress(next)}/${bits}`);
    next = plus(lastOf(next, bits), 1);
  }
  return cidrs;
}

/** Blocks of one family without those that lie in others: the kernel refuses a set in which ranges overlap. */
export function outermost(blocks: readonly string[]): string[] {
  const ranges = blocks.flatMap((block) => {
    const range = addressesOf(block, familyOf(block));
    return range ? [{ block, first: range[0], last: range[1] }] : [];
  });
  ranges.sort((a, b) => compare(a.first, b.first) || compare(b.last, a.last));

  const kept: typeof ranges = [];
  for (const range of ranges) if (range.last > (kept.at(-1)?.last ?? -1)) kept.push(range);
  return kept.map(({ block }) => block);
}

export const addressText = ([first, last]: Range<Address>) =>
  first === last ? formatAddress(first) : `${formatAddress(first)}-${formatAddress(last)}`;
export const numberText = ([first, last]: Range) => (first === last ? String(first) : `${first}-${last}`);

/** `block` is an address, a CIDR or `FIRST-LAST`. */
export function contains(block: string, ip: string): boolean {
  const address = parseAddress(ip);
  const ends = block.split('-').map((end) => addressesOf(end, familyOf(ip)));
  const first = ends[0]?.[0];
  const last = ends.at(-1)?.[1];
  return address !== undefined && first !== undefined && last !== undefined && first <= address && address <= last;
}

/** Whether one of the blocks contains all of `block`. Each is an address or a CIDR, and `block` may be `FIRST-LAST`. */
export function isInside(block: string, blocks: readonly string[]): boolean {
  const ends = block.split('-').flatMap((end) => addressesOf(end, familyOf(end)) ?? []);
  const ips = ends.map(formatAddress);
  return ips.length > 0 && blocks.some((outer) => ips.every((ip) => contains(outer, ip)));
}

/** Not routed on the internet: private, shared (RFC 6598), loopback and link-local addresses. */
export const privateCidrs: Record<Family, readonly string[]> = {
  IPv4: ['10.0.0.0/8', '100.64.0.0/10', '127.0.0.0/8', '169.254.0.0/16', '172.16.0.0/12', '192.168.0.0/16'],
  IPv6: ['::1/128', 'fc00::/7', 'fe80::/10'],
};

const privateRanges = Object.values(privateCidrs).flatMap((cidrs) => cidrs.map((cidr) => addressesOf(cidr, familyOf(cidr))!));

export function isPublicIp(ip: string): boolean {
  const address = parseAddress(ip);
  if (address === undefined) return false;
  return !privateRanges.some(([first, last]) => typeof first === typeof address && first <= address && address <= last);
}

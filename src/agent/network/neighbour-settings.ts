/**
 * Kernel settings by which a device takes no routes from its neighbours. Pods could otherwise announce themselves as routers (RFC 4861) and
 * get the traffic of others, also where the cluster uses IPv4 alone. Devices of further networks keep theirs: those may have a real router.
 * Pure.
 */
const forIPv6 = ['accept_ra', 'accept_redirects'];

/** Files that get `0`. Those for IPv6 are missing where it is switched off. */
export function distrusting(device: string): string[] {
  return [
    ...forIPv6.map((name) => `/proc/sys/net/ipv6/conf/${device}/${name}`),
    `/proc/sys/net/ipv4/conf/${device}/accept_redirects`,
  ];
}

/** One of the two settings is enough for IPv4 to accept them (ip-sysctl). */
export const podSettings = [...distrusting('eth0'), '/proc/sys/net/ipv4/conf/all/accept_redirects'];

/**
 * Lets programs of the machine reach host ports and node ports at 127.0.0.1, as with Kubernetes' own plugins. The kernel sends packets from
 * there to pods only if the device allows it (`route_localnet`). The same setting would let neighbours reach what listens at 127.0.0.1, so
 * the nftables part refuses them first. For IPv6 the kernel has no such setting. A route to ::1 on each device would do instead, but not for
 * this machine's pods: where bridged traffic is filtered, which earlier pods need, the kernel drops their answers to ::1. Pure.
 */
import { table } from './elements.ts';

/** Loopback addresses that lead to no pod: they belong to programs, such as the stub of systemd-resolved. For IPv6 all do. */
export const programsOnly = '127.0.0.2-127.255.255.255';

/** These rules must be in force before the setting is. */
export const loopbackRules: readonly string[] = [
  `add chain ${table} loopback { type filter hook prerouting priority raw; }`,
  `flush chain ${table} loopback`,
  `add rule ${table} loopback iifname != lo ip daddr 127.0.0.0/8 drop`,
  `add rule ${table} loopback iifname != lo ip saddr 127.0.0.0/8 drop`,
];

export const loopbackSetting = (device: string) => `/proc/sys/net/ipv4/conf/${device}/route_localnet`;

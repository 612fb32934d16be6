/** Diagnoses broken paths from this node's kernel state. Pure. */
import { familyOf } from '../../lib/net/addresses.ts';
import type { NetworkCause } from '../../machinery/network/network-probe.ts';
import { vxlanPort } from '../../machinery/network/tunnel-ports.ts';
import { isUp, type Link, linkWith } from '../pod/kernel/ip-tool.ts';
import { bridgeName } from '../pod/links/bridge.ts';
import { wireguardBytes } from '../pod/mesh/wireguard.ts';
import { tunnelBytes, tunnelNames } from '../pod/routes/tunnel.ts';
import type { Path } from './paths.ts';
import type { Drop, Trace } from './trace.ts';
import type { Diagnosis } from './verdict.ts';

/** The response of `ip route get`. */
export interface RouteLookup {
  dev?: string;
  gateway?: string;
  prefsrc?: string;
  error?: string;
}

export interface KernelState extends Trace {
  links: readonly Link[];
  /** A pod's route to the target of each path, and the node's route to each peer, by destination. */
  routes: ReadonlyMap<string, RouteLookup>;
  /** The files of forwarding sysctls that are 0. */
  forwardingOff: readonly string[];
  hasLegacyTables: boolean;
  /** The UDP ports of the tunnels that the broken paths use. */
  tunnelPorts: readonly number[];
  /** Why WireGuard does not run although the nodes are in several networks. */
  wireguardProblem?: string | undefined;
  /** The nodes without a route on purpose: their path must be encrypted, and one end runs no WireGuard. */
  blockedNodes?: readonly string[] | undefined;
}

const proof = (cause: NetworkCause, detail: string): Diagnosis => ({ cause, detail, evidence: 'proof' });
const guess = (cause: NetworkCause, detail: string): Diagnosis => ({ cause, detail, evidence: 'none' });

const isOurs = (device = '') => device.startsWith('kontiki');
const isVxlan = (device = '') => Object.values<string>(tunnelNames).includes(device);
const isWireGuard = (device = '') => isOurs(device) && !isVxlan(device) && device !== bridgeName;

/** Which of the node's tunnel ports carries what is routed to `device`. */
export const portsOf = (device: string | undefined, ports: readonly number[]): number[] =>
  ports.filter((port) => (port === vxlanPort ? isVxlan(device) : isWireGuard(device)));

/** `all` is not empty. A missing device explains missing routes, and so on: the order goes from cause to effect. */
export function diagnose(all: readonly Path[], state: KernelState, nodeIp: string): Diagnosis {
  const broken = all.filter(({ peer }) => !peer || !state.blockedNodes?.includes(peer.name));
  if (broken.length === 0) {
    const cause = state.wireguardProblem ?? 'the path must be encrypted, and the other node runs no WireGuard';
    return guess('PacketsLost', `${cause}. To allow plain text, set agent.allowUnencryptedPodTraffic on both nodes`);
  }

  const first = (check: (path: Path) => Diagnosis | undefined) => broken.map(check).find(Boolean);
  return (
    deviceDown(bridgeName, state) ??
    first((path) => forwardingDisabled(path, state)) ??
    first((path) => wrongRoute(path, state)) ??
    (state.drop && dropped(state.drop, state)) ??
    first((path) => untranslated(path, broken)) ??
    first((path) => smallMtu(path, state, nodeIp)) ??
    first((path) => wrongNodeIp(path, state, nodeIp)) ??
    bySymptoms(broken, state)
  );
}

function deviceDown(name: string, { links }: KernelState): Diagnosis | undefined {
  const link = links.find(({ ifname }) => ifname === name);
  if (link && isUp(link)) return undefined;
  return proof('DeviceDown', `${name === bridgeName ? 'bridge' : 'tunnel'} ${name} is ${link ? 'down' : 'missing'}`);
}

function forwardingDisabled({ ip }: Path, { forwardingOff, routes }: KernelState): Diagnosis | undefined {
  const devices = [bridgeName, routes.get(ip)?.dev];
  const needed =
    familyOf(ip) === 'IPv6'
      ? ['ipv6/conf/all/forwarding']
      : ['ipv4/ip_forward', ...devices.map((name) => `ipv4/conf/${name}/forwarding`)];
  const off = needed.find((path) => forwardingOff.includes(`/proc/sys/net/${path}`));
  // sysctl swaps the dots and slashes of a path.
  const name = off?.replace(/[./]/g, (character) => (character === '/' ? '.' : '/'));
  return name ? proof('ForwardingDisabled', `sysctl net.${name} is 0`) : undefined;
}

function wrongRoute({ ip, service, peer }: Path, state: KernelState): Diagnosis | undefined {
  if (service) return undefined;
  const { dev, gateway = '', error } = state.routes.get(ip) ?? {};
  if (peer ? (isOurs(dev) && dev !== bridgeName) || peer.nodeIps.includes(gateway) : dev === bridgeName) return undefined;
  const tunnels = [tunnelNames[familyOf(ip)], ...state.links.map(({ ifname }) => ifname).filter(isOurs)];
  const down = peer && tunnels.map((name) => deviceDown(name, state)).find(Boolean);
  const found = error ?? `it goes ${gateway ? `via ${gateway} ` : ''}to ${dev}`;
  return (
    down ??
    proof('RouteMissing', `the route to the pods on ${peer?.name ?? 'this node'} is missing (ip route get ${ip}: ${found})`)
  );
}

function dropped({ hook, by, tunnelPort }: Drop, { hasLegacyTables }: KernelState): Diagnosis {
  const what = tunnelPort ? `UDP port ${tunnelPort}` : 'them';
  if (by && /^ip6? kontiki$/.test(by.table))
    return proof('NftablesTableMissing', `nftables table ${by.table} is incomplete: its chain ${by.chain} drops ${what}`);
  const unnamed = hasLegacyTables ? `chain ${hook.toUpperCase()} of iptables-legacy` : `a firewall chain at the ${hook} hook`;
  const detail = by ? `chain ${by.chain} of nftables table ${by.table} drops ${what} (${by.rule})` : `${unnamed} drops ${what}`;
  return proof(tunnelPort ? 'TunnelPortBlocked' : 'FirewallDrop', detail);
}

/** The ClusterIP fails while its backend responds. */
function untranslated({ ip, service }: Path, broken: readonly Path[]): Diagnosis | undefined {
  if (!service || broken.some((path) => !path.peer && !path.service && familyOf(path.ip) === familyOf(ip))) return undefined;
  return proof(
    'NftablesTableMissing',
    `nftables table ${familyOf(ip) === 'IPv4' ? 'ip' : 'ip6'} kontiki is missing or incomplete`,
  );
}

function smallMtu({ ip, onlyLarge, peer }: Path, state: KernelState, nodeIp: string): Diagnosis | undefined {
  const { ifname, mtu = Number.POSITIVE_INFINITY } = linkWith(state.links, nodeIp) ?? {};
  const device = state.routes.get(ip)?.dev;
  const overhead = isVxlan(device) ? tunnelBytes[familyOf(nodeIp)] : isWireGuard(device) ? wireguardBytes : 0;
  const needed = (state.links.find((link) => link.ifname === (overhead > 0 ? device : bridgeName))?.mtu ?? 0) + overhead;
  if (!peer || !onlyLarge || mtu >= needed) return undefined;
  return proof('PathMTUTooSmall', `${ifname} has MTU ${mtu}, and the pod network needs ${needed}`);
}

function wrongNodeIp({ ip, peer, onlyLarge }: Path, state: KernelState, nodeIp: string): Diagnosis | undefined {
  // WireGuard accepts packets from any address.
  if (!peer || onlyLarge || isWireGuard(state.routes.get(ip)?.dev)) return undefined;
  const cause = 'WrongNodeIP';
  if (!linkWith(state.links, nodeIp)) return { cause, detail: `no interface has the node IP ${nodeIp}`, evidence: 'sign' };
  const { prefsrc, dev, gateway } = state.routes.get(peer.nodeIps[0] ?? '') ?? {};
  if (!prefsrc || linkWith(state.links, prefsrc) === linkWith(state.links, nodeIp)) return undefined;
  const detail = `the node IP is ${nodeIp}, but the route to ${peer.name} uses ${prefsrc} on ${dev}`;
  // A default route also matches a peer whose own address is the wrong one.
  return { cause, detail, evidence: gateway ? 'none' : 'sign' };
}

function bySymptoms(broken: readonly Path[], { routes, isUnrouted, tunnelPorts, wireguardProblem }: KernelState): Diagnosis {
  const lost = broken.filter(({ lostRounds }) => lostRounds > 0);
  if (lost.length > 0 && lost.every(({ onlyLarge }) => onlyLarge))
    return guess('PathMTUTooSmall', 'small packets pass, so the path has a smaller MTU and does not report it (MTU black hole)');
  if (isUnrouted) return guess('RouteMissing', 'the kernel does not route them; check the sysctl rp_filter, and ip rule');

  const unexplained = guess('PacketsLost', 'no firewall rule or route of this node explains it');
  const devices = broken.map(({ ip, peer }) => (peer ? routes.get(ip)?.dev : undefined));
  if (broken.some(({ peer }) => !peer) || !devices.every(isOurs)) return unexplained;
  if (wireguardProblem) return guess('PacketsLost', wireguardProblem);
  // The routes have moved to a tunnel during the trace, so the losses say nothing about it.
  if (tunnelPorts.length === 0) return unexplained;

  const port = tunnelPorts.join(' or ');
  return guess(
    'TunnelPortBlocked',
    `no firewall rule of this node drops them, so UDP port ${port} is probably blocked between the nodes`,
  );
}

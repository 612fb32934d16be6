/**
 * Tests whether the kernel can run the pod network, by loading the real rules in a network namespace that ends with the command. A version
 * number would not tell: distributions backport features, and leave others out.
 */

import { isInUserNamespace, userNamespaceFix } from '../host/linux/processes/own-namespace.ts';
import { spawnSync } from '../host/linux/processes/spawn.ts';
import { type Family, familyOf } from '../lib/net/addresses.ts';
import { dnsRules } from './pod/nftables/dns.ts';
import { type Part, table, updateOf } from './pod/nftables/elements.ts';
import { lineFor } from './pod/nftables/family.ts';
import { hostPortPart } from './pod/nftables/host-ports.ts';
import { masqueradePart } from './pod/nftables/masquerade.ts';
import { PolicyRules } from './pod/nftables/policy-rules.ts';
import { withoutSocketMatch } from './pod/nftables/socket-match.ts';
import { ServiceRules } from './pod/services/service-rules.ts';

export function kernelFix(): string {
  if (isInUserNamespace()) return userNamespaceFix;
  return 'use a distribution kernel of version 5.10 or newer, with its modules; reboot if it was just upgraded';
}

export interface KernelFeatures {
  /** Required features that the kernel refuses, each with the error. */
  missing: string[];
  /** The optional `socket` expression of nftables is missing. */
  lacksSocketMatch: boolean;
  /** Why nothing could be tested, such as missing privileges. */
  untested?: string;
}

const timeoutMs = 20_000;
/** unshare exits with this code if the program does not exist. */
const notFound = 127;

/** `podCidr` is the cluster's, and determines the IP families. */
export function probeKernel(podCidr: string): KernelFeatures {
  const result: KernelFeatures = { missing: [], lacksSocketMatch: false };
  /** The error of a command that the kernel refuses. */
  const refusal = (command: readonly string[], input = '') => {
    const { status, stderr, error } = spawnSync('unshare', ['--net', ...command], {
      input,
      encoding: 'utf8',
      timeout: timeoutMs,
    });
    const text = stderr?.trim().split('\n')[0] || error?.message || `exit code ${status}`;
    if (status !== null && status !== notFound) return status === 0 ? undefined : text;
    result.untested = text;
    return undefined;
  };
  const load = (family: Family, lines: readonly string[]) =>
    refusal(['nft', '-f', '-'], lines.map((line) => `${lineFor(family, line)}\n`).join(''));
  const failures = new Map<string, string | undefined>();

  const devices = { bridges: 'bridge', 'virtual Ethernet (veth)': 'veth', 'tunnels (vxlan)': 'vxlan id 1 dstport 4789' };
  const addDevices = (types: string[]) =>
    refusal(['ip', '-batch', '-'], types.map((type, index) => `link add test${index} type ${type}\n`).join(''));
  if (addDevices(Object.values(devices)) !== undefined) {
    const unprivileged = refusal(['true']);
    if (unprivileged !== undefined) return { ...result, untested: unprivileged };
    for (const [name, type] of Object.entries(devices)) failures.set(name, addDevices([type]));
  }
  for (const family of podCidr.split(',').map(familyOf)) {
    const lines = sampleRules(family);
    if (load(family, lines) === undefined) continue;
    const error = load(family, withoutSocketMatch(lines));
    failures.set(`the ${family} rules of Services and NetworkPolicies (nftables)`, error);
    result.lacksSocketMatch ||= error === undefined;
  }
  result.missing = [...failures].flatMap(([name, error]) => (error === undefined ? [] : `${name}: ${error}`));
  return result;
}

/** The rules of a node with one of each kind of Service, a host port and a NetworkPolicy. */
export function sampleRules(family: Family): string[] {
  const [cidr, ip, serviceIp] =
    family === 'IPv4' ? (['10.42.0.0/24', '10.42.0.2', '10.43.0.1'] as const) : (['fd42::/64', 'fd42::2', 'fd43::1'] as const);
  const frontend = { protocol: 'tcp', backends: [{ ip, port: 80 }] } as const;
  const frontends = [
    { ...frontend, ip: serviceIp, port: 80, sources: [cidr] },
    { ...frontend, ip: serviceIp, port: 81, stickySeconds: 60 },
    { ...frontend, family, port: 30_000, outside: frontend.backends },
  ];
  const parts: Part[] = [
    masqueradePart(cidr, [cidr]),
    hostPortPart([{ protocol: 'tcp', hostPort: 80, podIp: ip, port: 80 }]),
    new ServiceRules().change(frontends, []).part,
    new PolicyRules(family).change([{ ip, ingress: [{ pods: { name: 'pods', ips: [ip] } }] }], new Map()).part,
    { lines: dnsRules({ address: serviceIp, udp: 1, tcp: 2, metrics: 3 }) },
  ];
  const elements = parts.flatMap(({ sets = [], maps = [] }) =>
    [...sets, ...maps].flatMap(([name, content]) => updateOf('set', name, content, new Map())),
  );
  return [`add table ${table}`, ...parts.flatMap(({ lines }) => lines), ...elements];
}

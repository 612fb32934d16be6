/** What the host's firewall still blocks. The agent opens iptables, ufw and firewalld for pods and cluster members (src/network/firewall). */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import type { NodeConfig } from '../config/config.ts';
import { familyOf } from '../lib/net/addresses.ts';
import { autoWireguardPort, vxlanPort, wireguardPort } from '../machinery/network/tunnel-ports.ts';
import { mirrorPort } from '../machinery/volumes/replica-status.ts';
import { blockingChains, parseFilterTable } from '../network/index.ts';
import { type Finding, problem, warning } from './finding.ts';

export interface HostFirewalls {
  /** The output of `nft list ruleset`. */
  nftables: string;
  /** The filter tables in use, with the output of `iptables -S`; without it if that failed. */
  iptables: { program: string; listing?: string | undefined }[];
  hasFirewallCmd: boolean;
}

const about = 'firewall';
const timeoutMs = 5_000;

function outputOf(program: string, ...args: string[]): string | undefined {
  const { status, stdout } = spawnSync(program, args, { encoding: 'utf8', timeout: timeoutMs, maxBuffer: 2 ** 26 });
  return status === 0 ? stdout : undefined;
}

export function readFirewalls({ cluster }: Pick<NodeConfig, 'cluster'>): HostFirewalls {
  // One at a time: nft may fail on a table of iptables, whose extensions it loads from the host.
  const nftables = [...(outputOf('nft', 'list', 'tables') ?? '').matchAll(/^table (\S+) (\S+)$/gm)]
    .map(([table, family = '', name = '']) => outputOf('nft', '--terse', 'list', 'table', family, name) ?? `${table} {\n}\n`)
    .join('');
  const iptables = cluster.podCidr.split(',').flatMap((cidr) => {
    const ip = familyOf(cidr) === 'IPv4' ? 'ip' : 'ip6';
    const names = `/proc/net/${ip}_tables_names`;
    const backends = [
      ...(nftables.includes(`table ${ip} filter {`) ? ['nft'] : []),
      ...(existsSync(names) && /^filter$/m.test(readFileSync(names, 'utf8')) ? ['legacy'] : []),
    ];
    return backends.map((backend) => ({
      program: `${ip}tables-${backend}`,
      listing: outputOf(`xtables-${backend}-multi`, `${ip}tables`, '--wait', '2', '-S'),
    }));
  });
  const hasFirewallCmd =
    nftables.includes('table inet firewalld {') && outputOf('sh', '-c', 'command -v firewall-cmd') !== undefined;
  return { nftables, iptables, hasFirewallCmd };
}

type Examined = Pick<NodeConfig, 'cluster' | 'api' | 'peer' | 'agent'>;

/** Empty if nothing is blocked. `isRunning`: the daemon runs, so its rules should be there. */
export function examineFirewall(config: Examined, firewalls: HostFirewalls, isRunning: boolean): Finding[] {
  const { nftables, iptables, hasFirewallCmd } = firewalls;
  const cidrs = config.cluster.podCidr.split(',');
  const { tcp, udp } = portsOf(config);
  const ports = [...tcp.map((port) => `${port}/tcp`), ...udp.map((port) => `${port}/udp`)];
  const findings: Finding[] = [];
  const checkPorts = (name: string, rules: string, fix: string) => {
    const closed = [config.peer.port, config.api.port].filter((port) => !new RegExp(`\\b${port}\\b`).test(rules));
    if (closed.length === 0) return;
    const message = `${name} lets only cluster members reach TCP ${closed.join(' and ')}, so new nodes or kubectl may be blocked, as may Ingress clients`;
    findings.push(warning(about, message, fix));
  };

  const managed = new Set<string>();
  for (const { program, listing } of iptables) {
    const isNft = program.endsWith('-nft');
    if (listing === undefined) {
      // An nftables table of that name is examined below.
      if (!isNft)
        findings.push(warning(about, `${program} is in use, but its rules cannot be read or changed`, 'apt install iptables'));
      continue;
    }
    if (isNft) managed.add(`${program.split('tables')[0]} filter`);
    const table = parseFilterTable(listing);
    const blocking = blockingChains(table);
    const unopened = blocking.filter((chain) => !table.chains.get(chain)?.includes(`-j KONTIKI-${chain}`));
    if (isRunning && unopened.length > 0) {
      const message = `${program} drops pod traffic in chain ${unopened.join(' and ')}, and Kontiki's rules are missing there`;
      findings.push(problem(about, message, 'look for HostFirewallFailed in: kontiki logs'));
    }
    if (!blocking.includes('INPUT')) continue;
    const foreign = listing.replaceAll(/^-A KONTIKI-.*$/gm, '');
    const allow = (protocol: string, list: number[]) =>
      `${program} -I INPUT -p ${protocol} -m multiport --dports ${list} -j ACCEPT`;
    if (/^-N ufw6?-/m.test(listing)) checkPorts('ufw', foreign, `ufw allow ${tcp}/tcp && ufw allow ${udp}/udp`);
    else checkPorts(program, foreign, `${allow('tcp', tcp)} && ${allow('udp', udp)}; then save the rules`);
  }

  for (const table of nftables.split(/^(?=table )/m)) {
    const name = /^table (\S+ \S+)/.exec(table)?.[1] ?? '';
    if (name === 'inet firewalld') {
      const open = `firewall-cmd --permanent ${ports.map((port) => `--add-port=${port}`).join(' ')} && firewall-cmd --reload`;
      // Kontiki's own rules name a source address.
      checkPorts('firewalld', table.replaceAll(/^.* saddr .* dport .*$/gm, ''), open);
      if (hasFirewallCmd || cidrs.some((cidr) => table.includes(cidr))) continue;
      const trust = `firewall-cmd --permanent --zone=trusted ${cidrs.map((cidr) => `--add-source=${cidr}`).join(' ')}`;
      findings.push(
        problem(about, 'firewalld blocks pod traffic, and Kontiki has no firewall-cmd', `on the host: ${trust} && ${open}`),
      );
    } else if (/^(ip6?|inet) (?!kontiki$)/.test(name) && !managed.has(name)) {
      findings.push(...examineTable(name, table, config));
    }
  }
  return findings.filter((one, index) => findings.findIndex(({ message }) => message === one.message) === index);
}

/** Kontiki leaves a ruleset alone that the administrator has written for nftables. */
function examineTable(name: string, table: string, config: Examined): Finding[] {
  const cidrs = config.cluster.podCidr.split(',');
  const own = cidrs.filter((cidr) => name.startsWith('inet') || name.startsWith('ip6') === (familyOf(cidr) === 'IPv6'));
  if (own.length === 0 || own.some((cidr) => table.includes(cidr)) || /"kontiki[*0]"/.test(table)) return [];
  const { tcp, udp } = portsOf(config);
  const fromPods = own.map((cidr) => `${familyOf(cidr) === 'IPv4' ? 'ip' : 'ip6'} saddr ${cidr} accept`);
  const rules: Record<string, string[]> = {
    input: [...fromPods, `tcp dport { ${tcp.join(', ')} } accept`, `udp dport { ${udp.join(', ')} } accept`],
    forward: [...fromPods, 'ct state established,related accept', 'ct status dnat accept'],
  };
  const dropping = table.matchAll(/chain ([\w.-]+) \{\s+type filter hook (input|forward) [^\n]*policy drop;/g);
  return [...dropping].map(([, chain, hook = '']) => {
    const commands = (rules[hook] ?? []).map((rule) => `nft 'insert rule ${name} ${chain} ${rule}'`).join(' && ');
    const message = `chain ${chain} of the nftables table ${name} drops pod traffic`;
    const fromNodes = hook === 'forward' ? "; also accept packets from the other nodes' IP addresses to the pod CIDR" : '';
    return problem(about, message, `${commands}; then add these rules to /etc/nftables.conf${fromNodes}`);
  });
}

/** Every port on which a node may listen. NodePorts and host ports are forwarded, and need no rule. */
function portsOf({ api, peer, agent }: Examined): { tcp: number[]; udp: number[] } {
  const [ingress, mdns] = [[80, 443], 5353];
  const tcp = [...ingress, api.port, peer.port, agent.kubeletPort, mirrorPort].filter((port) => port > 0);
  return { tcp, udp: [mdns, vxlanPort, autoWireguardPort, ...(agent.podRoutes === 'wireguard' ? [wireguardPort] : [])] };
}

/**
 * Finds out where this node's firewalls drop the probe's packets, by watching them. A temporary nftables table counts them at the start and
 * the end of each netfilter hook, and turns on tracing for them. The trace names a rule of nftables; the counters also see iptables-legacy.
 */

import type { Executor } from '../../host/executor.ts';
import { familyOf } from '../../lib/net/addresses.ts';
import { cutText } from '../../lib/text/cut-text.ts';
import { NetworkError } from '../errors.ts';
import { probePort } from './probe-process.ts';

export interface Traced {
  /** Probes from or to these addresses of this node are traced. */
  ownIps: readonly string[];
  /** The tunnel's packets from and to these addresses are traced. */
  nodeIps: readonly string[];
  tunnelPorts: readonly number[];
}

export interface Drop {
  /** The UDP port, if the tunnel's packets are dropped rather than the probe's own. */
  tunnelPort?: number;
  hook: Hook;
  /** Unset: no nftables rule was seen to drop them. */
  by?: { table: string; chain: string; rule: string };
}

export interface Trace {
  drop?: Drop;
  /** Packets vanished in the routing decision, after prerouting. */
  isUnrouted: boolean;
}

/** The counters are read in this order, which is also that of a packet. So a packet that passes meanwhile does not look lost. */
const hooks = ['prerouting', 'input', 'forward', 'output', 'postrouting'] as const;
type Hook = (typeof hooks)[number];

const table = 'inet kontiki_probe';
/** The first is between defragmentation and the table raw, the last behind every firewall. */
const priorities = { first: -350, last: 2_000_000_000 };
/** A round and a half, so every probe and its retransmission are seen. */
const script = `trap 'nft delete table ${table}' EXIT; trap exit TERM
nft -f - || exit
nft monitor trace 2>/dev/null & sleep 3; kill $!
nft list table ${table} >&2`;
const ruleLengthMax = 160;

/** HostError when nft fails. */
export async function trace(executor: Executor, traced: Traced, signal: AbortSignal): Promise<Trace> {
  const { exitCode, stdout, stderr } = await executor.run('sh', ['-c', script], { stdin: traceRules(traced), signal });
  if (exitCode !== 0) throw new NetworkError('Network', `failed to trace packets: ${stderr.trim()}`);
  return readTrace(stdout, stderr);
}

function traceRules({ ownIps, nodeIps, tunnelPorts }: Traced): string {
  const nftFamily = (ip: string) => (familyOf(ip) === 'IPv4' ? 'ip' : 'ip6');
  const ends = (ips: readonly string[]) => ips.flatMap((ip) => [`${nftFamily(ip)} saddr ${ip}`, `${nftFamily(ip)} daddr ${ip}`]);
  const lines = [`add table ${table}`, `delete table ${table}`, `add table ${table}`];
  for (const hook of hooks) {
    for (const [position, priority] of Object.entries(priorities)) {
      const chain = `${table} ${hook}_${position}`;
      lines.push(`add chain ${chain} { type filter hook ${hook} priority ${priority}; }`);
      const watch = (match: string, flow: string) => {
        const comment = `comment "${hook} ${position} ${flow}"`;
        // Tracing is limited, since the tunnel also carries the traffic of all pods.
        if (position === 'first') lines.push(`add rule ${chain} ${match} limit rate 20/second meta nftrace set 1 ${comment}`);
        lines.push(`add rule ${chain} ${match} counter accept ${comment}`);
      };
      // Firewalls rightly drop late resets and acknowledgements of closed connections.
      for (const packets of ['tcp flags & syn == syn', 'meta length > 500']) {
        for (const port of ['sport', 'dport'])
          for (const end of ends(ownIps)) watch(`${end} tcp ${port} ${probePort} ${packets}`, 'probe');
      }
      if (hook === 'forward') continue;
      const side = hook === 'prerouting' || hook === 'input' ? 'saddr' : 'daddr';
      for (const port of tunnelPorts)
        for (const ip of nodeIps) watch(`${nftFamily(ip)} ${side} ${ip} udp dport ${port}`, String(port));
    }
  }
  return `${lines.join('\n')}\n`;
}

/** `events`: the output of `nft monitor trace`. `listing`: the temporary table with its counters. Pure. */
export function readTrace(events: string, listing: string): Trace {
  const counts = new Map<string, number>();
  for (const [, packets, key] of listing.matchAll(/counter packets (\d+) .*comment "(.+)"/g))
    counts.set(key!, (counts.get(key!) ?? 0) + Number(packets));
  const count = (hook: Hook, position: string, flow = 'probe') => counts.get(`${hook} ${position} ${flow}`) ?? 0;
  const flows = new Set([...counts.keys()].map((key) => key.split(' ')[2]!));
  const counted = [...flows].flatMap((flow) =>
    hooks
      .filter((hook) => {
        const [first, last] = [count(hook, 'first', flow), count(hook, 'last', flow)];
        // The counters of a busy tunnel change while they are read.
        return flow === 'probe' ? first > last : first > 0 && last === 0;
      })
      .map((hook) => dropOf(hook, flow)),
  );
  const drop = tracedDrop(events) ?? counted[0];
  const isUnrouted = count('prerouting', 'last') > count('forward', 'first') + count('input', 'first');
  return { ...(drop && { drop }), isUnrouted };
}

const dropOf = (hook: Hook, flow: string): Drop => ({ hook, ...(flow !== 'probe' && { tunnelPort: Number(flow) }) });

function tracedDrop(events: string): Drop | undefined {
  /** Where each of our packets was seen last. Others may trace packets too. */
  const ours = new Map<string, Drop>();
  for (const [, id, name, chain, event] of events.matchAll(/^trace id (\w+) (\S+ \S+) (\S+) (.*)$/gm)) {
    const [, hook, flow] = (name === table && /comment "(\w+) first (\w+)"/.exec(event!)) || [];
    if (hook) ours.set(id!, dropOf(hook as Hook, flow!));
    const seen = ours.get(id!);
    const [, rule] = /^(policy drop|rule .*(?= \(verdict drop\)))/.exec(event!) ?? [];
    if (!seen || !rule) continue;
    // Counters would change the message in every diagnosis.
    const stable = rule.replace(/ counter packets \d+ bytes \d+/g, '');
    return { ...seen, by: { table: name!, chain: chain!, rule: cutText(stable, ruleLengthMax) } };
  }
  return undefined;
}

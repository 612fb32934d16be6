/** The kernel state for dedicated addresses, besides their Service rules (ADR 99). It outlives the agent. */
import type { Executor } from '../../host/executor.ts';
import { families, familyOf } from '../../lib/net/addresses.ts';

/** Marks our routes. No routing daemon has registered this number. */
const protocol = '107';
const table = 'kontiki_handover';
/** A forwarded packet arrives with this TTL, and is not forwarded again. It still reaches a pod on another node. */
const forwardedTtl = 4;

/** The addresses at which this node delivers packets to haproxy. */
export async function readListenIps(executor: Executor): Promise<string[]> {
  const listing = await executor.check('ip', ['-j', 'route', 'show', 'table', 'all', 'proto', protocol, 'dev', 'lo']);
  return (JSON.parse(listing.trim() || '[]') as { dst: string }[]).map(({ dst }) => dst);
}

export async function setListenIps(executor: Executor, wanted: readonly string[]): Promise<void> {
  const present = await readListenIps(executor);
  const route = (verb: string, ip: string) => executor.check('ip', ['route', verb, 'local', ip, 'dev', 'lo', 'proto', protocol]);
  for (const ip of wanted) if (!present.includes(ip)) await route('replace', ip);
  for (const ip of present) if (!wanted.includes(ip)) await route('delete', ip);
}

/**
 * After a handover, packets of the previous node's connections arrive here. They are passed to it unchanged, and it responds to the
 * client directly. `peers`: that node's IP, by address.
 */
export async function setHandoverPeers(executor: Executor, peers: ReadonlyMap<string, string>): Promise<void> {
  const lines = families.flatMap((family) => {
    const [ip, ttl] = family === 'IPv4' ? ['ip', 'ip ttl'] : ['ip6', 'ip6 hoplimit'];
    const isUnknown = `tcp flags & syn == 0 ct state new,invalid ${ttl} > ${forwardedTtl}`;
    const rules = [...peers]
      .filter(([address]) => familyOf(address) === family)
      .map(([address, peer]) => `${ip} daddr ${address} ${isUnknown} ${ttl} set ${forwardedTtl + 1} dup to ${peer} drop;`);
    // After connection tracking, and before NAT would adopt the connection.
    const chain = `chain handover { type filter hook prerouting priority -130; ${rules.join(' ')} }`;
    const removal = [`add table ${ip} ${table}`, `delete table ${ip} ${table}`];
    return rules.length > 0 ? [...removal, `table ${ip} ${table} { ${chain}; }`] : removal;
  });
  await executor.check('nft', ['-f', '-'], { stdin: `${lines.join('\n')}\n` });
}

export async function hasHandoverPeers(executor: Executor): Promise<boolean> {
  return (await executor.check('nft', ['list', 'tables'])).includes(table);
}

export async function removeAddressRules(executor: Executor): Promise<void> {
  await setListenIps(executor, []);
  if (await hasHandoverPeers(executor)) await setHandoverPeers(executor, new Map());
}

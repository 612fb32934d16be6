/** Identifies the node or link that degrades the network, and nodes with slow disks. Pure. */
import type { NodeHealthView } from '../../machinery/node-health.ts';
import { slowMs } from '../../peer/leader-transfer/slow-disk.ts';
import type { AlertRecord, Trouble } from '../../rpc/messages/alerts.ts';
import type { MachineTrouble } from '../../why/explanation.ts';

/** Shorter episodes are often a backup or an update. */
const lastsMs = 5 * 60_000;
/** The kernel reports the minimum RTT of the last five minutes, so the delay has already lasted, unless the connection is new. */
const delayLastsMs = 60_000;

const [networkId, disksId] = ['network', 'slow-disks'];
/** The placeholder for a node name. */
const everywhere = 'all';

type Links = NonNullable<NodeHealthView['badLinks']>;
type Kind = Links[number]['trouble'];
/** The worst first. */
const kinds: readonly Kind[] = ['away', 'loss', 'delay'];

interface Bad {
  trouble: Kind;
  amount: number;
}

/** `voters`: latency matters only between voters. */
export function slowNetwork(
  machines: readonly Pick<NodeHealthView, 'nodeName' | 'badLinks'>[],
  voters: ReadonlySet<string>,
): Trouble[] {
  const bad = badPairs(machines, voters);
  const found: Trouble[] = [];
  for (;;) {
    const [worst, next] = [...bad].sort(([, a], [, b]) => b.size - a.size);
    if (!worst || worst[1].size === 0) return found;
    const [name, others] = worst;
    // A node with mostly bad links is itself the cause. The remaining ones are reported as single links.
    const isMost = others.size > 1 && others.size * 2 > machines.length - 1;
    if (isMost && next?.[1].size === others.size) return [...found, trouble(everywhere, 'the nodes', [...others.values()])];
    if (isMost) found.push(trouble(name, `${name} and the other nodes`, [...others.values()]));
    else for (const [other, link] of others) found.push(trouble(`${name}/${other}`, `${name} and ${other}`, [link]));
    bad.delete(name);
    for (const left of bad.values()) left.delete(name);
  }
}

/** Each node's peers with a bad link. A report from either end counts, and the worse of both. */
function badPairs(machines: readonly Pick<NodeHealthView, 'nodeName' | 'badLinks'>[], voters: ReadonlySet<string>) {
  const bad = new Map(machines.map(({ nodeName }) => [nodeName, new Map<string, Bad>()]));
  for (const { nodeName, badLinks = [] } of machines) {
    for (const { to, ...link } of badLinks) {
      const [here, there] = [bad.get(nodeName), bad.get(to)];
      if (!here || !there || (link.trouble === 'delay' && !(voters.has(nodeName) && voters.has(to)))) continue;
      const worse = worst([link, here.get(to)]);
      here.set(to, worse);
      there.set(nodeName, worse);
    }
  }
  return bad;
}

function worst(links: readonly (Bad | undefined)[]): Bad {
  const known = links.filter((link) => link !== undefined);
  return known.sort((a, b) => kinds.indexOf(a.trouble) - kinds.indexOf(b.trouble) || b.amount - a.amount)[0]!;
}

function trouble(id: string, between: string, links: readonly Bad[]): Trouble {
  const { trouble: kind, amount } = worst(links);
  const causes: Record<Kind, string> = {
    away: `the network between ${between} is flapping, or works in one direction only`,
    loss: `the network between ${between} has ${Math.round(amount * 100)} % packet loss`,
    delay: `the round-trip time between ${between} is ${amount} ms, which delays every write`,
  };
  const mend = 'check cables, switches, Wi-Fi and VPNs on that path';
  return {
    id: `${networkId}/${id}`,
    name: 'NetworkSlow',
    about: 'the network',
    cause: causes[kind],
    cure:
      kind === 'delay'
        ? `${mend}; keep control-plane nodes close to each other, and demote distant ones: kontiki member demote NAME`
        : mend,
    afterMs: kind === 'delay' ? delayLastsMs : lastsMs,
  };
}

export function slowDisks(machines: readonly Pick<NodeHealthView, 'nodeName' | 'syncMs'>[]): Trouble[] {
  return machines
    .filter(({ syncMs = 0 }) => syncMs > slowMs)
    .map(({ nodeName, syncMs }) => ({
      id: `${disksId}/${nodeName}`,
      name: 'DiskSlow',
      about: `disk of ${nodeName}`,
      cause: `the disk of ${nodeName} has a write latency of ${syncMs} ms`,
      cure: 'on that node, check the load (kontiki top), swapping (free -m) and disk health (smartctl -a)',
      afterMs: lastsMs,
    }));
}

/** The firing alerts of both kinds, with their nodes. */
export function machineTroubles({ alerts }: Pick<AlertRecord, 'alerts'>): MachineTrouble[] {
  return alerts.flatMap(({ id, cause, cure, endedMs }) => {
    const [kind = '', ...machines] = id.split('/');
    if (endedMs !== undefined || ![networkId, disksId].includes(kind)) return [];
    return [{ machines: machines.includes(everywhere) ? 'all' : machines, cause, cure }];
  });
}

/** Upstream servers for one contestant, and the lookups that try them. A name is NONCE.BEHAVIOR.DOMAIN. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { type Answer, decode, encode, type Packet } from 'dns-packet';
import { framed } from '../../../src/network/dns/sockets.ts';
import type { Forwarding } from './servers.ts';

/** `public` works too, but lacks the names of the local network, which are all that the tests ask for. */
type Role = 'working' | 'public' | 'silent' | 'closed' | 'refusing' | 'udp-only';

/** What a working server does at once. `wide` ignores the size that its client accepts. */
export const quickBehaviors = ['ok', 'chain', 'many', 'wide', 'brief', 'missing', 'empty', 'failing', 'refused', 'header'];

export interface Scenario {
  servers: Role[];
  /** The behaviors to look up. Those of a step are looked up at the same time, each with A and AAAA. */
  steps: string[][];
}

/** Each has a domain of its own, and runs beside the others. */
export const scenarios: Record<string, Scenario> = {
  'dead-domain': { servers: ['working'], steps: [['dead', 'dead', 'ms600'], ['ms600', 'missing'], ['ok']] },
  'dead-domain-of-first': { servers: ['working', 'public'], steps: [['dead', 'dead'], ['ms100'], ['ms100']] },
  slow: { servers: ['working'], steps: [['ms1800', 'ms2500', 'lossy']] },
  'all-silent': { servers: ['silent', 'silent'], steps: [['ok', 'missing']] },
  'first-silent': { servers: ['silent', 'working'], steps: [['ok', 'missing'], ['ms600'], ['ms1800', 'failing']] },
  'two-silent': { servers: ['silent', 'silent', 'working'], steps: [['ok']] },
  'first-closed': { servers: ['closed', 'working'], steps: [['ok', 'missing', 'failing']] },
  'all-closed': { servers: ['closed'], steps: [['ok', 'missing']] },
  'first-refusing': { servers: ['refusing', 'working'], steps: [['ok', 'missing']] },
  'udp-only': { servers: ['udp-only'], steps: [['ok', 'many']] },
};

const codes: Record<string, number> = { failing: 2, missing: 3, refused: 5, header: 5 };

function recordsOf(name: string, type: string, behavior: string): Answer[] {
  const ttl = behavior === 'brief' ? 0 : 300;
  if (behavior === 'chain')
    return [{ type: 'CNAME', name, ttl: 600, data: 'Edge.cdn.example' }, ...recordsOf('Edge.cdn.example', type, 'ok')];

  const hosts = Array.from({ length: ['many', 'wide'].includes(behavior) ? 30 : 1 }, (_, index) => index + 1);
  if (type === 'A' || type === 'AAAA')
    return hosts.map((host) => ({ type, name, ttl, data: type === 'A' ? `192.0.2.${host}` : `2001:db8::${host}` }));
  if (type === 'MX') return hosts.map((host) => ({ type, name, ttl, data: { preference: host, exchange: `m${host}.${name}` } }));
  if (type === 'SRV') return hosts.map((port) => ({ type, name, ttl, data: { port, target: 'sip.example' } }));
  if (type === 'TXT') return hosts.map((host) => ({ type, name, ttl, data: `text ${host}` }));
  return [];
}

function responseTo(query: Packet, behavior: string, tcp: boolean): Buffer {
  const { id, questions = [], additionals = [] } = query;
  const { name, type } = questions[0]!;
  const code = codes[behavior] ?? 0;
  const flags = 0x0080 | (query.flags! & 0x0110) | code;
  if (behavior === 'header') return encode({ type: 'response', id, flags });

  const answers = code === 0 && behavior !== 'empty' ? recordsOf(name, type, behavior) : [];
  const soa: Answer = { type: 'SOA', name: '.', ttl: 900, data: { mname: 'ns.example', rname: 'admin.example', minimum: 900 } };
  const isDenial = behavior === 'missing' || (code === 0 && !answers.some((one) => one.type === type));
  const bare: Packet = { type: 'response', id, flags, questions, additionals };
  const whole = encode({ ...bare, answers, authorities: isDenial ? [soa] : [] });

  const bytesMax = Math.max(512, additionals.find((one) => one.type === 'OPT')?.udpPayloadSize ?? 0);
  return tcp || behavior === 'wide' || whole.length <= bytesMax ? whole : encode({ ...bare, flags: flags | 0x0200 });
}

async function serve(role: Role, address: string): Promise<void> {
  if (role === 'closed') return;

  const seen = new Set<string>();
  const answer = (message: Buffer, tcp: boolean, send: (response: Buffer) => void) => {
    const query = decode(message);
    const { name, type } = query.questions![0]!;
    const named = name.toLowerCase().split('.')[1] ?? 'empty';
    const known = quickBehaviors.includes(named) || /^(ms\d+|lossy|dead)$/.test(named) ? named : 'missing';
    const behavior = role === 'refusing' ? 'refused' : role === 'public' && known !== 'dead' ? 'missing' : known;

    const isLost = behavior === 'lossy' && !seen.has(`${name} ${type}`);
    if (isLost) seen.add(`${name} ${type}`);
    if (role === 'silent' || behavior === 'dead' || isLost) return;
    const delayMs = Number(/^ms(\d+)/.exec(behavior)?.[1] ?? 0);
    if (delayMs === 0) send(responseTo(query, behavior, tcp));
    else setTimeout(() => send(responseTo(query, behavior, tcp)), delayMs);
  };

  const udp = createSocket('udp4', (message, from) =>
    answer(message, false, (response) => udp.send(response, from.port, from.address)),
  );
  await once(udp.bind(53, address), 'listening');
  if (role === 'udp-only') return;

  const tcp = createServer((socket) => {
    // Both contestants write a query at once, and hang up when they have waited enough.
    socket.on('data', (data: Buffer) => answer(data.subarray(2), true, (response) => socket.write(framed(response))));
    socket.on('error', () => socket.destroy());
  });
  await once(tcp.listen(53, address), 'listening');
}

let serverCount = 0;

async function startServer(role: Role): Promise<string> {
  const address = `127.0.53.${++serverCount}`;
  await serve(role, address);
  return address;
}

export async function startUpstreams(): Promise<Forwarding> {
  const byDomain: Forwarding['byDomain'] = {};
  for (const [name, { servers }] of Object.entries(scenarios))
    byDomain[`${name}.test`] = await Promise.all(servers.map(startServer));
  return { usual: await startServer('working'), byDomain };
}

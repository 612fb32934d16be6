/** Cluster DNS: its own names, and the forwarding of external ones. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { type Answer, decode, encode, type Packet, streamDecode, streamEncode } from 'dns-packet';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { EndpointSlice, Service } from '../../../../src/machinery/kinds/types.ts';
import { dnsMetrics } from '../../../../src/machinery/metrics/declarations.ts';
import { AnswerCache } from '../../../../src/network/dns/cache.ts';
import { Forwarder } from '../../../../src/network/dns/forwarder.ts';
import { DnsMetrics } from '../../../../src/network/dns/metrics.ts';
import { Resolver } from '../../../../src/network/dns/resolver.ts';
import { DnsServer } from '../../../../src/network/dns/server.ts';
import { Zone } from '../../../../src/network/dns/zone.ts';
import { freePort } from '../../../support/free-port.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { undeclaredSeries } from '../../../support/undeclared-metrics.ts';
import { test } from '../../../support/uvu.ts';

const service = (name: string, spec: Service['spec']) =>
  ({ apiVersion: 'v1', kind: 'Service', metadata: { name, namespace: 'default' }, spec }) as Service;
const ports = [{ name: 'http', port: 80, protocol: 'TCP' }];
const slice = (endpoints: EndpointSlice['endpoints']) =>
  ({
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { name: 's' },
    addressType: 'IPv4',
    ports,
    endpoints,
  }) as EndpointSlice;

function zoneOfServices(): Zone {
  const zone = new Zone('cluster.local');
  zone.set(service('web', { clusterIP: '10.43.0.7', ports }), []);
  zone.set(service('db', { clusterIP: 'None', ports }), [
    slice([
      { addresses: ['10.42.0.5'], hostname: 'db-0', conditions: { ready: true } },
      { addresses: ['10.42.1.6'], conditions: { ready: true } },
      { addresses: ['10.42.1.9'], hostname: 'db-2', conditions: { ready: false } },
    ]),
  ]);
  zone.set(service('idle', { clusterIP: 'None', ports }), []);
  zone.set(service('away', { type: 'ExternalName', externalName: 'Www.Example.org.' }), []);
  return zone;
}

const answerText = (answer: Answer) => {
  const { data } = answer as { data: unknown };
  return answer.type === 'SRV' ? `${(data as { target: string }).target}:${(data as { port: number }).port}` : String(data);
};

test('the names of the specification', () => {
  const zone = zoneOfServices();
  const table: [string, string, string][] = [
    ['dns-version.cluster.local', 'TXT', '1.1.0'],
    ['web.default.svc.cluster.local', 'A', '10.43.0.7'],
    ['web.default.svc.cluster.local', 'AAAA', ''],
    ['_http._tcp.web.default.svc.cluster.local', 'SRV', 'web.default.svc.cluster.local:80'],
    ['_http._udp.web.default.svc.cluster.local', 'SRV', 'NXDOMAIN'],
    ['7.0.43.10.in-addr.arpa', 'PTR', 'web.default.svc.cluster.local'],
    ['db.default.svc.cluster.local', 'A', '10.42.0.5 10.42.1.6'],
    ['db-0.db.default.svc.cluster.local', 'A', '10.42.0.5'],
    ['10-42-1-6.db.default.svc.cluster.local', 'A', '10.42.1.6'],
    ['db-2.db.default.svc.cluster.local', 'A', 'NXDOMAIN'],
    [
      '_http._tcp.db.default.svc.cluster.local',
      'SRV',
      'db-0.db.default.svc.cluster.local:80 10-42-1-6.db.default.svc.cluster.local:80',
    ],
    ['5.0.42.10.in-addr.arpa', 'PTR', 'db-0.db.default.svc.cluster.local'],
    ['idle.default.svc.cluster.local', 'A', 'NXDOMAIN'],
    ['away.default.svc.cluster.local', 'A', 'www.example.org'],
    ['10-42-3-4.default.pod.cluster.local', 'A', '10.42.3.4'],
    ['default.svc.cluster.local', 'A', ''],
    ['svc.cluster.local', 'A', ''],
    ['nobody.default.svc.cluster.local', 'A', 'NXDOMAIN'],
    ['web.elsewhere.svc.cluster.local', 'A', 'NXDOMAIN'],
    ['example.org.default.svc.cluster.local', 'A', 'NXDOMAIN'],
    ['example.org', 'A', 'others'],
    ['9.9.9.9.in-addr.arpa', 'PTR', 'others'],
  ];
  for (const [name, type, expected] of table) {
    const reply = zone.resolve(name, type);
    const replyText = !reply ? 'others' : reply.code === 'NXDOMAIN' ? 'NXDOMAIN' : reply.answers.map(answerText).join(' ');
    assert.is(replyText, expected, `${type} ${name}`);
  }
  zone.delete('default', 'db');
  assert.is(zone.resolve('db-0.db.default.svc.cluster.local', 'A')?.code, 'NXDOMAIN');
  assert.is(zone.resolve('5.0.42.10.in-addr.arpa', 'PTR'), undefined);
});

test('names have the addresses of both families, and each address has its name', () => {
  const zone = new Zone('cluster.local');
  zone.set(service('web', { clusterIP: '10.43.0.7', clusterIPs: ['10.43.0.7', 'fd43::7'], ports }), []);
  const six = { ...slice([{ addresses: ['fd42::5'], hostname: 'db-0', conditions: { ready: true } }]), addressType: 'IPv6' };
  const four = slice([{ addresses: ['10.42.0.5'], hostname: 'db-0', conditions: { ready: true } }]);
  zone.set(service('db', { clusterIP: 'None', ports }), [four, six]);
  const replyText = (name: string, type: string) => zone.resolve(name, type)?.answers.map(answerText).join(' ');
  assert.is(replyText('web.default.svc.cluster.local', 'A'), '10.43.0.7');
  assert.is(replyText('web.default.svc.cluster.local', 'AAAA'), 'fd43::7');
  assert.is(replyText('db-0.db.default.svc.cluster.local', 'AAAA'), 'fd42::5');
  const reverse = (start: string, range: string) => `${start}.${'0.'.repeat(27)}${range}.ip6.arpa`;
  assert.is(replyText(reverse('7', '3.4.d.f'), 'PTR'), 'web.default.svc.cluster.local');
  assert.is(replyText(reverse('5', '2.4.d.f'), 'PTR'), 'db-0.db.default.svc.cluster.local');
  assert.is(replyText('fd42--9.default.pod.cluster.local', 'AAAA'), 'fd42::9');
  zone.delete('default', 'web');
  assert.is(zone.resolve(reverse('7', '3.4.d.f'), 'PTR'), undefined);
});

test('queries for pod and Service addresses are not forwarded', () => {
  const zone = zoneOfServices();
  zone.setRanges(['10.42.0.0/24', '10.43.0.0/16', 'fd42::/64']);
  const six = (digits: string) => `${digits}.ip6.arpa`;
  const table: [string, string][] = [
    ['5.0.42.10.in-addr.arpa', 'db-0.db.default.svc.cluster.local'],
    ['77.0.42.10.in-addr.arpa', 'NXDOMAIN'],
    ['8.0.43.10.in-addr.arpa', 'NXDOMAIN'],
    ['0.42.10.in-addr.arpa', ''],
    ['42.10.in-addr.arpa', 'others'],
    ['1.1.42.10.in-addr.arpa', 'others'],
    ['1.1.168.192.in-addr.arpa', 'others'],
    ['300.0.43.10.in-addr.arpa', 'others'],
    ['x.2.3.0.43.10.in-addr.arpa', 'NXDOMAIN'],
    [six(`9${'.0'.repeat(27)}.2.4.d.f`), 'NXDOMAIN'],
    [six(`9${'.0'.repeat(27)}.3.4.d.f`), 'others'],
    [six('2.4.d.f'), 'others'],
    [six('24.df'), 'others'],
    ['in-addr.arpa', 'others'],
  ];
  for (const [name, expected] of table) {
    const reply = zone.resolve(name, 'PTR');
    const replyText = !reply ? 'others' : reply.code === 'NXDOMAIN' ? 'NXDOMAIN' : reply.answers.map(answerText).join(' ');
    assert.is(replyText, expected, name);
  }
});

/** An upstream server: returns one address per name, many for long names, and counts the queries. */
async function upstream(): Promise<{ port: number; asked: string[]; close: () => void }> {
  const asked: string[] = [];
  const reply = (query: Buffer, tcp: boolean) => {
    const { id, questions = [] } = decode(query);
    const name = questions[0]?.name ?? '';
    asked.push(`${tcp ? 'tcp ' : ''}${name}`);
    const count = name.startsWith('many') ? 60 : 1;
    const answers = Array.from(
      { length: count },
      (_, index): Answer => ({ type: 'A', name, ttl: 60, data: `192.0.2.${index + 1}` }),
    );
    const short = count > 1 && !tcp;
    return { type: 'response', id, flags: short ? 0x0200 : 0, questions, answers: short ? [] : answers } as Packet;
  };
  const port = await freePort();
  const tcp: Server = createServer((socket) =>
    socket.on('data', (data: Buffer) => socket.end(streamEncode(reply(data.subarray(2), true)))),
  );
  tcp.listen(port, '127.0.0.1');
  await once(tcp, 'listening');
  const udp = createSocket('udp4').on('message', (query, from) => udp.send(encode(reply(query, false)), from.port, from.address));
  udp.bind(port, '127.0.0.1');
  await once(udp, 'listening');
  const close = () => {
    udp.close();
    tcp.close();
  };
  return { port, asked, close };
}

test('a client gets answers by UDP and TCP, those of others remembered for a while', async () => {
  const others = await upstream();
  const metrics = new DnsMetrics();
  const forwarder = new Forwarder({ clock: new ManualClock(), port: others.port, serversFor: async () => ['127.0.0.1'] });
  const resolver = new Resolver({
    zone: zoneOfServices(),
    hosts: new Map([['printer.example', ['10.0.0.9']]]),
    cache: new AnswerCache(systemClock),
    forwarder,
    random: seededRandom(1),
    metrics,
  });
  const server = new DnsServer({ address: '127.0.0.1', resolver, metrics, logger: silentLogger });
  const ports = await server.listen();
  const client = createSocket('udp4');
  const ask = async (name: string, more: Partial<Packet> = {}) => {
    client.send(
      encode({ type: 'query', id: 77, flags: 0x0100, questions: [{ type: 'A', name }], ...more }),
      ports.udp,
      '127.0.0.1',
    );
    const [message] = (await once(client, 'message', { signal: AbortSignal.timeout(240_000) })) as [Buffer];
    return decode(message);
  };
  const texts = ({ answers = [] }: Packet) => answers.map(answerText);
  try {
    const own = await ask('WEB.default.svc.Cluster.local');
    assert.equal([own.id, own.questions?.[0]?.name, texts(own)], [77, 'WEB.default.svc.Cluster.local', ['10.43.0.7']]);
    assert.equal(texts(await ask('printer.example')), ['10.0.0.9']);
    assert.equal(texts(await ask('example.org')), ['192.0.2.1']);
    assert.equal(texts(await ask('Example.org')), ['192.0.2.1']);
    assert.equal(others.asked, ['example.org']);
    assert.equal(texts(await ask('away.default.svc.cluster.local')), ['www.example.org', '192.0.2.1']);
    const missing = await ask('nobody.default.svc.cluster.local');
    assert.equal([(missing as { rcode?: string }).rcode, missing.authorities?.[0]?.type], ['NXDOMAIN', 'SOA']);
    const cut = await ask('many.example.org');
    assert.equal([cut.flag_tc, cut.answers?.length], [true, 29]);
    const stream = connect(ports.tcp, '127.0.0.1');
    stream.write(streamEncode({ type: 'query', id: 1, questions: [{ type: 'A', name: 'many.example.org' }] }));
    let received = Buffer.alloc(0);
    while (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) {
      received = Buffer.concat([received, ...((await once(stream, 'data')) as Buffer[])]);
    }
    stream.destroy();
    assert.is(streamDecode(received).answers?.length, 60);
    const scraped = await metrics.serve('127.0.0.1');
    const text = await (await fetch(`http://127.0.0.1:${(scraped.address() as AddressInfo).port}/metrics`)).text();
    scraped.close();
    const counts = [
      'requests_total.*proto="udp"',
      'requests_total.*proto="tcp"',
      'responses_total.*rcode="NXDOMAIN"',
      'request_duration_seconds_count.*',
    ];
    assert.equal(
      counts.map((series) => new RegExp(`coredns_dns_${series}} (\\d+)`).exec(text)?.[1]),
      ['7', '1', '1', '8'],
    );
    assert.match(text, /coredns_cache_hits_total{.*} 1\n/);
    assert.equal(undeclaredSeries(text, dnsMetrics), []);
  } finally {
    client.close();
    server.close();
    forwarder.close();
    others.close();
  }
});

test('a repeated question gets its own id, and the new address as soon as the service has one', async () => {
  const zone = new Zone('cluster.local');
  const forwarder = new Forwarder({ clock: systemClock, serversFor: async () => [] });
  const resolver = new Resolver({
    zone,
    hosts: new Map(),
    cache: new AnswerCache(systemClock),
    forwarder,
    random: seededRandom(1),
  });
  const ask = async (id: number) => {
    const query = encode({ type: 'query', id, questions: [{ type: 'A', name: 'db.default.svc.cluster.local' }] });
    const answer = decode((await resolver.answer(query)) as Buffer);
    return [answer.id, ...(answer.answers ?? []).map(answerText)];
  };
  const db = (clusterIP: string) => service('db', { clusterIP });
  try {
    assert.equal([await ask(1), await ask(2)], [[1], [2]]);
    zone.set(db('10.43.0.1'), []);
    assert.equal(
      [await ask(3), await ask(4)],
      [
        [3, '10.43.0.1'],
        [4, '10.43.0.1'],
      ],
    );
    zone.set(db('10.43.0.2'), []);
    assert.equal(await ask(5), [5, '10.43.0.2']);
    zone.delete('default', 'db');
    assert.equal(await ask(6), [6]);
  } finally {
    forwarder.close();
  }
});

test('a client that sends many queries over TCP and closes its side gets all answers, a limited number at a time', async () => {
  let [waiting, waitingMost] = [0, 0];
  const answer = async (query: Buffer) => {
    waitingMost = Math.max(waitingMost, ++waiting);
    await setImmediate();
    waiting--;
    return Buffer.concat([query, Buffer.alloc(30_000)]);
  };
  const resolver = { answer } as unknown as Resolver;
  const server = new DnsServer({ address: '127.0.0.1', resolver, metrics: new DnsMetrics(), logger: silentLogger });
  try {
    const query = streamEncode({ questions: [{ type: 'A', name: 'a.example' }] });
    const client = connect((await server.listen()).tcp, '127.0.0.1').end(Buffer.concat(Array(300).fill(query)));
    assert.equal([(await buffer(client)).length, waitingMost], [300 * (query.length + 30_000), 64]);
  } finally {
    server.close();
  }
});

test('a reply that cannot be sent affects no other client', async () => {
  let asked = 0;
  // Stands for any synchronous send error, such as for port 0, which no ordinary client can send from.
  const answer = async (query: Buffer) => (asked++ === 0 ? (1 as unknown as Buffer) : query);
  const server = new DnsServer({
    address: '127.0.0.1',
    resolver: { answer } as unknown as Resolver,
    metrics: new DnsMetrics(),
    logger: silentLogger,
  });
  const { udp } = await server.listen();
  const client = createSocket('udp4');
  try {
    for (const text of ['first', 'second']) client.send(text, udp, '127.0.0.1');
    const [message] = (await once(client, 'message', { signal: AbortSignal.timeout(240_000) })) as [Buffer];
    assert.is(message.toString(), 'second');
  } finally {
    client.close();
    server.close();
  }
});

test.run();

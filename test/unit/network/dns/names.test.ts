/** Cluster DNS answers for Services. */

import { decode, encode } from 'dns-packet';
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { Informer } from '../../../../src/machinery/client/informer.ts';
import type { EndpointSlice, Service } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { AnswerCache } from '../../../../src/network/dns/cache.ts';
import { codeOf } from '../../../../src/network/dns/message.ts';
import { Resolver } from '../../../../src/network/dns/resolver.ts';
import { Zone } from '../../../../src/network/dns/zone.ts';
import { syncNames, syncRanges } from '../../../../src/network/dns/zone-sync.ts';
import { ManualClock, settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { admissionWorld } from '../../api/admission-objects.ts';
import { testRegistry } from '../../api/widgets.ts';

const domain = 'default.svc.cluster.local';
const service = (name: string, spec: object) => ({ metadata: { name, namespace: 'default' }, spec }) as Service;
const slice = (addressType: string, ip: string) =>
  ({ addressType, ports: [{ port: 80 }], endpoints: [{ addresses: [ip], hostname: 'db-0' }] }) as unknown as EndpointSlice;

const zone = new Zone('cluster.local');
zone.set(
  service('web', {
    clusterIP: '10.43.0.7',
    ports: [{ port: 80 }, { name: 'dns', port: 53 }, { name: 'dns-udp', protocol: 'UDP', port: 53 }],
  }),
  [],
);
zone.set(service('db', { clusterIP: 'None' }), [slice('IPv4', '10.42.0.5'), slice('IPv6', 'fd42::5')]);
zone.set(service('near', { type: 'ExternalName', externalName: `far.${domain}` }), []);
zone.set(service('far', { type: 'ExternalName', externalName: 'printer.example' }), []);
zone.set(service('circle', { type: 'ExternalName', externalName: `circle.${domain}` }), []);

const resolver = new Resolver({
  zone,
  hosts: new Map([['printer.example', ['10.0.0.9']]]),
  searches: () => ['home.example'],
  cache: new AnswerCache(systemClock),
  // Any forwarded query fails.
  forwarder: undefined as never,
  random: seededRandom(1),
});
async function ask(type: 'A' | 'SRV', name: string): Promise<unknown[]> {
  const query = encode({ type: 'query', id: 1, questions: [{ type, name: `${name}.${domain}` }] });
  const { answers = [] } = decode((await resolver.answer(query, { tcp: true })) as Buffer);
  return answers.map((answer) => (answer as { data: unknown }).data);
}

test('cluster names with a search domain appended are answered locally, even if that domain has a wildcard', async () => {
  const table: [string, string, number, unknown[]][] = [
    [`web.${domain}.home.example`, 'A', 0, ['10.43.0.7']],
    [`web.${domain}.home.example`, 'AAAA', 0, []],
    [`nobody.${domain}.another.example`, 'A', 3, []],
    [`near.${domain}.home.example`, 'A', 0, [`far.${domain}`, 'printer.example', '10.0.0.9']],
    ['5.0.42.10.in-addr.arpa.home.example', 'PTR', 0, [`db-0.db.${domain}`]],
    ['printer.example.home.example', 'A', 0, ['10.0.0.9']],
  ];
  for (const [name, type, code, expected] of table) {
    const query = encode({ type: 'query', id: 1, questions: [{ type: type as 'A', name }] });
    const answer = (await resolver.answer(query, { tcp: true })) as Buffer;
    const { answers = [] } = decode(answer);
    assert.equal([codeOf(answer), answers.map((one) => (one as { data: unknown }).data)], [code, expected], `${type} ${name}`);
    assert.ok(answers.length === 0 || answers[0]?.name === name);
  }
});

test('a bare Service name returns the targets of all its ports, each once', async () => {
  const srvTargets = async (name: string) =>
    ((await ask('SRV', name)) as { target: string; port: number }[]).map(({ target, port }) => `${target}:${port}`).sort();
  assert.equal(await srvTargets('web'), [`web.${domain}:53`, `web.${domain}:80`]);
  assert.equal(await srvTargets('db'), [`db-0.db.${domain}:80`]);
});

test("pods that share their node's address have names of their own", async () => {
  const endpoints = ['agent-0', 'agent-1'].map((hostname) => ({ addresses: ['192.0.2.1'], hostname }));
  zone.set(service('agents', { clusterIP: 'None' }), [{ ...slice('IPv4', ''), endpoints } as EndpointSlice]);
  assert.equal(await ask('A', 'agents'), ['192.0.2.1']);
  assert.equal(await ask('A', 'agent-1.agents'), ['192.0.2.1']);
});

test('pods of a StatefulSet have their names also below a service with an address of its own', async () => {
  zone.set(service('sql', { clusterIP: '10.43.0.8', ports: [{ port: 80 }] }), [slice('IPv4', '10.42.0.6')]);
  assert.equal(await ask('A', 'db-0.sql'), ['10.42.0.6']);
  assert.equal(await ask('A', 'sql'), ['10.43.0.8']);
  assert.equal(zone.resolve('6.0.42.10.in-addr.arpa', 'PTR')?.answers.length, 1);
});

test('an ExternalName may point to another one', async () => {
  assert.equal(await ask('A', 'near'), [`far.${domain}`, 'printer.example', '10.0.0.9']);
  assert.equal(await ask('A', 'circle'), []);
});

test('an ExternalName has all addresses of a name with more than a packet holds', async () => {
  const given = Array.from({ length: 40 }, (_, index) => `192.0.2.${index}`);
  const forwarder = {
    ask: async (query: Buffer, _: unknown, { tcp }: { tcp: boolean }) => {
      const answers = tcp ? given.map((data) => ({ type: 'A' as const, name: 'many.test', ttl: 60, data })) : [];
      return encode({ type: 'response', flags: tcp ? 0 : 0x0200, questions: decode(query).questions ?? [], answers });
    },
  };
  zone.set(service('many', { type: 'ExternalName', externalName: 'many.test' }), []);
  const cache = new AnswerCache(systemClock);
  const other = new Resolver({ zone, hosts: new Map(), cache, forwarder: forwarder as never, random: seededRandom(1) });
  const query = encode({ type: 'query', id: 1, questions: [{ type: 'A', name: `many.${domain}` }] });
  assert.is(decode((await other.answer(query, { tcp: true })) as Buffer).answers?.length, 1 + given.length);
});

test('a slice that is given to another service takes its names along', async () => {
  const { client } = await admissionWorld();
  const into = { namespace: 'default' };
  const headless = (name: string) => ({ metadata: { name }, spec: { clusterIP: 'None', ports: [{ port: 80 }] } });
  for (const name of ['blue', 'green']) await client.create(r.services, headless(name) as never, into);
  const labels = (name: string) => ({ labels: { 'kubernetes.io/service-name': name } });
  const own = { ...slice('IPv4', '10.42.0.5'), metadata: { name: 's', ...labels('blue') } };
  await client.create(r.endpointSlices, own as never, into);
  const common = { client, clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const services = new Informer({ ...common, resource: r.services });
  const slices = new Informer({ ...common, resource: r.endpointSlices });
  const watchedZone = new Zone('cluster.local');
  syncNames(watchedZone, services, slices);
  const stopping = new AbortController();
  const ended = [services.start(stopping.signal), slices.start(stopping.signal)];
  await Promise.all([services.synced(stopping.signal), slices.synced(stopping.signal)]);
  const codes = () => ['blue', 'green'].map((name) => watchedZone.resolve(`${name}.${domain}`, 'A')?.code);
  assert.equal(codes(), ['NOERROR', 'NXDOMAIN']);
  const given = new Promise<void>((resolve) => slices.onChange(() => resolve()));
  await client.patch(r.endpointSlices, 's', 'merge', { metadata: labels('green') }, into);
  await given;
  assert.equal(codes(), ['NXDOMAIN', 'NOERROR']);
  stopping.abort(new Error('end of test'));
  await Promise.all(ended);
});

test('the CIDRs of the nodes present at startup are applied in one batch, later ones as they arrive', async () => {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const { client } = await testRegistry();
  const add = (number: number) =>
    client.create(r.nodes, { metadata: { name: `n${number}` }, spec: { podCIDRs: [`10.42.${number}.0/24`] } });
  for (const number of [1, 2, 3]) await add(number);
  const common = { client, clock, random, logger: silentLogger };
  const [nodes, cidrs] = [new Informer({ ...common, resource: r.nodes }), new Informer({ ...common, resource: r.serviceCidrs })];
  const reported: number[] = [];
  syncRanges({ setRanges: (ranges) => reported.push(ranges.length) }, nodes, cidrs);
  const ended = nodes.start(stop.signal);
  await settle();
  await add(4);
  await settle();
  assert.equal(reported, [3, 4]);
  stop.abort(new Error('over'));
  await ended;
});

test.run();

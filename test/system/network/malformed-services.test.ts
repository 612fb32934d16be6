/**
 * One namespace's damaged Services, EndpointSlices, NetworkPolicies and pods, stored past the API's validation. A node watches them
 * through the real API and writes its rules with the real nft. Nothing may fail, and another namespace notices nothing.
 */

import { isIP } from 'node:net';
import { decode, encode, type RecordType } from 'dns-packet';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { type Logger, silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import { createHttpClient } from '../../../src/machinery/client/http-client.ts';
import type { Informer } from '../../../src/machinery/client/informer.ts';
import type { KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { AnswerCache } from '../../../src/network/dns/cache.ts';
import { Resolver } from '../../../src/network/dns/resolver.ts';
import { Zone } from '../../../src/network/dns/zone.ts';
import { nameInformers, syncNames } from '../../../src/network/dns/zone-sync.ts';
import { serviceNames } from '../../../src/network/mdns/wanted.ts';
import { type ServiceParts, servicesPart } from '../../../src/network/parts/services.ts';
import { readContent } from '../../../src/network/pod/nftables/elements.ts';
import { unusedChainsMax } from '../../../src/network/pod/services/backend-chains.ts';
import { malformed, malformedRuns } from '../../support/malformed-objects.ts';
import { untilWith } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../../unit/api/listening.ts';
import { TestClient } from '../../unit/api/test-client.ts';
import { nodeName, objectsOf, type Stored } from './team-objects.ts';
import { type TestNode, TestNodes } from './test-hosts.ts';

const team = objectsOf('team', 11);
const other = objectsOf('other', 77);
/** Matches the other namespace's addresses and ports. */
const ofOther = /[.:]77\b|\b(300|301|80|81|53)77\b/;

const stopping = new AbortController();
const running: Promise<unknown>[] = [];
/** What the node has logged as a warning or an error. */
const failures: unknown[] = [];
const until = untilWith({ intervalMs: 1, timeoutMs: 60_000, details: () => JSON.stringify(failures) });

let nodes: TestNodes;
let node: TestNode;
let api: ListeningApi;
let store: TestClient;
let parts: ServiceParts;
let names: ReturnType<typeof nameInformers>;
let resolver: Resolver;
/** The last argument of `setPolicies`, as JSON. */
let isolations = '';
let untouched: unknown;

test.before(async () => {
  nodes = new TestNodes();
  [node] = (await nodes.make(1)) as [TestNode];
  await node.network.start(`${node.podCidr},fd98:0:0:1::/64`, node.nodeIp);

  api = await listeningApi();
  const client = createHttpClient({ url: `https://127.0.0.1:${api.port}`, ca: api.issuer.ca, ...api.admin });
  store = new TestClient(client, api.store);
  for (const { resource, object } of [...team.all, ...other.all]) await store.put(resource, object);

  const fail = (fields: { error?: unknown }, message: string) => void failures.push(`${message}: ${fields.error}`);
  const logger: Logger = { ...silentLogger, warn: fail, error: fail, child: () => logger };
  const common = { client, clock, random: seededRandom(1), logger };
  await Promise.all([startRules(common), startDns(common)]);
  await settle(team.ownPod);
  untouched = await stateOfOther();
});

test.after(async () => {
  stopping.abort(new Error('end of test'));
  await Promise.all(running);
  await api.close();
  await nodes.remove();
});

async function startRules(common: Parameters<typeof nameInformers>[0]): Promise<void> {
  const { network } = node;
  const setPolicies = network.setPolicies.bind(network);
  network.setPolicies = (given) => {
    isolations = JSON.stringify(given);
    return setPolicies(given);
  };

  const { signal } = stopping;
  const ignore = () => undefined;
  parts = servicesPart({
    ...common,
    network,
    signal,
    options: { nodeName },
    node: () => ({ metadata: { name: nodeName } }),
    statusUpdater: { onLabels: ignore, onPorts: ignore, nodes: { list: () => [], onChange: ignore } },
    runInBackground: (run: () => Promise<void>) => running.push(run()),
  } as never);
  await Promise.all([parts.proxy.start(signal), parts.policies.start(), parts.hostPorts.start()]);

  // A third namespace admits all pods, which shows when the node has seen the latest of them.
  const spec = { podSelector: {}, policyTypes: ['Ingress'], ingress: [{ from: [{ namespaceSelector: {} }] }] };
  await store.put(r.networkPolicies, { metadata: { name: 'all', namespace: 'default' }, spec });
  await parts.policies.admit({ metadata: { name: 'all', namespace: 'default', uid: 'all' } } as Pod, ['10.98.1.2']);
  await startPod(other.ownPod, other.ownIps);
}

async function startDns(common: Parameters<typeof nameInformers>[0]): Promise<void> {
  const zone = new Zone('cluster.local');
  names = nameInformers(common);
  syncNames(zone, names.services, names.slices);
  running.push(names.services.start(stopping.signal), names.slices.start(stopping.signal));

  const forwarder = { request: async () => undefined } as never;
  resolver = new Resolver({ zone, hosts: new Map(), cache: new AnswerCache(clock), forwarder, random: common.random });
}

async function startPod(pod: Pod, ips: readonly string[]): Promise<void> {
  await parts.hostPorts.release(pod.metadata.uid!);
  parts.hostPorts.reserve(pod);
  await parts.hostPorts.lead(pod.metadata.uid!, ips);
  await parts.policies.admit(pod, ips);
}

let markCount = 0;

/** Resolves when the kernel and DNS have all that is stored. Each watch is in order, so a later object marks its progress. */
async function settle(ownPod: Pod): Promise<void> {
  markCount++;
  const metadata = { name: 'mark', namespace: 'default', uid: `mark-${markCount}` };
  const podIP = `10.97.${markCount >> 8}.${markCount & 255}`;
  await store.put(r.services, { metadata, spec: { clusterIP: 'None' } });
  await store.put(r.endpointSlices, {
    metadata: { ...metadata, labels: { 'kubernetes.io/service-name': metadata.uid } },
    addressType: 'IPv4',
  });
  await store.put(r.pods, { metadata, spec: { nodeName: 'm2', containers: [] }, status: { podIP } });

  const informers = [parts.services, parts.slices, names.services, names.slices] as Informer<KubeObject>[];
  await until('the marks', () => informers.every((one) => one.get('default', 'mark')?.metadata.uid === metadata.uid));
  await until('the marking pod', () => isolations.includes(`"${podIP}"`) || failures.length > 0);
  await parts.proxy.synced(0, clock, stopping.signal);
  await startPod(ownPod, team.ownIps);
}

async function answersIn(namespace: string): Promise<unknown[]> {
  const services = ['web', 'headless', 'vip', 'alias', 'chain', 'db', 'db.shop', 'pod-1.headless', '_http._tcp.headless'];
  const requests = services.flatMap((name) =>
    ['A', 'AAAA', 'SRV'].map((type) => [`${name}.${namespace}.svc.cluster.local`, type]),
  );

  const replies = [...requests, ['77.1.43.10.in-addr.arpa', 'PTR']].map(async ([name = '', type]) => {
    const query = encode({ type: 'query', id: 1, questions: [{ name, type: type as RecordType }] });
    const { flags, answers = [] } = decode((await resolver.answer(query, { tcp: true })) as Buffer);
    return [name, type, flags, answers.map((response) => JSON.stringify(response)).sort()];
  });
  return Promise.all(replies);
}

/** The other namespace's elements, the rules that they lead to, and its DNS answers. */
async function stateOfOther(): Promise<{ rules: string[]; answers: unknown[] }> {
  const rules = ['ip', 'ip6'].flatMap((family) => {
    const listing = node.run('nft', '-j', 'list', 'table', family, 'kontiki');
    const elements = [...readContent(listing)].flatMap(([name, all]) =>
      [...all].map((element) => `${name} ${element.join(' ')}`),
    );
    // Any policy may have the other namespace's pods in its sets.
    const own = elements.filter((element) => ofOther.test(element) && !element.startsWith('policy_pods'));

    const chains = new Set(own.map((element) => /(?:goto|jump) (\w+)$/.exec(element)?.[1]));
    const { nftables } = JSON.parse(listing) as { nftables: { rule?: { chain: string; expr: unknown } }[] };
    const ofChains = nftables.flatMap(({ rule }) =>
      rule && chains.has(rule.chain) ? JSON.stringify([rule.chain, rule.expr]) : [],
    );

    const peerSets = new Set(ofChains.join().match(/policy_pods_\d+/g));
    return [...own, ...ofChains, ...elements.filter((element) => peerSets.has(element.split(' ')[0] as string))];
  });
  return { rules: rules.sort(), answers: await answersIn('other') };
}

/** Replaces objects of the team, checks the node, and stores the valid ones again. */
async function withDamage(damaged: readonly Stored[], check: () => void = () => {}): Promise<void> {
  for (const { resource, object } of damaged) await store.put(resource, object);
  try {
    await settle(store.find(r.pods, 'own', 'team') as Pod);
    await answersIn('team');
    for (const { name, addresses } of serviceNames(parts.services.list())) assert.ok(name.length <= 253 && addresses.every(isIP));

    assert.is(failures.length, 0, failures.splice(0).join('\n'));
    assert.equal(await stateOfOther(), untouched);
    check();
  } finally {
    for (const { resource, object } of damaged) await store.put(resource, valid(resource, object.metadata.name).object);
  }
}

const valid = (resource: unknown, name: string): Stored =>
  team.all.find((one) => one.resource === resource && one.object.metadata.name === name) as Stored;

/** A copy with one changed field. */
function changed(resource: unknown, name: string, path: string, value: unknown): Stored {
  const { object } = structuredClone(valid(resource, name));
  const steps = path.split('.');
  const parent = steps.slice(0, -1).reduce((part, step) => part[step] as never, object as Record<string, unknown>);
  parent[steps.at(-1) as string] = value;
  return { resource: resource as r.Resource, object };
}

const listed = (kind: string, name: string) => node.run('nft', 'list', kind, 'ip', 'kontiki', name);

test('the valid objects give rules and names', async () => {
  const { rules, answers } = await stateOfOther();
  for (const map of ['service_ports', 'node_ports', 'service_addresses', 'guarded_for', 'policies_in', 'host_ports_of'])
    assert.is(rules.filter((rule) => rule.startsWith(`${map} `)).length > 1, true, map);
  assert.match(JSON.stringify(answers), '10.43.1.77');
});

test('a value that nft would refuse or misread costs only itself', async () => {
  const dotted = '1:2:3:4:5:6:1.2.3.4';
  const damaged = [
    changed(r.services, 'web', 'spec.loadBalancerSourceRanges', [`${dotted}/128`]),
    changed(r.services, 'alias', 'spec.externalName', `${'x'.repeat(200)}.example`),
    changed(r.services, 'vip', 'spec.clusterIPs', ['None']),
    changed(r.endpointSlices, 'web-0', 'ports.0.port', 70_000),
    changed(r.endpointSlices, 'web-1', 'endpoints.0.addresses', [dotted]),
    changed(r.endpointSlices, 'headless-0', 'endpoints.0.addresses', ['10.98.1.11\n']),
    changed(r.pods, 'own', 'spec.containers.0.ports.0.hostIP', '10.99.0.1 . tcp . 1 : 10.0.0.1 . 1 }; flush ruleset #'),
  ];
  await withDamage(damaged, () => {
    assert.match(listed('map', 'sticky_targets'), '10.98.1.11 . 53');
    assert.match(listed('map', 'host_ports'), '10.98.1.11 . 81');
  });
});

test('a policy that cannot be read isolates its pods', async () => {
  await withDamage([changed(r.networkPolicies, 'web', 'spec.podSelector.matchExpressions.0.operator', 'Is')], () => {
    const [, chain = ''] = /10\.98\.1\.11 : jump (\w+)/.exec(listed('map', 'policies_in')) ?? [];
    assert.match(listed('chain', chain), /\{\s+goto policy_refuse\s+\}/);
  });
});

test('damaged objects change nothing for another namespace', async () => {
  const cycles = ['alias', 'chain', 'web'].map((name) => `${name}.team.svc.cluster.local`);
  const spellings = ['1:2:3:4:5:6:1.2.3.4', 'FD98:0:0:1::11', '10.98.001.11', '::1.2.3.4', '::/0', '0.0.0.0/0', '10.1.2.3/8'];
  const texts = [...cycles, ...spellings, 'vip', 'headless', '../other/web', 'web.other', 'ExternalName', 'None', 'IPv6', 'SCTP'];

  const damages = team.all.map(({ resource, object }) => {
    const { labels = {} } = object.metadata;
    const relabelled = malformed({ labels }, { texts }).map((more) => ({ ...object, metadata: { ...object.metadata, ...more } }));
    const damaged =
      resource.kind === 'Namespace' ? relabelled : fc.oneof({ arbitrary: malformed(object, { texts }), weight: 9 }, relabelled);
    return damaged.map((one) => ({ resource, object: one }));
  });

  const someDamages = fc.array(fc.oneof(...damages), { minLength: 1, maxLength: 8, size: 'max' });
  await fc.assert(
    fc.property(someDamages, (damaged) => withDamage(damaged)),
    { ...malformedRuns(20) },
  );
});

test('the chains of former affinity timeouts do not pile up in the kernel', async () => {
  const backends = [{ ip: '10.98.1.11', port: 80 }];
  const withTimeouts = (first: number) =>
    Array.from(
      { length: 300 },
      (_, index) => ({ protocol: 'tcp', port: 1 + index, backends, stickySeconds: first + index }) as const,
    );

  for (const frontends of [withTimeouts(1_000), withTimeouts(2_000), [], []]) await node.network.setServices(frontends, []);
  assert.is(node.run('nft', 'list', 'chains', 'ip').match(/chain (stick|pick)/g)?.length, unusedChainsMax);
});

test.run();

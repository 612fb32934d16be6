/** What `why`, the problems and a Gateway's status say about addresses that nodes cannot serve. */

import * as assert from 'uvu/assert';
import { routeDetector } from '../../../src/cluster/problems/detectors/routes.ts';
import { unreachableAddressDetector } from '../../../src/cluster/problems/detectors/unreachable-addresses.ts';
import { addressStatus } from '../../../src/controllers/address-service.ts';
import type { Service } from '../../../src/machinery/kinds/types.ts';
import { externalAddressesAnnotation } from '../../../src/machinery/network/external-addresses.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import type { AccessPathsResponse, WhyResponse } from '../../../src/why/index.ts';
import { test } from '../../support/uvu.ts';
import { problemCluster, type Stored } from '../cluster/problems/cluster.ts';
import { addressService, balanced, closed, reportingNode, type State } from '../network/services/reporting-nodes.ts';

const nodesIn = (states: readonly State[]) => states.map((state, index) => reportingNode('abc'[index]!, state));

function clusterWith(service: Service, states: readonly State[], ...more: Stored[]) {
  const nodes = nodesIn(states).map((node): Stored => [r.nodes, node]);
  return problemCluster([[r.services, service], ...nodes, ...more], [unreachableAddressDetector], {});
}

const isBlamed = ({ causes = [] }: WhyResponse) => causes.some(({ code }) => code === 'address-unreachable');
const onlyHttps = { closed: ['80/tcp'] };

const verdicts: [title: string, states: State[], evidence?: string][] = [
  ['one node can serve it', [closed, 'no carrier', {}]],
  ['no node has its subnet, so it may be routed', ['off subnet', 'off subnet']],
  ['the firewall admits some clients', [{ isRestricted: true }]],
  ['one of its ports is denied', [onlyHttps]],
  ['the report is from before a rollback', ['rolled back']],
  ['every firewall closes it', [closed, closed], '443/tcp'],
  ['the only cable to its subnet is pulled', ['no carrier', 'off subnet'], 'eth1'],
  ['another device has it', [{ usedBy: '02:00:00:00:00:01' }], '02:00:00:00:00:01'],
];
for (const [title, states, evidence] of verdicts) {
  test(`an address is ${evidence ? 'a' : 'no'} problem if ${title}`, async () => {
    await using cluster = await clusterWith(balanced, states);
    const { items, unknown } = await cluster.problems();
    assert.equal([items.map(({ severity }) => severity), unknown], [evidence ? ['critical'] : [], []]);
    assert.is(isBlamed(await cluster.why('administrator', 'service/web')), Boolean(evidence));
    if (evidence) assert.match(items[0]!.cause, evidence);

    const { problem } = addressStatus(
      { metadata: { name: 'public', namespace: 'shop' } },
      () => addressService('Gateway'),
      nodesIn(states),
    );
    assert.is(problem?.reason, evidence && 'AddressNotUsable');
  });
}

test('with the policy Local, only nodes with a pod count', async () => {
  const local = { ...balanced, spec: { ...balanced.spec, externalTrafficPolicy: 'Local' } } as Service;
  const metadata = { name: 'web', namespace: 'shop', labels: { 'kubernetes.io/service-name': 'web' } };
  const slice = (nodeName: string): Stored => [
    r.endpointSlices,
    { metadata, endpoints: [{ addresses: ['10.42.0.2'], nodeName }] },
  ];

  await using cluster = await clusterWith(local, ['no carrier', {}], slice('a'));
  assert.is((await cluster.problems()).items.length, 1);
  await cluster.put(...slice('b'));
  assert.is((await cluster.problems()).items.length, 0);
});

test("a Gateway's closed port is a warning", async () => {
  await using cluster = await clusterWith(addressService('Gateway'), [onlyHttps]);
  assert.equal(
    (await cluster.problems()).items.map(({ severity }) => severity),
    ['warning'],
  );
});

const ingress = (name: string, more = {}): Stored => [
  r.ingresses,
  { metadata: { name, namespace: 'shop' }, spec: { ingressClassName: 'public', ...more } },
];
const classMetadata = { name: 'public', annotations: { 'kontiki.io/address': 'auto' } };
const ingressClass: Stored = [r.ingressClasses, { metadata: classMetadata, spec: { controller: 'kontiki.io/ingress' } }];
const ingresses = [ingress('plain'), ingress('secure', { tls: [{ hosts: ['shop.test'] }] })];

test('an Ingress is not served if the port that it needs is closed', async () => {
  await using cluster = await clusterWith(addressService('IngressClass'), [onlyHttps], ingressClass, ...ingresses);
  assert.ok(isBlamed(await cluster.why('administrator', 'ingress/plain')));
  assert.not(isBlamed(await cluster.why('administrator', 'ingress/secure')));
  assert.equal((await cluster.problems()).items, []);
});

test('a closed address and the Ingresses behind it fire one alert', async () => {
  const nodes: Stored = [r.nodes, reportingNode('a', closed)];
  const objects: Stored[] = [[r.services, addressService('IngressClass')], nodes, ingressClass, ...ingresses];
  await using cluster = await problemCluster(objects, [unreachableAddressDetector, routeDetector], {});
  await cluster.fireAlerts();
  assert.equal(
    cluster.record.alerts.map(({ name }) => name),
    ['AddressUnreachable'],
  );
});

const routedTo = (node: string): Stored => {
  const annotations = { [externalAddressesAnnotation]: JSON.stringify({ routed: { '203.0.113.200': node } }) };
  return [r.clusterSettings, { metadata: { name: 'cluster', annotations } }];
};

test('a site is not served while the node of its routed address is down', async () => {
  const onNodes: Stored = [r.ingressClasses, { ...ingressClass[1], metadata: { name: 'public' } }];
  const external = { ...balanced, spec: { ...balanced.spec, externalIPs: ['203.0.113.200'] } } as Service;
  await using cluster = await clusterWith(external, [{}], onNodes, ingress('plain'), routedTo('a'));
  const blamed = async () => [
    isBlamed(await cluster.why('administrator', 'ingress/plain')),
    isBlamed(await cluster.why('owner', 'ingress/plain')),
    isBlamed(await cluster.why('owner', 'service/web')),
  ];
  assert.equal(await blamed(), [false, false, false]);

  await cluster.put(...routedTo('dead'));
  assert.equal(await blamed(), [true, true, true]);
  assert.is((await cluster.why('administrator', 'ingress/plain')).state, 'not fully served');
});

test("a site at a pool's address outside all subnets is only possibly served while a node is down", async () => {
  const site: Stored = [r.ingresses, { ...ingress('plain')[1], status: balanced.status }];
  await using cluster = await clusterWith(addressService('IngressClass'), ['off subnet', 'off subnet'], ingressClass, site);
  const state = async () => (await cluster.why('administrator', 'ingress/plain')).state;
  const before = await state();

  const node = reportingNode('b', 'off subnet');
  await cluster.put(r.nodes, { ...node, status: { ...node.status, conditions: [{ type: 'Ready', status: 'Unknown' }] } });
  assert.equal([before, await state()], ['served', 'perhaps not served']);
});

test('the Service that holds the address of a class is no entry point', async () => {
  await using cluster = await clusterWith(addressService('IngressClass'), [{}]);
  assert.equal((await cluster.why<AccessPathsResponse>('administrator', 'ways', 'kube-system')).entrances, []);
});

test.run();

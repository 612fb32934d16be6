/** Which of the proxy's connections NetworkPolicies refuse. test/system/network/ingress-policies.test.ts sends the requests. */
import * as assert from 'uvu/assert';
import type { Ingress } from '../../../../src/machinery/kinds/kind-types.ts';
import { virtualIpOfAnnotation } from '../../../../src/machinery/network/compose-services.ts';
import { composeProjectLabel } from '../../../../src/machinery/pods/anonymous-volumes.ts';
import { type Call, callsOfGatewayRoute, callsOfIngress, listedReach } from '../../../../src/network/index.ts';
import { asId } from '../../../../src/routing/checked.ts';
import type { GatewayRoute } from '../../../../src/routing/gateway/types.ts';
import { type Middleware, middlewares } from '../../../../src/routing/traefik/types.ts';
import { noTraefik } from '../../../../src/routing/traefik/view.ts';
import { test } from '../../../support/uvu.ts';
import * as c from './call-cases.ts';

const reachWith = (...more: c.Stored[]) => listedReach(c.listOf([...c.cluster, ...more]))!;

/** `open`, or the directions that refuse the first such connection. */
function verdictOf(route: Parameters<typeof c.ingressOf>[1], ...more: c.Stored[]): string {
  const { reach, findService } = reachWith(...more);
  const [refusal] = callsOfIngress(c.ingressOf('app', route)[1] as Ingress, findService, {}).flatMap((one) =>
    reach.refusals(one),
  );
  return refusal?.directions.join() ?? 'open';
}

const ledger = { authUrl: 'http://ledger.bank.svc/verify' };
const toLedger: Record<string, [route: Parameters<typeof verdictOf>[0], ...more: c.Stored[]]> = {
  'its Service': [ledger],
  'its short name': [{ authUrl: 'http://ledger.bank/' }],
  'an ExternalName': [
    { authUrl: 'http://via/' },
    c.serviceOf('shop/via', { type: 'ExternalName', externalName: 'ledger.bank.svc' }),
  ],
  "the pod's IP": [{ authUrl: `http://${c.ips.ledger}:8080/` }],
  'an IPv4-mapped IP': [{ authUrl: `http://[::ffff:${c.ips.ledger}]:8080/` }],
  'the cluster IP': [{ authUrl: `http://${c.ips.service}/` }],
  'the node port': [{ authUrl: `http://${c.ips.node}:${c.nodePort}/` }],
  'the node port of the bridge': [{ authUrl: `http://10.99.0.17:${c.nodePort}/` }],
  'a host port': [{ authUrl: `http://${c.ips.node}:81/` }, c.podOf('bank/other', '10.99.0.20', {}, 81)],
  'a virtual IP': [
    { authUrl: 'http://10.99.0.12:8080/' },
    c.serviceOf('bank/all', { clusterIP: '10.99.0.12', clusterIPs: ['10.99.0.12'] }, { [virtualIpOfAnnotation]: 'ledger' }),
  ],
  'a hand-written auth server': [{ authUrl: 'http://stolen/' }],
  'a hand-written backend': [{ service: 'stolen' }],
  "a slice with the controller's label": [
    { service: 'forged' },
    c.serviceOf('shop/forged'),
    c.sliceOf('shop/forged', c.ips.ledger, c.managed),
  ],
  'a slice beside those of a selector': [{}, c.sliceOf('shop/web', c.ips.ledger, { suffix: '-more' })],
  'a slice with the cluster IP': [
    { service: 'twice' },
    c.serviceOf('shop/twice'),
    c.sliceOf('shop/twice', c.ips.service, { port: 80 }),
  ],
};

test("each way to another namespace's pod obeys its ingress policies and the caller's egress policies", () => {
  const admitting = c.policyOf('bank/shop', { ingress: [{ from: [c.peerNamed('shop')], ports: [{ port: 'web' }] }] });
  const allowing = c.policyOf('shop/bank', { egress: [{ to: [c.peerNamed('bank')], ports: [{ port: 8080 }] }] });
  const cases: [c.Stored[], string][] = [
    [[c.policyOf('other/none', {})], 'open'],
    [[c.closedBank], 'ingress'],
    [[c.closedShop], 'egress'],
    [[c.closedBank, c.closedShop], 'egress,ingress'],
    [[c.closedBank, c.closedShop, admitting, allowing], 'open'],
  ];
  for (const [name, [route, ...more]] of Object.entries(toLedger)) {
    for (const [policies, expected] of cases) assert.is(verdictOf(route, ...more, ...policies), expected, name);
  }
});

test('the caller is a pod of its namespace without labels', () => {
  const block = (cidr: string, ...except: string[]) => ({ ipBlock: { cidr, except } });
  const peers: [object, string][] = [
    [{ namespaceSelector: {} }, 'open'],
    [block('10.99.0.16/28'), 'open'],
    [c.peerNamed('other'), 'ingress'],
    [{ podSelector: {} }, 'ingress'],
    [{ ...c.peerNamed('shop'), podSelector: { matchLabels: { app: 'web' } } }, 'ingress'],
    [block(`${c.ips.node}/32`), 'ingress'],
    [block('0.0.0.0/0', '10.0.0.0/8'), 'ingress'],
  ];
  for (const [peer, expected] of peers)
    assert.is(verdictOf(ledger, c.policyOf('bank/p', { ingress: [{ from: [peer] }] })), expected, JSON.stringify(peer));

  assert.is(verdictOf(ledger, c.policyOf('shop/web', { podSelector: { matchLabels: { app: 'web' } }, egress: [] })), 'open');
  assert.is(verdictOf(ledger, c.policyOf('bank/db', { podSelector: { matchLabels: { app: 'db' } } })), 'open');
});

test('a namespace reaches its own pods, but no other host that its egress policies deny', () => {
  const closed = [c.closedShop, c.policyOf('shop/nobody', {})];
  for (const authUrl of ['http://web/', `http://${c.ips.web}:8080/`, 'http://$host/verify'])
    assert.is(verdictOf({ authUrl }, ...closed), 'open', authUrl);

  const toPort = (port: number) => c.policyOf('shop/out', { egress: [{ ports: [{ port }] }] });
  for (const route of [{ service: 'nas' }, { authUrl: 'http://outside.test:8080/' }, { authUrl: 'http://[fd00::9]:8080/' }]) {
    assert.is(verdictOf(route, ...closed, toPort(443)), 'egress');
    assert.is(verdictOf(route, ...closed, toPort(8080)), 'open');
  }
});

test('an address of the pod network is refused until its pod is known', () => {
  assert.is(verdictOf({ authUrl: 'http://10.99.0.30/' }, c.closedBank), '');
});

test("a host name's map has the egress rules, and the addresses that lead to pods", () => {
  const mapOf = (port: number, ...policies: c.Stored[]) =>
    Object.fromEntries(reachWith(...policies).reach.mapOf({ caller: 'shop', name: asId('outside.test'), port }));
  const open = { '0.0.0.0/0': 'open', '::/0': 'open', '10.99.0.16/28': 'closed' };
  assert.equal(mapOf(80, c.closedBank), { ...open, '10.99.0.17/32': 'open', [`${c.ips.service}/32`]: 'closed' });
  assert.equal(mapOf(c.nodePort, c.closedBank), {
    ...open,
    ...{
      '10.99.0.17/32': 'closed',
      [`${c.ips.node}/32`]: 'closed',
      [`${c.ips.service}/32`]: 'closed',
      '127.0.0.1/32': 'forwarded',
    },
  });

  const to = [{ ipBlock: { cidr: '10.99.0.0/27', except: ['10.99.0.8/30'] } }];
  assert.equal(mapOf(80, c.policyOf('shop/lan', { egress: [{ to }] })), {
    ...{ '0.0.0.0/0': 'closed', '::/0': 'closed', '10.99.0.0/29': 'open', '10.99.0.12/30': 'open' },
    ...{ '10.99.0.17/32': 'open', [`${c.ips.service}/32`]: 'open' },
  });
});

const middlewareOf = (namespace: string, address: string, labels = {}) =>
  ({ metadata: { name: 'auth', namespace, labels }, spec: { forwardAuth: { address } } }) as unknown as Middleware;

test("a Compose project's auth server admits all namespaces, and its other services none", () => {
  const labels = { [composeProjectLabel]: 'sso' };
  const policy = (marked: object) => c.policyOf('bank/ledger', { podSelector: { matchLabels: { app: 'ledger' } } }, marked);
  const declared = (address: string): c.Stored => [middlewares[0]!, middlewareOf('bank', address, labels)];

  assert.is(verdictOf(ledger, policy(labels), declared('http://ledger:8080/verify')), 'open');
  assert.is(verdictOf(ledger, policy(labels), declared('http://ledger:9091/verify')), 'ingress');
  assert.is(verdictOf(ledger, policy(labels)), 'ingress');
  assert.is(verdictOf(ledger, policy({}), declared('http://ledger:8080/verify')), 'ingress');
});

test("a Gateway route's auth request is its own namespace's, wherever its backend is, and a mirror is a backend", () => {
  const { reach, findService } = reachWith(c.closedBank);
  const filters = [
    { type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'auth' } },
    { type: 'RequestMirror', requestMirror: { backendRef: { name: 'stolen', port: 80 } } },
  ];
  const rules = [{ filters, backendRefs: [{ namespace: 'bank', name: 'ledger', port: 80 }] }];
  const route = { metadata: { name: 'app', namespace: 'shop' }, spec: { rules } } as GatewayRoute;
  const calls = callsOfGatewayRoute(route, findService, { ...noTraefik, middlewares: [middlewareOf('shop', ledger.authUrl)] });

  const textOf = (call: Call) => `${call.purpose} for ${call.caller}: ${reach.refusals(call)[0]?.directions ?? 'open'}`;
  assert.equal(calls.map(textOf), ['auth server for shop: ingress', 'backend for bank: open', 'backend for shop: ingress']);
});

test.run();

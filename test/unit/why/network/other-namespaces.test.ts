/** What a user of one namespace is told about a route does not depend on the objects of a namespace that it calls. */
import * as assert from 'uvu/assert';
import type { Ingress } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Service } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { signInBy } from '../../../../src/routing/gateway/external-auth.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { traefikRouting } from '../../../../src/routing/traefik/routing.ts';
import { type IngressRoute, type Middleware, middlewares } from '../../../../src/routing/traefik/types.ts';
import { noTraefik } from '../../../../src/routing/traefik/view.ts';
import { test } from '../../../support/uvu.ts';
import * as c from '../../network/ingress/call-cases.ts';
import { explainedIn, mistakesIn } from './explained-route.ts';

const ofShop = [
  ...c.cluster.filter(([, { metadata }]) => metadata.namespace !== 'bank'),
  c.serviceOf('shop/alias', { type: 'ExternalName', externalName: 'ledger.bank.svc' }),
  c.serviceCidrOf('10.99.0.8/29'),
];
const ledger = c.cluster.filter(([, { metadata }]) => metadata.namespace === 'bank');
const aliasOf = (externalName: string) => c.serviceOf('bank/ledger', { type: 'ExternalName', externalName });

const banks: Record<string, c.Stored[]> = {
  empty: [],
  open: ledger,
  closed: [...ledger, c.closedBank],
  'another port': [
    ...c.serverOf('bank/ledger', c.ips.ledger, { clusterIPs: [c.ips.service], ports: [{ port: 81 }] }),
    c.closedBank,
  ],
  'an alias of a host': [aliasOf('outside.test')],
  'an alias that loops': [aliasOf('ledger.bank.svc')],
};

const names = ['ledger.bank', 'ledger.bank.svc', 'ledger.bank.svc.cluster.local.', 'alias'];
const addresses = [c.ips.service, `${c.ips.ledger}:8080`, `${c.ips.node}:${c.nodePort}`, 'sso.test'];

async function assertIndependent(what: string, told: (all: c.Stored[]) => unknown) {
  const expected = await told(ofShop);
  for (const [name, bank] of Object.entries(banks)) assert.equal(await told([...ofShop, ...bank]), expected, `${what}: ${name}`);
}

const finderOf = (all: c.Stored[]) => (namespace: string, name: string) =>
  c
    .listOf(all)<Service>(r.services)
    .find(({ metadata }) => metadata.namespace === namespace && metadata.name === name);

const middlewareOf = (namespace: string, spec: object) => ({ metadata: { namespace, name: 'm' }, spec }) as Middleware;
const forwardAuth = (name: string) => ({ forwardAuth: { address: `http://${name}/` } });
const filters = [{ type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'm' } }];
const noSecret = () => undefined;

test('the Events of an Ingress', async () => {
  for (const name of names) {
    const ingress = c.ingressOf('app', { authUrl: `http://${name}/` })[1] as Ingress;
    await assertIndependent(name, (all) => routingOf([ingress], noSecret, finderOf(all)).problems);
  }
});

test("the Events of an Ingress that uses the other namespace's Middleware", async () => {
  const ingress = c.ingressOf('app', {})[1] as Ingress;
  ingress.metadata.annotations = { 'traefik.ingress.kubernetes.io/router.middlewares': 'bank-m@kubernetescrd' };

  for (const spec of [forwardAuth('ledger'), { errors: { status: ['500'], service: { name: 'ledger', port: 80 } } }]) {
    const traefik = { ...noTraefik, middlewares: [middlewareOf('bank', spec)] };
    await assertIndependent(
      Object.keys(spec).join(),
      (all) => routingOf([ingress], noSecret, finderOf(all), { traefik }).problems,
    );
  }
});

test('the Events of an IngressRoute', async () => {
  const routes = [{ match: 'Host(`app.test`)', middlewares: [{ name: 'm' }], services: [{ name: 'web', port: 80 }] }];
  const route = { metadata: { namespace: 'shop', name: 'app' }, spec: { routes } } as IngressRoute;

  for (const name of names) {
    const view = { ...noTraefik, routes: [route], middlewares: [middlewareOf('shop', forwardAuth(name))] };
    await assertIndependent(name, (all) => traefikRouting(view, noSecret, finderOf(all)).problems);
  }
});

test('the conditions of a Gateway route, and the status 500 that goes with them', async () => {
  for (const name of names)
    await assertIndependent(name, (all) => {
      const view = { service: finderOf(all), middlewares: [middlewareOf('shop', forwardAuth(name))] };
      return 'reason' in signInBy(view, 'shop', filters)!;
    });
});

const routes = [...[...names, ...addresses].map((one) => ({ authUrl: `http://${one}/` })), { service: 'stolen' }];

for (const [egress, policy] of Object.entries({ open: c.policyOf('shop/inbound', {}), closed: c.closedShop }))
  test(`what \`why\` says about an Ingress whose egress is ${egress}`, async () => {
    for (const route of routes)
      await assertIndependent(JSON.stringify(route), (all) =>
        explainedIn([...all, policy, c.ingressOf('app', route)], 'ingress/app', 'shop'),
      );
  });

test("the mistakes of a Gateway route, which an administrator's include", async () => {
  const spec = { rules: [{ filters, backendRefs: [{ name: 'web', port: 80 }] }] };
  const route = { metadata: { namespace: 'shop', name: 'app' }, spec };
  const mistakes = (all: c.Stored[], only?: string) =>
    mistakesIn([...all, [middlewares[0]!, middlewareOf('shop', forwardAuth('ledger.bank.svc'))]], route, only);

  await assertIndependent('HTTPRoute', (all) => mistakes(all, 'shop'));
  const counts = await Promise.all(
    [[], ledger, banks.closed!].map(async (bank) => (await mistakes([...ofShop, ...bank])).length),
  );
  assert.equal(counts, [1, 0, 1]);
});

test('an administrator is told whether the Service and its port exist, by any of its names', async () => {
  for (const name of names) {
    const stateWith = async (bank: c.Stored[]) =>
      (await explainedIn([...ofShop, ...bank, c.ingressOf('app', { authUrl: `http://${name}/` })], 'ingress/app')).state;
    const states = await Promise.all([ledger, [], banks['another port']!, banks['an alias that loops']!].map(stateWith));
    assert.equal(states, ['served', ...Array(3).fill('not fully served')], name);
  }
});

test.run();

/** A namespace cannot take the requests for another's host unnoticed. */

import * as assert from 'uvu/assert';
import { storedHostUses } from '../../../../../src/api/objects/stored-hosts.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import { explainer } from '../../../../../src/why/index.ts';
import { test } from '../../../../support/uvu.ts';
import { twoTeams } from '../teams.ts';

const host = 'pay.shop.local';
const ingresses = (namespace: string) => `/apis/networking.k8s.io/v1/namespaces/${namespace}/ingresses`;
const gatewayApi = '/apis/gateway.networking.k8s.io/v1';
const ingressRoutes = '/apis/traefik.io/v1alpha1/namespaces/guest/ingressroutes';

function ingress(name: string, host: string | undefined, path = '/', spec = {}, annotations = {}) {
  const paths = [{ path, pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  return { metadata: { name, annotations }, spec: { rules: [{ host, http: { paths } }], ...spec } };
}

const ingressRoute = (name: string, match: string, priority?: number) => ({
  apiVersion: 'traefik.io/v1alpha1',
  kind: 'IngressRoute',
  metadata: { name },
  spec: { routes: [{ kind: 'Rule', match, priority, services: [{ name: 'web', port: 80 }] }] },
});
const ofGatewayApi = (kind: string, name: string, spec: object) => ({
  apiVersion: 'gateway.networking.k8s.io/v1',
  kind,
  metadata: { name },
  spec,
});
const gateway = (name: string, listener: object) =>
  ofGatewayApi('Gateway', name, {
    gatewayClassName: 'ours',
    listeners: [{ name: 'web', port: 80, protocol: 'HTTP', ...listener }],
  });
const httpRoute = (hostname: string) =>
  ofGatewayApi('HTTPRoute', 'route', { parentRefs: [{ name: 'shared', namespace: 'default' }], hostnames: [hostname] });
const solver = (name: string, host: string) => ingress(name, host, '/.well-known/acme-challenge/a-B_9');

const takeovers: [string, object][] = [
  [ingresses('guest'), ingress('longer-path', host, '/login')],
  [ingresses('guest'), ingress('canary', host, '/', {}, { 'nginx.ingress.kubernetes.io/canary': 'true' })],
  [ingresses('guest'), ingress('wildcard', '*.shop.local')],
  [ingresses('guest'), ingress('certificate', 'own.test', '/', { tls: [{ hosts: [host], secretName: 'own' }] })],
  [ingressRoutes, ingressRoute('named', `Host(\`${host.toUpperCase()}\`)`)],
  [ingressRoutes, ingressRoute('all-hosts', 'PathPrefix(`/`)', 1000)],
  [`${gatewayApi}/namespaces/guest/gateways`, gateway('own', { hostname: host })],
  [`${gatewayApi}/namespaces/guest/httproutes`, httpRoute('*.local')],
  [
    '/api/v1/namespaces/guest/services',
    { metadata: { name: 'named', annotations: { 'kontiki.io/local-name': 'pay.shop' } }, spec: { ports: [{ port: 80 }] } },
  ],
];

async function withOwner() {
  const teams = await twoTeams();
  await teams.create(
    `${gatewayApi}/gatewayclasses`,
    ofGatewayApi('GatewayClass', 'ours', { controllerName: 'kontiki.io/gateway' }),
  );
  await teams.create(
    `${gatewayApi}/namespaces/default/gateways`,
    gateway('shared', { allowedRoutes: { namespaces: { from: 'All' } } }),
  );
  await teams.create(ingresses('guest'), ingress('older', 'older.test'));
  await teams.create(ingresses('owner'), ingress('web', host));
  return teams;
}

test("every way to use another namespace's host gets a warning that names the owner", async () => {
  await using teams = await withOwner();

  for (const [path, object] of takeovers) {
    const { warning } = await teams.create(path, object);
    assert.match(warning, 'namespace owner', JSON.stringify(object));
    assert.not.match(warning, 'owner/web');
  }
});

test('the cluster setting refuses them, also in an Ingress that is older than the owner', async () => {
  await using teams = await withOwner();
  await teams.configure({ sharedHosts: 'refuse' });

  for (const [path, object] of takeovers) assert.is((await teams.admin('POST', path, object)).code, 403, JSON.stringify(object));
  const edit = () => teams.guest('PATCH', `${ingresses('guest')}/older`, ingress('older', host));
  assert.is((await edit()).code, 403);

  await teams.admin('DELETE', `${ingresses('owner')}/web`);
  assert.is((await edit()).code, 200);
});

test('what takes no requests from another namespace passes without a warning', async () => {
  await using teams = await withOwner();
  await teams.configure({ sharedHosts: 'refuse' });
  const harmless: [string, object][] = [
    [ingresses('owner'), ingress('second', host, '/api')],
    [ingresses('guest'), ingress('fallback', undefined)],
    [ingresses('guest'), ingress('elsewhere', host, '/', { ingressClassName: 'other' })],
    [ingresses('guest'), ingress('sibling', 'www.shop.local', '/', { tls: [{ hosts: ['*.shop.local'], secretName: 'all' }] })],
    [ingressRoutes, ingressRoute('last', 'PathPrefix(`/`)', 1)],
    [`${gatewayApi}/namespaces/owner/httproutes`, httpRoute('both.test')],
    [`${gatewayApi}/namespaces/guest/httproutes`, httpRoute('both.test')],
  ];

  for (const [path, object] of harmless) assert.is((await teams.create(path, object)).warning, '', JSON.stringify(object));
});

test('of two namespaces that add one host at once, one gets it', async () => {
  await using teams = await twoTeams();
  await teams.configure({ sharedHosts: 'refuse' });

  const responses = await Promise.all(
    ['owner', 'guest'].map((name) => teams.admin('POST', ingresses(name), ingress('web', host))),
  );
  assert.equal(responses.map(({ code }) => code).sort(), [201, 403]);
});

test('namespaces that already share a host can still update their Ingresses', async () => {
  await using teams = await withOwner();
  await teams.create(ingresses('guest'), ingress('web', host, '/login'));
  await teams.configure({ sharedHosts: 'refuse' });

  for (const namespace of ['owner', 'guest']) {
    const response = await teams.admin('PATCH', `${ingresses(namespace)}/web`, ingress('web', host, `/${namespace}`));
    assert.is(response.code, 200, response.text);
    assert.match(response.warning, host);
  }
});

test("cert-manager's solver works from any namespace, and gives that namespace no claim to the host", async () => {
  await using teams = await withOwner();
  await teams.configure({ sharedHosts: 'refuse' });

  assert.is((await teams.create(ingresses('guest'), solver('solver', host))).warning, '');
  assert.is((await teams.guest('POST', ingresses('guest'), solver('imitation', host))).code, 403);
  assert.is((await teams.guest('PATCH', `${ingresses('guest')}/solver`, ingress('solver', host, '/login'))).code, 403);
  assert.is((await teams.guest('POST', ingresses('guest'), ingress('unrelated', 'unrelated.test'))).code, 201);

  await teams.create(ingresses('guest'), solver('early', 'new.test'));
  await teams.create(ingresses('owner'), ingress('new', 'new.test'));
});

test('why names the other namespace, but not its Ingress', async () => {
  await using teams = await withOwner();
  await teams.grant({ apiGroups: ['*'], resources: ['*'], verbs: ['get', 'list'] });
  await teams.create(ingresses('owner'), ingress('intruder', 'older.test', '/login'));
  const explain = explainer({
    decisions: async () => () => [],
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    hostUses: () => storedHostUses(teams.it.store),
    clock: systemClock,
  });

  const { text } = await explain({
    query: new URLSearchParams({ of: 'ingress/older', namespace: 'guest' }),
    client: teams.it.api.client({ name: 'guest', groups: ['system:authenticated'] }),
    signal: new AbortController().signal,
  });
  assert.match(text, 'namespace owner');
  assert.not.match(text, 'intruder');
});

test.run();

/** What a team learns about a route that is left out. test/system/network/malformed-routes.test.ts shows that others are unharmed. */

import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { DefinedKinds } from '../../../src/api/custom-resources/definitions.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { failure } from '../../../src/machinery/values/status.ts';
import { haproxyState, wholeText } from '../../../src/network/ingress/haproxy-config.ts';
import { gateways, grpcRoutes } from '../../../src/routing/gateway/resources.ts';
import { gatewayRouting } from '../../../src/routing/gateway/routing.ts';
import { routingOf } from '../../../src/routing/ingress/routing.ts';
import { merged } from '../../../src/routing/merged.ts';
import { readable } from '../../../src/routing/readable.ts';
import { secretsOfRoutes, traefikRouting } from '../../../src/routing/traefik/routing.ts';
import { ingressRoutes, middlewares } from '../../../src/routing/traefik/types.ts';
import { explainer } from '../../../src/why/index.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { TestClient, testClient } from '../api/test-client.ts';
import { withControllers } from '../controllers/real-controllers.ts';
import { gateway, route, to, view } from './gateway/gateway-view.ts';

const times = <T>(count: number, make: (index: number) => T) => Array.from({ length: count }, (_, index) => make(index));
const named = (name: string, spec: unknown) => ({ metadata: { name, namespace: 'default' }, spec }) as never;
const rule = (match: string, more: object = {}) => ({ match, services: [{ name: 'web', port: 80 }], ...more });
const findService = () => ({ metadata: {}, spec: { ports: [{ port: 80 }] } }) as never;
const typo = named('typo', { entryPoints: 'websecure', routes: [rule('Host(`a.test`)')] });
const ourClass = {
  metadata: { name: 'kontiki', annotations: { 'ingressclass.kubernetes.io/is-default-class': 'true' } },
  spec: { controller: 'kontiki.io/ingress' },
};

function routingOfSpecs(specs: object[], chains: Record<string, object> = {}) {
  const routes = readable(
    ingressRoutes[0]!,
    specs.map((spec, index) => named(`r${index}`, spec)),
  );
  const traefik = { routes, middlewares: Object.entries(chains).map(([name, spec]) => named(name, spec)), options: [] };
  return { ...traefikRouting(traefik, () => undefined, findService), secrets: secretsOfRoutes(traefik) };
}

test('other spellings that earlier releases served are still served', () => {
  const services =
    '[{name: web, port: "80", weight: "3", sticky: {cookie: true}}, {name: 404, port: 80, weight: "1", sticky: false}, {name: off, weight: null}]';
  const spec = parse(
    `{entryPoints: [websecure, null], tls: true, routes: [{match: "Host(\`a.test\`)", priority: "7", middlewares: "", services: ${services}}]}`,
  );

  const { routes } = routingOfSpecs([spec]);
  assert.equal(
    routes.map(({ port, priority, when, backend }) => [port, priority, when, backend.split('_')[1]]),
    [
      [443, 7, [{ what: 'share', part: 3, of: 4 }], 'web'],
      [443, 7, undefined, '404'],
    ],
  );
});

test('no node asks for a Secret whose name is invalid', () => {
  const { secrets, problems } = routingOfSpecs(['cert', 'cert/../x'].map((secretName) => ({ tls: { secretName } })));
  assert.equal(secrets, ['default/cert']);
  assert.equal(problems[1]?.cause, { type: 'certificate', secret: 'default/cert/../x' });
});

test("a rule with an unsupported host denies requests only for its object's hosts", () => {
  const { routes, backends } = routingOfSpecs([{ routes: [rule('Host(`a.test`)'), rule('Host(`https://b.test`)')] }]);
  const denies = (name: string) => backends.find((one) => one.name === name)?.backendOptions.sources?.length === 0;
  assert.equal(
    routes.map(({ host, backend }) => [host, denies(backend)]),
    [
      ['a.test', false],
      ['a.test', true],
    ],
  );
});

test('a chain that loops, or has no list, denies the requests of its rule alone', () => {
  const chains = {
    loop: { chain: { middlewares: times(50, () => ({ name: 'loop' })) } },
    dash: { chain: { middlewares: { name: 'auth' } } },
  };
  const rules = ['loop', 'dash'].map((name) => rule(`Host(\`${name}.test\`)`, { middlewares: [{ name }] }));

  const { routes, problems } = routingOfSpecs([{ routes: [...rules, rule('Host(`open.test`)')] }], chains);
  assert.equal([routes.length, problems.map(({ reason }) => reason)], [3, ['AccessClosed', 'AccessClosed']]);
});

test('an IngressRoute that expands beyond its budget is left out, and the next is served', () => {
  const links = (level: number) => ({ chain: { middlewares: times(20, () => ({ name: `l${level + 1}` })) } });
  const chains = { ...Object.fromEntries(times(9, (level) => [`l${level}`, links(level)])), l9: { compress: {} } };
  const specs = [{ routes: [rule('Host(`a.test`)', { middlewares: [{ name: 'l0' }] })] }, { routes: [rule('Host(`b.test`)')] }];

  const { routes, problems } = routingOfSpecs(specs, chains);
  assert.equal(
    [routes.map(({ host }) => host), problems.map(({ reason }) => reason)],
    [['b.test'], ['InvalidRoute', 'AccessClosed']],
  );
});

test('an Ingress and an HTTPRoute stop at their budget too', () => {
  const backend = { service: { name: 'web', port: { number: 80 } } };
  const paths = times(1_000, (index) => ({ path: `/${index}`, pathType: 'Prefix', backend }));
  const annotations = { 'konghq.com/strip-path': 'true', 'haproxy.org/request-set-header': `X-A ${'b'.repeat(100_000)}` };
  const ingress = { metadata: { name: 'web', namespace: 'default', annotations }, spec: { rules: [{ http: { paths } }] } };
  const { backends, problems } = routingOf([ingress as never], () => undefined);
  assert.equal([backends.length < 50, problems.map(({ reason }) => reason)], [true, ['InvalidRoute']]);

  const matches = times(64, (index) => ({ path: { value: `/${index}` } }));
  const wide = route('wide', 'gw', [{ matches, ...to('web') }], { hostnames: times(16, (index) => `${index}.test`) });
  const listeners = times(64, (index) => ({ port: 8_000 + index }));
  const { routing, routes } = gatewayRouting(view([gateway('gw', listeners)], { HTTPRoute: [wide] }));
  assert.equal([routing.routes, routes[0]?.dropped.size], [[], 1]);
});

test("rules without a host do not multiply with other teams' hosts", () => {
  const settings = {
    dir: '/f',
    socket: '/s',
    metricsSocket: '/m',
    inner: '/i',
    scripts: '/',
    balancers: [],
    accessLog: false,
    systemCaFile: () => '',
  };
  const sites = times(100, (index) => {
    const backend = { service: { name: `web-${index}`, port: { number: 80 } } };
    return named(`site-${index}`, { rules: [{ host: `${index}.test` }], defaultBackend: backend });
  });
  const hostless = routingOfSpecs([{ routes: times(100, (index) => rule(`Path(\`/${index}\`)`, { priority: 1_000 })) }]);

  const state = haproxyState(
    merged(
      routingOf(sites, () => undefined),
      hostless,
    ),
    () => [],
    settings,
  );
  assert.ok(wholeText(state, '').split('\n').length < 2_000);
});

test('an unreadable route and a dropped rule get an Event, and hold up no other', () =>
  withControllers(async ({ client, check, store, registry }) => {
    const conversion = { convert: () => Promise.reject(new Error('no conversion webhook here')) };
    new DefinedKinds({ store, table: registry.context.table, logger: silentLogger, conversion });
    const stored = new TestClient(client, store);
    for (const object of [typo, named('other', { routes: [rule('Host(`b.test`)')] })])
      await stored.put(ingressRoutes[0]!, object);
    await stored.put(gateways, gateway('gw', [{}]));
    await stored.put(grpcRoutes, route('lines', 'gw', [{ matches: [{ method: { service: 'a\nb' } }] }]));

    await check(async () => {
      const events = (await client.list(r.events)).items.filter(({ involvedObject }) => involvedObject.kind?.endsWith('Route'));
      const reasons = events.map(({ involvedObject, reason }) => `${involvedObject.name} ${reason}`);
      return reasons.sort().join() === 'lines InvalidRoute,other BackendMissing,typo InvalidRoute';
    }, 'the routes have their Events');
  }));

async function why(client: TestClient, of: string): Promise<string> {
  const explain = explainer({
    decisions: async () => () => [],
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    namespacedResources: () => [],
    clock: new ManualClock(),
  });
  const query = new URLSearchParams({ of, namespace: 'default' });
  return JSON.stringify(await explain({ query, client, signal: new AbortController().signal }));
}

test('why names the field of an unreadable route', async () => {
  const client = await testClient();
  await client.put(ingressRoutes[0]!, typo);
  for (const requested of ['ingressroute/typo', 'ways']) assert.match(await why(client, requested), 'spec.entryPoints');
});

test('why judges the routes of a user who may not read TLSOptions', async () => {
  const client = await testClient();
  const missing = { service: { name: 'missing', port: { number: 80 } } };
  const annotations = { 'traefik.ingress.kubernetes.io/router.middlewares': 'default-zip@kubernetescrd' };
  await client.put(r.ingressClasses, ourClass);
  await client.put(middlewares[0]!, named('zip', { compress: {} }));
  await client.put(r.ingresses, { metadata: { name: 'site', annotations }, spec: { defaultBackend: missing } });
  await client.put(ingressRoutes[0]!, named('site', { routes: [{ match: 'Host(`a.test`)', services: [{ name: 'missing' }] }] }));
  client.intercept = ({ verb, resource, namespace }) => {
    if (verb === 'list' && (resource === 'tlsoptions' || (resource === 'middlewares' && !namespace)))
      throw failure(403, 'Forbidden', 'not in the role');
  };

  for (const requested of ['ingressroute/site', 'ingress/site']) assert.match(await why(client, requested), '"object-missing"');
});

test.run();

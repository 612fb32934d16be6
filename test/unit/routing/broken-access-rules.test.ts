/**
 * Whatever is broken in an object that has an access rule, no request that the rule would have stopped gets to a backend. Open routes
 * of the same namespace wait for those requests. MALFORMED_SEED and MALFORMED_RUNS select more cases.
 */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import type { KubeObject } from '../../../src/machinery/kinds/types.ts';
import { isLongForm } from '../../support/long-form.ts';
import { type Damage, damaged, fieldsOf, malformed, malformedRuns } from '../../support/malformed-objects.ts';
import { test } from '../../support/uvu.ts';
import { gateway, route, to } from './gateway/gateway-view.ts';
import { type Site, siteIngress } from './ingress/sites.ts';
import { routingOfNode } from './node-objects.ts';
import { clientRange, serviceFor } from './request-model.ts';

const office = '192.0.2.0/24';
const named = (kind: string, name: string, more: object) =>
  ({ kind, metadata: { name, namespace: 'shop' }, ...more }) as KubeObject;
const guarded = (annotations: Record<string, string>, more: Partial<Site> = {}) =>
  siteIngress('guard', {
    paths: ['/admin', '/other'],
    pathType: 'Prefix',
    annotations: { 'proxy-body-size': '1m', ...annotations },
    ...more,
  });

const web = [{ name: 'web', port: 80, weight: 1, scheme: 'http', sticky: { cookie: { name: 'id' } } }];
const ingressRoute = (match: string, more: object = {}) =>
  named('IngressRoute', 'guard', {
    spec: {
      entryPoints: ['web'],
      routes: [
        { match, kind: 'Rule', middlewares: [{ name: 'office' }], services: web, ...more },
        { match: 'Host(`c.test`)', services: web },
      ],
    },
  });
const middleware = (name: string, spec: object) => named('Middleware', name, { spec });
const allowList = middleware('office', { ipAllowList: { sourceRange: [office], ipStrategy: { depth: 0 } } });
const adminRoute = ingressRoute('Host(`a.test`) && PathPrefix(`/admin`)');

const signIn = middleware('sign-in', { forwardAuth: { address: 'http://login.example/', authResponseHeaders: ['X-User'] } });
const authFilter = { type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'sign-in' } };
const headerFilter = { type: 'RequestHeaderModifier', requestHeaderModifier: { set: [{ name: 'x-a', value: 'b' }] } };
function gatewayRoute(kind: string, rule: object): KubeObject {
  const rules = [rule, { matches: [{ headers: [{ name: 'x-new', value: '1' }] }], ...to('web') }];
  return { ...route('guard', { name: 'gw', sectionName: 'l0', port: 80 }, rules, { hostnames: ['a.test'] }, 'shop'), kind };
}
const admin = { matches: [{ path: { type: 'PathPrefix', value: '/admin' } }], timeouts: { request: '5s' } };
const adminHttpRoute = gatewayRoute('HTTPRoute', { ...admin, filters: [authFilter, headerFilter], ...to('web', { weight: 1 }) });

const usingPlugin = guarded({ 'konghq.com/plugins': 'guard' });
const restriction = { plugin: 'ip-restriction', disabled: false, config: { allow: ['0.0.0.0/0'], deny: [clientRange] } };
const globalPlugin = {
  apiVersion: 'configuration.konghq.com/v1',
  kind: 'KongClusterPlugin',
  metadata: { name: 'guard', labels: { global: 'true' } },
  ...restriction,
};

/** The first object of each is damaged. */
const cases: Record<string, KubeObject[]> = {
  'an Ingress with an allow list': [guarded({ 'whitelist-source-range': office, 'server-alias': 'd.test' })],
  'an Ingress with a login and expressions': [
    guarded(
      { 'auth-type': 'basic', 'auth-secret': 'users', 'use-regex': 'true', 'rewrite-target': '/$1' },
      { paths: ['/ad[m]in(.*)', '/b(.*)'] },
    ),
  ],
  'an Ingress with an auth server': [guarded({ 'auth-url': 'http://login.example/', 'auth-signin': 'https://login.example/' })],
  'an Ingress with a server snippet': [guarded({ 'server-snippet': 'location /admin { deny all; }' }, { paths: ['/x'] })],
  "an Ingress with HAProxy's deny list": [guarded({ 'haproxy.org/deny-list': clientRange })],
  'an Ingress with a Middleware': [
    guarded({ 'traefik.ingress.kubernetes.io/router.middlewares': 'shop-office@kubernetescrd' }),
    allowList,
  ],
  'an Ingress with a KongPlugin': [usingPlugin, named('KongPlugin', 'guard', restriction)],
  'an IngressRoute': [adminRoute, allowList],
  'an IngressRoute for all hosts': [ingressRoute('Host(`b.test`) || PathPrefix(`/admin`)', { priority: 100 }), allowList],
  'an allow list Middleware': [allowList, adminRoute],
  'a Middleware that allows hosts': [
    middleware('office', { headers: { allowedHosts: ['e.test'], frameDeny: true } }),
    adminRoute,
  ],
  'a chain': [middleware('office', { chain: { middlewares: [{ name: 'sign-in' }, { name: 'sign-in' }] } }), signIn, adminRoute],
  'an HTTPRoute': [adminHttpRoute, signIn],
  "an HTTPRoute with a backend's filter": [
    gatewayRoute('HTTPRoute', { ...admin, ...to('web', { filters: [authFilter] }) }),
    signIn,
  ],
  'a GRPCRoute': [
    gatewayRoute('GRPCRoute', { matches: [{ method: { service: 'admin' } }], filters: [authFilter], ...to('web') }),
    signIn,
  ],
  "an HTTPRoute's Middleware": [signIn, adminHttpRoute],
  'a KongPlugin': [
    named('KongPlugin', 'guard', restriction),
    usingPlugin,
    { ...globalPlugin, metadata: { name: 'guard' }, plugin: 'prometheus' } as KubeObject,
  ],
  'a global KongClusterPlugin': [globalPlugin],
};

const gw = { ...gateway('gw', [{}], {}, 'shop'), kind: 'Gateway' };
const openSites = [
  siteIngress('open', { paths: ['/'] }),
  siteIngress('open', { paths: ['/'], host: '*.test' }),
  siteIngress('open', { paths: ['/'], host: '' }),
];
const request = { port: 80, host: 'a.test', path: '/admin/users' };
const findService = (_: string, name: string) =>
  name === 'web' ? ({ metadata: { name }, spec: { ports: [{ port: 80 }] } } as never) : undefined;
const reached = (objects: KubeObject[]) => serviceFor(routingOfNode([gw, ...objects], findService), request);

/** They say which requests the rule stops. Another valid value would be another rule, so they are only broken as in `breakages`. */
const statements = [
  /^metadata.annotations..*(range|list|auth-(type|secret|url)|snippet|middlewares|plugins|use-regex)$/,
  /^spec.rules.0.(host|http.paths.0.path(Type)?)$/,
  /^spec.routes.0.(match|priority|middlewares.0.name)$/,
  /^spec.(hostnames.0|parentRefs.0.name)$/,
  /^spec.rules.0.(matches.0.(path.value|method.service)|(backendRefs.0.)?filters.0.extensionRef.name)$/,
  /^spec.\w+.(sourceRange.0|allowedHosts.0|middlewares.0.name|address)$/,
  /^(plugin|disabled|config.deny.0)$/,
];

const ofShape: Damage[] = [(value) => [value], (value) => (Array.isArray(value) ? value[0] : [[value]])];
const ofText = (...changes: ((text: string) => string)[]) => changes as Damage[];
const tooLong = (text: string) => text + 'x'.repeat(9_000);

function breakages(path: string, value: unknown, isBuiltIn: boolean): Damage[] {
  const shapes = isBuiltIn ? [] : ofShape;
  // Another name is another controller's Gateway.
  if (typeof value !== 'string' || path.includes('parentRefs')) return [...shapes, ...(value === false ? [String] : [])];
  if (/\.(path|value)$/.test(path))
    return [...shapes, ...ofText(tooLong, (text) => (text.includes('[') ? `${text}(` : tooLong(text)))];

  const common = [
    ...shapes,
    ...ofText(
      (text) => `${text}\0`,
      (text) => `${text} "(`,
      (text) => `, ${text}{`,
    ),
  ];
  if (!path.endsWith('match')) return common;
  return [
    ...common,
    ...ofText(
      (text) => text.replaceAll('`', "'"),
      (text) => text.slice(0, -1),
      (text) => text.replace('Host', 'Hots'),
      (text) => text.replace('Prefix', 'Prefx'),
      (text) => text.replace('(`', '(`https://'),
      (text) => text.replace('&&', '&& Host(`www.a.test`) &&'),
    ),
  ];
}

function brokenForms(object: KubeObject): fc.Arbitrary<KubeObject> {
  const isBuiltIn = object.kind === 'Ingress';
  const stating = fieldsOf(object)
    .map((path) => path.join('.'))
    .filter((path) => statements.some((one) => one.test(path)));
  const isStating = (path: string) => stating.some((one) => `${one}.`.startsWith(`${path}.`));

  const breaks = fieldsOf(object)
    .filter((path) => isStating(path.join('.')) && !(path[0] === 'metadata' && path.length < 3))
    .flatMap((path) => {
      const value = path.reduce((parent: unknown, key) => (parent as never)[key], object);
      return breakages(path.join('.'), value, isBuiltIn).map((damage) => (one: KubeObject) => damaged(one, path, damage));
    });
  const elsewhere = malformed(object, { keepsTypes: isBuiltIn, mayDamage: (path) => !isStating(path) });
  const broken = fc.tuple(fc.oneof(fc.constant(object), elsewhere), fc.constantFrom(...breaks)).map(([one, apply]) => apply(one));
  return fc.oneof(elsewhere, broken);
}

test('without an access rule, each open site gets the request', () => {
  for (const site of openSites) assert.is(reached([site]), 'open');
});

for (const [name, [object, ...others]] of Object.entries(cases)) {
  test(`${name} stops the request, however it is broken`, async () => {
    for (const site of openSites) assert.is(reached([site, object!, ...others]), undefined, 'while it is whole');

    const property = fc.property(brokenForms(object!), fc.constantFrom(...openSites), (broken, site) => {
      assert.is(reached([site, broken, ...others]), undefined);
    });
    await fc.assert(property, malformedRuns(isLongForm ? 3_000 : 150));
  });
}

test.run();

import * as assert from 'uvu/assert';
import type { Survey } from '../../../../src/cli/release-changes/survey.ts';
import { releaseChanges } from '../../../../src/cli/release-changes/table.ts';
import { test } from '../../../support/uvu.ts';
import { siteIngress } from '../../routing/ingress/sites.ts';

function ingress(name: string, host: string, annotations: Record<string, string> = {}, spec: object = {}) {
  const made = siteIngress(name, { paths: [`/${name}`], pathType: 'Prefix', host, annotations });
  return { ...made, spec: { ...made.spec, ingressClassName: 'kontiki', ...spec } };
}

const traefikObject = (name: string, spec: object) => ({ metadata: { namespace: 'shop', name }, spec });
const route = (name: string, names: string[], service: object = {}) =>
  traefikObject(name, {
    routes: [
      { match: 'Host(`r.test`)', middlewares: names.map((one) => ({ name: one })), services: [{ name: 'web', ...service }] },
    ],
  });

const tls = [{ secretName: 'tls' }];
const objects: Record<string, object[]> = {
  IngressClass: ['kontiki', 'nginx'].map((name) => ({ metadata: { name }, spec: { controller: 'kontiki.io/ingress' } })),
  Ingress: [
    ingress('main', 'a.test', {}, { tls }),
    ingress('login', 'a.test'),
    ingress('plain', 'a.test', { 'ssl-redirect': 'false' }),
    ingress('foreign', 'a.test', { affinity: 'cookie' }, { ingressClassName: 'other' }),
    ingress('mutual', 'b.test', { 'auth-tls-secret': 'shop/ca' }, { tls }),
    ingress('beside', 'b.test', {}, { tls }),
    ingress('moved', 'c.test', {}, { ingressClassName: 'nginx' }),
    ingress('sticky', 'c.test', { affinity: 'cookie', 'enable-cors': 'true' }),
    ingress('api', 'c.test', { 'limit-rps': '5', 'enable-cors': 'true', 'cors-allow-origin': 'https://*.c.test' }),
    ingress('admin', 'c.test', { 'traefik.ingress.kubernetes.io/router.middlewares': 'shop-auth@kubernetescrd' }),
    ingress('typo', 'd.test', { 'nginx.ingress.k8s.io/whitelist-source-range': '10.0.0.0/8' }),
    ingress('harmless', 'd.test', { 'nginx.ingress.k8s.io/rewrite-target': '/', 'enable-modsecurity': 'true' }),
  ],
  Middleware: [
    traefikObject('listed', { headers: [{ allowedHosts: ['a.test'] }] }),
    traefikObject('host', { headers: { allowedHosts: 'a.test' } }),
    traefikObject('chain', { chain: 'auth' }),
    traefikObject('auth', { forwardAuth: { address: 'http://auth.shop.svc/' } }),
    traefikObject('strip', { stripPrefix: { prefixes: ['/a'] } }),
    traefikObject('quoted', { redirectScheme: { scheme: 'https', permanent: 'true' } }),
    traefikObject('rate', { rateLimit: { average: 5 } }),
    traefikObject('cors', { headers: { accessControlAllowOriginList: ['https://*.c.test'] } }),
  ],
  IngressRoute: [
    route('early', ['strip', 'auth']),
    route('late', ['auth', 'strip', 'rate']),
    route('kept', [], { sticky: { cookie: {} } }),
  ],
  KongPlugin: [
    { metadata: { namespace: 'shop', name: 'slow' }, plugin: 'rate-limiting' },
    { metadata: { namespace: 'shop', name: 'office' }, plugin: 'ip-restriction', config: { allow: ['10.0.0.0/8'] } },
    { metadata: { namespace: 'shop', name: 'staff' }, plugin: 'acl', config: { allow: ['staff'], deny: 'guests' } },
  ],
};
const survey: Survey = {
  list: async ({ kind, group }) => (group === 'traefik.containo.us' ? [] : (objects[kind] ?? [])) as never,
};

for (const [name, expected] of Object.entries({
  'ingress-host-tls': ['Ingress shop/login', 'Ingress shop/beside'],
  'ingress-nginx-defaults': ['Ingress shop/moved'],
  'ingress-affinity': ['Ingress shop/sticky', 'IngressRoute shop/kept'],
  'ingress-rate-limits': ['Ingress shop/api', 'IngressRoute shop/late', 'KongPlugin shop/slow'],
  'ingress-cors-origins': ['Ingress shop/api', 'Middleware shop/cors'],
  'ingress-mistyped-rules': ['Ingress shop/typo'],
  'access-lists': ['Middleware shop/listed', 'Middleware shop/host', 'Middleware shop/chain', 'KongPlugin shop/staff'],
  'traefik-field-types': ['Middleware shop/listed', 'Middleware shop/host', 'Middleware shop/chain', 'Middleware shop/quoted'],
  'traefik-guards': ['IngressRoute shop/early', 'Ingress shop/admin'],
}))
  test(`${name} names only the affected objects of the built-in controller`, async () => {
    assert.equal(await releaseChanges.find((one) => one.name === name)!.affected(survey), expected);
  });

test.run();

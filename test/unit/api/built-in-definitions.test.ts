/** Built-in CRDs find typos, and accept what worked or was stored before they had types. */
import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { builtInDefinition, object, objectFields } from '../../../src/api/built-in-definition.ts';
import { providedAnnotation } from '../../../src/api/writes/unclaimed-definitions.ts';
import { anyObject } from '../../../src/machinery/custom/json-schema.ts';
import { customResourceDefinitions, namespaces, type Resource } from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { ingressRoutes, middlewares, traefikGroups } from '../../../src/routing/traefik/types.ts';
import { refusedFields } from '../../support/built-in-definitions.ts';
import { suite } from '../../support/uvu.ts';
import { type Loose, type RestoringApi, restoringApi } from './history/restoring-api.ts';

const test = suite('built-in CRDs');

const objectOf = (apiVersion: string, kind: string, spec: string) => ({
  apiVersion,
  kind,
  metadata: { name: 'a' },
  spec: parse(`{${spec}}`),
});
const rule = (fields: string) => `routes: [{match: "Host(\`a.test\`)", ${fields}}]`;
const service = (fields: string) => rule(`services: [{name: web, ${fields}}]`);

/** By kind: a spec, and its refused field. */
const typos: Record<string, [string, string][]> = {
  IngressRoute: [
    ['entryPoints: websecure, routes: []', 'entryPoints'],
    ['route: []', 'routes'],
    ['routes: {match: a}', 'routes'],
    ['routes: [null]', 'routes[0]'],
    ['routes: [{rule: a}]', 'routes[0].match'],
    [rule('services: {name: web, port: 80}'), 'routes[0].services'],
    [rule('services: [{name: web}, {port: 80}]'), 'routes[0].services[1].name'],
    [rule('middlewares: [auth]'), 'routes[0].middlewares[0]'],
    [rule('priority: high'), 'routes[0].priority'],
    [service('port: {number: 80}'), 'routes[0].services[0].port'],
    [service('kind: service'), 'routes[0].services[0].kind'],
    [service('sticky: true'), 'routes[0].services[0].sticky'],
    [service('weight: 0.5'), 'routes[0].services[0].weight'],
    ['routes: [], tls: web-tls', 'tls'],
    ['routes: [], tls: [{secretName: web-tls}]', 'tls'],
    ['routes: [], tls: {secretName: [web-tls]}', 'tls.secretName'],
    ['routes: [], tls: {options: mtls}', 'tls.options'],
    ['routes: [], tls: {domains: [a.test]}', 'tls.domains[0]'],
  ],
  Middleware: [
    ['ipAllowList: {sourceRange: 10.0.0.0/8}', 'ipAllowList.sourceRange'],
    ['chain: {middlewares: {name: auth}}', 'chain.middlewares'],
    ['basicAuth: users', 'basicAuth'],
    ['headers: {frameDeny: "true"}', 'headers.frameDeny'],
    ['headers: {customRequestHeaders: [{X-A: b}]}', 'headers.customRequestHeaders'],
    ['headers: {customRequestHeaders: {X-A: [b]}}', 'headers.customRequestHeaders.X-A'],
    ['rateLimit: {average: 10/s}', 'rateLimit.average'],
    ['errors: {status: 404}', 'errors.status'],
    ['retry: {attempts: many}', 'retry.attempts'],
  ],
  TLSOption: [
    ['cipherSuites: TLS_AES_128_GCM_SHA256', 'cipherSuites'],
    ['clientAuth: {clientAuthType: Require}', 'clientAuth.clientAuthType'],
  ],
};

const working: Record<string, string[]> = {
  IngressRoute: [
    `${rule('kind: rule, priority: "10", later: {a: [{b: null}]}')}, later: 1, tls: {later: true}`,
    service('port: "80", weight: "1", passHostHeader: "true", strategy: any, sticky: {cookie: true}, later: 1'),
    service('port: http, weight: null, sticky: false'),
    'routes: null, entryPoints: [web, null], tls: true',
    'tls: {secretName: web-tls, options: {}, domains: {main: a.test, sans: b.test}}',
  ],
  Middleware: [
    'compress: null, ipAllowList: null, later: {a: 1}',
    'compress: true',
    'redirectScheme: {scheme: https, port: 443, permanent: "false"}',
    'headers: {customResponseHeaders: {Server: null, X-A: true, X-B: 1.5}, stsSeconds: "3.1536e+07"}',
    'errors: {status: [404, 500-599], statusRewrites: {"418": "404"}, service: {name: pages, port: 80}}',
    'plugin: {any: {a: [1]}}',
  ],
  TLSOption: ['minVersion: VersionTLS12, sniStrict: true, later: 1'],
};

for (const apiVersion of traefikGroups.map((group) => `${group}/v1alpha1`)) {
  test(`${apiVersion}: a typo is found, with its field`, () => {
    for (const [kind, cases] of Object.entries(typos))
      for (const [spec, field] of cases) assert.equal(refusedFields(objectOf(apiVersion, kind, spec)), [`spec.${field}`], spec);
  });

  test(`${apiVersion}: a manifest that works is accepted unchanged`, () => {
    for (const [kind, specs] of Object.entries(working)) {
      for (const spec of specs) {
        const given = objectOf(apiVersion, kind, spec);
        assert.equal([refusedFields(given), given], [[], objectOf(apiVersion, kind, spec)], spec);
      }
    }
  });
}

test('a null from a template counts as a missing field', () => {
  const given = objectOf('traefik.io/v1alpha1', 'IngressRoute', `entryPoints: null, tls: null, ${service('namespace: null')}`);
  assert.equal([refusedFields(given), given.spec], [[], parse(`{${service('')}}`)]);
});

test('snapshots need a source, and their contents a snapshot', () => {
  const refused = (kind: string, spec: string) => refusedFields(objectOf('snapshot.storage.k8s.io/v1', kind, spec));
  const content = (reference: string) =>
    refused(
      'VolumeSnapshotContent',
      `driver: d, deletionPolicy: Retain, source: {snapshotHandle: h}, volumeSnapshotRef: ${reference}`,
    );

  assert.equal(refused('VolumeSnapshot', 'source: {}'), ['spec.source.persistentVolumeClaimName']);
  assert.equal(content('{name: [a]}'), ['spec.volumeSnapshotRef.namespace', 'spec.volumeSnapshotRef.name']);
  assert.equal(content('{name: a, namespace: b, later: 1}'), []);
});

const routes = ingressRoutes[0] as Resource<Loose>;
const namespace = 'team';
const mistyped = parse(`{entryPoints: websecure, ${rule('middlewares: null, services: {name: web, port: {number: 80}}')}}`);
/** As it is served. */
const { middlewares: _, ...mistypedRule } = mistyped.routes[0];
const served = { ...mistyped, routes: [mistypedRule] };
const correct = parse(`{entryPoints: [websecure], ${service('port: 80')}}`);

/** Installs the CRD as 1.1.0 does, also after a rollback. */
async function installUntyped({ client }: RestoringApi): Promise<void> {
  const schema = object({ ...objectFields, 'spec!': anyObject });
  const definition = builtInDefinition(routes, schema, { annotations: { [providedAnnotation]: 'earlier' } });
  const applied = { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition', ...definition };
  await client.patch(customResourceDefinitions, definition.metadata.name, 'apply', applied, {
    fieldManager: 'kubectl',
    force: true,
  });
}

function apply({ client }: RestoringApi, name: string, spec: object, fieldManager = 'helm'): Promise<Loose> {
  const applied = { apiVersion: 'traefik.io/v1alpha1', kind: 'IngressRoute', metadata: { name }, spec };
  return client.patch(routes, name, 'apply', applied, { namespace, fieldManager });
}

/** Runs `body` in a cluster that stored these IngressRoutes before its upgrade. */
async function upgraded(specs: Record<string, object>, body: (it: RestoringApi) => Promise<void>): Promise<void> {
  const it = await restoringApi();
  try {
    await installUntyped(it);
    await it.client.create(namespaces, { metadata: { name: namespace } });
    for (const [name, spec] of Object.entries(specs)) await apply(it, name, spec);
    await it.api.bootstrap(AbortSignal.timeout(240_000));
    await body(it);
  } finally {
    await it.close();
  }
}

const refusal = (write: Promise<unknown>) => write.catch((error: unknown) => error);

test('after an upgrade, a stored typo can be read, labeled, applied again, corrected and deleted', () =>
  upgraded({ a: mistyped, b: mistyped }, async (it) => {
    const { client } = it;
    const patch = (name: string, change: object) => client.patch(routes, name, 'merge', change, { namespace });
    assert.ok(isReason(await refusal(apply(it, 'new', mistyped)), 'Invalid'));
    assert.equal(
      (await client.list(routes, { namespace })).items.map(({ spec }) => spec),
      [served, served],
    );

    await client.update(routes, await patch('a', { metadata: { labels: { a: 'b' } }, spec: { tls: {} } }), { namespace });
    await apply(it, 'a', mistyped);
    assert.ok(isReason(await refusal(patch('a', { spec: { entryPoints: 'web' } })), 'Invalid'));
    assert.equal((await apply(it, 'a', correct)).spec, { ...correct, tls: {} });

    await patch('b', { metadata: { finalizers: ['example.com/hold'] } });
    await client.delete(routes, 'b', { namespace });
    await patch('b', { metadata: { finalizers: null } });
    await it.gone(routes, 'b', namespace);

    await installUntyped(it);
    await apply(it, 'new', mistyped);
  }));

test('a mistyped field is refused, even if the object could be served', () =>
  upgraded({}, async (it) => {
    const cases: [Resource, string, string][] = [
      [middlewares[0]!, 'redirectScheme: {scheme: https, permanent: "true"}', 'spec.redirectScheme.permanent'],
      [routes, rule('middlewares: ""'), 'spec.routes[0].middlewares'],
      [routes, 'routes: [], tls: {options: default}', 'spec.tls.options'],
      [routes, 'routes: [], tls: {secretName: 2027}', 'spec.tls.secretName'],
    ];

    for (const [resource, spec, field] of cases) {
      const given = objectOf('traefik.io/v1alpha1', resource.kind, spec);
      assert.equal(refusedFields(given), [field]);
      assert.ok(isReason(await refusal(it.client.create(resource, given, { namespace })), 'Invalid'));
    }
  }));

test('fields keep their managers through the upgrade', () =>
  upgraded({ a: { ...correct, tls: { secretName: 'a', options: { name: 'b' } }, later: { a: 1 } } }, async (it) => {
    assert.ok(isReason(await refusal(apply(it, 'a', { routes: [] }, 'other')), 'Conflict'));
    await apply(it, 'a', { tls: { certResolver: 'c' } }, 'other');
    assert.equal((await apply(it, 'a', correct)).spec, { ...correct, tls: { certResolver: 'c' } });
  }));

test('a stored typo blocks neither the deletion of its namespace nor a restore', () =>
  upgraded({ a: mistyped }, async (it) => {
    const { revision } = it.store;
    const restored = async () => {
      assert.is((await it.restore(`namespace/${namespace}`, revision)).state, 'done');
      return (await it.client.get(routes, 'a', { namespace })).spec;
    };

    await it.remove(namespaces, namespace);
    assert.equal(await restored(), served);

    await it.client.patch(routes, 'a', 'merge', { spec: correct }, { namespace });
    assert.equal(await restored(), served);
  }));

test.run();

/** A route that refuses its requests is never reported as served, and is a problem of the cluster. */
import * as assert from 'uvu/assert';
import { requestDetector } from '../../../../src/cluster/problems/detectors/ready-but-failing.ts';
import { routeDetector } from '../../../../src/cluster/problems/detectors/routes.ts';
import { backendCountersPath } from '../../../../src/machinery/diagnosis/counters.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import type { WhyResponse } from '../../../../src/why/index.ts';
import { test } from '../../../support/uvu.ts';
import { ago, problemCluster, type Stored } from '../../cluster/problems/cluster.ts';
import * as c from '../../network/ingress/call-cases.ts';

const base = [c.cluster[0]!, c.serviceOf('shop/web'), c.sliceOf('shop/web', c.ips.web), c.serviceOf('bank/sso')];

function ingress(name: string, options: Record<string, string> = {}, { host = name, age = 3_600 } = {}): Stored {
  const [, object] = c.ingressOf(host, {});
  const annotations = Object.fromEntries(
    Object.entries(options).map(([key, value]) => [`nginx.ingress.kubernetes.io/${key}`, value]),
  );
  const metadata = { name, namespace: 'shop', uid: name, annotations, creationTimestamp: ago(age) };
  return [r.ingresses, { ...object, metadata, status: { loadBalancer: { ingress: [{ ip: c.ips.node }] } } }];
}

/** The proxy has counted three requests. */
function withTraffic(route: Stored, responses: object, more: object = {}) {
  const { name } = routingOf([route[1] as never], () => undefined).backends[0]!;
  const counters = {
    ...{ name, namespace: 'shop', service: 'web', recentRequests: 3, failures: {}, ...more },
    responses: { all: 3, redirects: 0, clientErrors: 0, serverErrors: 0, ...responses },
  };
  return problemCluster([...base, route], [requestDetector], (path) => (path === backendCountersPath ? [counters] : []));
}

const outside = ingress('app', { 'auth-url': 'http://sso.test/' });

test('requests that fail at the auth server are a cause and a problem', async () => {
  await using cluster = await withTraffic(outside, { serverErrors: 3 }, { authFailures: { server: 'sso.test', count: 3 } });
  const { state, causes = [] } = await cluster.why<WhyResponse>('administrator', 'ingress/app');
  assert.equal([state, causes.map(({ code }) => code)], ['failing', ['auth-unavailable']]);
  assert.match(causes[0]!.why, 'sso.test');
  assert.equal(
    (await cluster.problems()).items.map(({ name }) => name),
    ['RequestsFailing'],
  );
});

test('an outside auth server counts as working only after a response that is no 5xx', async () => {
  await using failed = await withTraffic(outside, { serverErrors: 3 });
  const { health, unchecked = [] } = await failed.why<WhyResponse>('administrator', 'ingress/app');
  assert.equal([health, unchecked.some((text) => text.includes('sso.test'))], ['unknown', true]);

  await using passed = await withTraffic(outside, {});
  assert.is((await passed.why<WhyResponse>('administrator', 'ingress/app')).label, 'served');
});

test('an auth server that the user may not read leaves the route in doubt', async () => {
  await using cluster = await problemCluster([...base, ingress('app', { 'auth-url': 'http://typo.bank.svc/' })]);

  const { label, text } = await cluster.why<WhyResponse>('owner', 'ingress/app');
  assert.is(label, 'possibly not served');
  assert.match(text, 'bank/typo');
});

test("the proxy's refusals are not reported as answers of the Service", async () => {
  for (const options of [{ 'whitelist-source-range': 'typo' }, { 'whitelist-source-range': '10.0.0.0/8' }] as const) {
    await using cluster = await withTraffic(ingress('app', options), { clientErrors: 3 });
    assert.equal((await cluster.why<WhyResponse>('administrator', 'ingress/app')).notes ?? [], []);
  }
});

test('each closed route is a problem, and no route that works', async () => {
  const guarded = { 'auth-url': 'http://sso.bank.svc/' };
  const closed = [
    ingress('mistyped', { 'whitelist-source-range': 'typo' }),
    ingress('unsupported', { 'auth-type': 'digest', 'auth-secret': 'staff' }),
    ingress('no-users', { 'auth-type': 'basic', 'auth-secret': 'staff' }),
    ingress('no-ca', { 'auth-tls-secret': 'shop/ca' }),
    ingress('no-server', { 'auth-url': 'http://typo.bank.svc/' }),
    ingress('rival', guarded, { host: 'older', age: 60 }),
  ];
  const working = [
    ingress('older'),
    ingress('main', guarded),
    ingress('canary', { ...guarded, canary: 'true', 'canary-weight': '10' }, { host: 'main' }),
    ingress('ignored', { 'proxy-buffering': 'typo' }),
  ];
  await using cluster = await problemCluster([...base, ...closed, ...working], [routeDetector]);

  const { problems } = await cluster.why();
  assert.equal(problems.map(({ name }) => name).sort(), ['mistyped', 'no-ca', 'no-server', 'no-users', 'rival', 'unsupported']);
});

test('an old route among many gets its turn, and stays a problem while it has an alert', async () => {
  const newer = Array.from({ length: 400 }, (_, index) => ingress(`new-${index}`, {}, { age: 60 }));
  await using cluster = await problemCluster(
    [...base, ...newer, ingress('old', { 'whitelist-source-range': 'typo' })],
    [routeDetector],
  );
  async function twoTurns() {
    const first = (await cluster.problems()).items;
    await cluster.clock.advance(120_000);
    return [...first, ...(await cluster.problems()).items];
  }

  const found = await twoTurns();
  assert.equal(
    found.map(({ object }) => object?.name),
    ['old'],
  );
  cluster.record.waiting = [{ id: found[0]!.id, sinceMs: 0 }];
  assert.is((await twoTurns()).length, 2);
});

test.run();

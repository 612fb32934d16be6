/** Restores that the server runs for a client that may have disconnected. */
import { randomUUID } from 'node:crypto';
import * as assert from 'uvu/assert';
import type { AuditEvent } from '../../../../src/api/audit/audit.ts';
import { parsePolicy } from '../../../../src/api/audit/policy.ts';
import { type RestoringOptions, restore } from '../../../../src/api/history/restore-steps.ts';
import { kinds } from '../../../../src/api/kinds/index.ts';
import type { ObjectHistory } from '../../../../src/history/client/responses.ts';
import type { Restoration } from '../../../../src/history/client/restore-plan.ts';
import { type RestorationRun, runText } from '../../../../src/history/client/restore-text.ts';
import type { HistorySource } from '../../../../src/history/source.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import { configMaps, deployments } from '../../../../src/machinery/resources/resources.ts';
import { badRequest, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { until } from '../../../support/until.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';
import { recordedHistory } from './recorded-history.ts';

const test = suite<{ it: ListeningApi; history: HistorySource; events: AuditEvent[] }>('restorations');

test.before.each(async (context) => {
  const store = await MemoryCluster.open();
  context.events = [];
  const { policy } = parsePolicy({ rules: [{ level: 'Metadata', verbs: ['create'] }] });
  const sink = { record: (event: AuditEvent) => void context.events.push(event) };
  context.history = await recordedHistory(store);
  context.it = await listeningApi({ store, kinds, history: context.history, audit: { policy, sink, confidential: () => [] } });
});
test.after.each(({ it }) => it.close());

const inDefault = { namespace: 'default' };
const address = (of: string, revision: number, more: Record<string, string> = {}) =>
  `/kontiki/history/restoration?${new URLSearchParams({ of, revision: String(revision), ...more })}`;
const latest = async (it: ListeningApi) =>
  (await it.request('/kontiki/history/restorations')).json<{ items: RestorationRun[] }>().items;

/** Creates and deletes a namespace with some objects. Returns the revision before the deletion. */
async function lostShop(it: ListeningApi, count: number, namespace = 'shop'): Promise<number> {
  const client = it.api.client();
  await it.request('/api/v1/namespaces', { method: 'POST', body: JSON.stringify({ metadata: { name: namespace } }) });
  const names = Array.from({ length: count }, (_, index) => `c${index}`);
  for (const name of names) await client.create(configMaps, { metadata: { name, namespace }, data: {} }, { namespace });
  const then = it.store.revision;
  for (const name of names) await client.delete(configMaps, name, { namespace });
  return then;
}

/** Resolves at the `count`-th write from now. */
function writes(store: MemoryCluster, count: number): Promise<void> {
  return new Promise((resolve) => {
    let left = count;
    store.beforeWrite = () => {
      if (--left === 0) resolve();
    };
  });
}

/** Returns the finished restore. On a slow host the first response shows it running; repeating the request only polls. */
function restored(it: ListeningApi, path: string, headers = {}, agent = it.agents.admin): Promise<RestorationRun> {
  const requested = path.includes('&id=') ? path : `${path}&id=${randomUUID()}`;
  return until(async () => {
    const run = (await it.request(requested, { method: 'POST', headers }, agent)).json<RestorationRun>();
    return run.state === 'running' ? undefined : run;
  });
}

test('a restore continues after the client disconnects, and writes as that user', async ({ it, events }) => {
  const then = await lostShop(it, 30);
  const begun = writes(it.store, 5);
  events.length = 0;
  const id = '00000000-0000-4000-8000-000000000001';
  const gone = it.open(address('ns/shop', then, { id }), { method: 'POST', headers: { 'user-agent': 'kontiki' } });
  await begun;
  for (const agent of Object.values(it.agents)) agent.destroy();
  await gone.then(
    (response) => response.destroy(),
    () => undefined,
  );
  const run = await until(async () => (await latest(it)).find(({ state }) => state !== 'running'));
  assert.equal([run.id, runText(run), run.written, run.steps], [id, 'namespaces/shop was restored', 30, 30]);
  assert.is((await it.api.client().list(configMaps, { namespace: 'shop' })).items.length, 30);
  const { changes } = (await it.request('/kontiki/history?of=cm/c7&namespace=shop')).json<ObjectHistory>();
  assert.equal([changes[0]?.type, changes[0]?.user, changes[0]?.program], ['created', 'admin', 'kontiki']);
  const written = events.filter(
    ({ stage, requestURI }) => stage === 'ResponseComplete' && !String(requestURI).includes('dryRun'),
  );
  assert.is(written.length, 30);
  assert.ok(written.every((event) => event.auditID === id && (event.user as { username: string }).username === 'admin'));
  assert.equal(written[0]?.sourceIPs, ['127.0.0.1']);
  // Repeating the request only polls.
  const again = await it.request(address('ns/shop', then, { id }), { method: 'POST' });
  assert.is(again.json<RestorationRun>().began, run.began);
});

test('when its node stops halfway, the others know its progress, and a retry writes the rest', async ({ it, history }) => {
  const then = await lostShop(it, 30);
  const halfway = writes(it.store, 10);
  const pending = it.request(address('ns/shop', then), { method: 'POST' }).catch(() => undefined);
  await halfway;
  await it.api.close();
  await pending;
  const other = await listeningApi({ store: it.store, kinds, history });
  try {
    const run = await until(async () => (await latest(other)).find(({ state }) => state !== 'running'));
    const { items } = await other.api.client().list(configMaps, { namespace: 'shop' });
    assert.is(run.state, 'interrupted');
    assert.ok(
      items.length > 0 && items.length < 30 && Math.abs(items.length - run.written) <= 1,
      `${items.length} ${run.written}`,
    );
    assert.match(runText(run), /^the restore was interrupted after at least \d+ of 30 objects: restore namespaces\/shop again/);
    const rest = await restored(other, address('ns/shop', then));
    assert.equal([rest.state, rest.steps], ['done', 30 - items.length]);
  } finally {
    await other.close();
  }
});

test('a restore grants no extra permissions, and writes nothing that the user has not seen', async ({ it }) => {
  const then = await lostShop(it, 2);
  const role = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' };
  const subjects = [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: 'ann' }];
  const bindings = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings';
  const binding = { metadata: { name: 'ann' }, roleRef: role, subjects };
  await it.request(bindings, { method: 'POST', body: JSON.stringify(binding) });
  const ann = it.as(await it.issuer.issue('CN=ann'));
  const id = '00000000-0000-4000-8000-000000000002';
  const refused = await restored(it, address('ns/shop', then, { id }), {}, ann);
  assert.match(runText(refused), /^configmaps\/c0 was rejected: .*User "ann" cannot create.*; nothing was changed$/);
  assert.is((await it.request(address('ns/shop', then, { id }), { method: 'POST' })).code, 404);
  const asAnn = { 'impersonate-user': 'ann' };
  assert.match(runText(await restored(it, address('ns/shop', then), asAnn)), /User "ann" cannot create/);
  assert.equal(await latest(it), []);
  assert.is((await it.request(address('ns/shop', then), { method: 'POST' }, it.agents.nobody)).code, 403);
  const { plan = '' } = (await it.request(address('ns/shop', then))).json<Restoration>();
  await it.api.client().create(configMaps, { metadata: { name: 'c0', namespace: 'shop' }, data: {} }, { namespace: 'shop' });
  assert.is((await it.request(address('ns/shop', then, { plan }), { method: 'POST' })).code, 409);
});

/** The options for `restore`, with the API's plan. */
async function optionsFor(it: ListeningApi, of: string, then: number, client: Client): Promise<RestoringOptions> {
  const plan = async () => (await it.request(address(of, then))).json<Restoration>().steps;
  return { client, plan, hasAccount: () => true, clock: systemClock, signal: new AbortController().signal };
}

test('a status that is written meanwhile is not in the way, another change is', async ({ it }) => {
  const client = it.api.client();
  const template = { metadata: { labels: { app: 'x' } }, spec: { containers: [{ name: 'x', image: 'x' }] } };
  const spec = { replicas: 1, selector: { matchLabels: { app: 'x' } }, template };
  await client.create(deployments, { metadata: { name: 'x', namespace: 'default' }, spec }, inDefault);
  const then = it.store.revision;
  const scale = (replicas: number) => client.patch(deployments, 'x', 'merge', { spec: { replicas } }, inDefault);
  await scale(2);
  const options = await optionsFor(it, 'deploy/x', then, client);
  let plans = 0;
  const plan = async () => {
    const steps = await options.plan();
    plans++;
    if (plans < 3)
      await client.patch(deployments, 'x', 'merge', { status: { replicas: plans } }, { ...inDefault, subresource: 'status' });
    return steps;
  };
  const steps = await plan();
  assert.is(await restore(steps, { ...options, plan }), undefined);
  assert.equal([(await client.get(deployments, 'x', inDefault)).spec?.replicas, plans], [1, 3]);
  await scale(5);
  assert.equal(await restore(steps, { ...options, plan }), { failure: { reason: 'Changed' }, left: [] });
});

test('a write whose answer was lost is done, or tried again when it was not written', async ({ it }) => {
  for (const isWritten of [true, false]) {
    const namespace = `shop-${isWritten}`;
    const then = await lostShop(it, 3, namespace);
    const client = it.api.client();
    let creations = 0;
    const create: Client['create'] = async (resource, object, options = {}) => {
      if (options.dryRun || ++creations !== 2) return client.create(resource, object, options);
      if (isWritten) await client.create(resource, object, options);
      throw serviceUnavailable('the leader was lost');
    };
    const lossy = Object.assign(Object.create(client) as Client, {
      create,
      delete: client.delete.bind(client),
    });
    const options = await optionsFor(it, `ns/${namespace}`, then, lossy);
    assert.is(await restore(await options.plan(), options), undefined);
    assert.equal([(await client.list(configMaps, { namespace })).items.length, creations], [3, isWritten ? 3 : 4]);
  }
});

test('dry runs overlap, writes do not, and the first refused step is reported', async ({ it }) => {
  const then = await lostShop(it, 20);
  const client = it.api.client();
  const running = { dryRuns: 0, writes: 0 };
  const most = { ...running };
  let refused = ['c10', 'c11'];
  const create: Client['create'] = async (resource, object, options = {}) => {
    const { name = '' } = object.metadata;
    if (name === 'c11' && refused.includes(name)) throw badRequest('at once');

    const kind = options.dryRun ? 'dryRuns' : 'writes';
    most[kind] = Math.max(most[kind], ++running[kind]);
    const created = await client.create(resource, object, options).finally(() => running[kind]--);
    if (refused.includes(name)) throw badRequest('later');
    return created;
  };
  const options = await optionsFor(it, 'ns/shop', then, Object.assign(Object.create(client) as Client, { create }));

  const failed = await restore(await options.plan(), options);
  assert.equal(failed, { failure: { reason: 'Refused', object: 'configmaps/c10', message: 'later' }, left: [] });
  assert.equal([running.dryRuns, most.writes], [0, 0]);

  refused = [];
  assert.is(await restore(await options.plan(), options), undefined);
  assert.equal(most, { dryRuns: 8, writes: 1 });
});

test('a restore on a node whose clock is ahead keeps the records of earlier restores', async () => {
  // The clock jumps to the present, where the client's certificate is still valid.
  let offMs = -8 * 86_400_000;
  const clock = { ...systemClock, wallMs: () => systemClock.wallMs() + offMs };
  const store = await MemoryCluster.open();
  const it = await listeningApi({ store, kinds, clock, history: await recordedHistory(store) });
  try {
    for (const namespace of ['shop', 'blog']) {
      const then = await lostShop(it, 1, namespace);
      assert.is((await it.request(address(`namespace/${namespace}`, then), { method: 'POST' })).code, 200);
      offMs = 0;
    }
    assert.is((await latest(it)).length, 2);
  } finally {
    await it.close();
  }
});

test.run();

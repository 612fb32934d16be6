/** Watches that name several ConfigMaps or Secrets, from the API to the agent's objects. */
import { EventEmitter, once } from 'node:events';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { Objects } from '../../../../src/agent/pod-facts/objects.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import type { Client } from '../../../../src/machinery/client/client.ts';
import type { Held } from '../../../../src/machinery/client/held-objects.ts';
import { createHttpClient, type HttpClient } from '../../../../src/machinery/client/http-client.ts';
import { regroupMs } from '../../../../src/machinery/client/watch-bundles.ts';
import type { Secret } from '../../../../src/machinery/kinds/types.ts';
import { ingresses, pods, secrets } from '../../../../src/machinery/resources/resources.ts';
import { failure, serviceUnavailable, unless } from '../../../../src/machinery/values/status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { suite } from '../../../support/uvu.ts';
import type { Identity } from '../certificates.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

interface Context {
  it: ListeningApi;
  admin: HttpClient;
  node: HttpClient;
  identity: Identity;
  stop: AbortController;
}

const test = suite<Context>('bundled watches');
test.before.each(async (context) => {
  const it = await listeningApi();
  const identity = await it.issuer.issue('CN=system:node:one, O=system:nodes');
  const clientOf = (who: Identity) => createHttpClient({ url: `https://127.0.0.1:${it.port}`, ca: it.issuer.ca, ...who });
  Object.assign(context, { it, identity, admin: clientOf(it.admin), node: clientOf(identity), stop: new AbortController() });
});
test.after.each(async ({ it, admin, node, stop }) => {
  stop.abort(new Error('over'));
  for (const client of [admin, node]) client.close();
  await it.close();
});

const namespace = 'default';
const labelOf = (secret: Secret | undefined) => secret?.metadata.labels?.value;

/** Resolves with the revision. */
async function put(admin: Client, name: string, value: string): Promise<number> {
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name, labels: { value } } };
  const { metadata } = await admin.patch(secrets, name, 'apply', secret, { namespace, fieldManager: 'test' });
  return Number(metadata.resourceVersion);
}

async function runPod(admin: Client, name: string, needed: string[]): Promise<void> {
  const containers = [{ name: 'c', image: 'none:1', envFrom: needed.map((name) => ({ secretRef: { name } })) }];
  const spec = { nodeName: 'one', automountServiceAccountToken: false, containers };
  await admin.create(pods, { metadata: { name }, spec }, { namespace });
}

/** An agent's objects, with a client whose watches can be counted, cut and delayed. */
function agentOf(client: Client, signal: AbortSignal, { isEarlierRelease = false } = {}) {
  const emitter = new EventEmitter();
  const clock = new ManualClock();
  const open = new Map<AbortController, string[]>();
  const seen = { lists: 0, failures: 0, isAway: false };
  const watched: Pick<Client, 'list' | 'watch'> = {
    list(resource, options) {
      seen.lists++;
      return client.list(resource, options);
    },
    async *watch(resource, { objects, ...options }) {
      const cut = new AbortController();
      open.set(cut, objects?.map(({ name }) => name) ?? []);
      emitter.emit('news');
      try {
        if (seen.isAway) throw seen.failures % 2 === 0 ? serviceUnavailable('away') : failure(429, 'TooManyRequests', 'busy');
        const named = objects && !isEarlierRelease ? { objects } : {};
        yield* client.watch(resource, { ...options, ...named, signal: AbortSignal.any([options.signal, cut.signal]) });
      } catch (error) {
        if (!options.signal.aborted) seen.failures++;
        throw error;
      } finally {
        open.delete(cut);
        setImmediate(() => emitter.emit('news'));
      }
    },
  };
  const objects = new Objects({ client: watched, clock, random: systemRandom, logger: silentLogger, signal });
  const held = new Map<string, Held<Secret>>();
  const history = new Map<string, (string | undefined)[]>();
  const until = async (isTrue: () => boolean) => {
    const timeout = AbortSignal.timeout(60_000);
    while (!isTrue()) await once(emitter, 'news', { signal: timeout });
  };
  return {
    clock,
    seen,
    held,
    history,
    until,
    /** The names in each open request; none in that of a single watch. */
    requests: () => [...open.values()],
    cut() {
      for (const one of open.keys()) one.abort(serviceUnavailable('the connection was lost'));
    },
    async hold(names: readonly string[]) {
      for (const name of names) {
        const onChange = () => {
          history.set(name, [...(history.get(name) ?? []), labelOf(one.get())]);
          emitter.emit('news');
        };
        const one = objects.holdOne(secrets, namespace, name, onChange);
        held.set(name, one);
        await one.synced(signal);
      }
    },
    sees: (name: string, value: string | undefined) => until(() => labelOf(held.get(name)?.get()) === value),
  };
}

test('it starts with the changes since the given version, then delivers events for these objects only', async ({
  admin,
  node,
  stop: { signal },
}) => {
  const names = ['same', 'changed', 'gone', 'later'];
  await runPod(admin, 'web', names);
  let revision = 0;
  for (const name of ['same', 'changed', 'gone']) revision = await put(admin, name, 'old');
  await put(admin, 'changed', 'passing');
  await put(admin, 'changed', 'new');
  await admin.delete(secrets, 'gone', { namespace });
  const objects = names.map((name) => ({ namespace, name, revision }));
  const received: string[] = [];
  for await (const { type, object } of node.watch(secrets, { objects, signal })) {
    received.push(type === 'BOOKMARK' ? type : `${type} ${object.metadata.name} ${labelOf(object) ?? '-'}`);
    if (type === 'BOOKMARK') {
      for (const name of ['same-but-of-others', 'later', 'same']) await put(admin, name, 'new');
      await admin.delete(secrets, 'changed', { namespace });
    }
    if (received.length === 7) break;
  }
  assert.equal(received.slice(0, 4), ['MODIFIED changed new', 'DELETED gone -', 'DELETED later -', 'BOOKMARK']);
  assert.equal(received.slice(4), ['ADDED later new', 'MODIFIED same new', 'DELETED changed new']);
});

test('a node may name only what its pods need, and the names grant nothing else', async ({ it, admin, identity }) => {
  await runPod(admin, 'web', ['own']);
  const agent = it.as(identity);
  const own = 'object=default/own/1';
  for (const [code, path] of [
    [403, `secrets?watch=1&${own}&object=default/other/1`],
    [403, 'secrets?watch=1&object=kube-system/own/1'],
    [403, `secrets?${own}`],
    [403, `namespaces/default/secrets?watch=1&${own}`],
    [403, `watch/namespaces/default/secrets/other?${own}`],
    [403, 'pods?watch=1&object=default/web/1'],
    [400, 'secrets?watch=1&object=own'],
    [400, 'secrets?watch=1&object=default//1'],
    [400, `secrets?watch=1${`&${own}`.repeat(33)}`],
    [410, 'secrets?watch=1&object=default/own/999999'],
  ] as const) {
    assert.is((await it.request(`/api/v1/${path}`, {}, agent)).code, code, path);
  }
});

test('all nodes get a certificate’s events, also after one has left, and may read it only while an Ingress references it', async (context) => {
  const { it, admin, node, identity, stop } = context;
  const tls = (secretName: string) => ({
    tls: [{ secretName }],
    defaultBackend: { service: { name: 'web', port: { number: 80 } } },
  });
  await admin.create(ingresses, { metadata: { name: 'web' }, spec: tls('certificate') }, { namespace });
  const objects = [{ namespace, name: 'certificate', revision: await put(admin, 'certificate', 'old') }];
  const watches = [1, 2, 3].map(() => node.watch(secrets, { objects, signal: stop.signal })[Symbol.asyncIterator]());
  for (const watch of watches) await watch.next();
  await watches.shift()?.return?.();
  await put(admin, 'certificate', 'new');
  for (const watch of watches) assert.is(labelOf((await watch.next()).value.object), 'new');

  const agent = it.as(identity);
  const code = async () => (await it.request('/api/v1/namespaces/default/secrets/certificate', {}, agent)).code;
  for (const [name, expected] of [
    ['other', 403],
    ['certificate', 200],
    ['other', 403],
  ] as const) {
    await admin.patch(ingresses, 'web', 'merge', { spec: tls(name) }, { namespace });
    assert.equal([await code(), await code()], [expected, expected]);
  }
});

test('70 watches come to share three requests, and outlast a lost connection without a list', async ({ admin, node, stop }) => {
  const names = Array.from({ length: 70 }, (_, index) => `s-${index}`);
  await runPod(admin, 'web', names);
  for (const name of names.slice(0, 3)) await put(admin, name, 'first');
  const agent = agentOf(node, stop.signal);
  await agent.hold(names);
  await agent.until(() => agent.requests().length === 70);
  await agent.clock.advance(regroupMs);
  await agent.until(() => agent.requests().length === 3);
  await put(admin, 's-69', 'bundled');
  await agent.sees('s-69', 'bundled');

  agent.seen.isAway = true;
  agent.cut();
  await agent.until(() => agent.requests().length === 0);
  await put(admin, 's-0', 'meanwhile');
  await admin.delete(secrets, 's-1', { namespace });
  await agent.clock.advance(60_000);
  agent.seen.isAway = false;
  await agent.clock.advance(5_000);
  await Promise.all([agent.sees('s-0', 'meanwhile'), agent.sees('s-1', undefined)]);
  assert.equal([agent.requests().length, agent.seen.lists], [3, 70]);

  for (const name of names.slice(2)) agent.held.get(name)?.release();
  await agent.until(() => agent.requests().length === 1);
  await agent.clock.advance(regroupMs);
  await agent.until(() => agent.requests().join(' ') === 's-0,s-1');
  for (const name of names.slice(0, 2)) agent.held.get(name)?.release();
  await agent.until(() => agent.requests().length === 0);
});

test('an object whose pod is gone does not keep the others apart', async ({ admin, node, stop }) => {
  await runPod(admin, 'stays', ['a', 'b']);
  await runPod(admin, 'goes', ['c']);
  const agent = agentOf(node, stop.signal);
  await agent.hold(['a', 'b', 'c']);
  await put(admin, 'c', 'watched');
  await agent.sees('c', 'watched');
  await admin.delete(pods, 'goes', { namespace, gracePeriodSeconds: 0 });
  await agent.clock.advance(regroupMs);
  await agent.until(() => agent.seen.failures === 1 && agent.requests().length === 2);
  await agent.clock.advance(1_000);
  await agent.until(() => agent.seen.failures === 2);
  await agent.clock.advance(regroupMs);
  await agent.until(() => agent.requests().join(' ') === 'a,b');
});

test('watches stay as they are with a server that refuses bundles', async ({ admin, node, stop }) => {
  await runPod(admin, 'web', ['a', 'b']);
  const agent = agentOf(node, stop.signal, { isEarlierRelease: true });
  await agent.hold(['a', 'b']);
  await agent.until(() => agent.requests().length === 2);
  await agent.clock.advance(regroupMs);
  await agent.until(() => agent.seen.failures === 1);
  await agent.clock.advance(10 * regroupMs);
  await put(admin, 'b', 'new');
  await agent.sees('b', 'new');
  assert.equal([agent.requests(), agent.seen.failures, agent.seen.lists], [[[], []], 1, 2]);
});

test('whatever happens while watches move, no change is lost and none is undone', async ({ admin, node, stop }) => {
  const names = ['a', 'ab', 'c'];
  await runPod(admin, 'web', names);
  const step = fc.tuple(fc.constantFrom('put', 'put', 'delete', 'hold', 'wait', 'wait', 'cut'), fc.constantFrom(...names));
  let count = 0;
  const holds = async (steps: [string, string][]) => {
    const agent = agentOf(node, stop.signal);
    await agent.hold(names);
    for (const [what, name] of steps) {
      if (what === 'put') await put(admin, name, String(++count));
      if (what === 'delete') await unless('NotFound', admin.delete(secrets, name, { namespace }));
      if (what === 'wait') await agent.clock.advance(regroupMs);
      if (what === 'cut') agent.cut();
      if (what !== 'hold') continue;
      agent.held.get(name)?.release();
      await agent.hold([name]);
    }
    const { items } = await admin.list(secrets, { namespace });
    await agent.clock.advance(regroupMs);
    for (const name of names) {
      await agent.sees(name, labelOf(items.find(({ metadata }) => metadata.name === name)));
      const values = (agent.history.get(name) ?? []).filter(Boolean).map(Number);
      assert.equal(
        values,
        values.toSorted((a, b) => a - b),
      );
    }
    for (const one of agent.held.values()) one.release();
    await agent.until(() => agent.requests().length === 0);
  };
  await fc.assert(fc.property(fc.array(step, { minLength: 10, maxLength: 25 }), holds), { seed: 50, numRuns: 15 });
});

test.run();

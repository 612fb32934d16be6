/** The controller thread: it works through this thread's registry, and its exit and stalls are detected. */

import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { createApi } from '../../../../src/api/index.ts';
import { kinds } from '../../../../src/api/kinds/index.ts';
import type { HealthTable } from '../../../../src/cluster/membership/health-table.ts';
import { certificateSigner } from '../../../../src/cluster/pki/certificate-requests.ts';
import { quarantinedKeys } from '../../../../src/cluster/problems/index.ts';
import type { ControllerRunner } from '../../../../src/daemon/leader/controller-protocol.ts';
import { ControllerStalls } from '../../../../src/daemon/leader/controller-stalls.ts';
import { type RunControllersOptions, runControllers } from '../../../../src/daemon/leader/run-controllers.ts';
import { tracingCrashes } from '../../../../src/daemon/linux/controller-crashes.ts';
import { controllerThreadRunner } from '../../../../src/daemon/linux/controller-runner.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { deferred } from '../../../../src/lib/async/deferred.ts';
import type { KontikiError } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import type { startThread } from '../../../../src/lib/process/entry-points.ts';
import { silenceMsMax } from '../../../../src/lib/process/watchdog.ts';
import { systemRandom } from '../../../../src/lib/random.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import type { NodeHealthView } from '../../../../src/machinery/nodes/node-health.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { smallHeap } from '../../../support/small-heap.ts';
import { test } from '../../../support/uvu.ts';
import { MemoryCluster } from '../../api/memory-cluster.ts';
import { TestHealth } from '../../api/widgets.ts';

/** The controller thread first loads all of its sources. */
const timeoutMs = 120_000;

async function started(given: Partial<RunControllersOptions> = {}) {
  const store = await MemoryCluster.open();
  const api = createApi({
    store,
    kinds,
    agents: { connect: () => Promise.reject(serviceUnavailable('no agent here')) },
    nodeHealth: new TestHealth(),
    ...{ clock: systemClock, random: systemRandom, logger: silentLogger },
    serviceCidr: '10.43.0.0/16',
    nodePortRange: { from: 30_000, to: 32_767 },
  });
  await api.bootstrap(AbortSignal.timeout(timeoutMs));
  /** The key prefixes that the controllers watch. */
  const watchedPrefixes: string[] = [];
  const watch = store.watch.bind(store);
  store.watch = (prefix, ...rest) => {
    watchedPrefixes.push(prefix);
    return watch(prefix, ...rest);
  };
  // Nothing is signed here.
  const ca = { cert: 'a certificate', key: 'its key' };
  const term = new AbortController();
  let reportHealth: (views: NodeHealthView[]) => void = () => {};
  const onUpdate = (follower: typeof reportHealth) => {
    reportHealth = follower;
    return () => {};
  };
  const health = { list: () => [], onUpdate } as unknown as HealthTable;
  const options = {
    ...{ api, health, podCidr: '10.42.0.0/16', nodeName: 'a', logLevel: 'error' as const },
    ...{
      keys: { credentials: { rootCertificate: ca.cert }, onChange: () => () => undefined },
      certificates: certificateSigner(ca, linuxHost(), async () => undefined),
    },
    apiAddresses: () => [{ ip: '10.0.0.1', port: 6443 }],
    keepTag: async () => false,
    scheduler: { defaultSpread: [], rebalancing: { enabled: false, pauseSeconds: 1 } },
    prepared: Promise.resolve(),
    setAside: () => [],
    controllerRunner: controllerThreadRunner(systemClock),
    clock: systemClock,
    ...given,
  };
  const ended = runControllers(options, term.signal);
  return {
    options,
    store,
    api,
    followed: watchedPrefixes,
    client: api.client(),
    report: (views: NodeHealthView[]) => reportHealth(views),
    term,
    ended,
  };
}

/** Resolves with the first watch event that matches. */
async function seen<T extends r.Resource>(
  { client }: Awaited<ReturnType<typeof started>>,
  resource: T,
  test: (type: string, name: string) => boolean,
): Promise<void> {
  for await (const { type, object } of client.watch(resource, { signal: AbortSignal.timeout(timeoutMs) })) {
    if ('name' in object.metadata && test(type, object.metadata.name)) return;
  }
}

test('loops act, also on kinds that are defined later, until the term ends', async () => {
  const it = await started();
  try {
    const { client } = it;
    // Created by a controller from data that it requested from this thread.
    await seen(it, r.endpointSlices, (_, name) => name === 'kubernetes');
    const names = { plural: 'gadgets', singular: 'gadget', kind: 'Gadget', listKind: 'GadgetList' };
    const schema = { openAPIV3Schema: { type: 'object' } };
    const versions = [{ name: 'v1', served: true, storage: true, schema }];
    const spec = { group: 'test.kontiki', scope: 'Namespaced', names, versions };
    const definitions = { group: 'apiextensions.k8s.io', version: 'v1', resource: 'customresourcedefinitions' };
    const definition = { ...definitions, kind: 'CustomResourceDefinition', namespaced: false } as r.Resource;
    await client.create(definition, { metadata: { name: 'gadgets.test.kontiki' }, spec } as never);
    const gadgets: r.Resource = { group: 'test.kontiki', version: 'v1', resource: 'gadgets', kind: 'Gadget', namespaced: true };
    while (!it.api.kinds().some(({ plural }) => plural === 'gadgets')) await new Promise((resolve) => setImmediate(resolve));
    await client.create(r.namespaces, { metadata: { name: 'going' } });
    await client.create(gadgets, { metadata: { name: 'a' } }, { namespace: 'going' });
    const gone = seen(it, r.namespaces, (type, name) => type === 'DELETED' && name === 'going');
    await client.delete(r.namespaces, 'going');
    await gone;
    assert.equal((await client.list(gadgets)).items, []);
    for (const kind of ['pods', 'nodes']) {
      const copies = it.followed.filter((prefix) => prefix === `/registry/core/${kind}/`);
      assert.is(copies.length, 1, `controllers and scheduler share one copy of ${kind}`);
    }
    it.term.abort(new Error('leadership lost'));
    await it.ended;
  } finally {
    it.term.abort();
    await it.api.close();
  }
});

test('a thread that exits by itself is an error for its caller', async () => {
  const it = await started();
  try {
    await seen(it, r.endpointSlices, (_, name) => name === 'kubernetes');
    // Invalid input crashes the thread, which looks like a bug from here.
    it.report(null as never);
    const message = await it.ended.then(
      () => 'ended well',
      (error: Error) => error.message,
    );
    assert.match(message, /null/);
  } finally {
    it.term.abort();
    await it.api.close();
  }
});

const replicaSet = (name: string) => {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'main', image: 'busybox' }] } };
  return { metadata: { name }, spec: { replicas: 1, selector: { matchLabels: labels }, template } };
};

/** See spinning-controllers.ts. `nextStall` resolves when the next defect has triggered. */
async function withDefects() {
  const clock = new ManualClock(Date.now());
  let stalled = deferred<void>();
  const start: typeof startThread = (_, options) => {
    const worker = new Worker(new URL('./spinning-controllers.ts', import.meta.url), options);
    worker.on('message', (messages: { notice?: string }[]) => {
      if (messages.some(({ notice }) => notice === 'stands')) stalled.resolve();
    });
    return worker;
  };
  const nextStall = async () => {
    await stalled.promise;
    stalled = deferred();
  };
  // On this clock a spinning thread would count as starved.
  const controllerRunner: ControllerRunner = (...args) => ({
    ...controllerThreadRunner(clock, start)(...args),
    activity: () => undefined,
  });
  return { it: await started({ controllerRunner, clock }), clock, standing: nextStall };
}

/** `standstill` resolves when the controllers have stalled and the leader has reacted. */
function judge({ it: { client, store }, clock, standing }: Awaited<ReturnType<typeof withDefects>>) {
  let handedOver = 0;
  const handOver = async () => void handedOver++;
  const stalls = new ControllerStalls({ store, client, handOver, clock, logger: silentLogger });
  const standstill = async (ended: Promise<void>): Promise<KontikiError> => {
    await standing();
    const failed = ended.then(
      () => undefined,
      (error: KontikiError) => error,
    );
    // The thread may have answered a moment ago.
    await clock.advance(silenceMsMax + 2_000);
    const error = await failed;
    assert.ok(error);
    await stalls.take(error);
    return error;
  };
  return { standstill, stalls, handedOver: () => handedOver };
}

test('a loop that waits for what never comes is found, though its thread answers', async () => {
  const { it, clock, standing } = await withDefects();
  try {
    await it.client.create(r.replicaSets, replicaSet('wait') as never, { namespace: 'default' });
    await standing();
    const failed = it.ended.then(
      () => undefined,
      (error: KontikiError) => error,
    );
    await clock.advance(2_000);
    const error = await failed;
    assert.ok(error);
    assert.is(error.code, 'LoopsStandStill');
    assert.is((error.fields.work as { key: string }).key, 'default/wait');
  } finally {
    it.term.abort();
    await it.api.close();
  }
});

test('a loop that never comes back is found with its key and its stack; the key is set aside until its object changes', async () => {
  const world = await withDefects();
  const { it, clock } = world;
  try {
    const { client, options, store } = it;
    const { standstill, handedOver } = judge(world);
    await client.create(r.replicaSets, replicaSet('spin') as never, { namespace: 'default' });
    const { code, fields } = await standstill(it.ended);
    assert.is(code, 'LoopsStandStill');
    const { loop, key } = fields.work as { loop: string; key: string };
    assert.equal([loop, key], ['replicaset', 'default/spin']);
    assert.match((fields.stack as string[])[0]!, /^spinForEver .*spinning-controllers\.ts:\d+$/);
    assert.is(handedOver(), 0);
    const events = (await client.list(r.events, { namespace: 'default' })).items.filter(({ reason }) => reason === 'SetAside');
    assert.equal(
      events.map(({ type, involvedObject }) => [type, involvedObject?.kind, involvedObject?.name]),
      [['Warning', 'ReplicaSet', 'spin']],
    );

    // The next thread, here or on the next leader, reconciles the other keys.
    const again = runControllers({ ...options, setAside: () => quarantinedKeys(store, clock) }, it.term.signal);
    await client.create(r.replicaSets, replicaSet('fine') as never, { namespace: 'default' });
    await seen(it, r.pods, (type, name) => type === 'ADDED' && name.startsWith('fine-'));
    const status = { replicas: 0, observedGeneration: 1 };
    await client.patch(r.replicaSets, 'spin', 'merge', { status }, { namespace: 'default', subresource: 'status' });
    await client.create(r.replicaSets, replicaSet('fine-too') as never, { namespace: 'default' });
    await seen(it, r.pods, (type, name) => type === 'ADDED' && name.startsWith('fine-too-'));

    // A changed object gets another chance. The second stall costs the leader its leadership.
    const change = { metadata: { annotations: { changed: 'yes' } } };
    await client.patch(r.replicaSets, 'spin', 'merge', change, { namespace: 'default' });
    await standstill(again);
    assert.is(handedOver(), 1);
    assert.is(quarantinedKeys(store, clock).length, 1);
  } finally {
    it.term.abort();
    await it.api.close();
  }
});

test("controllers that hang outside any key's reconcile are terminated; the second time leadership moves", async () => {
  const world = await withDefects();
  const { it, clock } = world;
  try {
    const { standstill, stalls, handedOver } = judge(world);
    await it.client.create(r.replicaSets, replicaSet('stray') as never, { namespace: 'default' });
    const error = await standstill(it.ended);
    const { code, fields } = error;
    assert.equal([code, fields.work, handedOver()], ['LoopsStandStill', undefined, 0]);
    assert.match((fields.stack as string[])[0]!, /^spinForEver /);
    await stalls.take(error);
    assert.is(handedOver(), 1);
    assert.equal(quarantinedKeys(it.store, clock), []);
  } finally {
    it.term.abort();
    await it.api.close();
  }
});

test('the key on which the thread runs out of memory twice is set aside', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'ktk-trail-'));
  const clock = systemClock;
  const start: typeof startThread = (_, options) =>
    new Worker(new URL('./spinning-controllers.ts', import.meta.url), {
      ...options,
      resourceLimits: smallHeap(128),
    });
  const tracing = { path: join(dir.path, 'trail'), haveControllersCrashed: false, clock };
  const it = await started({ controllerRunner: tracingCrashes(controllerThreadRunner(clock, start), tracing) });
  try {
    const { client, options, store } = it;
    const stalls = new ControllerStalls({ store, client, handOver: async () => {}, clock, logger: silentLogger });
    const keysAfter = async (ended: Promise<void>) => {
      await ended.catch((error: unknown) => stalls.take(error));
      return quarantinedKeys(store, clock).map(({ loop, key }) => `${loop} ${key}`);
    };
    await client.create(r.replicaSets, replicaSet('grow') as never, { namespace: 'default' });
    assert.equal(await keysAfter(it.ended), []);
    assert.equal(await keysAfter(runControllers(options, it.term.signal)), ['replicaset default/grow']);
  } finally {
    it.term.abort();
    await it.api.close();
  }
});

test('the key on which the thread has ended the previous daemon is reported once, by the next term', () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'ktk-trail-'));
  const path = join(dir.path, 'trail');
  writeFileSync(path, '{"loop":"job","key":"a/b"}\nthe rest of a longer line');
  const runner = tracingCrashes(() => ({}) as never, { path, haveControllersCrashed: true, clock: systemClock });
  const start = () => runner({} as never, () => {});
  assert.throws(start, ({ fields }: KontikiError) => (fields.work as { key: string }).key === 'a/b');
  start();
});

test.run();

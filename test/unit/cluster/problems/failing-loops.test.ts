/** A failure's way from a loop to a problem, in simulated time. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { loopDetector } from '../../../../src/cluster/problems/detectors/loops.ts';
import { failingLoopsIn, storeFailingLoops } from '../../../../src/cluster/problems/loop-record.ts';
import { loopReporter } from '../../../../src/cluster/problems/loop-reporter.ts';
import { ControllerError } from '../../../../src/controllers/errors.ts';
import { objectRefOf } from '../../../../src/controllers/queue-controller.ts';
import { CoalescingWriter } from '../../../../src/lib/async/coalescing-writer.ts';
import { FailingLoops, LoopHealth } from '../../../../src/lib/async/loop-health.ts';
import { RepeatingTask } from '../../../../src/lib/async/repeating-task.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { WorkQueue } from '../../../../src/machinery/client/work-queue.ts';
import { failuresMax, type LoopFailure, lastingFailures } from '../../../../src/machinery/diagnosis/failing-loops.ts';
import type { NodeHealthView } from '../../../../src/machinery/nodes/node-health.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { conflict, forbidden, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { readDnsFailures, writeDnsFailures } from '../../../../src/network/dns/failure-file.ts';
import { nodeNameKey } from '../../../../src/records/cluster-records.ts';
import type { ClusterStore } from '../../../../src/store/types.ts';
import type { WhyResponse } from '../../../../src/why/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { cases, deployment, failing, ingress, inShop, service, webReplicaSet } from './cases.ts';
import { problemCluster } from './cluster.ts';

/** A node whose loops throw the errors in `errors`, by key. */
function reportingNode() {
  const clock = new ManualClock();
  const loops = new FailingLoops(clock);
  const logger = loops.attach(silentLogger).child({ part: 'test' });
  const abort = new AbortController();
  const errors = new Map<string, unknown>();
  const attempt = async (key: string) => (errors.has(key) ? Promise.reject(errors.get(key)) : undefined);

  const sent: LoopFailure[][] = [];
  const state = { hasQuorum: true };
  const send = async (failures: LoopFailure[]) => sent.push(failures);
  const reporter = loopReporter({
    failures: () => lastingFailures(loops),
    hasQuorum: () => state.hasQuorum,
    send,
    clock,
    logger,
  });
  reporter.start();

  const queue = new WorkQueue({ name: 'replicaset', objectOf: (key) => objectRefOf(r.replicaSets, key), clock, logger });
  const ended = queue.run(4, attempt, abort.signal);
  const health = new LoopHealth('task', logger);
  const task = new RepeatingTask({ health, clock, intervalMs: 5_000, run: () => attempt('task'), onError() {} });
  task.start();

  return {
    ...{ clock, logger, errors, attempt, sent, state, task },
    reported: () => sent.at(-1) ?? [],
    failKey(key: string, error: unknown) {
      errors.set(key, error);
      queue.add(key);
    },
    async [Symbol.asyncDispose]() {
      abort.abort();
      await Promise.all([ended, task.stop(), reporter.stop()]);
    },
  };
}

test('every runner reports a lasting failure with its error, until it succeeds or stops', async () => {
  await using node = reportingNode();
  const { clock, errors } = node;
  const writer = new CoalescingWriter({
    health: new LoopHealth('Services', node.logger),
    write: () => node.attempt('writer'),
    onError() {},
    retry: (again) => void clock.setTimer(1_000, again),
  });
  errors.set('task', new Error('EIO')).set('writer', new Error('nft failed:\n\u001b[2Jline 2'));
  writer.changed();
  node.failKey('shop/web', new ControllerError('WritesFailed', 'failed to create pods', {}, new Error('webhook failed')));

  await clock.advance(60_000);
  assert.equal(Object.fromEntries(node.reported().map(({ loop, object, error }) => [loop, [object, error]])), {
    task: [undefined, 'EIO'],
    Services: [undefined, 'nft failed: [2Jline 2'],
    replicaset: [webReplicaSet, 'failed to create pods: webhook failed'],
  });

  await node.task.stop();
  errors.clear();
  await clock.advance(40_000);
  assert.equal(node.reported(), []);
});

test('nothing is sent for a short failure, for conflicts, or while nothing changes', async () => {
  await using node = reportingNode();
  node.failKey('shop/busy', conflict(r.replicaSets, 'busy'));
  for (let round = 0; round < 3; round++) {
    node.errors.set('task', new Error('briefly'));
    await node.clock.advance(25_000);
    node.errors.delete('task');
    await node.clock.advance(10_000);
  }
  node.errors.set('task', conflict(r.nodes, 'a'));
  await node.clock.advance(60_000);
  assert.equal(node.sent, [[]]);

  node.errors.set('task', new Error('EIO'));
  await node.clock.advance(300_000);
  assert.is(node.sent.length, 2);
});

test('failures without a quorum count only if they go on after its return', async () => {
  await using node = reportingNode();
  node.state.hasQuorum = false;
  node.errors.set('task', new Error('any error'));
  node.failKey('shop/web', new Error('any error'));
  await node.clock.advance(120_000);

  node.state.hasQuorum = true;
  node.errors.delete('shop/web');
  await node.clock.advance(60_000);
  assert.equal(
    node.sent.map((failures) => failures.map(({ loop }) => loop)),
    [[], ['task']],
  );
});

test('a report is bounded, and neither many keys nor quotas hide other failures', async () => {
  await using node = reportingNode();
  for (let index = 0; index < 40; index++) {
    node.failKey(`quota-${index}/web`, forbidden(r.pods, 'web', 'exceeded quota'));
    node.failKey(`noisy/web-${index}`, new Error('x'.repeat(100_000)));
  }
  node.failKey('shop/web', new TypeError('a bug'));
  node.errors.set('task', serviceUnavailable('no response'));
  await node.clock.advance(60_000);

  const reported = node.reported();
  assert.is(reported.length, failuresMax);
  assert.ok(JSON.stringify(reported).length < 10_000);
  assert.equal(
    reported.slice(0, 4).map(({ object, count, type }) => [object?.namespace, count, type]),
    [
      [undefined, 1, 'outage'],
      ['noisy', 40, undefined],
      ['shop', 1, undefined],
      ['quota-0', 1, 'refusal'],
    ],
  );
});

test('a record counts only while the daemon that wrote it lives, and goes with its node', async () => {
  await using cluster = await problemCluster();
  const store = cluster.node.store as ClusterStore;
  const { signal } = new AbortController();
  const failures = [{ loop: 'routes', count: 1, error: 'EIO' }];
  const nodesWith = (view: Partial<NodeHealthView>) =>
    failingLoopsIn(store, { get: () => ({ verdict: 'alive', incarnation: 3, ...view }) as NodeHealthView }).map(
      ({ node }) => node,
    );
  await store.write({ conditions: [], operations: [{ type: 'put', key: nodeNameKey('a'), value: Buffer.from('id') }] });

  for (const nodeName of ['a', 'removed']) await storeFailingLoops(store, { nodeName, incarnation: 3, failures }, signal);
  assert.equal([nodesWith({}), nodesWith({ verdict: 'dead' }), nodesWith({ incarnation: 4 })], [['a', 'removed'], [], []]);

  const malformed = { nodeName: 'a', incarnation: 3, failures: [null as never] };
  assert.instance(await storeFailingLoops(store, malformed, signal).catch((error) => error), Error);
  await storeFailingLoops(store, { nodeName: 'a', incarnation: 3, failures: [] }, signal);
  assert.equal(nodesWith({}), []);
});

test('the failures of the DNS process reach the agent while that process runs', () => {
  const dir = mkdtempSync(join(tmpdir(), 'dns-failures-'));
  try {
    const socket = join(dir, 'api.sock');
    writeDnsFailures(socket, [{ loop: 'changes of services', count: 1, error: 'a bug', agoMs: 0 }], 0);
    assert.equal([readDnsFailures(socket, 1_000)[0]?.error, readDnsFailures(socket, 60_000)], ['a bug', []]);
    writeDnsFailures(socket, [], 0);
    assert.equal(readDnsFailures(socket, 0), []);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('a loop is one problem for all nodes, critical only for traffic, and a dead node explains outages', async () => {
  await using cluster = await problemCluster([], [loopDetector]);
  const routes = ['a', 'b', 'c'].map((node) => ({ node, loop: 'routes' }));
  Object.assign(cluster.node, failing(...routes, { object: webReplicaSet }, { loop: 'backups', type: 'outage' })());
  const found = async () => (await cluster.problems()).items.map(({ id, severity }) => `${severity} ${id}`);

  const always = ['critical settings/failing/routes', 'warning settings/failing/replicaset/shop'];
  assert.equal(await found(), always.toSpliced(1, 0, 'warning settings/failing/backups'));
  cluster.node.health = { list: () => [{ nodeName: 'd', verdict: 'dead' } as NodeHealthView], get: () => undefined };
  assert.equal(await found(), always);
});

test('why names a failing sync instead of the pods, and shows its error only to administrators', async () => {
  const { counters } = cases.find(({ problem }) => problem === 'RequestsFailing')!;
  const web = inShop(r.services, { spec: { clusterIP: '10.43.0.9', ports: [{ port: 80 }] } });
  const endpoints = { addressType: 'IPv4', ports: [{ name: '', port: 80 }], endpoints: [{ addresses: ['10.42.0.9'] }] };
  const slice = inShop(r.endpointSlices, endpoints, { labels: { 'kubernetes.io/service-name': 'web' } });
  await using cluster = await problemCluster([web, slice, ingress], undefined, counters);
  const codes = async (of: string) => (await cluster.why<WhyResponse>('owner', of)).causes?.map(({ code }) => code);
  assert.equal(await codes('service/web'), ['backend-timeout']);

  Object.assign(cluster.node, failing({ loop: 'routes' }, { loop: 'Services' })());
  assert.equal(await codes('service/web'), ['sync-failing']);
  assert.is((await codes('ingress/web'))?.[0], 'sync-failing');
  assert.not.ok((await cluster.problems()).items.some(({ name }) => name === 'RequestsFailing'));
  for (const requested of ['service/web', 'ingress/web', 'cluster']) {
    assert.match((await cluster.why<WhyResponse>('administrator', requested)).text, 'private-error');
    assert.not.match(JSON.stringify(await cluster.why('owner', requested)), 'private-error');
  }
});

test('a malformed object is unknown, and hides no other problem', async () => {
  const inOther = { name: 'bad', namespace: 'other' };
  const badJob = inShop(r.jobs, { status: { conditions: 'Failed' } }, inOther);
  const badService = inShop(r.services, { spec: { selector: { app: 'web' }, ports: null } }, inOther);
  await using cluster = await problemCluster([badJob, badService, deployment({}), service]);

  await cluster.fireAlerts();
  assert.equal(
    (await cluster.alerts()).map(({ name }) => name),
    ['WorkloadNotReady'],
  );
  assert.equal(
    (await cluster.problems()).unknown.map(({ check }) => check),
    ['Job other/bad', 'Service other/bad'],
  );
  assert.equal((await cluster.why('owner')).unknown, []);
});

test('a refusal is listed as a sync loop only if its workload is not', async () => {
  const metadata = { name: 'web', namespace: 'shop' };
  const ownerReferences = [{ kind: 'Deployment', name: 'web', uid: 'web', controller: true }];
  await using cluster = await problemCluster([[r.replicaSets, { metadata: { ...metadata, name: 'web-1', ownerReferences } }]]);
  const object = { group: 'apps', resource: 'replicasets', kind: 'ReplicaSet', namespace: 'shop', name: 'web-1' };
  cluster.node.failingLoops = () => [{ node: 'a', loop: 'replicaset', object, count: 1, error: 'quota', type: 'refusal' }];

  const problemsWith = async (replicas: number) => {
    await cluster.put(r.deployments, { metadata, spec: { replicas: 1 }, status: { replicas, readyReplicas: replicas } });
    return (await cluster.problems()).items.map(({ name }) => name);
  };
  assert.equal([await problemsWith(0), await problemsWith(1)], [['WorkloadNotReady'], ['SyncFailing']]);
});

test.run();

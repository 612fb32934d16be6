/** The running scheduler against an in-memory cluster: binding, unschedulable pods, requeuing, and failures in between. */

import * as assert from 'uvu/assert';
import { FailingLoops } from '../../../src/lib/async/loop-health.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { delayUnlessAborted } from '../../../src/lib/time/clock.ts';
import type { Decision, RecordDecision } from '../../../src/machinery/diagnosis/decisions.ts';
import { lastingFailures } from '../../../src/machinery/diagnosis/failing-loops.ts';
import type { Node, Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { internalError, serviceUnavailable } from '../../../src/machinery/values/status.ts';
import { startScheduler } from '../../../src/scheduler/index.ts';
import { ManualClock, settle } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { type TestClient, testClient } from '../api/test-client.ts';
import { nodeNamed } from '../controllers/cluster.ts';
import { inZone } from './decide.ts';

const inDefault = { namespace: 'default' };
const slowClaim = { storageClassName: 'slow', accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } };

interface World {
  clock: ManualClock;
  client: TestClient;
  loops: FailingLoops;
  /** The decisions on a pod, in order. */
  decisionsOn(name: string): Decision[];
  /** How many decisions there were. */
  decided(): number;
  addPod(name: string, cpu?: string, change?: (spec: NonNullable<Pod['spec']>) => void): Promise<void>;
  nodeOf(name: string): string | undefined;
  condition(name: string): string | undefined;
}

async function withScheduler(run: (world: World) => Promise<void>): Promise<void> {
  const clock = new ManualClock();
  const random = seededRandom(5);
  const client = await testClient();
  const decisions: { name: string; decision: Decision }[] = [];
  const record: RecordDecision = (_, { metadata: { name } }, decision) => {
    if (name === 'throws') throw new TypeError('a bug');
    decisions.push({ name, decision });
  };
  const loops = new FailingLoops(clock);
  const abort = new AbortController();
  const ended = startScheduler({ client, clock, random, logger: loops.attach(silentLogger), record }, abort.signal);
  const pod = (name: string) => client.find(r.pods, name, 'default');
  try {
    await run({
      clock,
      client,
      loops,
      decided: () => decisions.length,
      decisionsOn: (name) => decisions.flatMap((each) => (each.name === name ? [each.decision] : [])),
      async addPod(name, cpu = '100m', change = () => {}) {
        const spec = { containers: [{ name: 'c', image: 'c:1', resources: { requests: { cpu } } }] } as NonNullable<Pod['spec']>;
        change(spec);
        await client.create(r.pods, { metadata: { name, namespace: 'default' }, spec }, inDefault);
      },
      nodeOf: (name) => pod(name)?.spec?.nodeName,
      condition: (name) => pod(name)?.status?.conditions?.find(({ type }) => type === 'PodScheduled')?.message,
    });
  } finally {
    abort.abort(new Error('end of test'));
    await ended;
  }
}

test('a pod that fits nowhere reports that, waits without polling, and is scheduled when a node joins', () =>
  withScheduler(async ({ clock, client, decisionsOn, addPod, nodeOf, condition }) => {
    await addPod('early');
    await settle();
    assert.is(condition('early'), 'no nodes available to schedule pods');
    await client.create(r.nodes, nodeNamed('small'));
    await clock.until(() => nodeOf('early') === 'small', 'placed');
    await addPod('big', '6');
    await settle();
    const why = '0/1 nodes are available: 1 Insufficient cpu.';
    const message = `${why} preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling.`;
    assert.is(condition('big'), message);
    const events = client.all(r.events).filter(({ reason }) => reason === 'FailedScheduling');
    assert.is(events.at(-1)?.message, `${message} To fix it: request less cpu, or add a larger node.`);
    await clock.advance(60_000);
    assert.is(decisionsOn('big').length, 1, 'nothing changed, so nothing was tried');
    const large = nodeNamed('large');
    if (large.status?.allocatable) large.status.allocatable.cpu = '8';
    await client.create(r.nodes, large);
    await settle();
    assert.is(nodeOf('big'), 'large');
    const placed = decisionsOn('big').at(-1);
    assert.is(placed?.type === 'placed' && placed.node, 'large');
    const scheduled = client.all(r.events).filter(({ reason }) => reason === 'Scheduled');
    assert.is(scheduled.at(-1)?.message, 'Successfully assigned default/big to large');
  }));

test('pods decided on quickly one after another count each other', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await client.create(r.nodes, nodeNamed('b'));
    client.hold(r.pods);
    const names = Array.from({ length: 5 }, (_, index) => `p${index}`);
    for (const name of names) await addPod(name, '2');
    client.release(r.pods);
    await clock.advance(1_000);
    const placed = names.map(nodeOf);
    assert.is(placed.filter((node) => node === 'a').length, 2);
    assert.is(placed.filter((node) => node === 'b').length, 2);
    assert.is(placed.filter((node) => node === undefined).length, 1);
  }));

test('pods go to an uncordoned node as soon as its taint is gone, without another failure before', () =>
  withScheduler(async ({ client, clock, decisionsOn, addPod, nodeOf }) => {
    const taints = [{ key: 'node.kubernetes.io/unschedulable', effect: 'NoSchedule' }];
    const node = nodeNamed('a');
    await client.create(r.nodes, { ...node, spec: { unschedulable: true, taints } });
    await settle();
    await addPod('waits', '1');
    await clock.advance(30_000);
    const change = async (spec: Node['spec']) => {
      await client.update(r.nodes, { ...structuredClone(client.find(r.nodes, 'a') as Node), spec });
      await settle();
    };
    await change({ taints });
    assert.is(decisionsOn('waits').length, 1);
    await change({});
    assert.is(nodeOf('waits'), 'a');
  }));

test('a deleted pod frees resources for a pending one; a change that does not help requeues nothing', () =>
  withScheduler(async ({ clock, client, decisionsOn, addPod, nodeOf }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await addPod('first', '4');
    await clock.until(() => nodeOf('first') === 'a', 'the first');
    await addPod('second', '4');
    await settle();
    const node = structuredClone(client.find(r.nodes, 'a') as Node);
    node.metadata.annotations = { seen: 'now' };
    await client.update(r.nodes, node);
    await clock.advance(30_000);
    assert.is(decisionsOn('second').length, 1);
    await client.delete(r.pods, 'first', { namespace: 'default', gracePeriodSeconds: 0 });
    await clock.until(() => nodeOf('second') === 'a', 'the second');
  }));

test('a pod that gets labels with which it fits is scheduled at once', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await addPod('alone', '1', (spec) => {
      const term = { topologyKey: 'kubernetes.io/hostname', labelSelector: { matchLabels: { app: 'alone' } } };
      spec.affinity = { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
    });
    await clock.advance(30_000);
    assert.is(nodeOf('alone'), undefined);
    await client.patch(r.pods, 'alone', 'merge', { metadata: { labels: { app: 'alone' } } }, { namespace: 'default' });
    await clock.advance(1_000);
    assert.is(nodeOf('alone'), 'a');
  }));

test('a pod with zone anti-affinity to another is scheduled as soon as that one’s node is removed', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    for (const name of ['a', 'b']) await client.create(r.nodes, inZone(name, 'z'));
    const term = { topologyKey: 'topology.kubernetes.io/zone', labelSelector: {} };
    for (const name of ['first', 'second']) {
      await addPod(name, '1', (spec) => {
        spec.affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } };
      });
      await clock.advance(15_000);
    }
    assert.is(nodeOf('second'), undefined);
    await client.delete(r.nodes, nodeOf('first') ?? '');
    await clock.advance(1_000);
    assert.ok(nodeOf('second'));
  }));

test('a finished pod holds nothing any more', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await addPod('first', '4');
    await clock.until(() => nodeOf('first') === 'a', 'the first');
    await addPod('second', '4');
    await settle();
    const options = { namespace: 'default', subresource: 'status' };
    await client.patch(r.pods, 'first', 'merge', { status: { phase: 'Succeeded' } }, options);
    await clock.until(() => nodeOf('second') === 'a', 'the second');
  }));

test('a pod that is resized down frees resources for a pending one', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await addPod('first', '4');
    await clock.until(() => nodeOf('first') === 'a', 'the first');
    await addPod('second', '2');
    await clock.advance(30_000);
    const first = structuredClone(client.find(r.pods, 'first', 'default') as Pod);
    for (const { resources } of first.spec?.containers ?? []) if (resources?.requests) resources.requests.cpu = '1';
    await client.update(r.pods, first, { ...inDefault, subresource: 'resize' });
    await clock.advance(1_000);
    assert.is(nodeOf('second'), 'a');
  }));

test('a pod that is deleted while its volume is provisioned releases its resources at once', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    const claim = { metadata: { name: 'data', namespace: 'default' }, spec: slowClaim };
    await client.create(r.storageClasses, {
      ...{ metadata: { name: 'slow' }, provisioner: 'example.com/slow' },
      volumeBindingMode: 'WaitForFirstConsumer',
    });
    await client.create(r.persistentVolumeClaims, claim, inDefault);
    await client.create(r.nodes, nodeNamed('a'));
    await addPod('first', '4', (spec) => {
      spec.volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    });
    await settle();
    await addPod('second', '4');
    await clock.advance(30_000);
    assert.equal([nodeOf('first'), nodeOf('second')], [undefined, undefined]);
    await client.delete(r.pods, 'first', { namespace: 'default' });
    await clock.advance(1_000);
    assert.is(nodeOf('second'), 'a');
  }));

test('the scheduler ends at once, also while a pod is about to wait for its volume', () =>
  withScheduler(async ({ client, addPod }) => {
    const parts = { provisioner: 'example.com/slow', volumeBindingMode: 'WaitForFirstConsumer' };
    await client.create(r.storageClasses, { metadata: { name: 'slow' }, ...parts });
    await client.create(r.persistentVolumeClaims, { metadata: { name: 'data' }, spec: slowClaim }, inDefault);
    await client.create(r.nodes, nodeNamed('a'));
    const pending = Promise.withResolvers<void>();
    client.intercept = async ({ resource, verb }) => {
      if (resource !== 'persistentvolumeclaims' || verb !== 'patch') return;
      pending.resolve();
      await settle();
    };
    await addPod('p', '1', (spec) => {
      spec.volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
    });
    await pending.promise;
  }));

test('a failed binding releases the resources and is retried after a second', () =>
  withScheduler(async ({ clock, client, decisionsOn, addPod, nodeOf }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await settle();
    let refusals = 1;
    client.intercept = ({ subresource }) => {
      if (subresource === 'binding' && refusals-- > 0) throw serviceUnavailable('not now');
    };
    await addPod('p', '4');
    await clock.advance(900);
    assert.is(nodeOf('p'), undefined);
    assert.equal(decisionsOn('p').at(-1), { type: 'binding-failed', node: 'a', message: 'not now' });
    await clock.advance(200);
    assert.is(nodeOf('p'), 'a');
  }));

test('higher priority goes first', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    await client.create(r.priorityClasses, { metadata: { name: 'low' }, value: 1 });
    await client.create(r.priorityClasses, { metadata: { name: 'high' }, value: 10 });
    client.hold(r.nodes);
    await addPod('low', '4', (spec) => {
      spec.priorityClassName = 'low';
    });
    await addPod('high', '4', (spec) => {
      spec.priorityClassName = 'high';
    });
    await clock.advance(20_000);
    await client.create(r.nodes, nodeNamed('a'));
    client.release(r.nodes);
    await clock.advance(20_000);
    assert.is(nodeOf('high'), 'a');
    assert.is(nodeOf('low'), undefined);
  }));

test('pods of other schedulers, with gates, or on their way out are left alone', () =>
  withScheduler(async ({ clock, client, addPod, nodeOf, condition }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await addPod('other', '1', (spec) => {
      spec.schedulerName = 'my-scheduler';
    });
    await addPod('gated', '1', (spec) => {
      spec.schedulingGates = [{ name: 'example.com/wait' }];
    });
    await clock.advance(5_000);
    assert.equal(client.statusWrites, []);
    assert.equal([nodeOf('other'), nodeOf('gated')], [undefined, undefined]);
    assert.equal(
      [condition('other'), condition('gated')],
      [undefined, 'Scheduling is blocked due to non-empty scheduling gates'],
    );
    const gated = structuredClone(client.find(r.pods, 'gated', 'default') as Pod);
    if (gated.spec) gated.spec.schedulingGates = [];
    await client.update(r.pods, gated, inDefault);
    await clock.until(() => nodeOf('gated') === 'a', 'placed when its gates are open');
  }));

test('a thousand pods on a hundred nodes are all scheduled, and no node gets too many', () =>
  withScheduler(async ({ clock, client, addPod }) => {
    client.hold(r.pods);
    for (let index = 0; index < 100; index++) await client.create(r.nodes, nodeNamed(`node-${index}`));
    for (let index = 0; index < 1_000; index++) await addPod(`p-${index}`, '400m');
    client.release(r.pods);
    await clock.until(() => client.all(r.pods).every(({ spec }) => spec?.nodeName), 'all are placed');
    const counts = new Map<string, number>();
    for (const { spec } of client.all(r.pods)) counts.set(spec?.nodeName ?? '', (counts.get(spec?.nodeName ?? '') ?? 0) + 1);
    assert.is(Math.max(...counts.values()), 10);
    assert.is(counts.size, 100);
  }));

test('thousands of pods that fit nowhere do not starve timers and messages', () =>
  withScheduler(async ({ client, decided }) => {
    await settle();
    client.hold(r.pods);
    // Already marked unschedulable, which avoids slow status writes.
    const message = 'no nodes available to schedule pods';
    const conditions = [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable', message }];
    for (let count = 0; count < 3_000; count++) {
      const metadata = { name: `pod-${count}`, namespace: 'default' };
      await client.put(r.pods, { metadata, spec: { containers: [{ name: 'c' }] }, status: { phase: 'Pending', conditions } });
    }
    client.release(r.pods);
    let rounds = 0;
    for (; decided() < 3_000; rounds++) await new Promise((resolve) => setImmediate(resolve));
    assert.ok(rounds >= 3, `${rounds}`);
  }));

test('a pod on which the scheduler throws costs only itself, and is reported until it is deleted', () =>
  withScheduler(async ({ clock, client, loops, addPod, nodeOf }) => {
    await client.create(r.nodes, nodeNamed('a'));
    await addPod('throws');
    await addPod('other');
    await clock.advance(60_000);
    assert.is(nodeOf('other'), 'a');
    assert.equal(
      lastingFailures(loops).map(({ object, error }) => [object?.name, error]),
      [['throws', 'a bug']],
    );

    await client.delete(r.pods, 'throws', inDefault);
    await settle();
    assert.equal(loops.list(), []);
  }));

test("bindings that hang in one namespace delay another's by less than a second", () =>
  withScheduler(async ({ clock, client, addPod, nodeOf }) => {
    const create = client.create.bind(client);
    const over = new AbortController();
    const hung = { now: 0, most: 0 };
    client.create = async (resource, object, options) => {
      if (options?.subresource !== 'binding' || options.namespace !== 'kube-system') return create(resource, object, options);
      hung.most = Math.max(hung.most, ++hung.now);
      await delayUnlessAborted(clock, 10_000, over.signal);
      hung.now--;
      throw internalError('failed calling webhook');
    };
    for (const name of ['a', 'b', 'c']) await client.create(r.nodes, nodeNamed(name));
    const spec = { containers: [{ name: 'c', image: 'c:1' }] };
    for (let index = 0; index < 270; index++)
      await client.create(r.pods, { metadata: { name: `hung-${index}` }, spec }, { namespace: 'kube-system' });

    try {
      for (const name of ['first', 'later']) {
        await addPod(name);
        await clock.advance(999);
        assert.ok(nodeOf(name), name);
        await clock.advance(9_100);
      }
      assert.is(hung.most, 128);
    } finally {
      over.abort();
    }
  }));

test.run();

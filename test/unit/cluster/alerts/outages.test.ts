/** From a broken site to its receiver, with the real detectors and diagnosis, in virtual time. */

import * as assert from 'uvu/assert';
import { detectors } from '../../../../src/cluster/problems/detector-list.ts';
import { jobDetector } from '../../../../src/cluster/problems/detectors/jobs.ts';
import type { BackendCounters } from '../../../../src/machinery/diagnosis/counters.ts';
import { areaOf } from '../../../../src/machinery/diagnosis/problems.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { orderLabel, orderName } from '../../../../src/routing/ingress/acme-orders.ts';
import type { AlertRecord } from '../../../../src/rpc/messages/alerts.ts';
import { caveats } from '../../../../src/why/health/verdict.ts';
import { test } from '../../../support/uvu.ts';
import { replicatedVolume } from '../../machinery/volumes/replicated-volume.ts';
import { cronJob, expiredSecret, failedOrder, inShop } from '../problems/cases.ts';
import { ago, problemCluster, type Stored } from '../problems/cluster.ts';

const minute = 60_000;
const labels = { app: 'web' };
const containers = [{ name: 'app', image: 'app:1' }];
const ownerReferences = [{ kind: 'StatefulSet', name: 'web', uid: 'StatefulSet', controller: true }];

const ready = { ready: true, restartCount: 0, state: { running: {} } };
const starting = { ready: false, restartCount: 0, state: { waiting: { reason: 'ContainerCreating' } } };
const unpulled = { ready: false, restartCount: 0, state: { waiting: { reason: 'ErrImageNeverPull' } } };

/** A StatefulSet, its pod and its endpoints. */
function workload(container = ready as { ready: boolean }, replicas = 1, metadata = {}): Stored[] {
  const template = { metadata: { labels }, spec: { containers } };
  const conditions = [{ type: 'Ready', status: container.ready ? 'True' : 'False', lastTransitionTime: ago(0) }];
  const status = { phase: 'Running', conditions, containerStatuses: [{ ...containers[0], ...container }] };
  const endpoint = { addresses: ['10.42.0.5'], conditions: { ready: container.ready }, targetRef: { kind: 'Pod', name: 'web' } };
  const counts = { replicas, readyReplicas: Number(container.ready) };

  return [
    inShop(r.statefulSets, { spec: { replicas, selector: { matchLabels: labels }, template }, status: counts }, metadata),
    inShop(r.pods, { spec: { nodeName: 'a', containers }, status }, { labels, ownerReferences }),
    inShop(
      r.endpointSlices,
      { endpoints: [endpoint], ports: [{ port: 8080 }] },
      { labels: { 'kubernetes.io/service-name': 'web' } },
    ),
  ];
}

const service = (selector = labels, port = 80, name = 'web') =>
  inShop(r.services, { spec: { selector, ports: [{ port, targetPort: 8080 }] } }, { name });
const noEndpoints = inShop(r.endpointSlices, { endpoints: [] });

function ingress(name = 'web', more = {}): Stored {
  const paths = [{ path: '/', pathType: 'Prefix', backend: { service: { name: 'web', port: { number: 80 } } } }];
  return inShop(r.ingresses, { spec: { rules: [{ host: `${name}.test`, http: { paths } }], ...more } }, { name, uid: name });
}
const secured = ingress('web', { tls: [{ secretName: 'web' }] });

async function site(hasReceiver = true) {
  const responses = { all: 9, redirects: 0, clientErrors: 0, serverErrors: 0 };
  const backend = { name: 'shop_web_80', namespace: 'shop', service: 'web', usesTls: false, timeoutSeconds: 60 };
  const counters: BackendCounters = { ...backend, responses, recentRequests: 9, failures: {} };
  const agent = { questions: 0, port: 8080 };
  const evidence = () => {
    agent.questions++;
    return { listeners: [{ protocol: 'TCP' as const, address: '0.0.0.0', port: agent.port, isLoopback: false }] };
  };

  const used = detectors.filter(({ name }) => name !== 'limits of pods');
  const cluster = await problemCluster([...workload(), service(), ingress(), ingress('admin')], used, counters, evidence);
  const leader = cluster.lead(hasReceiver);

  /** Changes the objects, waits, and returns what the receiver has got meanwhile. */
  async function after(minutes: number, ...objects: Stored[]) {
    for (const object of objects) await cluster.put(...object);
    await cluster.clock.advance(minutes * minute);
    return leader.sent.splice(0);
  }

  return {
    cluster,
    counters,
    agent,
    after,

    /** One alert within five minutes, no other while it lasts, and one when it has ended. */
    async outage(broken: Stored[], repair: () => Stored[], meanwhile: () => Stored[] = () => []) {
      const [alert, ...others] = await after(4.5, ...broken);
      assert.ok(alert, 'no alert');
      assert.equal([...others, ...(await after(20, ...meanwhile()))], []);

      const ends = await after(15, ...repair());
      assert.equal(
        ends.map(({ id, endedMs }) => [id, endedMs !== undefined]),
        [[alert.id, true]],
      );
      return alert;
    },

    async [Symbol.asyncDispose]() {
      await leader[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

test('a site is broken in three ways: each sends one alert with the cause, and one at its end', async () => {
  await using web = await site();
  assert.equal(await web.after(2.1), []);

  const pods = await web.outage(workload(unpulled), workload);
  assert.is(pods.name, 'WorkloadNotReady');
  assert.match(pods.cause, 'app:1');

  const selector = await web.outage([service({ app: 'wbe' }), noEndpoints], () => [service(), ...workload()]);
  assert.is(selector.name, 'ServiceBroken');
  assert.match(selector.cause, 'app=wbe');

  // Both Ingresses name the port.
  const route = await web.outage([service(labels, 81)], () => [service()]);
  assert.is(route.name, 'RouteBroken');
  assert.match(route.cause, /\b80\b/);
});

test('a wrong target port is one alert, although the requests fail too', async () => {
  await using web = await site();
  web.agent.port = 9090;
  web.counters.failures = { 'connection-failed': 9 };

  const alert = await web.outage([], () => {
    web.agent.port = 8080;
    web.counters.failures = {};
    return [];
  });
  assert.is(alert.name, 'ServiceBroken');
  assert.match(alert.cause, '9090');
});

test('the alert of failing requests lasts while their pods are down', async () => {
  await using web = await site();
  web.counters.failures = { 'server-error': 9 };

  const alert = await web.outage([], workload, () => {
    web.counters.failures = {};
    return workload(unpulled);
  });
  assert.is(alert.name, 'RequestsFailing');
  assert.match(alert.cause, '5xx');
});

test('Services that select the same missing pods share an alert', async () => {
  await using web = await site();
  const both = (selector: typeof labels) => [service(selector), service(selector, 80, 'metrics')];
  await web.outage([...both({ app: 'gone' }), noEndpoints], () => [...both(labels), ...workload()]);
});

test('an alert about missing replicas does not hide the outage that follows', async () => {
  await using web = await site();
  const [partial] = await web.after(11, ...workload(ready, 2));
  assert.equal(await web.after(1, ...workload(unpulled, 2)), []);

  const outage = await web.outage([], workload);
  assert.equal([outage.id, outage.sinceMs], [partial?.id, partial?.sinceMs]);
});

test('a failed order is one alert with its error; a running one is none; nor is an expired certificate two', async () => {
  await using web = await site();
  const order = btoa(JSON.stringify({ directory: 'https://ca.test/dir' }));
  const running: Stored = [r.secrets, { metadata: { name: orderName('shop/web'), namespace: 'kube-system' }, data: { order } }];
  assert.equal(await web.after(10, secured, running), []);

  const [failed, ...others] = await web.after(40, failedOrder);
  assert.match(failed?.cause ?? '', /ca\.test.*REFUSED/);
  assert.equal(others, []);
  assert.is((await web.after(15, ingress())).length, 1);

  await web.outage([secured, running, expiredSecret], () => [ingress()]);
});

test('scaling to zero, rollouts and a slow first start are no alerts', async () => {
  await using web = await site();
  const sent = await web.after(2, ...workload(starting));
  sent.push(...(await web.after(7, ...workload(ready, 2))));

  const [scaled] = workload(starting, 0);
  await web.cluster.store.write({ conditions: [], operations: [{ type: 'delete', key: '/registry/core/pods/shop/web' }] });
  sent.push(...(await web.after(15, scaled!, noEndpoints)));

  sent.push(...(await web.after(8, ...workload(starting, 1, { creationTimestamp: ago(1) }))));
  assert.equal(sent, []);
});

test('a new workload that mounts a missing ConfigMap is not just starting', async () => {
  const sentWith = async (configMap: object) => {
    await using web = await site();
    const [owner, [, pod], slice] = workload(starting, 1, { creationTimestamp: ago(1) }) as [Stored, [unknown, Pod], Stored];
    const mounting = [{ ...containers[0], volumeMounts: [{ name: 'conf', mountPath: '/conf' }] }];
    const spec = { nodeName: 'a', containers: mounting, volumes: [{ name: 'conf', configMap }] };
    const pending: Stored = [r.pods, { ...pod, spec, status: { ...pod.status, phase: 'Pending' } }];
    return (await web.after(4, inShop(r.configMaps, {}), owner, pending, slice)).map(({ name }) => name);
  };

  assert.equal(await sentWith({ name: 'absent' }), ['WorkloadNotReady']);
  assert.equal([await sentWith({ name: 'absent', optional: true }), await sentWith({ name: 'web' })], [[], []]);
});

test('a leftover Service is a warning without an alert', async () => {
  await using web = await site();
  assert.equal(await web.after(6, service({ app: 'gone' }, 80, 'old')), []);
  assert.equal(
    (await web.cluster.problems()).items.map(({ severity }) => severity),
    ['warning'],
  );
});

test('without a receiver, the leader asks no agent; with one, once a minute', async () => {
  await using silent = await site(false);
  await silent.after(10);
  await using heard = await site();
  await heard.after(9.9);
  assert.equal([silent.agent.questions, heard.agent.questions], [0, 10]);
});

test('the alert of a route is stored with a prefix', async () => {
  await using web = await site();
  const [alert] = await web.after(4.5, service(labels, 81));
  const stored: AlertRecord = JSON.parse(Buffer.from(web.cluster.store.get('/kontiki/alerts')!.value).toString());
  assert.equal([areaOf(alert!.id), ...stored.alerts.map(({ id }) => areaOf(id))], ['routes', 'workloads']);
});

test('a CronJob whose failed Jobs are deleted has one alert until a run succeeds', async () => {
  await using web = await site();
  const now = () => new Date(web.cluster.clock.wallMs()).toISOString();
  const run = (status: object) => cronJob(status, { jobTemplate: { spec: { ttlSecondsAfterFinished: 0 } } });
  const active = [{ name: 'web-1' }];
  assert.equal(await web.after(10, run({ lastScheduleTime: now(), active })), []);

  const alert = await web.outage(
    [run({ lastScheduleTime: now() })],
    () => [run({ lastScheduleTime: now(), lastSuccessfulTime: now() })],
    () => [run({ lastScheduleTime: now(), active })],
  );
  assert.is(alert.name, 'CronJobFailed');
});

test('a Job that cannot be created is an alert, also after its deadline; a run that is skipped on purpose is none', async () => {
  await using web = await site();
  const hourly = (more: object, status = {}) =>
    cronJob({ lastScheduleTime: ago(7_000), ...status }, { schedule: '@every 1h', ...more });
  const skipped = [hourly({ suspend: true }), hourly({ concurrencyPolicy: 'Forbid' }, { active: [{ name: 'web-1' }] })];
  for (const one of skipped) assert.equal(await web.after(3, one), []);

  const deadline = hourly({ startingDeadlineSeconds: 60 });
  assert.equal(await web.after(57, deadline), []);
  const alert = await web.outage([], () => [hourly({ suspend: true })]);
  assert.is(alert.name, 'CronJobFailed');
});

for (const concurrencyPolicy of ['Forbid', 'Replace', 'Allow']) {
  test(`runs that never finish are an alert after an hour (${concurrencyPolicy})`, async () => {
    await using cluster = await problemCluster([], [jobDetector]);
    await using leader = cluster.lead();
    const now = () => new Date(cluster.clock.wallMs()).toISOString();
    async function sentAfter(runs: number, lastSuccessfulTime: () => string) {
      for (let run = 0; run < runs; run++) {
        const lastScheduleTime = concurrencyPolicy === 'Forbid' ? lastSuccessfulTime() : now();
        const status = { lastScheduleTime, lastSuccessfulTime: lastSuccessfulTime(), active: [{ name: 'web-1' }] };
        await cluster.put(...cronJob(status, { schedule: '@every 10m', concurrencyPolicy }));
        await cluster.clock.advance(10 * minute);
      }
      return leader.sent.splice(0).map(({ name, endedMs }) => [name, endedMs !== undefined]);
    }

    assert.equal(await sentAfter(5, () => ago(1)), []);
    assert.equal((await cluster.problems()).items, []);
    assert.equal(await sentAfter(4, () => ago(1)), [['CronJobFailed', false]]);
    assert.equal(await sentAfter(1, now), [['CronJobFailed', true]]);
  });
}

test('the first run after a suspension gets its whole interval', async () => {
  const status = { lastScheduleTime: ago(0), lastSuccessfulTime: ago(30 * 86_400), active: [{ name: 'web-1' }] };
  await using cluster = await problemCluster(
    [cronJob(status, { schedule: '@every 3h', concurrencyPolicy: 'Replace' })],
    [jobDetector],
  );
  await using leader = cluster.lead();
  await cluster.clock.advance(150 * minute);
  assert.equal(leader.sent, []);
});

test('why names the volume or the node that a site with a Ready pod waits for', async () => {
  const stale = (more: object): Stored => {
    const [resource, pod] = workload()[1] as [r.Resource, Pod];
    return [resource, { ...pod, spec: { ...pod.spec, ...more } }];
  };
  const volume = replicatedVolume('data', { current: ['a', 'b'], unverified: ['b'] });
  const claim = inShop(r.persistentVolumeClaims, { spec: { volumeName: volume.metadata.name }, status: { phase: 'Bound' } });
  const lost = { metadata: { name: 'b' }, spec: {}, status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
  const objects: Stored[] = [...workload(), service(), ingress(), claim, [r.persistentVolumes, volume], [r.nodes, lost]];
  await using cluster = await problemCluster(objects, [], () => []);

  const waits = {
    'PVC web': { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'web' } }] },
    'node b': { nodeName: 'b' },
  };
  for (const [what, spec] of Object.entries(waits)) {
    await cluster.put(...stale(spec));
    const { label, text } = await cluster.why('administrator', 'ingress/web');
    assert.is(label, `served${caveats.suspect}`, text);
    assert.match(text, what);
  }
});

test("the failure of lego's Job is that of its order", async () => {
  await using web = await site();
  const status = { conditions: [{ type: 'Failed', status: 'True', lastTransitionTime: ago(0) }] };
  assert.equal(await web.after(2, inShop(r.jobs, { status }, { labels: { [orderLabel]: 'acme-1' } })), []);
  assert.is((await web.after(1, inShop(r.jobs, { status })))[0]?.name, 'JobFailed');
});

test.run();

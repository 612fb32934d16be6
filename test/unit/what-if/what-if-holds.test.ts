/** What `kontiki what-if` predicts for a random cluster is what its controllers and scheduler then do. */

import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { KubeObject, Pod, PodSpec } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { whatIf } from '../../../src/what-if/what-if.ts';
import { whatIfApplied } from '../../../src/what-if/what-if-applied.ts';
import type { PodOutcome } from '../../../src/what-if/what-if-response.ts';
import { test } from '../../support/uvu.ts';
import { type WholeCluster, withWholeCluster } from '../controllers/whole-cluster.ts';
import { whatIfOptions } from './options.ts';

const seeds = [5, 6, 7, 8];
const namespace = 'default';
const hostname = 'kubernetes.io/hostname';
const zone = 'topology.kubernetes.io/zone';

/** The most constrained come first and have the highest priority, so that scheduling does not depend on chance. */
const kinds: readonly ((app: string) => Partial<PodSpec>)[] = [
  () => ({ nodeSelector: { [zone]: 'a' } }),
  (app) => {
    const term = { topologyKey: hostname, labelSelector: { matchLabels: { app } } };
    return { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } };
  },
  (app) => {
    const labelSelector = { matchLabels: { app } };
    return {
      topologySpreadConstraints: [{ maxSkew: 1, topologyKey: hostname, whenUnsatisfiable: 'DoNotSchedule', labelSelector }],
    };
  },
  () => ({}),
];

/** Nodes with 4 CPUs, and Deployments whose pods need one. All are scheduled. */
async function fill({ client, clock, addNode }: WholeCluster, random: ReturnType<typeof seededRandom>): Promise<string[]> {
  const names = ['one', 'two', 'three', 'four', 'five'].slice(0, 3 + random.int(3));
  for (const name of names.slice(3)) await addNode(name);
  for (const [index, name] of names.entries()) {
    await client.patch(r.nodes, name, 'merge', { metadata: { labels: { [zone]: index < 2 ? 'a' : 'b' } } });
  }
  for (const [index, specOf] of kinds.entries()) {
    const app = `app-${index}`;
    await client.create(r.priorityClasses, { metadata: { name: app }, value: 100 - index });
    const labels = { app };
    const container = { name: 'c', image: 'web:1', resources: { requests: { cpu: '1' } } };
    const template = { metadata: { labels }, spec: { priorityClassName: app, containers: [container], ...specOf(app) } };
    const most = [3, names.length, names.length, names.length * 2 - 3][index] as number;
    const replicas = most - random.int(Math.min(most, 3));
    const spec = { replicas, selector: { matchLabels: labels }, template };
    await client.create(r.deployments, { metadata: { name: app }, spec } as never, { namespace });
    const budget = { selector: { matchLabels: labels }, maxUnavailable: random.int(3) };
    await client.create(r.podDisruptionBudgets, { metadata: { name: app }, spec: budget } as never, { namespace });
    await clock.advance(5_000);
  }
  await clock.advance(30_000);
  return names;
}

const appOf = (pod: string) => pod.split('/').at(-1)?.slice(0, 'app-0'.length) ?? '';
const counts = (apps: readonly string[]) =>
  Object.fromEntries(
    Map.groupBy(apps.toSorted(), (app) => app)
      .entries()
      .map(([app, { length }]) => [app, length]),
  );

async function request({ client, clock }: WholeCluster, requested: Record<string, string>): Promise<PodOutcome[]> {
  const respond = whatIf(whatIfOptions(client, clock));
  const { pods } = await respond({ query: new URLSearchParams(requested), client, signal: new AbortController().signal });
  return pods;
}

const nonTerminating = (pods: readonly Pod[]) => pods.filter(({ metadata }) => !metadata.deletionTimestamp);
const waiting = (pods: readonly Pod[]) =>
  counts(
    nonTerminating(pods)
      .filter(({ spec }) => !spec?.nodeName)
      .map(({ metadata }) => appOf(metadata.name)),
  );
const fated = (podOutcomes: readonly PodOutcome[], wantedOutcome: PodOutcome['fate']) =>
  counts(podOutcomes.filter((one) => one.fate === wantedOutcome).map(({ pod }) => appOf(pod)));

/** Evicts as `kubectl drain` does, until nothing more can be evicted. */
async function drain({ client, clock, pods }: WholeCluster, node: string): Promise<void> {
  await client.patch(r.nodes, node, 'merge', { spec: { unschedulable: true } });
  for (let round = 0; round < 12; round++) {
    for (const { metadata, spec } of nonTerminating(pods.list(namespace))) {
      if (spec?.nodeName !== node) continue;
      const { name } = metadata;
      await client
        .create({ ...r.pods, kind: 'Eviction' }, { metadata: { name, namespace } } as never, {
          subresource: 'eviction',
          name,
          namespace,
        })
        .catch((error) => {
          if (!isReason(error, 'TooManyRequests')) throw error;
        });
    }
    await clock.advance(5_000);
  }
}

for (const change of ['fails', 'drain'] as const) {
  test(`${change}: the same pods wait, and the same stay`, async () => {
    let [waited, stayed] = [0, 0];
    for (const seed of seeds) {
      await withWholeCluster(async (world) => {
        const { clock, health, pods } = world;
        const random = seededRandom(seed);
        const names = await fill(world, random);
        assert.equal(waiting(pods.list(namespace)), {}, `seed ${seed}: all have a place at first`);
        const node = names[random.int(names.length)] as string;
        const foretold = await request(world, { change, of: node });
        if (change === 'drain') await drain(world, node);
        else {
          health.set(node, 'dead', false, true);
          await clock.advance(60_000);
        }
        const now = pods.list(namespace);
        assert.equal(waiting(now), fated(foretold, 'waits'), `seed ${seed}: ${node} of ${names.length}: who waits`);
        const left = nonTerminating(now).filter(({ spec }) => spec?.nodeName === node);
        assert.equal(
          counts(left.map(({ metadata }) => appOf(metadata.name))),
          fated(foretold, 'stays'),
          `seed ${seed}: who stays`,
        );
        waited += foretold.filter(({ fate }) => fate === 'waits').length;
        stayed += left.length;
      }, seed);
    }
    assert.ok(waited > 0, 'some waited');
    if (change === 'drain') assert.ok(stayed > 0, 'some stayed');
  });
}

test('scale: the same pods get a node, stay pending, and are refused by the quota', async () => {
  let [waited, refused] = [0, 0];
  for (const seed of seeds) {
    await withWholeCluster(async (world) => {
      const { client, clock, pods } = world;
      const random = seededRandom(seed);
      await fill(world, random);
      const before = nonTerminating(pods.list(namespace)).length;
      const spec = { hard: { pods: String(before + 2 + random.int(8)) } };
      await client.create(r.resourceQuotas, { metadata: { name: 'few' }, spec } as never, { namespace });
      await clock.advance(5_000);
      const name = `app-${seed % kinds.length}`;
      const scale = (await client.get(r.deployments, name, { namespace })).spec?.replicas ?? 0;
      const replicas = scale + 3 + random.int(6);
      const foretold = await request(world, { change: 'scale', of: `deploy/${name}`, replicas: String(replicas), namespace });
      assert.is(nonTerminating(pods.list(namespace)).length, before, 'nothing is written');
      await client.patch(r.deployments, name, 'merge', { spec: { replicas } }, { namespace });
      await clock.advance(30_000);
      const now = nonTerminating(pods.list(namespace));
      assert.equal(waiting(now), fated(foretold, 'waits'), `seed ${seed}: ${name} from ${scale} to ${replicas}: who waits`);
      const made = foretold.filter(({ from }) => from === undefined).length;
      assert.is(now.length - before, made, `seed ${seed}: ${name} from ${scale} to ${replicas}: who is created`);
      waited += Object.keys(waiting(now)).length;
      refused += replicas - scale - made;
    }, seed);
  }
  assert.ok(waited > 0 && refused > 0, `some waited (${waited}), some were refused (${refused})`);
});

const manifest = (object: object) => ({ object: object as KubeObject, file: 'all.yaml', line: 1 });

/** What `kubectl apply` would make of these now. */
async function tryApply({ api, clock }: WholeCluster, objects: readonly object[]) {
  const respond = whatIfApplied({ clock, random: seededRandom(1), logger: silentLogger, defaultSpread: [] });
  const { signal } = new AbortController();
  return respond({ manifests: objects.map(manifest), namespace, copy: (until) => api.openSandbox(until), signal });
}

test('apply: roll-outs, new workloads and quotas end as foretold', async () => {
  let [waited, refused] = [0, 0];
  for (const seed of seeds) {
    await withWholeCluster(async (world) => {
      const { client, clock, pods, store } = world;
      const random = seededRandom(seed);
      await fill(world, random);
      const before = nonTerminating(pods.list(namespace)).length;
      const spec = { hard: { pods: String(before + 3 + random.int(9)) } };
      await client.create(r.resourceQuotas, { metadata: { name: 'few' }, spec } as never, { namespace });
      await clock.advance(5_000);
      const changed = await client.get(r.deployments, `app-${seed % kinds.length}`, { namespace });
      const template = structuredClone(changed.spec!.template);
      template.metadata = { ...template.metadata, annotations: { version: '2' } };
      const { selector } = changed.spec!;
      const labels = { app: 'new' };
      const container = { name: 'c', image: 'web:1', resources: { requests: { cpu: '1' } } };
      const objects = [
        {
          apiVersion: 'apps/v1',
          kind: 'Deployment',
          metadata: { name: 'new' },
          spec: {
            replicas: 4 + random.int(8),
            selector: { matchLabels: labels },
            template: { metadata: { labels }, spec: { containers: [container] } },
          },
        },
        {
          apiVersion: 'apps/v1',
          kind: 'Deployment',
          metadata: { name: changed.metadata.name },
          spec: { replicas: changed.spec?.replicas, selector, template },
        },
      ];
      const revision = store.revision;
      const foretold = await tryApply(world, objects);
      assert.is(store.revision, revision, 'nothing is written');
      assert.equal(
        foretold.objects.map(({ change }) => change),
        ['created', 'changed'],
      );
      for (const object of objects.toReversed()) {
        const { name } = object.metadata;
        const options = { namespace, fieldManager: 'kubectl', force: true };
        await client.patch(r.deployments, name, 'apply', object, options);
        await clock.advance(60_000);
      }
      const now = nonTerminating(pods.list(namespace));
      const of = (podOutcomes: readonly PodOutcome[]) => counts(podOutcomes.map(({ pod }) => podApp(pod)));
      const isNew = ({ from }: PodOutcome) => from === undefined;
      const all = foretold.pods.filter((one) => isNew(one) && one.fate !== 'ends');
      const made = now.filter(({ metadata }) => podApp(metadata.name) === 'new');
      assert.is(made.length, of(all).new ?? 0, `seed ${seed}: who is created`);
      const unplaced = now.filter(({ spec }) => !spec?.nodeName).length;
      assert.is(unplaced, foretold.pods.filter(({ fate }) => fate === 'waits').length, `seed ${seed}: who waits`);
      waited += unplaced;
      refused += objects[0]!.spec.replicas! - made.length;
    }, seed);
  }
  assert.ok(waited > 0 && refused > 0, `some waited (${waited}), some were refused (${refused})`);
});

const podApp = (pod: string) => (pod.split('/').at(-1)?.startsWith('new-') ? 'new' : appOf(pod));

test('apply: a misspelt field is refused, as by kubectl', () =>
  withWholeCluster(async (world) => {
    const pod = { apiVersion: 'v1', kind: 'Pod', metadata: { name: 'a' } };
    const { objects } = await tryApply(world, [{ ...pod, spec: { containers: [{ name: 'a', image: 'a', volumemounts: [] }] } }]);
    assert.is(objects[0]?.change, 'refused');
    assert.match(objects[0]?.why ?? '', 'volumemounts');
  }));

test('apply: pods that get a node and cannot start are not promised', () =>
  withWholeCluster(async (world) => {
    const allocatable = { 'ephemeral-storage': '100Gi' };
    await world.client.patch(r.nodes, 'one', 'merge', { status: { allocatable } }, { subresource: 'status' });
    const core = (kind: string, name: string, rest: object) => ({ apiVersion: 'v1', kind, metadata: { name }, ...rest });
    const pod = (name: string, spec: object, container = {}) =>
      core('Pod', name, { spec: { ...spec, containers: [{ name: 'a', image: 'web:1', ...container }] } });
    const key = (name: string) => ({ env: [{ name: 'A', valueFrom: { secretKeyRef: { name: 'db', key: name } } }] });
    const withClaim = (name: string, storage: string) => [
      core('PersistentVolumeClaim', name, { spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage } } } }),
      pod(name, { volumes: [{ name: 'd', persistentVolumeClaim: { claimName: name } }] }),
    ];
    const { pods, harm, text } = await tryApply(world, [
      core('Secret', 'db', { stringData: { password: 'a' } }),
      pod('missing', {}, { envFrom: [{ configMapRef: { name: 'nope' } }] }),
      pod('optional', {}, { envFrom: [{ configMapRef: { name: 'nope', optional: true } }] }),
      pod('right-key', {}, key('password')),
      pod('wrong-key', {}, key('pasword')),
      pod('sysctl', { securityContext: { sysctls: [{ name: 'kernel.msgmax', value: '1' }] } }),
      ...withClaim('huge', '50Ti'),
      ...withClaim('small', '1Gi'),
    ]);
    const why = Object.fromEntries(pods.map((one) => [one.pod.replace('default/', ''), one.why ?? one.fate]));
    assert.match(why.sysctl ?? '', 'kernel.msgmax');
    assert.equal(
      { ...why, sysctl: '' },
      {
        missing: 'ConfigMap default/nope does not exist',
        optional: 'moves',
        'right-key': 'moves',
        'wrong-key': 'Secret default/db has no key pasword',
        sysctl: '',
        huge: 'PVC default/huge requests 50Ti, but the largest disk of a node has 100Gi for volumes',
        small: 'moves',
      },
    );
    assert.is(harm, 'some');
    assert.match(text, '1 new pod would not start: ConfigMap default/nope does not exist');
  }));

test('apply: objects that need each other, in one file', async () => {
  await withWholeCluster(async (world) => {
    const { client, store } = world;
    const group = 'example.com';
    const names = { plural: 'boats', singular: 'boat', kind: 'Boat', listKind: 'BoatList' };
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
    const labels = { app: 'web' };
    const pod = { containers: [{ name: 'c', image: 'web:1', resources: { requests: { cpu: '1' } } }] };
    const inShop = (name: string) => ({ name, namespace: 'shop' });
    const template = { metadata: { labels }, spec: pod };
    const objects = [
      { apiVersion: 'example.com/v1', kind: 'Boat', metadata: inShop('one') },
      {
        apiVersion: 'apps/v1',
        kind: 'StatefulSet',
        metadata: inShop('web'),
        spec: { replicas: 2, serviceName: 'web', selector: { matchLabels: labels }, template },
      },
      {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: inShop('big'),
        spec: { containers: [{ ...pod.containers[0], resources: { requests: { cpu: '900' } } }] },
      },
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'Bad_Name', namespace: 'shop' } },
      { apiVersion: 'example.com/v2', kind: 'Ship', metadata: inShop('two') },
      {
        apiVersion: 'apiextensions.k8s.io/v1',
        kind: 'CustomResourceDefinition',
        metadata: { name: `boats.${group}` },
        spec: { group, scope: 'Namespaced', names, versions: [{ name: 'v1', served: true, storage: true, schema }] },
      },
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'shop' } },
    ];
    const { text, objects: reported, pods, harm } = await tryApply(world, objects);
    assert.is(harm, 'some');
    assert.match(text, /^If all\.yaml were applied now:\n {2}Namespace shop, CustomResourceDefinition boats\.example\.com, /);
    assert.match(text, /\n {2}ConfigMap shop\/Bad_Name would be rejected: .*\(all\.yaml:1\)\n/);
    assert.match(text, /\n {2}Ship shop\/two would be rejected: the cluster does not serve kind Ship in example\.com\/v2/);
    assert.match(text, /\n {2}1 new pod could not be scheduled: 3 nodes checked: all lack cpu/);
    assert.is(reported.find(({ object }) => object === 'Boat shop/one')?.change, 'created');
    assert.equal(pods.map(({ pod: name, fate }) => `${name} ${fate}`).sort(), [
      'shop/big waits',
      'shop/web-0 moves',
      'shop/web-1 moves',
    ]);
    assert.is(store.get('/registry/core/namespaces/shop'), undefined);
    const missing = await client.get(r.namespaces, 'shop').catch((error: unknown) => error);
    assert.ok(isReason(missing, 'NotFound'));
  });
});

test('apply: what a roll-out takes down, and one that cannot begin', async () => {
  await withWholeCluster(async (world) => {
    const { client, clock } = world;
    const workload = (kind: string, name: string, image: string, more: object) => {
      const labels = { app: name };
      const container = { name: 'c', image, resources: { requests: { cpu: '3' } } };
      const template = { metadata: { labels }, spec: { containers: [container] } };
      const spec = { selector: { matchLabels: labels }, template, ...more };
      return { apiVersion: 'apps/v1', kind, metadata: { name, namespace }, spec };
    };
    const careful = { replicas: 1, strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } } };
    const all = (image: string) => [
      workload('Deployment', 'web', image, careful),
      workload('StatefulSet', 'db', image, { replicas: 2, serviceName: 'db' }),
    ];
    const [web, db] = all('web:1');
    await client.create(r.deployments, web as never, { namespace, fieldManager: 'kubectl-client-side-apply' });
    await client.create(r.statefulSets, db as never, { namespace, fieldManager: 'kubectl-client-side-apply' });
    await clock.advance(10_000);
    const same = await tryApply(world, all('web:1'));
    assert.is(same.text, 'If all.yaml were applied now:\n  2 objects would be unchanged\n');
    const { text, pods } = await tryApply(world, all('web:2'));
    assert.match(
      text,
      /rollout of default\/web would be stuck: a new pod could not be scheduled while the old ones are running: 3 nodes/,
    );
    assert.match(text, /\n {2}2 pods of default\/db would be replaced, with 1 unavailable at a time\n/);
    assert.equal(
      pods.filter(({ fate }) => fate === 'waits').map(({ pod }) => pod.slice(0, 'default/web-'.length)),
      ['default/web-'],
    );
  });
});

test.run();

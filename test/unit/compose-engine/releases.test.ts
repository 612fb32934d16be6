/** The decisions of releases and rollbacks, and pruning against the real API. */

import { randomBytes } from 'node:crypto';
import * as assert from 'uvu/assert';
import { apply, keyOf, templateOf } from '../../../src/compose-engine/project/project-objects.ts';
import { dependenciesOf } from '../../../src/compose-engine/project/start-order.ts';
import { stoppedCopy } from '../../../src/compose-engine/project/workload-state.ts';
import { dataNotices, expiredReleases, type Release, rollbackTarget } from '../../../src/compose-engine/releases/history.ts';
import { prune } from '../../../src/compose-engine/releases/prune.ts';
import { recordOf, recordsOf, secretOf } from '../../../src/compose-engine/releases/records.ts';
import { readProject } from '../../../src/compose-engine/releases/restore.ts';
import { planRestore, planRollback, snapshotOf } from '../../../src/compose-engine/releases/snapshot.ts';
import { isDue, Uptimes } from '../../../src/compose-engine/rollout/stages.ts';
import type { Deployment, KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { withWholeCluster } from '../controllers/whole-cluster.ts';
import { sessionOf } from './stage.ts';

const ofProject = { 'kontiki.io/compose-project': 'shop' };

function workload(kind: string, name: string, image: string, { after = '', status = {} } = {}): KubeObject {
  const labels = { ...ofProject, 'kontiki.io/compose-service': name };
  const template = {
    metadata: { labels, annotations: { 'kontiki.io/start-after': after } },
    spec: { containers: [{ name, image }] },
  };
  const spec = { selector: { matchLabels: labels }, template };
  return { apiVersion: 'apps/v1', kind, metadata: { name, labels }, spec, status } as KubeObject;
}

function podOf(owner: KubeObject, status: object = {}): Pod {
  const { metadata, spec } = structuredClone(templateOf(owner)!);
  const containerStatuses = [{ name: owner.metadata.name, containerID: 'a', restartCount: 0, state: { running: {} }, ...status }];
  return {
    metadata: { ...metadata, ownerReferences: [{ kind: owner.kind }] },
    spec,
    status: { containerStatuses },
  } as unknown as Pod;
}

const ended = (type: string) => ({ conditions: [{ type, status: 'True' }], succeeded: type === 'Complete' ? 1 : 0 });
const web = (image: string) => workload('Deployment', 'web', image, { after: 'migrate=completed' });
const migrate = (status = {}) => workload('Job', 'migrate', 'app', { after: 'db=ready', status });
const db = (image: string, readyReplicas = 1) => workload('StatefulSet', 'db', image, { status: { readyReplicas } });
const good = snapshotOf({ objects: [db('db:1'), migrate(ended('Complete')), web('web:1')], pods: [] });

test('a restore removes what was added, but no volume, and runs no migration', () => {
  const volume = { kind: 'PersistentVolumeClaim', metadata: { name: 'new' } } as KubeObject;
  const objects = [db('db:2'), migrate(ended('Failed')), web('web:1'), workload('Deployment', 'added', 'a'), volume];
  const { write, remove } = planRestore(good, { objects, pods: [] });
  assert.equal(write.map(keyOf), ['StatefulSet/db', 'Deployment/web']);
  assert.equal(remove.map(keyOf), ['Deployment/added']);
});

test('a running migration keeps its healthy database; one that waits or crashes is removed', () => {
  const of = (pods: Pod[], ready = 1) => {
    const { held, remove } = planRestore(good, { objects: [db('db:2', ready), migrate()], pods });
    return [held.map(keyOf), remove.map(keyOf)];
  };
  assert.equal(of([podOf(migrate())]), [['StatefulSet/db'], []]);
  assert.equal(of([podOf(migrate())], 0), [[], []]);
  assert.equal(of([podOf(migrate(), { restartCount: 2 })]), [[], ['Job/migrate']]);
  assert.equal(of([]), [[], ['Job/migrate']]);
});

test('a rollback pins a moved tag, and leaves an unchanged service alone', () => {
  const live = (imageID: string) => ({ objects: [db('db:1')], pods: [podOf(db('db:1'), { imageID })] });
  const imageAt = (id: string) =>
    templateOf(planRollback(snapshotOf(live('db@old')), live(id)).write[0]!)!.spec!.containers[0]!.image;
  assert.equal([imageAt('db@old'), imageAt('db@new')], ['db:1', 'db@old']);
});

test('a rollback neither waits for a Job nor repeats one', () => {
  const target = { ...good, objects: [web('web:1'), workload('Job', 'seed', 'app')] };
  const { write } = planRollback(target, { objects: [web('web:2')], pods: [] });
  assert.equal(write.map(dependenciesOf), [[]]);
});

test("a workload is due only after this release's migration", () => {
  const due = (written: KubeObject[], unwritten: KubeObject[]) =>
    isDue(web('web:2'), { written, unwritten, pods: [podOf(migrate())] });
  assert.equal([due([], [migrate()]), due([migrate()], []), due([migrate(ended('Complete'))], [])], [false, false, true]);
});

test('a dependency that gets no traffic yet counts as started only when it is healthy', () => {
  const cache = workload('StatefulSet', 'cache', 'cache', { status: { observedGeneration: 0, replicas: 1, updatedReplicas: 1 } });
  const app = workload('Deployment', 'app', 'app', { after: 'cache=started' });
  const due = (unreachable: string[], ready: boolean) =>
    isDue(app, { written: [cache], unwritten: [], pods: [podOf(cache, { ready })], unreachable });
  assert.equal([due([], false), due(['cache'], false), due(['cache'], true)], [true, false, true]);
});

test('a container must stay up, and longer after a crash', () => {
  const uptimes = new Uptimes([]);
  const at = (ms: number, restartCount: number) =>
    uptimes.observe([podOf(db('db'), { containerID: `${restartCount}`, restartCount })], ms);
  assert.equal([at(0, 0), at(3_000, 0), at(5_000, 0)], [false, false, true]);
  assert.equal([at(6_000, 1), at(12_000, 1), at(21_000, 1)], [false, false, true]);
});

test('only Jobs and writers of volumes that have started may have changed data', () => {
  const writer = db('db:2');
  const spec = templateOf(writer)!.spec!;
  spec.volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
  spec.containers[0]!.volumeMounts = [{ name: 'data', mountPath: '/data' }];

  assert.equal(dataNotices([podOf(writer, { containerID: '' }), podOf(web('web:2'))]), []);
  assert.is(dataNotices([podOf(writer), podOf(migrate(), { state: { terminated: {} } })]).length, 2);
});

test('rollbacks skip failed releases, and failures never displace a good release', () => {
  const all = Array.from(
    { length: 20 },
    (_, index): Release => ({ number: index + 1, state: index < 3 ? 'succeeded' : 'failed' }),
  );
  assert.is(rollbackTarget(all, undefined).number, 2);
  assert.is(rollbackTarget([...all, { number: 21, state: 'succeeded', rollbackOf: 2 }], undefined).number, 1);
  assert.throws(() => rollbackTarget(all, 4));
  assert.equal(expiredReleases(all), all.slice(3, 15));
});

test('a restore does not run a service again that had completed', () => {
  const [first, second] = [workload('Deployment', 'seed', 'app:1'), workload('Deployment', 'seed', 'app:2')];
  const exited = podOf(first, { state: { terminated: { exitCode: 0 } } });
  exited.metadata.annotations = { 'kontiki.io/compose-options': JSON.stringify({ seed: { restartsMax: 0 } }) };
  const replicas = (pods: Pod[], present: KubeObject) => {
    const { write } = planRestore(snapshotOf({ objects: [first], pods }), { objects: [present], pods: [] });
    return (write[0] as Deployment).spec?.replicas ?? 1;
  };

  assert.is(replicas([exited], second), 0);
  assert.is(replicas([exited], stoppedCopy(first)), 0);
  assert.is(replicas([exited], first), 1);
  assert.is(replicas([exited, podOf(first)], second), 1);
  assert.is(dataNotices([exited]).length, 1);
});

test('a record that is too large keeps the workloads', () => {
  const large = { kind: 'Secret', metadata: { name: 'large' }, data: { a: randomBytes(1 << 20).toString('base64') } };
  const snapshot = { ...good, objects: [...good.objects, large as unknown as KubeObject] };
  const secret = secretOf('shop', { number: 1, state: 'succeeded', description: '', snapshot }, '');
  assert.ok(secret.data!.release!.length < 10_000);
  assert.equal(recordOf(secret).snapshot!.objects.slice(0, 2), good.objects);
});

test('old releases are pruned with their revisions and content, unless something else uses that', () =>
  withWholeCluster(async ({ client, clock }) => {
    const here = { namespace: 'default' };
    const api = sessionOf(client, clock);
    const nameOf = (number: number) => `file.${String(number).padStart(10, '0')}`;
    const containers = [{ name: 'other', image: 'other', envFrom: [{ configMapRef: { name: nameOf(1) } }] }];
    await client.create(r.pods, { metadata: { name: 'other' }, spec: { containers } }, here);

    for (let number = 1; number <= 12; number++) {
      const name = nameOf(number);
      const app = workload('Deployment', 'app', 'app');
      templateOf(app)!.spec!.volumes = [{ name: 'file', configMap: { name } }];
      await apply(
        api,
        { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, labels: ofProject }, immutable: true } as KubeObject,
        {},
      );
      await apply(api, app, {});
      await clock.advance(2_000);

      const live = await readProject(api, 'shop');
      await client.create(
        r.secrets,
        secretOf('shop', { number, state: 'succeeded', description: '', snapshot: snapshotOf(live) }, ''),
        here,
      );
      await prune(api, 'shop', undefined, live, []);
    }

    const kept = [3, 4, 5, 6, 7, 8, 9, 10, 11, 12];
    const numbers = (await recordsOf(api, 'shop')).map(({ number }) => number);
    const names = (await readProject(api, 'shop')).objects.map(({ metadata }) => metadata.name);
    assert.equal(numbers, kept);
    assert.equal(names, ['app', ...[1, ...kept].map(nameOf)]);
    assert.is((await client.list(r.replicaSets, here)).items.length, kept.length);
  }));

test.run();

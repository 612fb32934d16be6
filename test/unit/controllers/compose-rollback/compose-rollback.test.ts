/** Releases whose command is gone, with the real API and controllers. */
import * as assert from 'uvu/assert';
import { planReturn } from '../../../../src/controllers/compose-rollback/plan.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import {
  fallbackAnnotation,
  releaseLabel,
  stateAnnotation,
  templateDigest,
} from '../../../../src/machinery/workloads/compose-release.ts';
import { test } from '../../../support/uvu.ts';
import { type WholeCluster, withWholeCluster } from '../whole-cluster.ts';

const here = { namespace: 'default' };
const labels = { 'kontiki.io/compose-project': 'shop' };
const template = (image: string, annotations = {}) => ({
  metadata: { labels, annotations },
  spec: { containers: [{ name: 'web', image }] },
});

/** Updates web:1 to web:2. */
async function beginRelease({ client, clock }: WholeCluster, project = 'shop') {
  const spec = { selector: { matchLabels: labels }, template: template('web:1') };
  const first = await client.create(r.deployments, { metadata: { name: 'web', labels }, spec }, here);
  await clock.advance(2_000);

  const metadata = { name: 'record', labels: { [releaseLabel]: project }, annotations: { [stateAnnotation]: 'pending' } };
  const { uid } = (await client.create(r.secrets, { metadata }, here)).metadata;
  const fallback = { record: 'record', uid, template: templateDigest(first.spec!.template), digests: {}, migrations: [] };
  const patch = {
    metadata: { annotations: { [fallbackAnnotation]: JSON.stringify(fallback) } },
    spec: { template: template('web:2') },
  };
  await client.patch(r.deployments, 'web', 'merge', patch, here);

  return {
    annotate: (annotations: object) => client.patch(r.secrets, 'record', 'merge', { metadata: { annotations } }, here),
    async after(ms: number) {
      await clock.advance(ms);
      const web = await client.get(r.deployments, 'web', here);
      const record = await client.get(r.secrets, 'record', here);
      const isGuarded = fallbackAnnotation in web.metadata.annotations!;
      return [web.spec!.template.spec!.containers[0]!.image, record.metadata.annotations![stateAnnotation], isGuarded];
    },
  };
}

test('a release lasts while it is renewed, and is rolled back after that, also by a new leader', () =>
  withWholeCluster(async (cluster) => {
    const { annotate, after } = await beginRelease(cluster);
    for (const renewed of ['1', '2', '3']) {
      assert.equal(await after(15_000), ['web:2', 'pending', true]);
      await annotate({ renewed });
    }
    await cluster.changeLeader();
    assert.equal(await after(30_000), ['web:1', 'interrupted', false]);
  }));

test('other changes of a workload do not read its record again', () =>
  withWholeCluster(async (cluster) => {
    const { client, clock, store } = cluster;
    await beginRelease(cluster);
    await clock.advance(1_000);

    const readsBefore = store.barriers;
    for (const step of ['a', 'b', 'c', 'd', 'e']) {
      await client.patch(r.deployments, 'web', 'merge', { metadata: { labels: { step } } }, here);
      await clock.advance(10);
    }
    assert.is(store.barriers - readsBefore, 0);
  }));

test('a release that has succeeded stays', () =>
  withWholeCluster(async (cluster) => {
    const { annotate, after } = await beginRelease(cluster);
    await annotate({ [stateAnnotation]: 'succeeded' });
    assert.equal(await after(30_000), ['web:2', 'succeeded', false]);
  }));

test("another project's record is neither obeyed nor changed", () =>
  withWholeCluster(async (cluster) => {
    const { after } = await beginRelease(cluster, 'wiki');
    assert.equal(await after(30_000), ['web:2', 'pending', false]);
  }));

test('only an own revision is restored, with its digest', () => {
  const digests = { web: `sha256:${'a'.repeat(64)}` };
  const to = (image: string) => planReturn([template('web:1')], { template: templateDigest(template(image)), digests });
  assert.equal([to('web:1'), to('other:1')], [template(`web:1@${digests.web}`), undefined]);
});

test.run();

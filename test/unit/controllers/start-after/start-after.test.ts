/** Pods that wait for other workloads, with the real scheduler. */

import * as assert from 'uvu/assert';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { awaitedBy, startAfter } from '../../../../src/machinery/pods/start-after.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { withWholeCluster } from '../whole-cluster.ts';

const namespace = 'default';

function template(app: string, awaited?: string) {
  const labels = { app };
  const spec = { containers: [{ name: 'c', image: 'web:1' }], ...(awaited && { schedulingGates: [{ name: startAfter }] }) };
  return { metadata: { labels, ...(awaited && { annotations: { [startAfter]: awaited } }) }, spec };
}

const workload = (name: string, awaited?: string) => ({
  metadata: { name },
  spec: { replicas: 2, selector: { matchLabels: { app: name } }, template: template(name, awaited) },
});

test('what is written in the annotation', () => {
  const of = (text: string) => awaitedBy({ metadata: { annotations: { [startAfter]: text } } } as unknown as Pod);
  assert.equal(of('db=started, migrate = completed,cache'), [
    { name: 'db', state: 'started' },
    { name: 'migrate', state: 'completed' },
    { name: 'cache', state: 'ready' },
  ]);
  assert.equal(of(''), []);
});

test('a pod is scheduled once others are ready and a job has completed', async () => {
  await withWholeCluster(async ({ client, clock, pods }) => {
    const placed = (app: string) =>
      pods.list(namespace).filter(({ metadata, spec }) => metadata.labels?.app === app && spec?.nodeName).length;
    await client.create(r.deployments, workload('web', 'db=ready, migrate=completed') as never, { namespace });
    await client.create(r.deployments, workload('early', 'db=started') as never, { namespace });
    await clock.advance(60_000);
    assert.equal([placed('web'), placed('early')], [0, 0]);
    await client.create(r.statefulSets, workload('db') as never, { namespace });
    await clock.advance(10_000);
    assert.equal([placed('db'), placed('early'), placed('web')], [2, 2, 0]);
    const { metadata, spec } = template('migrate');
    const job = { metadata: { name: 'migrate' }, spec: { template: { metadata, spec: { ...spec, restartPolicy: 'Never' } } } };
    await client.create(r.jobs, job as never, { namespace });
    // Its pod ends at once.
    await clock.advance(10_000);
    assert.is(placed('web'), 2);
  });
});

test('a new version of the other one counts, and one that is switched off does not', async () => {
  await withWholeCluster(async ({ client, clock, pods }) => {
    const db = workload('db');
    const never = {
      ...db,
      spec: { ...db.spec, template: { ...db.spec.template, spec: { ...db.spec.template.spec, nodeSelector: { a: 'none' } } } },
    };
    await client.create(r.statefulSets, never as never, { namespace });
    await client.create(r.deployments, workload('web', 'db=ready') as never, { namespace });
    await clock.advance(30_000);
    const placed = () =>
      pods.list(namespace).filter(({ metadata, spec }) => metadata.labels?.app === 'web' && spec?.nodeName).length;
    assert.is(placed(), 0);
    await client.patch(r.statefulSets, 'db', 'merge', { spec: { replicas: 0 } }, { namespace });
    await clock.advance(10_000);
    assert.is(placed(), 2);
  });
});

test.run();

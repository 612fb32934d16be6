/** Loops that would create pods or reconcile forever are slowed down. */

import * as assert from 'uvu/assert';
import type { Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { suite } from '../../support/uvu.ts';
import { Cluster, deploymentNamed, isReady } from './cluster.ts';
import { failingImage, type WholeCluster, withWholeCluster } from './whole-cluster.ts';

const test = suite('endless pods');
const namespace = 'default';

/** Names of all pods created from now on. */
function newPods({ pods }: WholeCluster): Set<string> {
  const names = new Set<string>();
  pods.onChange(({ object }) => names.add(object.metadata.name));
  return names;
}

test('pods that nodes reject are replaced at once at first, then with growing delays', () =>
  withWholeCluster(async (world) => {
    const { client, clock, pods } = world;
    const seen = newPods(world);
    const { metadata, spec } = deploymentNamed('web', 2, failingImage);
    await client.create(r.deployments, { metadata, spec }, { namespace });
    await clock.advance(2_000);
    assert.ok(seen.size >= 6, `${seen.size} in two seconds`);
    await clock.advance(3_600_000);
    assert.ok(seen.size < 100, `${seen.size} in an hour`);
    // A new template does not have to wait.
    const template = { spec: { containers: [{ name: 'web', image: 'web:2' }] } };
    await client.patch(r.deployments, 'web', 'strategic', { spec: { template } }, { namespace });
    await clock.until(() => pods.list(namespace).filter(isReady).length === 2, 'the new ones run', 10_000);
  }));

test('so are those of a StatefulSet, and those that a taint drives from the node that they name', () =>
  withWholeCluster(async (world) => {
    const { client, clock } = world;
    const taints = [{ key: 'example.com/busy', effect: 'NoExecute' }];
    await client.patch(r.nodes, 'one', 'merge', { spec: { taints } });
    const seen = newPods(world);
    const { metadata, spec } = deploymentNamed('pinned', 1);
    const template = { ...spec?.template, spec: { ...spec?.template?.spec, nodeName: 'one' } };
    await client.create(r.deployments, { metadata, spec: { ...spec, template } as never }, { namespace });
    await clock.advance(3_600_000);
    assert.ok(seen.size > 3 && seen.size < 60, `${seen.size} pods of the Deployment in an hour`);

    const uids = new Set<string>();
    world.pods.onChange(({ object }) => object.metadata.name === 'set-0' && uids.add(object.metadata.uid ?? ''));
    const set = deploymentNamed('set', 1, failingImage);
    const { selector, template: failing } = set.spec ?? {};
    const body = { metadata: { name: 'set' }, spec: { serviceName: 'set', replicas: 1, selector, template: failing } };
    await client.create(r.statefulSets, body as never, { namespace });
    await clock.advance(3_600_000);
    assert.ok(uids.size > 3 && uids.size < 60, `${uids.size} pods of the StatefulSet in an hour`);
  }));

test('a pod whose labels admission has changed is removed, and its owner reports why it has none', async () => {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  const create = client.create.bind(client);
  let made = 0;
  client.create = (async (resource, object, options) => {
    if (resource.resource !== 'pods' || options?.subresource) return create(resource, object, options);
    made++;
    return create(resource, { ...object, metadata: { ...object.metadata, labels: { app: 'other' } } }, options);
  }) as typeof client.create;
  try {
    await client.create(r.deployments, deploymentNamed('web', 1), { namespace });
    await clock.advance(600_000);
    assert.ok(made > 3 && made < 60, `${made} pods in ten minutes`);
    assert.equal(client.all<Pod>(r.pods), []);
    assert.match(cluster.events('FailedCreate')[0] ?? '', 'labels that the selector does not match');
  } finally {
    await cluster.stop();
  }
});

test('the namespace of node leases goes, and comes back', () =>
  withWholeCluster(async ({ client, clock, namespaces }) => {
    const uid = () => namespaces.get(undefined, 'kube-node-lease')?.metadata.uid;
    const before = uid();
    await client.delete(r.namespaces, 'kube-node-lease');
    await clock.until(() => uid() !== undefined && uid() !== before, 'there is another', 60_000);
  }));

test('an owner that a finalizer holds after its foreground deletion makes nothing that the garbage collector deletes again', () =>
  withWholeCluster(async (world) => {
    const { client, clock, store } = world;
    const { metadata, spec } = deploymentNamed('web', 2);
    const { selector, template } = spec ?? {};
    const job = { ...template?.spec, restartPolicy: 'OnFailure' };
    const owners: [r.Resource, object][] = [
      [r.deployments, { spec }],
      [r.replicaSets, { spec: { replicas: 1, selector, template } }],
      [r.statefulSets, { spec: { serviceName: 'held', selector, template } }],
      [r.daemonSets, { spec: { selector, template } }],
      [r.jobs, { spec: { parallelism: 1, completions: 100, template: { spec: job } } }],
      [r.services, { spec: { selector: metadata.labels, ports: [{ port: 80 }] } }],
    ];
    const finalizers = ['example.com/hold'];
    for (const [resource, body] of owners) {
      await client.create(resource, { metadata: { name: 'held', finalizers }, ...body } as never, { namespace });
    }
    await clock.advance(5_000);
    for (const [resource] of owners) await client.delete(resource, 'held', { namespace, propagationPolicy: 'Foreground' });
    await clock.advance(120_000);
    const before = store.writes;
    await clock.advance(60_000);
    assert.is(store.writes, before);
    assert.equal(world.pods.list(namespace), []);
  }));

test.run();

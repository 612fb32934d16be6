/** Pods keep their IP addresses when their Node is deleted, so its CIDR is not free before they are gone. */
import * as assert from 'uvu/assert';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { Cluster } from './cluster.ts';

const namespace = 'default';

interface World {
  cluster: Cluster;
  /** Resolves with the node's pod CIDR. */
  register(name: string): Promise<string | undefined>;
}

/** `one` has no pods, and `two` has a pod in the second CIDR. */
async function withNodes(run: (world: World) => Promise<void>): Promise<void> {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  const cidrOf = (name: string) => client.find(r.nodes, name)?.spec?.podCIDR;
  async function register(name: string) {
    await cluster.addNode(name);
    await clock.until(() => cidrOf(name) !== undefined, `${name} has a CIDR`);
    return cidrOf(name);
  }

  try {
    assert.equal([await register('one'), await register('two')], ['10.42.0.0/24', '10.42.1.0/24']);
    cluster.silent.add('two');
    const spec = { nodeName: 'two', containers: [{ name: 'c', image: 'i' }] };
    await client.create(r.pods, { metadata: { name: 'db' }, spec }, { namespace });
    const status = { phase: 'Running', podIP: '10.42.1.2' };
    await client.patch(r.pods, 'db', 'merge', { status }, { namespace, subresource: 'status' });
    await run({ cluster, register });
  } finally {
    await cluster.stop();
  }
}

test('a node that registers again gets the CIDR of its pods, although a lower one is free', () =>
  withNodes(async ({ cluster, register }) => {
    for (const name of ['one', 'two']) await cluster.client.delete(r.nodes, name);
    assert.is(await register('two'), '10.42.1.0/24');
  }));

test('the CIDR of a deleted Node goes to another only when its pods are gone', () =>
  withNodes(async ({ cluster, register }) => {
    await cluster.client.delete(r.nodes, 'two');
    assert.is(await register('early'), '10.42.2.0/24');

    await cluster.clock.until(() => cluster.pods().length === 0, 'the pod is collected');
    assert.is(await register('late'), '10.42.1.0/24');
  }));

test.run();

/** A write that was admitted before its peer knew of a new limit is checked again. */

import * as assert from 'uvu/assert';
import * as r from '../../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../../support/uvu.ts';
import { admissionWorld, namespace, podOf, resourceOf, withResources } from '../../admission-objects.ts';

const test = suite('namespace limits');
type World = Awaited<ReturnType<typeof admissionWorld>>;

/** Runs `meanwhile` between the admission of the next write and its commit. */
function beforeCommit({ store }: World, meanwhile: () => Promise<unknown>): void {
  const write = store.write.bind(store);
  store.write = async (...args) => {
    store.write = write;
    await meanwhile();
    return write(...args);
  };
}

const metadata = { name: 'limit' };
const patch = ({ client }: World, kind: string, spec: object, name = metadata.name) =>
  client.patch(resourceOf(kind), name, 'merge', { spec }, { namespace });
const pod = podOf('a', withResources({ cpu: '2' }, { cpu: '2' }));
const cpuMax = (cpu: string) => ({ limits: [{ type: 'Container', max: { cpu } }] });

for (const [kind, loose, strict, why] of [
  ['ResourceQuota', { hard: { secrets: '9' } }, { hard: { pods: '0' } }, /exceeded quota/],
  ['LimitRange', cpuMax('3'), cpuMax('1'), /maximum cpu usage/],
] as const) {
  test(`a creation meets a new ${kind}`, async () => {
    const world = await admissionWorld();
    beforeCommit(world, () => world.make(kind, { metadata, spec: strict }));
    assert.match(await world.refusedWith(world.run(pod)), why);
  });

  test(`a creation meets a changed ${kind}`, async () => {
    const world = await admissionWorld();
    await world.make(kind, { metadata, spec: loose });
    beforeCommit(world, () => patch(world, kind, strict));
    assert.match(await world.refusedWith(world.run(pod)), why);
  });
}

test('an update meets a new ResourceQuota', async () => {
  const world = await admissionWorld();
  await world.make('Service', { metadata: { name: 'web' }, spec: { ports: [{ port: 80 }] } });
  beforeCommit(world, () => world.make('ResourceQuota', { metadata, spec: { hard: { 'services.nodeports': '0' } } }));
  assert.match(await world.refusedWith(patch(world, 'Service', { type: 'NodePort' }, 'web')), /exceeded quota/);
});

test('a changed limit does not undo a concurrent change of its namespace', async () => {
  const world = await admissionWorld();
  const { client } = world;
  await world.make('LimitRange', { metadata, spec: cpuMax('3') });
  beforeCommit(world, () => client.patch(r.namespaces, namespace, 'merge', { metadata: { labels: { team: 'a' } } }));
  await patch(world, 'LimitRange', cpuMax('1'));
  assert.is((await client.get(r.namespaces, namespace)).metadata.labels?.team, 'a');
});

test.run();

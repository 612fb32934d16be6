/** A source that a daemon has crashed on. */
import * as assert from 'uvu/assert';
import { inventoryRecord } from '../../../../src/cluster/gitops/applied-sources.ts';
import { skippedSourceName, sourceInput } from '../../../../src/cluster/gitops/skipped-sources.ts';
import { test } from '../../../support/uvu.ts';
import { skip } from '../problems/skipping.ts';
import { maps, withGitOps } from './gitops-world.ts';

test('a skipped source keeps its objects and blocks all pruning, until it changes', async () => {
  await withGitOps(async (world) => {
    const { store, nodes } = world;
    world.settings.directory = { prune: 'auto' };
    nodes.a.write('bad.yaml', maps('a'));
    nodes.a.write('good.yaml', maps('b c d'));
    await world.settle();

    const { id, version } = inventoryRecord('file/bad.yaml').get(store)!;
    await world.restart(() => skip(store, sourceInput({ id, version })));
    nodes.a.write('good.yaml', maps('b c e'));
    for (let round = 0; round < 3; round++) await world.settle();
    assert.equal([await world.maps(), skippedSourceName(store, id, version)], ['a b c d e', 'bad.yaml']);

    nodes.a.write('bad.yaml', maps('a f'));
    for (let round = 0; round < 3; round++) await world.settle();
    assert.equal([await world.maps(), skippedSourceName(store, id, version)], ['a b c e f', undefined]);
  });
});

test.run();

/** Which defaults a cluster has after upgrades and rollbacks. */

import * as assert from 'uvu/assert';
import { forceNewCluster } from '../../../../src/cluster/backup/recovery/force-new-cluster.ts';
import { adopt, adoptedRecord, inheritedDefaults } from '../../../../src/cluster/defaults/record.ts';
import { defaultsOf } from '../../../../src/machinery/defaults/table.ts';
import { caKey, settingsKey } from '../../../../src/records/cluster-records.ts';
import { suite } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';

const test = suite('adopted defaults');
const { signal } = new AbortController();

/** What the cluster has adopted in the end. Each step is `NODE VERSION`. */
async function adoptedAfter(...steps: string[]): Promise<string[] | undefined> {
  const { store, put } = await storeOfOne();
  for (const [name = '', version] of steps.map((step) => step.split(' '))) {
    if (version === '1.1.0') await adopt(store, inheritedDefaults(store, name), signal);
    const node = { status: { nodeInfo: { kubeletVersion: `v1.37.0+kontiki${version}` } } };
    await put(`/registry/core/nodes/${name}`, Buffer.from(JSON.stringify(node)));
  }
  return adoptedRecord.get(store);
}

test('a cluster keeps the defaults of the release that it comes from', async () => {
  assert.equal(await adoptedAfter('a 0.2.0', 'b 0.2.0', 'a 1.1.0', 'b 1.1.0', 'a 1.1.0'), []);
  assert.equal(await adoptedAfter('a 0.2.0', 'a 1.0.0-20261231000000.g0f24e4e4', 'a 1.1.0', 'a 1.1.0'), defaultsOf('1.0.0'));
  assert.equal(await adoptedAfter('a 1.0.0', 'joined 1.1.0'), defaultsOf('1.0.0'));
});

test('also after a rollback', async () => {
  assert.equal(await adoptedAfter('a 0.2.0', 'a 1.0.0', 'a 0.2.0', 'a 1.1.0'), []);
  assert.equal(await adoptedAfter('a 0.2.0', 'a 1.1.0', 'a 0.2.0', 'a 1.1.0'), []);
  assert.equal(await adoptedAfter('a 0.2.0', 'a 1.1.0', 'a 0.2.0', 'a 1.0.0', 'a 1.1.0'), defaultsOf('1.0.0'));
});

test('a worker that joins with 1.0.0 adopts nothing', async () => {
  assert.equal(await adoptedAfter('a 0.2.0', 'a 1.1.0', 'worker 1.0.0', 'a 1.1.0'), []);
});

test('concurrent adoptions add up, and keep the names of a later release', async () => {
  const { store } = await storeOfOne();
  await Promise.all(['later', 'no-swap', 'http-proxy'].map((name) => adopt(store, [name], signal)));
  assert.equal(adoptedRecord.get(store)?.sort(), ['http-proxy', 'later', 'no-swap']);
});

test('a backup of 1.0.0 keeps its defaults when it is restored on a node of another name', () => {
  const stored = { [settingsKey]: '{}', [caKey]: '{}', '/registry/core/nodes/old': '"v1.37.0+kontiki1.0.0"' };
  const records = [Object.entries(stored).map(([key, value]) => ({ key, value: Buffer.from(value) }))];
  const self = { id: 'n', nodeName: 'new', addresses: [], apiAddress: '', apiPort: 1 };

  const { puts } = forceNewCluster({ revision: 1, records } as never, self, 'id', 1);
  assert.equal(JSON.parse(String(puts.get(adoptedRecord.key))), defaultsOf('1.0.0'));
});

test.run();

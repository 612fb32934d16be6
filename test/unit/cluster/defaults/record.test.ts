/** A cluster of any release adopts all defaults, and remembers which were new. */

import * as assert from 'uvu/assert';
import { forceNewCluster } from '../../../../src/cluster/backup/recovery/force-new-cluster.ts';
import { defaultNames, defaultsOf } from '../../../../src/cluster/defaults/names.ts';
import { adoptAll, adoptedRecord, defaultsOfNodes, unaskedRecord } from '../../../../src/cluster/defaults/record.ts';
import { caKey, settingsKey } from '../../../../src/records/cluster-records.ts';
import { suite } from '../../../support/uvu.ts';
import { storeOfOne } from '../state/single-node-store.ts';

const test = suite('adopted defaults');
const { signal } = new AbortController();

/** What is new to a cluster of this release, after two nodes have opened it at once. */
async function unaskedIn(release: string, adopted?: string[]): Promise<string[] | undefined> {
  const { store, put } = await storeOfOne();
  await put('/registry/core/nodes/a', Buffer.from(`"v1.37.0+kontiki${release}"`));
  if (adopted) await adoptedRecord.write(store, adopted);

  await Promise.all([1, 2].map(() => adoptAll(store, defaultsOfNodes(store), signal)));
  assert.equal(adoptedRecord.get(store), defaultNames);
  return unaskedRecord.get(store);
}

const without = (names: readonly string[]) => defaultNames.filter((name) => !names.includes(name));

test('only the defaults that were pending are remembered', async () => {
  assert.is(defaultNames.length, 43);
  assert.is(await unaskedIn('1.3.0', defaultNames), undefined);
  assert.equal(await unaskedIn('1.3.0', without(['no-swap'])), ['no-swap']);
});

test('a cluster without the record has the defaults of its release', async () => {
  assert.equal(await unaskedIn('0.2.0'), defaultNames);
  assert.equal(await unaskedIn('1.0.0-20261231000000.g0f24e4e4'), without(defaultsOf('1.0.0')));
});

test('a cluster that 1.1.0 created lacks a name, but not its behavior', async () => {
  assert.is(await unaskedIn('1.3.0', without(['compose-releases'])), undefined);
});

test('a backup of 1.0.0 keeps its defaults when it is restored on a node of another name', () => {
  const stored = { [settingsKey]: '{}', [caKey]: '{}', '/registry/core/nodes/old': '"v1.37.0+kontiki1.0.0"' };
  const records = [Object.entries(stored).map(([key, value]) => ({ key, value: Buffer.from(value) }))];
  const self = { id: 'n', nodeName: 'new', addresses: [], apiAddress: '', apiPort: 1 };

  const { puts } = forceNewCluster({ revision: 1, records } as never, self, 'id', 1);
  assert.equal(JSON.parse(String(puts.get(adoptedRecord.key))), defaultsOf('1.0.0'));
});

test.run();

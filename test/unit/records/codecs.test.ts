/** Records keep the keys of earlier releases in the store. */
import * as assert from 'uvu/assert';
import { put } from '../../../src/api/access/certificates/records.ts';
import { alertsIn, writeAlerts } from '../../../src/cluster/alert-record.ts';
import { inventoryRecord } from '../../../src/cluster/gitops/applied-sources.ts';
import { upgradeRecord } from '../../../src/cluster/upgrade/record.ts';
import { decodeJson } from '../../../src/lib/text/bytes.ts';
import { tokenRecords } from '../../../src/records/cluster-records.ts';
import type { TypedRecord } from '../../../src/records/record.ts';
import { test } from '../../support/uvu.ts';
import { storeOfOne } from '../cluster/state/single-node-store.ts';

async function assertStoredAs<T>(record: TypedRecord<T>, value: Partial<NoInfer<T>>, stored: object): Promise<void> {
  const { store } = await storeOfOne();
  await record.write(store, value as T);

  assert.equal(decodeJson(store.get(record.key)!.value), stored);
  assert.equal(record.get(store), value);
}

test('a join token has `machinesLeft`', () => assertStoredAs(tokenRecords.at('t'), { nodesLeft: 0 }, { machinesLeft: 0 }));

test('an upgrade has `trouble` and `machine`', () =>
  assertStoredAs(upgradeRecord, { failure: { node: 'a', what: 'late' } }, { trouble: { machine: 'a', what: 'late' } }));

test('an inventory has `trouble`', async () => {
  const empty = { objects: [], dropped: [] };
  await assertStoredAs(inventoryRecord('git/home'), { ...empty, failure: 'timeout' }, { ...empty, trouble: 'timeout' });
});

test('an alert has `cure`', async () => {
  const { store } = await storeOfOne();
  const alert = { id: 'machines/b', name: 'MachineLost', about: 'machine b', cause: 'down', sinceMs: 1, told: [], toldEnd: [] };
  const record = { alerts: [{ ...alert, fix: 'start it' }], receivers: [], by: 'a' };
  await writeAlerts(store, record, new AbortController().signal);

  assert.equal(decodeJson(store.get('/kontiki/alerts')!.value), { ...record, alerts: [{ ...alert, cure: 'start it' }] });
  assert.equal(alertsIn(store), record);
});

test('a certificate has `machine`', () => {
  const certificate = { name: 'ada', groups: [], purpose: 'access' as const, knownMs: 1, untilMs: 2 };
  const operation = put('key', { ...certificate, node: 'a' });
  assert.equal(operation.type === 'put' && decodeJson(operation.value), { ...certificate, machine: 'a' });
});

test.run();

/** An object's history when part of it is missing. */

import * as assert from 'uvu/assert';
import { type NamedObject, objectHistory } from '../../../../src/api/history/object-history.ts';
import { KindTable } from '../../../../src/api/objects/kind-table.ts';
import { historyText } from '../../../../src/cli/history/history-text.ts';
import type { HistorySource, ObjectVersion } from '../../../../src/history/source.ts';
import { test } from '../../../support/uvu.ts';

const request = { resolved: { kind: { group: '', plural: 'configmaps', namespaced: true } }, namespace: 'shop', name: 'a' };
const named = { ...request, title: 'configmaps/a' } as unknown as NamedObject;
const made = (revision: number, data?: object): ObjectVersion => ({
  ...{ revision, atMs: revision * 1_000, user: 'ann', program: 'kubectl' },
  value: data && Buffer.from(JSON.stringify({ metadata: { name: 'a' }, data })),
});
const gap: ObjectVersion = { ...made(20), user: '', missing: { fromMs: 10_000, toMs: 21_000 } };

const reportFor = (...versions: ObjectVersion[]) => reportWith(undefined, versions);

function reportWith(truncatedUntilMs: number | undefined, versions: ObjectVersion[]) {
  const source = {
    truncatedUntilMs: () => truncatedUntilMs,
    async *versionsOf() {
      yield* versions;
    },
  } as unknown as HistorySource;
  return objectHistory({ source, table: new KindTable([]), store: new Map() }, named, new URLSearchParams(), 0);
}

test('changes around a gap are reported without guessing, and the gap is named', async () => {
  const history = await reportFor(made(30, { x: '3' }), made(21, { x: '2' }), gap, made(10, { x: '1' }));
  assert.equal(
    history.changes.map(({ revision, type, fields }) => [revision, type, fields.length]),
    [
      [30, 'changed', 1],
      [21, 'changed', 0],
      [10, 'created', 0],
    ],
  );
  assert.match(historyText(history), /Changes from 1970-01-01 .* to 1970-01-01 .* are missing: this part .* is corrupt/);
});

test('an object of which nothing else is known is missed by name', async () => {
  const refusal = await reportFor(gap).then(String, (error: Error) => error.message);
  const part = 'from 1970-01-01T00:00:10.000Z to 1970-01-01T00:00:21.000Z';
  assert.is(refusal, `no history found for configmaps/a in namespace shop; the history has a gap ${part}`);
});

test('an object is not called unchanged if a full disk has erased the history', async () => {
  const first = { ...made(10, { x: '1' }), atMs: 0 };
  assert.match(historyText(await reportWith(undefined, [first])), 'has not changed');
  assert.match(historyText(await reportWith(20_000, [first])), /no recorded change.*\nChanges before 19.* are missing/);
  assert.is((await reportWith(20_000, [made(30, { x: '1' })])).missing, undefined, 'it was created later');
});

test('nobody is named for a deletion whose request is in a gap', async () => {
  const removal = { ...made(30), user: 'system:apiserver' };
  const [deletion] = (await reportFor(removal, gap, made(10, { x: '1' }))).changes;
  assert.equal([deletion?.type, deletion?.user], ['deleted', '']);
});

test.run();

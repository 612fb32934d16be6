/** Reading with the real parser thread. */
import * as assert from 'uvu/assert';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { ManifestLimitError } from '../../../../src/machinery/errors.ts';
import { encodeRelease } from '../../../../src/machinery/helm/helm-releases.ts';
import { RecordedObjects, withRecordedObjects } from '../../../../src/machinery/helm/recorded-objects.ts';
import { ManifestReader } from '../../../../src/machinery/manifests/manifest-reader.ts';
import { pacerOf } from '../../../../src/machinery/manifests/pacer.ts';
import { inlinePacer } from '../../../support/inline-pacer.ts';
import { test } from '../../../support/uvu.ts';

const read = (text: string, pacer = inlinePacer) => new ManifestReader(pacer, 1_000).manifests(text, 'a.yaml');
const errorOf = (reading: Promise<unknown>) => reading.then(() => assert.unreachable('accepted')).catch((error) => error);
const item = '- apiVersion: v1\n  kind: Pod\n  metadata: {name: a}\n  size: 9007199254740993\n';
const list = (count: number) => `# shop\n---\napiVersion: v1\nkind: List\nitems:\n${item.repeat(count)}`;

test('a large List keeps its lines and exact numbers in the parser thread', async () => {
  const pacer = pacerOf(systemClock);
  const last = (await read(list(500), pacer)).at(-1)!;
  assert.equal([last.line, last.lineOf?.('size')], [2_002, 2_005]);
  assert.match(JSON.stringify(last.object), ':9007199254740993}');

  assert.equal((await errorOf(read(`${list(500)}- kind: Pod\n`, pacer))).location, { file: 'a.yaml', line: 2_006 });
  assert.match((await errorOf(read(`${list(500)}- a: b: c\n`, pacer))).why, /^yaml: line 2006: /);
});

test('the limits count over all documents', async () => {
  const aliased = `apiVersion: v1\nkind: Pod\nmetadata: {name: a}\na: &a ${'x'.repeat(10_000)}\nb: [${'*a,'.repeat(200)}]\n---\n`;
  assert.is((await read(aliased)).length, 1);
  for (const text of [aliased.repeat(10), list(600).repeat(2), '---\n'.repeat(50_000)])
    assert.instance(await errorOf(read(text)), ManifestLimitError);
});

test('a large release record is parsed aside, between two runs', async () => {
  const chart = { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', metadata: { name: 'a' } };
  const data = { release: encodeRelease(chart, { manifest: list(500) }) };
  const record = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'a' }, data };

  const recorded = new RecordedObjects();
  assert.equal([recorded.of(chart, record), await recorded.endRun()], [undefined, false]);
  assert.equal([recorded.of(chart, record)?.length, await recorded.endRun()], [500, true]);
  assert.is(await withRecordedObjects((objects) => objects.of(chart, record)?.length), 500);
});

test.run();

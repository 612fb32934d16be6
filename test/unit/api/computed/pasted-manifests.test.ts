import * as assert from 'uvu/assert';
import { mergedEdit, pastedObjects } from '../../../../src/api/computed/pasted-manifests.ts';
import { kinds } from '../../../../src/api/kinds/index.ts';
import { KindTable } from '../../../../src/api/objects/kind-table.ts';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { pacerOf } from '../../../../src/machinery/manifests/pacer.ts';
import { isReason } from '../../../../src/machinery/values/status.ts';
import { test } from '../../../support/uvu.ts';

const parse = async (text: string, table = new KindTable([])) =>
  (await pastedObjects(Buffer.from(text), table, pacerOf(systemClock))).items;
const refusalOf = (text: string, table?: KindTable) =>
  parse(text, table).then(
    () => assert.unreachable(`accepted: ${text.slice(0, 200)}`),
    (error) => (isReason(error, 'BadRequest') ? error.message : Promise.reject(error)),
  ) as Promise<string>;
const note = (rest = '') => `apiVersion: v1\nkind: ConfigMap\nmetadata: { name: note }\n${rest}\n`;

test('documents and lists become objects in the order to apply them, without server fields and with exact numbers', async () => {
  const namespace = '{ apiVersion: v1, kind: Namespace, metadata: { name: shop, uid: u, resourceVersion: "1" } }';
  const [first, second] = await parse(`${note('n: 9007199254740993')}---\n{ apiVersion: v1, kind: List, items: [${namespace}] }`);

  assert.equal(JSON.parse(first!.json).metadata, { name: 'shop' });
  assert.match(second!.json, ':9007199254740993');
});

test('mistakes and excessive texts are refused as bad requests', async () => {
  const aliases = (value: string, count: number) => note(`a: &a ${value}\nb: [${'*a,'.repeat(count)}]`);
  const texts = {
    syntax: 'a: [',
    'no kind': 'a: b',
    'no name': 'apiVersion: v1\nkind: Pod\nmetadata: { generateName: a- }',
    'numeric namespace': 'apiVersion: v1\nkind: Pod\nmetadata: { name: a, namespace: 1 }',
    circular: note('a: &a [*a]'),
    'large aliases': aliases('x'.repeat(20_000), 90),
    'many objects': `${note()}---\n`.repeat(201),
  };

  for (const text of Object.values(texts)) await refusalOf(text);
});

test('concatenated files may each have a BOM', async () => {
  assert.is((await parse(`\ufeff${note()}---\n\ufeff${note()}`)).length, 2);
});

test('a refusal names the line of a stray character or of an unknown field', async () => {
  const table = new KindTable(kinds);
  const pod = 'apiVersion: v1\nkind: Pod\nmetadata:\n  name: a\nspec:\n  containers:\n  - name: a\n    image: a\n';
  assert.is((await parse(pod, table)).length, 1);
  assert.is((await parse(note('data:\n  Makefile: |\n    all:\n    \techo a\u00a0b'), table)).length, 1);

  assert.match(await refusalOf(pod.replace('  name', '\u00a0\u00a0name'), table), /line 4 .*non-breaking/);
  assert.match(await refusalOf(note('data:\n\u00a0 a: b')), /line 5 .*non-breaking/);
  assert.match(await refusalOf(pod.replace('  name', '\tname'), table), /line 4 .*tab/);
  assert.match(await refusalOf(['```yaml', pod, '```'].join('\n')), /line 1: ```/);
  assert.match(await refusalOf(pod.replace('image', 'imge'), table), /line 8: .*spec\.containers\[0\]\.imge.*image/);
});

test('an edit is merged with exact numbers, and must be one object', async () => {
  const merge = (edit: unknown) => mergedEdit(edit, new KindTable([]), pacerOf(systemClock));
  const meanwhile = { base: note('a: 1'), live: note('a: 1\nb: 9007199254740993') };
  const { json, conflicts } = await merge({ text: note('a: 2'), meanwhile });
  assert.match(json, '"a":2,"b":9007199254740993');
  assert.equal(conflicts, []);

  for (const edit of [null, { text: '' }, { text: `${note()}---\n${note()}` }, { text: note(), meanwhile: {} }])
    assert.ok(
      await merge(edit).then(
        () => false,
        (error) => isReason(error, 'BadRequest'),
      ),
    );
});

test.run();

/** A response does not grow with the product of two sizes of what is stored. */

import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import { encode, sendList } from '../../../../src/api/http/responses.ts';
import { rowCells } from '../../../../src/api/reads/table.ts';
import { test } from '../../../support/uvu.ts';
import { definitionOf, kindsOf } from '../custom-resources/kinds-of.ts';

const nested = (depth: number, inner: unknown) => Array.from({ length: depth }).reduce((a) => ({ a }), inner);
const specs = [nested(120, '\u0085\u2028'), nested(90, '\n'.repeat(100_000))];

function widgets(columns = 0) {
  const definition = definitionOf({ type: 'object', 'x-kubernetes-preserve-unknown-fields': true });
  const column = { name: 'a', type: 'string', jsonPath: '.spec' };
  definition.spec.versions[0]!.additionalPrinterColumns = Array(columns).fill(column);
  const kind = kindsOf(definition)[0]!;
  return { kind, version: kind.versions[0] };
}
const widget = (spec: unknown) => ({ apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'a' }, spec });

for (const [encoding, read] of [
  ['json', (text: string) => JSON.parse(text)],
  ['yaml', (text: string) => parse(text)],
] as const) {
  test(`a value with too much indentation is one line of ${encoding}`, async () => {
    for (const spec of specs) {
      const text = String(await encode(spec, { encoding, pretty: true }));
      assert.is(text.indexOf('\n'), text.length - 1);
      assert.equal(read(text), spec);
    }
  });

  test(`a list in ${encoding} holds such items among indented ones`, async () => {
    const items = [specs[0], { a: 1 }, specs[1]].map(widget);
    const form = { encoding, pretty: true, view: { type: 'plain' }, reader: {} };
    const result = { revision: 10, entries: items.map((object) => ({ object })) };
    let text = '';
    const exchange = { send: (_code: number, _type: string, body: Buffer) => (text = String(body)) };
    await sendList(exchange as never, { form, resolved: widgets(), result, nowMs: 0, turns: { over: () => false } } as never);
    assert.equal(read(text).items, items);
  });
}

test('the cells of a row are empty beyond its limit', () => {
  const cells = rowCells(widgets(100), widget({ a: 'a'.repeat(1 << 20) }) as never, 0);
  assert.equal([cells.length, cells[0], typeof cells[1], cells.at(-1)], [101, 'a', 'string', null]);
});

test.run();

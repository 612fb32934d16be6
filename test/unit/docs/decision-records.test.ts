/** Each mechanism has one current decision record, so a reader never needs a second one to learn what still holds. */
import { globSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';
import { markdownFiles } from './markdown.ts';

const records = globSync('0*.md', { cwd: 'docs/adr' });

test('no record amends another: a changed decision is rewritten in its record', () => {
  const statusOf = (name: string) => readFileSync(`docs/adr/${name}`, 'utf8').split('\n')[2];
  assert.ok(records.length > 0);
  assert.equal(
    records.filter((name) => statusOf(name) !== '**Status:** accepted.'),
    [],
  );
});

test('pages and comments cite only records that exist', () => {
  const numbers = new Set(records.map((name) => Number.parseInt(name, 10)));
  const files = [...markdownFiles(), ...globSync('{src,scripts,test,bench}/**/*.{ts,tsx,pl,lua,sh}')];
  const citations = files.flatMap((file) =>
    [...readFileSync(file, 'utf8').matchAll(/\bADR (\d+)/g)].map(([, number]) => ({ file, number: Number(number) })),
  );
  assert.ok(citations.some(({ file }) => file.endsWith('.ts')));
  assert.equal(
    citations.filter(({ number }) => !numbers.has(number)),
    [],
  );
});

test.run();

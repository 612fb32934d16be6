import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { isBase64, unpooledBytes } from '../../../../src/lib/text/bytes.ts';
import { test } from '../../../support/uvu.ts';

test('lasting bytes keep no memory alive but their own', () => {
  const bytes = unpooledBytes('"größe":');
  assert.is(bytes.toString(), '"größe":');
  assert.is(bytes.buffer.byteLength, bytes.length);
});

test('base64 is groups of four characters, of which only the last may be padded', async () => {
  const byDefinition = /^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
  const piece = fc.constantFrom('AAAA', 'z9+/', 'Qw==', 'Qx==', 'abc=', 'A', 'AB', '=', '-_-_', ' ', '\n', 'äAAA', 'ŁAAA');
  const texts = fc.array(piece, { maxLength: 4 }).map((pieces) => pieces.join(''));
  for (const text of await fc.sample(texts, { seed: 1, numRuns: 5_000 }))
    assert.is(isBase64(text), byDefinition.test(text), text);
});

test.run();

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { lastingBytes } from '../../../src/lib/bytes.ts';

test('lasting bytes keep no memory alive but their own', () => {
  const bytes = lastingBytes('"größe":');
  assert.is(bytes.toString(), '"größe":');
  assert.is(bytes.buffer.byteLength, bytes.length);
});

test.run();

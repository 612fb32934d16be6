import { gunzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import { DocumentCache, LatestDocuments } from '../../../../src/api/http/document-cache.ts';
import { test } from '../../../support/uvu.ts';

const mebibytes = (count: number) => Buffer.alloc(count * 1024 * 1024, count);

test('a requested document is cached, and an unused one is evicted when the cache is full', () => {
  const documents = new DocumentCache();
  const made: number[] = [];
  const request = (size: number) =>
    documents.get(String(size), () => {
      made.push(size);
      return mebibytes(size);
    });
  for (const size of [2, 3, 2, 4, 2, 3]) assert.equal(request(size), mebibytes(size));
  assert.equal(made, [2, 3, 4, 3], 'the document of 3 had been asked for least lately');
});

test('a document of any size is made once for each hash, also for concurrent requests, and again after a failure', async () => {
  const documents = new LatestDocuments();
  const made: string[] = [];
  const request = (hash: string) =>
    documents.get('v2', hash, async function* () {
      made.push(hash);
      yield mebibytes(9);
      if (made.length === 2) throw new Error('broken');
      yield Buffer.from(hash);
    });
  const [first, second] = await Promise.all([request('a'), request('a')]);
  assert.is(first, second);
  assert.is(await request('a'), first);
  assert.ok(gunzipSync(first).equals(Buffer.concat([mebibytes(9), Buffer.from('a')])));
  assert.is(await request('b').catch((error: Error) => error.message), 'broken');
  await request('b');
  assert.equal(made, ['a', 'b', 'b']);
});

test.run();

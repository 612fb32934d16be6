import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { framesOf } from '../../../../src/lib/streams/frames.ts';
import { compressEvent, decompressEvent } from '../../../../src/machinery/network/compressed-events.ts';
import { test } from '../../../support/uvu.ts';

async function eventsIn(chunks: Buffer[], bytesMax = 100_000): Promise<string[]> {
  const events: Buffer[] = await Readable.from(framesOf(Readable.from(chunks), bytesMax)).toArray();
  return events.map((data) => decompressEvent(data, bytesMax).toString());
}

test('events arrive whole and in order, however the stream is cut', () =>
  fc.assert(
    fc.property(fc.array(fc.json()), fc.integer({ min: 1, max: 200 }), async (events, size) => {
      const bytes = Buffer.concat(events.map((event) => compressEvent(Buffer.from(event))));
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
        bytes.subarray(at * size, (at + 1) * size),
      );
      assert.equal(await eventsIn(chunks), events);
    }),
    { seed: 1, numRuns: 50 },
  ));

test('an event that is cut off is not delivered', async () => {
  const frame = compressEvent(Buffer.from('{}'));
  assert.equal(await eventsIn([frame, frame.subarray(0, -1)]), ['{}']);
});

test('an event above the limit is an error, before and after decompression', async () => {
  const frame = compressEvent(Buffer.alloc(5_000, 'x'));
  for (const bytesMax of [10, 1_000]) assert.instance(await eventsIn([frame], bytesMax).catch((error) => error), Error);
});

// DEFLATE has no checksum of its dictionary: with a changed one, other releases would read wrong text.
test('the dictionary of version 1 is unchanged', async () => {
  // The whole dictionary, as references into it.
  const frame = 'AAAAFKseLWFHS9jREna0hB0tYWlUwgIA';
  const [event] = await eventsIn([Buffer.from(frame, 'base64')]);
  assert.is(
    createHash('sha256').update(event!).digest('hex'),
    '2edb6af9c83ced90475dbfdf42334006ead23c7692020a8a74ce754e7f0f6fed',
  );
});

test.run();

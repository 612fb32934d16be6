import { randomBytes } from 'node:crypto';
import * as assert from 'uvu/assert';
import { seededRandom } from '../../../../src/lib/random.ts';
import { encodeFrame, FrameReader } from '../../../../src/lib/streams/frames.ts';
import { test } from '../../../support/uvu.ts';

test('frames come out as they went in, however the bytes were cut', () => {
  const random = seededRandom(3);
  const frames = Array.from({ length: 200 }, () => randomBytes(1 + random.int(random.int(10) === 0 ? 5000 : 50)));
  const bytes = Buffer.concat(frames.flatMap((frame) => [encodeFrame(frame), encodeFrame(new Uint8Array(0))]));
  const out: Buffer[] = [];
  const reader = new FrameReader(5000, (frame) => out.push(Buffer.from(frame)));
  for (let at = 0; at < bytes.length;) {
    const length = 1 + random.int(900);
    reader.push(bytes.subarray(at, at + length));
    at += length;
  }
  assert.is(out.length, frames.length);
  assert.ok(out.every((frame, i) => frame.equals(frames[i]!)));
});

test('a frame that is too long is refused before it is buffered', () => {
  const reader = new FrameReader(10, () => {});
  assert.throws(() => reader.push(encodeFrame(new Uint8Array(11)).subarray(0, 4)), /a frame of 11 bytes exceeds 10/);
});

test.run();

import { Writable } from 'node:stream';
import * as assert from 'uvu/assert';
import {
  channels,
  encodeFrame,
  type Frame,
  FrameDecoder,
  frameBytesMax,
  writeFrames,
} from '../../../../src/protocols/streams/stream-frames.ts';
import { test } from '../../../support/uvu.ts';

const textOn = (frames: Frame[], wanted: number) =>
  frames.filter(({ channel }) => channel === wanted).map(({ payload }) => String(payload));

test('however the bytes are split, data keeps its order, and other frames arrive whole', () => {
  const bytes = Buffer.concat([
    encodeFrame(channels.stdout, Buffer.from('first ')),
    encodeFrame(channels.resize, Buffer.from('a size')),
    encodeFrame(channels.stdin, Buffer.alloc(0)),
    encodeFrame(channels.stderr, Buffer.from('a warning')),
    encodeFrame(channels.stdout, Buffer.from('second')),
    encodeFrame(channels.error, Buffer.from('a status')),
  ]);

  for (let size = 1; size <= bytes.length; size++) {
    const decoder = new FrameDecoder();
    const frames: Frame[] = [];
    for (let at = 0; at < bytes.length; at += size) frames.push(...decoder.push(bytes.subarray(at, at + size)));

    const data = [channels.stdout, channels.stderr].map((channel) => textOn(frames, channel).join(''));
    const whole = [channels.resize, channels.stdin, channels.error].map((channel) => textOn(frames, channel));
    assert.equal(
      [data, whole],
      [
        ['first second', 'a warning'],
        [['a size'], [''], ['a status']],
      ],
    );
  }
});

test('data is copied neither when it is written, nor when it is read', () => {
  const data = Buffer.alloc(2 * frameBytesMax + 10_000, 'x');
  const decoder = new FrameDecoder();
  const frames: Frame[] = [];
  const carrier = new Writable({
    write(chunk: Buffer, _encoding, done) {
      frames.push(...decoder.push(chunk));
      done();
    },
  });

  writeFrames(carrier, channels.stdout, data);
  assert.equal(
    frames.map(({ payload }) => [payload.length, payload.buffer === data.buffer]),
    [frameBytesMax, frameBytesMax, 10_000].map((length) => [length, true]),
  );
});

test.run();

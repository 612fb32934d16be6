import { Duplex } from 'node:stream';
import * as assert from 'uvu/assert';
import { sendState } from '../../../../src/peer/log/peer-snapshot.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

async function* chunks(): AsyncGenerator<Uint8Array> {
  for (let count = 0; count < 40; count++) yield Buffer.alloc(256 << 10);
}

/** Sends a state to a receiver that takes `chunkMs` for each chunk. Returns the stream after an hour. */
async function sent(chunkMs: number): Promise<Duplex> {
  const clock = new ManualClock();
  const stream = new Duplex({ read() {}, write: (_chunk, _encoding, done) => void clock.setTimer(chunkMs, done) });
  const snapshot = async () => ({ index: 1, term: 1, chunks: chunks() });
  await Promise.allSettled([sendState({ snapshot }, stream, clock), clock.advance(3_600_000)]);
  return stream;
}

test('a slow receiver gets the whole state', async () => {
  assert.ok((await sent(20_000)).writableFinished);
});

test('a receiver that stops reading loses the stream', async () => {
  assert.ok((await sent(Number.POSITIVE_INFINITY)).destroyed);
});

test.run();

import * as assert from 'uvu/assert';
import { chunkBytesMax, SnapshotSender } from '../../../src/consensus/snapshot-sender.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const snapshotBytes = 8 * chunkBytesMax;

async function* chunks(): AsyncGenerator<Uint8Array> {
  yield Buffer.alloc(snapshotBytes);
}

test('on a link of 2 Mbit/s no chunk is sent twice', async () => {
  const clock = new ManualClock();
  let sentBytes = 0;
  const sender: SnapshotSender = new SnapshotSender({
    term: 1,
    nowMs: () => clock.monotonicMs(),
    send(sequence, item) {
      if (item.type === 'chunk') sentBytes += item.data.byteLength;
      clock.setTimer(sentBytes / 250 - clock.monotonicMs(), () => sender.acknowledged(sequence + 1));
    },
  });

  const running = sender.run({ index: 1, term: 1, membership: { voters: ['a'], learners: [], votersOutgoing: [] } }, chunks());
  for (let tick = 0; tick < 100; tick++) {
    await clock.advance(100);
    sender.tick();
  }
  assert.is(sentBytes, snapshotBytes);
  await running;
});

test.run();

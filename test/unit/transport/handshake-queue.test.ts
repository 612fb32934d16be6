import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Clock } from '../../../src/lib/clock.ts';
import { HandshakeQueue } from '../../../src/transport/handshake-queue.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** When each of `count` simultaneous connections is admitted, on a thread whose timers are `lateMs` late. */
async function admitted(count: number, lateMs: number): Promise<(number | 'refused')[]> {
  const manual = new ManualClock();
  const clock: Clock = {
    wallMs: () => manual.wallMs(),
    monotonicMs: () => manual.monotonicMs(),
    setTimer: (ms, callback) => manual.setTimer(ms + lateMs, callback),
  };
  const queue = new HandshakeQueue(clock);
  const outcomes = Array.from({ length: count }, async () => ((await queue.admit()) ? clock.monotonicMs() : 'refused'));
  await manual.advance(10_000);
  assert.is(manual.timers, 0);
  assert.ok(await queue.admit(), 'an idle queue admits at once');
  return Promise.all(outcomes);
}

test('the first handshake begins at once, and the others one after another', async () => {
  assert.equal(await admitted(4, 0), [0, 10, 20, 30]);
});

test('a busy thread admits fewer, and refuses those whose dial would time out', async () => {
  assert.equal(await admitted(6, 590), [0, 600, 1_200, 1_800, 'refused', 'refused']);
});

test.run();

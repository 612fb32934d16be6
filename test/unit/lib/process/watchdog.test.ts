import * as assert from 'uvu/assert';
import { loadingMsMax, silenceMsMax, starvedMsMax, Watchdog } from '../../../../src/lib/process/watchdog.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

function watched(answers = true) {
  const clock = new ManualClock();
  const other = { answers, refuses: false, pending: [] as (() => void)[] };
  const silences: number[] = [];
  const request = () => {
    if (other.refuses) return Promise.reject(new Error('gone'));
    return other.answers ? Promise.resolve() : new Promise<void>((resolve) => other.pending.push(resolve));
  };
  const watch = new Watchdog({ clock, request, onSilent: () => silences.push(clock.monotonicMs()) });
  watch.start();
  return { clock, other, watch, silences };
}

test('a responsive target is never reported, and a silent one once per silence', async () => {
  const { clock, other, watch, silences } = watched();
  await clock.advance(10 * silenceMsMax);
  assert.equal(silences, []);
  assert.is(watch.silentMs, 0);
  other.answers = false;
  const fromMs = clock.monotonicMs();
  await clock.advance(silenceMsMax - 1_000);
  assert.equal(silences, []);
  await clock.advance(3 * silenceMsMax);
  assert.is(silences.length, 1);
  assert.ok(silences[0]! - fromMs >= silenceMsMax);
  other.answers = true;
  for (const respond of other.pending.splice(0)) respond();
  await clock.advance(2_000);
  assert.is(watch.silentMs, 0);
  other.answers = false;
  await clock.advance(2 * silenceMsMax);
  assert.is(silences.length, 2);
  watch.stop();
  assert.is(clock.timers, 0);
});

test('a program that is still being loaded has more time for its first answer, but not for ever', async () => {
  const { clock, other, watch, silences } = watched(false);
  await clock.advance(loadingMsMax);
  assert.equal([silences, watch.silentMs], [[], 0]);
  await clock.advance(2 * silenceMsMax);
  assert.equal(silences, [loadingMsMax + silenceMsMax]);
  other.pending[0]?.();
  await clock.advance(1_000);
  assert.is(watch.silentMs, 0);
  watch.stop();
});

test('a target that cannot be probed is silent, too', async () => {
  const { clock, other, watch, silences } = watched();
  await clock.advance(1_000);
  other.refuses = true;
  await clock.advance(2 * silenceMsMax);
  assert.is(silences.length, 1);
  other.refuses = false;
  await clock.advance(3_000);
  assert.is(watch.silentMs, 0);
  watch.stop();
});

test('a pause of the one who watches is no silence of the other', async () => {
  const clock = new ManualClock();
  let silent = 0;
  let fire = () => {};
  // A timer of a stopped process fires once, however long the stop was.
  const paused = { ...clock, monotonicMs: () => clock.monotonicMs(), wallMs: () => clock.wallMs() };
  const setTimer = (_: number, callback: () => void) => {
    fire = callback;
    return { cancel() {} };
  };
  let response: Promise<void> | undefined = Promise.resolve();
  const request = () => response ?? new Promise<void>(() => {});
  const watch = new Watchdog({ clock: { ...paused, setTimer }, request, onSilent: () => silent++ });
  watch.start();
  await response;
  response = undefined;
  fire();
  await clock.advance(3_600_000);
  fire();
  assert.is(watch.silentMs, 2_000);
  assert.is(silent, 0);
  watch.stop();
});

/** How long it takes to give up a silent thread that gets this share of a core. */
async function givenUpMs(share: number, isRunnable = true): Promise<number> {
  const clock = new ManualClock();
  let isGivenUp = false;
  const watch = new Watchdog({
    clock,
    request: () => (clock.monotonicMs() === 0 ? Promise.resolve() : new Promise(() => {})),
    activity: () => ({ isRunnable, ranMs: clock.monotonicMs() * share }),
    onSilent: () => {
      isGivenUp = true;
    },
  });
  watch.start();
  await clock.until(() => isGivenUp, 'it is given up', 2 * starvedMsMax);
  watch.stop();
  // The first unanswered question is asked after 2 s.
  return clock.monotonicMs() - 2_000;
}

test('a thread that spins or is blocked is given up in the usual time', async () => {
  assert.equal([await givenUpMs(1), await givenUpMs(0.4), await givenUpMs(0, false)], Array(3).fill(silenceMsMax));
});

test('a starved thread has the more time the less CPU it gets, up to a limit', async () => {
  assert.equal([await givenUpMs(0.1), await givenUpMs(0.03), await givenUpMs(0)], [96_000, 282_000, 282_000]);
});

test.run();

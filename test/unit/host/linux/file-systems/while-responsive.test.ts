import { once } from 'node:events';
import * as assert from 'uvu/assert';
import { outageMsMax, whileResponsive } from '../../../../../src/host/linux/file-systems/while-responsive.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

test('work outlasts short outages of its directory, and ends in a long one', async () => {
  const clock = new ManualClock();
  const hang = new Error('hung');
  let isHung = false;
  let reason: unknown;
  const probe = () => (isHung ? Promise.reject(hang) : Promise.resolve());
  const done = whileResponsive({ dir: '/nas', signal: new AbortController().signal, probe, clock }, async (signal) => {
    await once(signal, 'abort');
    reason = signal.reason;
  });

  for (isHung of [false, true, false, true]) await clock.advance(0.8 * outageMsMax);
  assert.is(reason, undefined);

  await clock.advance(0.3 * outageMsMax);
  assert.is(reason, hang);
  await done;
});

test.run();

import * as assert from 'uvu/assert';
import { reservedSlots } from '../../../src/machinery/access/user-slots.ts';
import { type Caller, limitConcurrency } from '../../../src/why/concurrency-limit.ts';
import { test } from '../../support/uvu.ts';

/** Asks all requests at once, and tells for each whether it got a slot. */
function limited() {
  let gate = Promise.withResolvers<void>();
  const request = limitConcurrency((_: Caller) => gate.promise);

  return async (userNames: (string | undefined)[]): Promise<boolean[]> => {
    gate = Promise.withResolvers<void>();
    const responses = Promise.allSettled(userNames.map((userName) => request({ userName })));
    gate.resolve();
    return (await responses).map(({ status }) => status === 'fulfilled');
  };
}

const names = (prefix: string, count: number) => Array.from({ length: count }, (_, n) => `${prefix}${n}`);

test('a user and all service accounts of their namespace leave slots for others and for the daemon', async () => {
  const flood = [...names('system:serviceaccount:noisy:a', 20), ...Array(20).fill('editor')];
  const others = ['colleague', 'system:serviceaccount:calm:a', undefined, undefined];
  const admitted = await limited()([...flood, ...others]);

  assert.is(admitted.slice(0, flood.length).filter(Boolean).length, 5);
  assert.ok(admitted.slice(flood.length).every(Boolean));
});

test('the total is bounded, and slots are free again after their answers', async () => {
  const requestAll = limited();
  assert.is((await requestAll(names('user', 50))).filter(Boolean).length, 4 + reservedSlots);
  assert.equal(await requestAll(Array(5).fill('editor')), [true, true, true, true, false]);
});

test.run();

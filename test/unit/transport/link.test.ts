import type { Connection } from '@libp2p/interface';
import * as assert from 'uvu/assert';
import { deferred } from '../../../src/lib/async/deferred.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { Link } from '../../../src/transport/link.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

test('a link takes the connection that the other side opens while its own dial waits for an answer', async () => {
  const [dialed, used] = [deferred<void>(), deferred<string>()];
  const inbound = {
    status: 'closed',
    newStream: async (protocol: string) => {
      used.resolve(protocol);
      throw new Error('this is enough for the test');
    },
  } as unknown as Connection;
  let opened: Connection | undefined;
  const link = new Link({
    peer: 'b',
    dialsFirst: true,
    clock: systemClock,
    random: seededRandom(1),
    logger: silentLogger,
    lost: () => 1,
    allowsLongSilence: () => false,
    existing: () => opened,
    dial: () => {
      dialed.resolve();
      return new Promise(() => undefined);
    },
    admits: async () => true,
    abortAll: () => undefined,
    onChange: () => undefined,
  });
  await dialed.promise;
  opened = inbound;
  link.wake();
  assert.match(await used.promise, /frames/);
  link.stop(new Error('the test is over'));
});

/** How often a member that refuses is dialed in ten seconds. */
async function dialsOf(member: { lost: number; allowsLongSilence: boolean }): Promise<number> {
  const clock = new ManualClock();
  let dials = 0;
  const link = new Link({
    ...{ peer: 'b', dialsFirst: true, clock, random: seededRandom(1), logger: silentLogger },
    lost: () => member.lost,
    allowsLongSilence: () => member.allowsLongSilence,
    existing: () => undefined,
    dial: () => Promise.reject(new Error(`dial ${++dials} is refused`)),
    admits: async () => true,
    abortAll: () => undefined,
    onChange: () => undefined,
  });
  for (let step = 0; step < 100; step++) await clock.advance(100);
  link.stop(new Error('the test is over'));
  return dials;
}

test('a node that has lost hundreds of workers waits for them to dial, and still dials other voters soon', async () => {
  assert.is(await dialsOf({ lost: 700, allowsLongSilence: true }), 1);
  assert.ok((await dialsOf({ lost: 700, allowsLongSilence: false })) >= 7);
  assert.ok((await dialsOf({ lost: 1, allowsLongSilence: true })) >= 7);
});

test.run();

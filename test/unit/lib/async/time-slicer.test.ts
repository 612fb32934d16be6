/** Long work yields between time slices. */

import * as assert from 'uvu/assert';
import { slowLane, TimeSlicer } from '../../../../src/lib/async/time-slicer.ts';
import { test } from '../../../support/uvu.ts';

/** Each clock read advances time by `stepMs`. */
function slicerWith(stepMs: number): TimeSlicer {
  let nowMs = 0;
  const monotonicMs = () => {
    nowMs += stepMs;
    return nowMs;
  };
  return new TimeSlicer({ wallMs: () => 0, monotonicMs, setTimer: () => ({ cancel: () => undefined }) });
}

/** What each task did in which event loop round. */
async function worked(slicer: TimeSlicer, names: string[]): Promise<string[]> {
  const log: string[] = [];
  let round = 0;
  let counting = true;
  const count = () => {
    round++;
    if (counting) setImmediate(count);
  };
  setImmediate(count);
  await Promise.all(
    names.map(async (name) => {
      await slicer.next();
      log.push(`${name}${round}`);
    }),
  );
  counting = false;
  return log;
}

test('while there is time all go on at once', async () => {
  assert.equal(await worked(slicerWith(0), ['a', 'b', 'c']), ['a0', 'b0', 'c0']);
});

test('after a slice the others wait for the next rounds, first come, first served', async () => {
  const log = await worked(slicerWith(10), ['a', 'b', 'c', 'd']);
  assert.equal(
    log.map((entry) => entry[0]),
    ['a', 'b', 'c', 'd'],
  );
  const rounds = log.map((entry) => Number(entry.slice(1)));
  assert.equal(new Set(rounds).size, rounds.length, log.join());
});

test('a round that has brought in more than a slice of work does no second slice of it', async () => {
  const log = await worked(slicerWith(10), ['a', 'b']);
  assert.equal(log, ['a0', 'b2']);
});

test('several that are quick share a slice', async () => {
  const log = await worked(slicerWith(0.75), ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']);
  const rounds = new Set(log.map((entry) => entry.slice(1)));
  assert.is(log.length, 8);
  assert.ok(rounds.size > 1 && rounds.size < 8, log.join());
});

test('time counts that those who were let in have taken, also after they have waited for a promise', async () => {
  let nowMs = 0;
  const slicer = new TimeSlicer({ wallMs: () => 0, monotonicMs: () => nowMs, setTimer: () => ({ cancel: () => undefined }) });
  // The slice is used up, so all must wait.
  slicer.over();
  nowMs = 10;
  let round = 0;
  const rounds = new Map<number, number>();
  const work = Array.from({ length: 8 }, async () => {
    await slicer.next();
    await Promise.resolve();
    await Promise.resolve();
    nowMs += 0.75;
    rounds.set(round, (rounds.get(round) ?? 0) + 1);
  });
  const ended = Promise.all(work).then(() => true);
  while (!(await Promise.race([ended, new Promise((resolve) => setImmediate(resolve, false))]))) round++;
  assert.equal([...rounds.values()], [2, 2, 2, 2]);
});

test('a slice ends with the round of the event loop', async () => {
  const slicer = slicerWith(0.5);
  assert.not(slicer.over());
  assert.not(slicer.over());
  assert.ok(slicer.over());
  await new Promise((resolve) => setImmediate(resolve));
  assert.not(slicer.over());
});

test('lanes take turns, so that one caller does not wait for all of another lane', async () => {
  const slicer = slicerWith(10);
  const log: string[] = [];
  const request = (name: string) => slicer.next(name[0]).then(() => log.push(name));
  await Promise.all(['a0', 'a1', 'a2', 'a3', 'a4', 'b1', 'c1', 'b2'].map(request));
  assert.equal(log, ['a0', 'a1', 'b1', 'c1', 'a2', 'b2', 'a3', 'a4']);
});

/** The most 1 ms tasks done in one round, when other work takes `othersMs` per round. */
async function mostInRound(othersMs: number, options?: { keepsUp: boolean }): Promise<number> {
  let nowMs = 0;
  const slicer = new TimeSlicer(
    { wallMs: () => 0, monotonicMs: () => nowMs, setTimer: () => ({ cancel: () => undefined }) },
    options,
  );
  const rounds = [0];
  const work = Array.from({ length: 40 }, async () => {
    await slicer.next();
    nowMs += 1;
    rounds[0]! += 1;
  });
  const ended = Promise.all(work).then(() => true);
  while (!(await Promise.race([ended, new Promise((resolve) => setImmediate(resolve, false))]))) {
    nowMs += othersMs;
    rounds.unshift(0);
  }
  return Math.max(...rounds);
}

test('slices that keep up grow with the rest of the round, up to a limit', async () => {
  const most: number[] = [];
  for (const othersMs of [0, 6, 100]) most.push(await mostInRound(othersMs, { keepsUp: true }));
  assert.equal(most, [1, 3, 6]);
  assert.is(await mostInRound(100), 1);
});

test('after a slow step, other work gets as much time, but an idle thread does not wait', async () => {
  async function roundsAfterStep(otherWorkMs: number): Promise<number> {
    let [nowMs, rounds, isWaiting] = [0, 0, true];
    const slicer = new TimeSlicer({ wallMs: () => 0, monotonicMs: () => nowMs, setTimer: () => ({ cancel: () => undefined }) });
    const work = () => {
      rounds++;
      nowMs += otherWorkMs;
      if (isWaiting) setImmediate(work);
    };

    await slicer.next(slowLane());
    nowMs += 100;
    setImmediate(work);
    await slicer.afterStep(slowLane());
    isWaiting = false;
    return rounds;
  }

  assert.equal([await roundsAfterStep(5), await roundsAfterStep(0)], [20, 1]);
});

test.run();

import * as assert from 'uvu/assert';
import { LeaseWatch } from '../../../../src/agent/fencing/lease-watch.ts';
import { silentLogger } from '../../../../src/lib/logging/logger.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

function watch(respond: () => number | undefined | Promise<number | undefined>, isAlone = () => false) {
  const clock = new ManualClock();
  const seen: string[] = [];
  const first: string[] = [];
  const overdue: boolean[] = [];
  const lease = new LeaseWatch({
    request: async () => respond(),
    isAlone,
    events: { record: (_about, type, reason) => void seen.push(`${type} ${reason}`) },
    node: () => ({ metadata: { name: 'one', uid: 'u' } }) as never,
    ...{ clock, aligned: clock },
    logger: silentLogger,
    onOverdue: (isOverdue) => void overdue.push(isOverdue),
    onLeaseLost: () => void seen.push('lost'),
    onLeaseRegained: () => void seen.push('regained'),
    onLeaseResumed: () => void first.push('resumed'),
    onFirstLease: () => void first.push('first'),
  });
  lease.start();
  return { clock, seen, first, overdue, lease };
}

test('a renewed lease is held, and nothing is reported', async () => {
  const { clock, seen, first, lease } = watch(() => 3_800);
  await clock.advance(60_000);
  assert.equal(first, ['first'], 'only the first lease is one');
  assert.ok(lease.held);
  assert.equal(seen, []);
  await lease.stop();
});

test('it is asked about every second, and twice as often as soon as it is no longer renewed', async () => {
  let requests = 0;
  let remainingMs = 3_800;
  const { clock, lease } = watch(() => {
    requests++;
    return remainingMs;
  });
  await clock.advance(60_000);
  assert.is(requests, 61);
  remainingMs = 2_400;
  await clock.advance(10_000);
  assert.is(requests, 61 + 2 + 17, 'from when less than 2.5 s are left');
  await lease.stop();
});

test('it is overdue as soon as 2.5 s are left, also between two polls, and until it is renewed', async () => {
  let untilMs = 4_800;
  const { clock, overdue, lease } = watch(() => untilMs - clock.monotonicMs());
  await clock.advance(2_299);
  assert.not(overdue.includes(true));
  await clock.advance(1);
  assert.is(overdue.at(-1), true);
  untilMs = 8_000;
  await clock.advance(500);
  assert.is(overdue.at(-1), false);
  await lease.stop();
});

test('without answers it is lost when it runs out, and regained with the next grant', async () => {
  let result: number | undefined = 3_800;
  const { clock, seen, lease } = watch(() => result);
  await clock.advance(1_000);
  result = undefined;
  await clock.advance(3_700);
  assert.ok(lease.held);
  await clock.advance(200);
  assert.not(lease.held);
  assert.equal(seen, ['Warning NodeLeaseLost', 'lost']);
  result = 3_800;
  await clock.advance(600);
  assert.ok(lease.held);
  assert.equal(seen.slice(2), ['Normal NodeLeaseRegained', 'regained']);
  await lease.stop();
});

test('one that was renewed just before its end is not lost', async () => {
  let untilMs = 3_800;
  const { clock, seen, lease } = watch(() => Math.max(0, untilMs - clock.monotonicMs()));
  await clock.advance(3_600);
  untilMs = 8_000;
  await clock.advance(300);
  assert.ok(lease.held);
  assert.equal(seen, []);
  await lease.stop();
});

test('it is lost in time although the daemon takes a question and never answers', async () => {
  let responded = 0;
  const { clock, seen, lease } = watch(() => (responded++ === 0 ? 2_000 : new Promise(() => {})));
  await clock.advance(2_001);
  assert.equal(seen, ['Warning NodeLeaseLost', 'lost']);
  assert.not(lease.held);
});

test('a late answer extends from the asking, not from the answering', async () => {
  const { promise, resolve } = Promise.withResolvers<number>();
  let requests = 0;
  const { clock, lease } = watch(() => (requests++ === 0 ? promise : undefined));
  await clock.advance(900);
  resolve(1_000);
  await clock.advance(50);
  assert.ok(lease.held);
  await clock.advance(51);
  assert.not(lease.held);
  await lease.stop();
});

test('a node that never had a lease has not lost one', async () => {
  const { clock, seen, lease } = watch(() => 0);
  await clock.advance(20_000);
  assert.not(lease.held);
  assert.equal(seen, []);
  await lease.stop();
});

test('a single node needs no reply, and gets a full lease period when another node joins', async () => {
  let alone = true;
  const { clock, seen, first, lease } = watch(
    () => undefined,
    () => alone,
  );
  await clock.advance(60_000);
  assert.equal([first, seen, lease.held], [['first'], [], true]);
  alone = false;
  await clock.advance(2_700);
  assert.ok(lease.held);
  await clock.advance(1_200);
  assert.equal(seen, ['Warning NodeLeaseLost', 'lost']);
  await lease.stop();
});

/** The agent stalls for longer than its lease, `atMs` after the start. Answers take 50 ms; `after` is the response from then on. */
async function stalled(atMs: number, after: number | undefined) {
  let result: number | undefined = 5_000;
  const watched = watch(async () => {
    const given = result;
    await null;
    await new Promise<void>((resolve) => watched.clock.setTimer(50, resolve));
    return given;
  });
  await watched.clock.advance(atMs);
  result = after;
  watched.clock.stall(10_000);
  return watched;
}

for (const [when, atMs] of Object.entries({ 'between two polls': 500, 'during a poll': 1_060 })) {
  test(`an agent that stalls ${when} keeps a lease that the daemon has renewed meanwhile`, async () => {
    const { clock, seen, first, lease } = await stalled(atMs, 5_000);
    assert.not(lease.held, 'no pod starts before that is known');
    await clock.advance(10_000);
    clock.stall(10_000);
    await clock.advance(1_000);
    assert.equal([seen, lease.held], [[], true]);
    assert.equal(first, ['first', 'resumed', 'resumed']);
  });

  test(`an agent that stalls ${when} loses the lease with the next answer, or 200 ms later without one`, async () => {
    for (const [after, withinMs] of [
      [0, 50],
      [undefined, 200],
    ] as const) {
      const { clock, seen } = await stalled(atMs, after);
      await clock.advance(withinMs);
      assert.equal(seen, ['Warning NodeLeaseLost', 'lost']);
    }
  });
}

test.run();

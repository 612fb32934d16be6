/** How volumes share the free space of a disk that is overcommitted several times. */

import * as assert from 'uvu/assert';
import { loneMounts, loopMounts } from '../../../../src/host/linux/file-systems/mounts.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { roughDuration } from '../../../../src/machinery/volumes/filling-up.ts';
import { DiskFullForecast } from '../../../../src/storage/local/disk-full-forecast.ts';
import { evenShare, nextPollMs, type SpaceConsumer, spaceShares } from '../../../../src/storage/local/space-shares.ts';
import { Trend } from '../../../../src/storage/local/trend.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('space shares');
const mebibyte = 1 << 20;
const gibibyte = 1 << 30;

test('each gets as much as the others, unless it can use less', () => {
  assert.is(evenShare(90, [100, 100, 100]), 30);
  assert.is(evenShare(90, [10, 100, 100]), 40);
  assert.is(evenShare(90, [10, 20]), Number.POSITIVE_INFINITY);
});

test('volumes get their full size on a disk with ample space, and half of the remainder when space is low', () => {
  const fresh = { spare: 64 * mebibyte, held: 10 * gibibyte };
  assert.equal(spaceShares(100 * gibibyte, [fresh, fresh]), [fresh.spare + fresh.held, fresh.spare + fresh.held]);
  const [one, other] = spaceShares(10 * gibibyte, [fresh, fresh]);
  assert.is(one, other);
  assert.is(one! + other!, 5 * gibibyte + 64 * mebibyte);
});

test('a volume gives back what it does not need when others fill the disk, but not the last', () => {
  const idle = { spare: 8 * gibibyte, held: 0 };
  assert.equal(spaceShares(-gibibyte, [idle]), [3.5 * gibibyte]);
  assert.equal(spaceShares(-8 * gibibyte, [idle]), [64 * mebibyte]);
  assert.equal(spaceShares(-gibibyte, [{ spare: 64 * mebibyte, held: gibibyte }]), [undefined]);
});

test('a writing volume gets nearly the whole disk, however many volumes there are, and never more than exists', () => {
  const random = seededRandom(7);
  for (let round = 0; round < 40; round++) {
    const size = (1 + random.int(50)) * gibibyte;
    const users: SpaceConsumer[] = Array.from({ length: 1 + random.int(20) }, () => ({ spare: 0, held: size }));
    const writer = users[random.int(users.length)]!;
    let free = (1 + random.int(100)) * gibibyte;
    const all = free;
    let written = 0;
    for (let round = 0; round < 200; round++) {
      for (const [index, share] of spaceShares(free, users).entries()) {
        const user = users[index]!;
        if (share === undefined) continue;
        free -= share - user.spare;
        user.held -= share - user.spare;
        user.spare = share;
      }
      assert.ok(free >= 0, 'the disk has what it has promised');
      written += writer.spare;
      writer.spare = 0;
    }
    const others = (users.length - 1) * 100 * mebibyte;
    assert.ok(
      written >= Math.min(size, all - others - 100 * mebibyte) - 4 * mebibyte,
      `${written} of ${all}, ${users.length} volumes`,
    );
  }
});

test('a volume that a fast writer could fill is checked again sooner', () => {
  assert.is(nextPollMs([]), 1_000);
  assert.is(nextPollMs([{ spare: 10 * mebibyte, held: 0 }]), 1_000);
  assert.is(nextPollMs([{ spare: 10 * mebibyte, held: 1 }]), 100);
  assert.is(nextPollMs([{ spare: gibibyte, held: 1 }]), 512);
});

test("the kernel's table shows which volumes are in use", () => {
  const table = [
    '25 1 254:0 / / rw - ext4 /dev/vda rw',
    '40 25 7:1 /.kontiki-room//deleted /data/volumes.held/one.ext4 rw - ext4 /dev/loop1 rw',
    '41 25 7:1 / /data/pods/one rw - ext4 /dev/loop1 rw',
    '42 25 7:2 /.kontiki-room//deleted /data/volumes.held/two\\040.ext4 rw - ext4 /dev/loop2 rw',
    '',
  ].join('\n');
  assert.equal(loopMounts(table), [{ device: 'loop1', point: '/data/pods/one' }]);
  assert.equal([...loneMounts(table, '/data/volumes.held')], ['/data/volumes.held/two .ext4']);
});

const [minute, hour] = [60_000, 3_600_000];
function trendOf(leftAt: (ms: number) => number, forMs: number): number | undefined {
  const trend = new Trend();
  for (let ms = 0; ms <= forMs; ms += minute) trend.note(ms, leftAt(ms));
  return trend.endsInMs();
}

test('a trend predicts when space runs out, and ignores bursts and slow growth', () => {
  const steady = (ms: number) => 12 * hour - ms;
  assert.is(trendOf(steady, 90 * minute), undefined, 'a long import is no trend');
  assert.is(trendOf(steady, 3 * hour), 9 * hour);
  assert.is(
    trendOf((ms) => (ms < hour ? 100 : 1), 3 * hour),
    undefined,
  );
  assert.is(
    trendOf(() => 100, 3 * hour),
    undefined,
  );
  assert.is(
    trendOf((ms) => 1_000 * hour - ms, 3 * hour),
    undefined,
  );
  assert.equal([9 * hour, minute / 2, 80 * minute, 60 * hour].map(roughDuration), [
    'about 9 hours',
    'about 1 minute',
    'about 80 minutes',
    'about 3 days',
  ]);
});

test("the disk's forecast uses its unwritten space, and a volume's uses its own size", async () => {
  const clock = { ms: 0, monotonicMs: () => clock.ms, wallMs: () => 0, setTimer: () => ({ cancel: () => undefined }) };
  const reported: [string, number | undefined][] = [];
  const filling = new DiskFullForecast({
    clock,
    reportDisk: async (inMs) => void reported.push(['disk', inMs]),
    reportVolume: async (handle, inMs) => void reported.push([handle, inMs]),
  });
  for (; clock.ms <= 2 * hour; clock.ms += minute) {
    const written = (clock.ms / hour) * gibibyte;
    // The volume's share of the disk keeps growing, which changes neither forecast.
    const spare = 2 * gibibyte;
    const volume = { handle: 'db', file: 'db.ext4', device: 1, used: written, spare, held: 4 * gibibyte - written };
    await filling.check(9 * gibibyte - written, [volume]);
  }
  assert.equal(reported.slice(0, 2), [
    ['disk', undefined],
    ['db', undefined],
  ]);
  assert.equal(
    reported.slice(-2).map(([what, ms = 0]) => [what, Math.round(ms / hour)]),
    [
      ['disk', 9],
      ['db', 4],
    ],
  );
});

test('a failed report is retried at the next check', async () => {
  const clock = { monotonicMs: () => 0, wallMs: () => 0, setTimer: () => ({ cancel: () => undefined }) };
  const responses = [Promise.reject(new Error('the API is away')), Promise.resolve()];
  const filling = new DiskFullForecast({ clock, reportDisk: () => responses.shift()!, reportVolume: async () => {} });
  await filling.check(gibibyte, []).catch(() => undefined);
  await filling.check(gibibyte, []);
  assert.is(responses.length, 0);
});

test.run();

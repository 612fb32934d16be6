/** When unused images are garbage-collected, and what is reported. */

import * as assert from 'uvu/assert';
import { ImageError } from '../../../src/images/errors.ts';
import { bytesToFree, type GarbagePolicy, usedPercent } from '../../../src/images/garbage.ts';
import { ImageCollector } from '../../../src/images/image-collector.ts';
import type { ImageUse } from '../../../src/images/types.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { installedAgentOptions } from '../../support/installed-defaults.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const minuteMs = 60_000;
const never = new AbortController().signal;
const policy: GarbagePolicy = { ...installedAgentOptions().imageGarbage!, highPercent: 85, lowPercent: 80 };

/** Images on a disk of 100,000 bytes, part of which holds other data. An image in `guarded` refuses removal. */
function node(change: Partial<GarbagePolicy> = {}) {
  const clock = new ManualClock();
  const state = {
    clock,
    capacityBytes: 100_000,
    otherBytes: 0,
    /** Each image takes 1,000 more, of 100,000. */
    otherInodes: 0,
    images: [] as ImageUse[],
    guarded: '',
    seen: [] as string[],
    saved: 0,
    isFull: false,
    isNamed: async (_id: string, _only?: string) => false,
    add(id: string, sizeBytes: number, more: Partial<ImageUse> = {}) {
      const nowMs = clock.wallMs();
      state.images.push({
        id,
        references: [],
        digests: [],
        sizeBytes,
        usedBy: [],
        pinned: false,
        usedAtMs: 0,
        addedAtMs: nowMs,
        ...more,
      });
    },
    ids: () => state.images.map(({ id }) => id).join(' '),
  };
  const collector = new ImageCollector({
    images: {
      uses: () => state.images.map((use) => ({ ...use })),
      async remove(id) {
        if (id === state.guarded) throw new ImageError('ImageInUse', 'somebody came');
        const gone = state.images.find((use) => use.id === id)!;
        state.images = state.images.filter((use) => use !== gone);
        return { untagged: [], deleted: [id], freedBytes: gone.sizeBytes };
      },
      async saveUses() {
        if (state.isFull) throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
        state.saved++;
      },
    },
    policy: { ...policy, ...change },
    eviction: installedAgentOptions().eviction,
    disk: async () => {
      const usedBytes = state.images.reduce((sum, { sizeBytes }) => sum + sizeBytes, state.otherBytes);
      const inodes = { capacity: 100_000, free: 100_000 - state.otherInodes - 1_000 * state.images.length };
      return { capacityBytes: state.capacityBytes, availableBytes: state.capacityBytes - usedBytes, inodes };
    },
    isNamed: ([id], _signal, only) => state.isNamed(id!, only),
    isStandby: (id) => id.startsWith('standby'),
    warn: (reason, message) => state.seen.push(`${reason}: ${message}`),
    onRemoved: () => state.seen.push('removed'),
    clock,
    logger: silentLogger,
  });
  return Object.assign(state, { collector, round: () => collector.collect(never) });
}

async function fails(promise: Promise<unknown>): Promise<string> {
  const error = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown,
  );
  assert.is((error as ImageError | undefined)?.code, 'ImageCollection');
  return (error as ImageError).message;
}

test('what is not wholly free counts as used; between the thresholds nothing goes', () => {
  const disk = (availableBytes: number) => ({ capacityBytes: 1_000, availableBytes });
  assert.equal(
    [1_000, 999, 151, 150, 149, 0, 2_000].map((free) => usedPercent(disk(free))),
    [0, 1, 85, 85, 86, 100, 0],
  );
  assert.equal(
    [161, 160, 159, 150, 0].map((free) => bytesToFree(disk(free), policy)),
    [0, 0, 41, 50, 200],
  );
  assert.is(bytesToFree(disk(0), { ...policy, highPercent: 100 }), 0);
});

test('above the high threshold images go until the low one, least recently used first', async () => {
  const here = node();
  const nowMs = here.clock.wallMs();
  here.add('used-late', 20_000, { usedAtMs: nowMs + 2 });
  here.add('came-late', 20_000, { addedAtMs: nowMs });
  here.add('used-early', 20_000, { usedAtMs: nowMs + 1 });
  here.add('came-early', 20_000, { addedAtMs: nowMs - 1 });
  await here.clock.advance(3 * minuteMs);
  await here.round();
  assert.is(here.ids(), 'used-late came-late used-early came-early');
  here.otherBytes = 5_000;
  await here.round();
  assert.is(here.ids(), 'used-late came-late used-early');
  here.otherBytes = 50_000;
  await here.round();
  assert.is(here.ids(), 'used-late');
  assert.equal(here.seen, ['removed', 'removed', 'removed']);
});

test("used, pinned and young images stay, and the shortfall is reported with Kubernetes' message", async () => {
  const here = node();
  here.add('in-use', 10_000, { usedBy: ['pod a/b'] });
  here.add('pinned', 10_000, { pinned: true });
  here.add('free', 10_000);
  here.add('taken-meanwhile', 10_000);
  here.guarded = 'taken-meanwhile';
  await here.clock.advance(2 * minuteMs);
  here.add('came-now', 10_000);
  here.add('used-now', 10_000, { addedAtMs: 0, usedAtMs: here.clock.wallMs() - 2 * minuteMs + 1 });
  here.otherBytes = 40_000;
  const message =
    'Failed to garbage collect required amount of images. Attempted to free 20000 bytes, but only found 10000 bytes eligible to free.';
  assert.is(await fails(here.round()), message);
  assert.is(here.ids(), 'in-use pinned taken-meanwhile came-now used-now');
  assert.equal(here.seen, ['removed', `FreeDiskSpaceFailed: ${message}`]);
});

test('an agent that has just started takes nothing of what it found before the minimum age is over', async () => {
  const here = node();
  here.add('found', 90_000, { addedAtMs: 0 });
  await fails(here.round());
  await here.clock.advance(2 * minuteMs - 1);
  await fails(here.round());
  assert.is(here.ids(), 'found');
  await here.clock.advance(1);
  await here.round();
  assert.is(here.ids(), '');
});

test('an image unused for the maximum age is removed regardless of disk usage, even with the thresholds off', async () => {
  const here = node({ maximumAgeMs: 10 * minuteMs, highPercent: 100 });
  const nowMs = here.clock.wallMs();
  here.add('a', 1);
  here.add('b', 1, { usedAtMs: nowMs + minuteMs });
  here.add('c', 1, { pinned: true });
  here.add('d', 1, { addedAtMs: 0 });
  here.otherBytes = 99_000;
  await here.clock.advance(10 * minuteMs);
  await here.round();
  assert.is(here.ids(), 'a b c d');
  await here.clock.advance(1);
  await here.round();
  assert.is(here.ids(), 'b c');
  await here.clock.advance(minuteMs);
  await here.round();
  assert.is(here.ids(), 'c');
});

test('it runs every five minutes, emits ImageGCFailed from the second consecutive failure, and persists image use', async () => {
  const here = node();
  here.capacityBytes = 0;
  here.collector.start();
  const invalid = 'InvalidDiskCapacity: invalid capacity 0 on image filesystem';
  await here.clock.advance(minuteMs);
  assert.equal(here.seen, [invalid]);
  await here.clock.advance(5 * minuteMs);
  assert.equal(here.seen, [invalid, invalid, 'ImageGCFailed: invalid capacity 0 on image filesystem']);
  here.capacityBytes = 100_000;
  await here.clock.advance(5 * minuteMs);
  here.capacityBytes = 0;
  await here.clock.advance(5 * minuteMs);
  assert.is(here.seen.length, 4, 'after a good round it counts anew');
  assert.is(here.saved, 4);
  await here.collector.stop();
  assert.is(here.saved, 5);
});

test('an imported image stays if a workload names it, or if that is unknown', async () => {
  for (const free of ['round', 'removeUnused'] as const) {
    const here = node();
    const run = () => (free === 'round' ? fails(here.round()) : here.collector.removeUnused(never));
    for (const id of ['named', 'forgotten']) here.add(id, 1_000, { isImported: true });
    here.add('pulled', 1_000);
    here.otherBytes = 95_000;
    await here.clock.advance(2 * minuteMs);

    here.isNamed = () => Promise.reject(new Error('no quorum'));
    await run();
    assert.is(here.ids(), 'named forgotten');
    here.isNamed = async (id) => id === 'named';
    await run();
    assert.is(here.ids(), 'named');
  }
});

test("a CronJob's image goes last, although it is the least recently used", async () => {
  const here = node();
  for (const [index, id] of ['weekly', 'old-revision', 'newer'].entries()) here.add(id, 10_000, { usedAtMs: index + 1 });
  here.isNamed = async (id, only) => id === 'weekly' || only === undefined;
  await here.clock.advance(3 * minuteMs);

  const left = [];
  for (here.otherBytes = 57_000; here.otherBytes <= 77_000; here.otherBytes += 10_000) {
    await here.round();
    left.push(here.ids());
  }
  assert.equal(left, ['weekly newer', 'weekly', '']);
});

test("a standby image goes after a CronJob's, but it goes", async () => {
  const here = node();
  for (const [index, id] of ['standby', 'weekly', 'other'].entries()) here.add(id, 10_000, { usedAtMs: index + 1 });
  here.isNamed = async (id) => id === 'weekly';
  await here.clock.advance(3 * minuteMs);

  const left = [];
  for (here.otherBytes = 57_000; here.otherBytes <= 77_000; here.otherBytes += 10_000) {
    await here.round();
    left.push(here.ids());
  }
  assert.equal(left, ['standby weekly', 'standby', '']);
});

test('a standby image has no maximum age, but gives way to disk pressure', async () => {
  const here = node({ maximumAgeMs: minuteMs });
  for (const id of ['standby', 'other']) here.add(id, 1_000);
  await here.clock.advance(3 * minuteMs);
  await here.round();
  assert.is(here.ids(), 'standby');
  await here.collector.removeUnused(never);
  assert.is(here.ids(), '');
});

test('a standby image displaces only ordinary unused images, and none in vain', async () => {
  const here = node();
  for (const id of ['standby', 'first', 'second']) here.add(id, 1_000);
  here.add('imported', 1_000, { isImported: true });
  here.collector.start();
  await here.clock.advance(3 * minuteMs);
  await here.collector.makeRoom(2_001);
  assert.is(here.ids(), 'standby first second imported');
  await here.collector.makeRoom(1_000);
  assert.is(here.ids(), 'standby second imported');
  await here.collector.stop();
});

test('disk pressure leaves an image that was just imported', async () => {
  const here = node();
  here.add('imported', 1_000, { isImported: true });
  here.add('pulled', 1_000);
  await here.collector.removeUnused(never);
  assert.is(here.ids(), 'imported');
});

test('images go when inodes run low on an empty disk, unless collection is off', async () => {
  const [here, off] = [node(), node({ highPercent: 100 })];
  for (const each of [here, off]) {
    for (const id of ['a', 'b', 'c']) each.add(id, 1);
    each.add('in-use', 1, { usedBy: ['pod a/b'] });
    each.otherInodes = 90_000;
    await each.clock.advance(3 * minuteMs);
    await each.round();
  }
  assert.equal([here.ids(), off.ids()], ['c in-use', 'a b c in-use']);

  here.otherInodes = 95_000;
  const message = await fails(here.round());
  assert.equal([here.ids(), here.seen.at(-1)], ['in-use', `FreeDiskSpaceFailed: ${message}`]);
});

test('a full disk does not fail the stop', async () => {
  const here = node();
  here.isFull = true;
  await here.collector.stop();
  assert.is(here.saved, 0);
});

test.run();

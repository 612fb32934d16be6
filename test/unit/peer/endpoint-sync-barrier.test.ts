/** Nodes notify each other when their Service rules have reached a given revision. */

import * as assert from 'uvu/assert';
import { delay } from '../../../src/lib/time/clock.ts';
import { EndpointSyncBarrier } from '../../../src/peer/endpoint-sync-barrier.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const everybody = (_one: string, _other: string) => true;

/** Each node reaches a revision at its given time. */
function nodes(reachesMs: Record<string, number>, hears = everybody, represented: (id: string) => string[] = () => []) {
  const clock = new ManualClock();
  const world = { dead: new Set<string>(), lost: 0 };
  const all = new Map<string, EndpointSyncBarrier>();
  for (const id of Object.keys(reachesMs)) {
    const syncBarrier = new EndpointSyncBarrier({
      living: () => Object.keys(reachesMs).filter((other) => other !== id && !world.dead.has(other) && hears(id, other)),
      represented: () => represented(id),
      send(to, frame) {
        if (world.lost > 0) world.lost -= 1;
        else all.get(to)?.receive(id, frame);
        return true;
      },
      async ownAgent(revision) {
        assert.is(revision, 9_007_199_254_740_991);
        const leftMs = reachesMs[id]! - clock.monotonicMs();
        if (leftMs > 0) await delay(clock, leftMs);
      },
      clock,
    });
    all.set(id, syncBarrier);
  }
  return { clock, world, all };
}

async function respondedMs({ clock, all }: ReturnType<typeof nodes>, signal = new AbortController().signal) {
  let doneMs: number | undefined;
  const pending = all.get('a')!.everywhere(Number.MAX_SAFE_INTEGER, signal);
  void pending.then(() => {
    doneMs = clock.monotonicMs();
  });
  await clock.until(() => doneMs !== undefined, 'all nodes have answered');
  return doneMs!;
}

test('the slowest live node decides, and a lost frame is resent', async () => {
  const world = nodes({ a: 0, b: 100, c: 600 });
  world.world.lost = 2;
  const ms = await respondedMs(world);
  assert.ok(ms >= 600 && ms < 900, `${ms} ms`);
});

test('a node that cannot reach the others learns their progress from the one that answers for them', async () => {
  // a and c reach only b.
  const world = nodes(
    { a: 0, b: 0, c: 600 },
    (one, other) => [one, other].includes('b'),
    (id) => (id === 'b' ? ['a', 'c'] : []),
  );
  const ms = await respondedMs(world);
  assert.ok(ms >= 600 && ms < 900, `${ms} ms`);
});

test('however many pods terminate, each node has one request in flight, for the latest revision', async () => {
  const clock = new ManualClock();
  const requested: number[] = [];
  const syncBarrier = new EndpointSyncBarrier({
    living: () => ['b'],
    represented: () => [],
    send(_to, frame) {
      requested.push(Buffer.from(frame).readDoubleBE(5));
      const response = Buffer.from([4, ...Buffer.from(frame).subarray(1, 5)]);
      clock.setTimer(100, () => syncBarrier.receive('b', response));
      return true;
    },
    ownAgent: async () => undefined,
    clock,
  });
  const { signal } = new AbortController();
  let done = 0;
  for (let revision = 1; revision <= 100; revision++) void syncBarrier.everywhere(revision, signal).then(() => done++);
  await clock.until(() => done === 100, 'all are notified');
  assert.equal(requested, [1, 100]);
});

test('a node declared dead is not waited for', async () => {
  const world = nodes({ a: 0, b: 0, c: 1e9 });
  world.clock.setTimer(500, () => world.world.dead.add('c'));
  const ms = await respondedMs(world);
  assert.ok(ms >= 500 && ms < 600, `${ms} ms`);
});

test('a single node queries no peer, and unrelated frames are ignored', async () => {
  const world = nodes({ a: 0 });
  for (const frame of [[], [3], [4, 0], [1, 0, 0, 0, 1], [3, 0, 0, 0, 1]])
    world.all.get('a')!.receive('x', Uint8Array.from(frame));
  assert.is(await respondedMs(world), 0);
});

test.run();

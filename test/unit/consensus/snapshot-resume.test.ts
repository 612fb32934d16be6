/** Interrupted snapshots resume where they stopped, regardless of which peer sends the rest. */

import * as assert from 'uvu/assert';
import type { WireMessage } from '../../../src/consensus/frames.ts';
import { SnapshotTransfers } from '../../../src/consensus/snapshots.ts';
import type { SnapshotMeta } from '../../../src/consensus/types.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { watchedLoops } from '../../support/failing-loops.ts';
import { ManualClock, settle } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const membership = { voters: ['a', 'b', 'c'], votersOutgoing: [], learners: [] };
const chunkBytes = 1000;
const chunkCount = 12;

const image = (salt: number) => Array.from({ length: chunkCount }, (_, n) => new Uint8Array(chunkBytes).fill(n * 7 + salt));
type Snapshotted = Extract<WireMessage, { kind: 'snapshotItem' | 'snapshotAck' | 'snapshotAbort' | 'snapshotResume' }>;

/** Peers whose messages arrive at once unless their link is cut. Counts the snapshot data that each sends. */
function world() {
  const clock = new ManualClock();
  const { logger, failing } = watchedLoops(clock);
  const peers = new Map<string, ReturnType<typeof peer>>();
  const cut = new Set<string>();
  const sentBytes: Record<string, number> = {};
  /** Modifies data in flight. */
  const tampering = { next: (_data: Uint8Array): Uint8Array => _data };
  /** The link from this peer breaks after this many chunks. */
  const breaksAfter: Record<string, number> = {};

  function peer(id: string, { index, chunks }: { index: number; chunks: Uint8Array[] }) {
    const outcome = { restored: [] as number[][], sent: [] as (number | undefined)[], failures: 0 };
    let stored = index;
    const transfers: SnapshotTransfers = new SnapshotTransfers({
      clock,
      random: seededRandom(id.charCodeAt(0)),
      logger,
      stateMachine: {
        apply: async () => undefined,
        durable: () => ({ index: stored, term: 1 }),
        snapshot: async () => ({
          index,
          term: 1,
          chunks: (async function* () {
            for (const chunk of chunks) yield chunk;
          })(),
        }),
        restore: async (meta, received) => {
          const got: number[] = [];
          for await (const chunk of received) {
            for (const byte of chunk) got.push(byte);
            await settle();
          }
          outcome.restored.push(got);
          stored = meta.index;
        },
      },
      send: (to, message) => {
        if (message.kind === 'snapshotItem' && message.item.type === 'chunk' && !cut.has(id)) {
          sentBytes[id] = (sentBytes[id] ?? 0) + message.item.data.byteLength;
          if (sentBytes[id] > (breaksAfter[id] ?? Number.POSITIVE_INFINITY) * chunkBytes) cut.add(id);
        }
        if (message.kind === 'snapshotItem' && message.item.type === 'chunk') {
          message = { ...message, item: { type: 'chunk', data: tampering.next(message.item.data) } };
        }
        setImmediate(() => {
          if (!cut.has(id) && !cut.has(to)) peers.get(to)!.transfers.receive(id, message as Snapshotted);
        });
      },
      baseIndex: () => 0,
      membershipAt: () => membership,
      snapshotSent: (_to, sentIndex) => outcome.sent.push(sentIndex),
      offer: (_from, _term, meta: SnapshotMeta) => {
        if (meta.index > stored) transfers.restore(meta);
      },
      prepareRestore: async () => undefined,
      restored: () => undefined,
      restoreFailed: () => {
        outcome.failures++;
      },
    });
    return { transfers, outcome };
  }

  return {
    clock,
    failing,
    cut,
    sentBytes,
    breaksAfter,
    tampering,
    add(id: string, has: { index: number; chunks: Uint8Array[] }) {
      const made = peer(id, has);
      peers.set(id, made);
      return made;
    },
    /** Advances time in ticks of 100 ms. */
    async pass(ms: number) {
      for (let at = 0; at < ms; at += 100) {
        await clock.advance(100);
        for (const { transfers } of peers.values()) transfers.tick();
        await settle();
      }
    },
    async stop() {
      await Promise.all([...peers.values()].map(({ transfers }) => transfers.stop()));
    },
  };
}

const flat = (chunks: Uint8Array[]) => chunks.flatMap((chunk) => [...chunk]);
const nothing = { index: 0, chunks: [] };

test('a connection that is lost for twenty seconds costs no more than what was under way', async () => {
  const { add, pass, cut, sentBytes, breaksAfter, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  const c = add('c', nothing);
  breaksAfter.a = 5;
  a.transfers.start('c', 1);
  await pass(20_000);
  assert.equal(c.outcome.restored, []);
  breaksAfter.a = Number.POSITIVE_INFINITY;
  cut.clear();
  await pass(5_000);
  assert.equal(c.outcome.restored, [flat(image(1))]);
  assert.equal([a.outcome.sent, c.outcome.failures], [[9], 0]);
  assert.ok(sentBytes.a! <= (chunkCount + 2 * 4) * chunkBytes, `${sentBytes.a} bytes were sent`);
  await stop();
});

test('after thirty seconds of silence both sides give up, and begin anew', async () => {
  const { add, pass, cut, breaksAfter, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  const c = add('c', nothing);
  breaksAfter.a = 5;
  a.transfers.start('c', 1);
  await pass(29_000);
  assert.equal([a.outcome.sent, c.outcome.failures], [[], 0]);
  await pass(4_000);
  assert.equal([a.outcome.sent, c.outcome.failures], [[undefined], 1]);
  breaksAfter.a = Number.POSITIVE_INFINITY;
  cut.clear();
  a.transfers.start('c', 1);
  await pass(5_000);
  assert.equal(c.outcome.restored, [flat(image(1))]);
  await stop();
});

test('a new leader with the same snapshot sends only what is missing', async () => {
  const { add, pass, sentBytes, breaksAfter, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  const b = add('b', { index: 9, chunks: image(1) });
  const c = add('c', nothing);
  breaksAfter.a = 6;
  a.transfers.start('c', 1);
  await pass(1_000);
  b.transfers.start('c', 1);
  await pass(5_000);
  assert.equal(c.outcome.restored, [flat(image(1))]);
  assert.equal([b.outcome.sent, c.outcome.failures], [[9], 0]);
  assert.ok(sentBytes.b! <= (chunkCount - 4) * chunkBytes, `${sentBytes.b} bytes were sent`);
  await stop();
});

test('a snapshot of the same index with other bytes is not mixed in: it begins anew', async () => {
  const { add, pass, breaksAfter, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  const b = add('b', { index: 9, chunks: image(2) });
  const c = add('c', nothing);
  breaksAfter.a = 6;
  a.transfers.start('c', 1);
  await pass(1_000);
  b.transfers.start('c', 1);
  await pass(3_000);
  assert.equal(c.outcome.restored, []);
  assert.equal([b.outcome.sent, c.outcome.failures], [[undefined], 1]);
  b.transfers.start('c', 1);
  await pass(3_000);
  assert.equal(c.outcome.restored, [flat(image(2))]);
  await stop();
});

test('a former leader’s transfer is not aborted by the new leader, whose different snapshot waits', async () => {
  const { add, pass, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  const b = add('b', { index: 10, chunks: image(2) });
  const c = add('c', nothing);
  a.transfers.start('c', 1);
  await settle();
  b.transfers.start('c', 1);
  await pass(3_000);
  assert.equal(c.outcome.restored, [flat(image(1))]);
  assert.equal([a.outcome.sent, b.outcome.sent], [[9], [undefined]]);
  b.transfers.start('c', 1);
  await pass(3_000);
  assert.equal(c.outcome.restored, [flat(image(1)), flat(image(2))]);
  await stop();
});

test('a snapshot that changed on its way is refused as a whole, and comes again', async () => {
  const { add, pass, tampering, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  const c = add('c', nothing);
  tampering.next = (data) => {
    tampering.next = (later) => later;
    return data.with(500, data[500]! ^ 1);
  };
  a.transfers.start('c', 1);
  await pass(3_000);
  assert.equal([a.outcome.sent, c.outcome.restored, c.outcome.failures], [[undefined], [], 1]);
  a.transfers.start('c', 1);
  await pass(3_000);
  assert.equal(c.outcome.restored, [flat(image(1))]);
  await stop();
});

test('two followers at a time get a snapshot, and the third is retried later', async () => {
  const { add, pass, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  const others = ['c', 'd', 'e'].map((id) => ({ id, ...add(id, nothing) }));
  for (const { id } of others) a.transfers.start(id, 1);
  await pass(3_000);
  assert.equal(
    others.map(({ outcome }) => outcome.restored.length),
    [1, 1, 0],
  );
  assert.equal(a.outcome.sent, [9, 9, undefined]);
  await stop();
});

test('a failed transfer is a failing loop, until one succeeds or the leader no longer tries', async () => {
  const { add, pass, cut, failing, stop } = world();
  const a = add('a', { index: 9, chunks: image(1) });
  add('c', nothing);
  async function fail(): Promise<void> {
    cut.add('c');
    a.transfers.start('c', 1);
    await pass(31_000);
    assert.is(failing().length, 1);
  }

  await fail();
  await pass(11_000);
  assert.equal(failing(), []);

  await fail();
  cut.clear();
  a.transfers.start('c', 1);
  await pass(5_000);
  assert.equal(failing(), []);
  await stop();
});

test.run();

import * as assert from 'uvu/assert';
import { type Followed, follow, type Transfer } from '../../../../src/images/sharing/following.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const stepMs = 100;

/** Rates are in bytes per second, by the time. A rate that throws is a broken transfer. */
async function followed(sizeBytes: number, rates: Record<'node' | 'registry', (nowMs: number) => number>) {
  const clock = new ManualClock();
  const startMs = clock.monotonicMs();
  const sent = { node: 0, registry: 0 };
  const missingBytes = () => sizeBytes - sent.node - sent.registry;
  const from =
    (source: 'node' | 'registry'): Transfer =>
    async (signal, onReceived) => {
      onReceived(0);
      while (missingBytes() > 0) {
        await delay(clock, stepMs, signal);
        const bytes = Math.min(missingBytes(), (rates[source](clock.monotonicMs() - startMs) * stepMs) / 1_000);
        sent[source] += bytes;
        onReceived(bytes);
      }
    };

  let result: Followed | undefined;
  const following = { fromNode: from('node'), fromRegistry: from('registry'), missingBytes, clock };
  void follow(following, new AbortController().signal).then((end) => {
    result = end;
  });
  while (!result) await clock.advance(stepMs);
  return { outcome: result.outcome, sent, tookMs: clock.monotonicMs() - startMs };
}

test('on a line that is slow for all nodes, two followers add less than a fifth to the traffic', async () => {
  for (const seconds of [3, 20, 26, 30, 50, 600]) {
    const { outcome, sent } = await followed(seconds * 1_000, { node: () => 1_000, registry: () => 1_000 });
    assert.is(outcome, 'complete');
    assert.ok(2 * sent.registry < 0.2 * seconds * 1_000, `${sent.registry} bytes in ${seconds} s`);
  }
});

test('a slow node is left within seconds for a faster registry', async () => {
  const { outcome, tookMs } = await followed(1e9, { node: () => 1e5, registry: () => 1e7 });
  assert.is(outcome, 'slow');
  assert.ok(tookMs < 8_000);
});

test('a node that falls silent is left within two periods', async () => {
  const { outcome, tookMs } = await followed(1e9, { node: (nowMs) => (nowMs < 61_000 ? 1e6 : 0), registry: () => 1e6 });
  assert.is(outcome, 'failed');
  assert.ok(tookMs <= 71_000);
});

test('a node that cannot reach the registry keeps following', async () => {
  const refused = () => {
    throw new Error('refused');
  };
  for (const registry of [refused, () => 0]) {
    assert.is((await followed(100_000, { node: () => 1_000, registry })).outcome, 'complete');
  }
});

test.run();

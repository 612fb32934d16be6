/** How often agents are queried for usage, regardless of the number of autoscalers. */

import * as assert from 'uvu/assert';
import { AgentSummaries, cacheTtlMs, slowFactor } from '../../../../src/api/computed/agent-summaries.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';

const hangMs = 5_000;

function agents() {
  const clock = new ManualClock();
  const asked: string[] = [];
  const request = async ({ key }: { key: string }) => {
    asked.push(key.replace('usage:', ''));
    if (key.endsWith('hung')) await delay(clock, hangMs).then(() => Promise.reject(new Error('no answer')));
    return { code: 200, body: Buffer.from(JSON.stringify({ node: {}, pods: [], windowMs: asked.length })) };
  };
  return { clock, asked, summaries: new AgentSummaries({ request } as never, clock) };
}

test('those who ask at about the same time share an answer, and later ones get a new one', async () => {
  const { clock, asked, summaries } = agents();
  await Promise.all([summaries.of(['a', 'a']), summaries.of(['a', 'b'])]);
  await clock.advance(cacheTtlMs - 1);
  assert.is((await summaries.of(['a'])).get('a')?.windowMs, 1);
  assert.equal(asked, ['a', 'b']);
  await clock.advance(1);
  assert.is((await summaries.of(['a'])).get('a')?.windowMs, 3);
});

test('a hung agent is skipped, and not waited for again for a while', async () => {
  const { clock, asked, summaries } = agents();
  const first = summaries.of(['hung', 'a']);
  await clock.advance(hangMs);
  assert.equal([...(await first).keys()], ['a']);
  await clock.advance(slowFactor * hangMs - 1);
  assert.is((await summaries.of(['hung'])).size, 0);
  assert.equal(asked, ['hung', 'a']);
  await clock.advance(1);
  void summaries.of(['hung']);
  assert.equal(asked, ['hung', 'a', 'hung']);
});

test.run();

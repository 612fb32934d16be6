/** What a starting node learns from its peers about its own log. */

import * as assert from 'uvu/assert';
import { askConfirmed } from '../../../../../src/cluster/membership/replace/confirmed-index.ts';
import type { AskPeer } from '../../../../../src/rpc/peer-requests.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

const members = ['own', 'two', 'three'].map((id) => ({ id, nodeName: id, addresses: [id] }));
const replyFrom = (from: string, answer: object) => ({ from, answer: Buffer.from(JSON.stringify(answer)) });

test("any peer's confirmation is trusted, but only under that peer's own key", async () => {
  const ask: AskPeer = async (address) =>
    address === 'two' ? replyFrom('stranger', { type: 'logged', index: 99 }) : replyFrom(address, { type: 'logged', index: 7 });
  assert.is(await askConfirmed('own', members, ask, new ManualClock()), 7);
});

test('a start waits neither for those who do not know nor for those who are silent', async () => {
  const former: AskPeer = async (address) => replyFrom(address, { type: 'join', refused: 'what?' });
  assert.is(await askConfirmed('own', members, former, new ManualClock()), undefined);
  const clock = new ManualClock();
  const silent = askConfirmed('own', members, () => new Promise(() => {}), clock);
  await clock.advance(5_000);
  assert.is(await silent, undefined);
});

test.run();

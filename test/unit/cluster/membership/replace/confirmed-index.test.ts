/** What a starting node learns from its peers about its own log. */

import * as assert from 'uvu/assert';
import { requestConfirmed } from '../../../../../src/cluster/membership/replace/confirmed-index.ts';
import type { SendPeerRequest } from '../../../../../src/rpc/peer-requests.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';

const members = ['own', 'two', 'three'].map((id) => ({ id, nodeName: id, addresses: [id] }));
const replyFrom = (from: string, response: object) => ({ from, response: Buffer.from(JSON.stringify(response)) });

test("any peer's confirmation is trusted, but only under that peer's own key", async () => {
  const sendRequest: SendPeerRequest = async (address) =>
    address === 'two' ? replyFrom('stranger', { type: 'logged', index: 99 }) : replyFrom(address, { type: 'logged', index: 7 });
  assert.is(await requestConfirmed('own', members, sendRequest, new ManualClock()), 7);
});

test('a start waits neither for those who do not know nor for those who are silent', async () => {
  const former: SendPeerRequest = async (address) => replyFrom(address, { type: 'join', refused: 'what?' });
  assert.is(await requestConfirmed('own', members, former, new ManualClock()), undefined);
  const clock = new ManualClock();
  const silent = requestConfirmed('own', members, () => new Promise(() => {}), clock);
  await clock.advance(5_000);
  assert.is(await silent, undefined);
});

test.run();

import * as assert from 'uvu/assert';
import type { ConsensusError, Entry } from '../../../src/consensus/index.ts';
import { LogView } from '../../../src/consensus/log-view.ts';
import { ProposalWaiters } from '../../../src/consensus/requests.ts';
import { test } from '../../support/uvu.ts';
import { startB } from './lone-node.ts';

/** A log whose entries, from the first on, have these terms. */
function log(terms: number[], commit: number): LogView {
  const entries = terms.map((term, at): Entry => ({ index: at + 1, term, kind: 'normal', data: new Uint8Array(0) }));
  return new LogView({ index: 0, term: 0 }, entries, commit, 0);
}

async function outcome(promise: Promise<number>): Promise<number | string> {
  const later = new Promise<string>((resolve) => setImmediate(() => resolve('waits')));
  return Promise.race([promise.catch((error: ConsensusError) => error.code), later]);
}

test('a proposal succeeds when the entry at its index has its term', async () => {
  const waiters = new ProposalWaiters();
  const [first, second] = [waiters.add({ index: 2, term: 1 }, 100), waiters.add({ index: 3, term: 1 }, 100)];
  waiters.committed(log([1, 1, 1], 2));
  assert.is(await outcome(first), 2);
  assert.is(await outcome(second), 'waits');
  waiters.rejectAll(new Error('over') as ConsensusError);
  await outcome(second);
});

test('a proposal whose index another leader took is dropped', async () => {
  const waiters = new ProposalWaiters();
  const waiting = waiters.add({ index: 2, term: 1 }, 100);
  waiters.committed(log([1, 2], 2));
  assert.is(await outcome(waiting), 'ProposalDropped');
});

test('a proposal is dropped when a newer term is committed before its index', async () => {
  const waiters = new ProposalWaiters();
  const waiting = waiters.add({ index: 5, term: 1 }, 100);
  waiters.committed(log([1, 2], 2));
  assert.is(await outcome(waiting), 'ProposalDropped');
});

test('an overwritten but uncommitted index decides nothing; at the deadline the outcome is unknown', async () => {
  const waiters = new ProposalWaiters();
  const waiting = waiters.add({ index: 2, term: 1 }, 100);
  waiters.committed(log([1, 2], 1));
  waiters.expire(99);
  assert.is(await outcome(waiting), 'waits');
  waiters.expire(100);
  assert.is(await outcome(waiting), 'ProposalUnknown');
});

test('a request to the leader over a broken connection is resent over the next one', async () => {
  const { node, sent, report, say, until, disconnect } = await startB();
  // a stays leader throughout.
  const beat = () => say({ type: 'heartbeat', from: 'a', to: 'b', term: 3, commit: 5, round: 0 });
  const requested = () => sent.flatMap(({ to, wire }) => (to === 'a' && wire.kind === 'request' ? [wire.id] : []));
  const requestTimes = (count: number) =>
    until(() => {
      beat();
      return requested().length === count;
    }, `it was asked ${count} times`);
  beat();
  const read = node.readIndex();
  const write = node.propose(Buffer.from('x')).catch((error: ConsensusError) => error.code);
  await requestTimes(2);
  disconnect('a');
  await requestTimes(3);
  assert.is(await write, 'ProposalUnknown', 'it may have arrived');
  report('a', { kind: 'response', id: requested()[2]!, index: 5 });
  assert.is(await read, 5);
  await node.stop();
});

test.run();

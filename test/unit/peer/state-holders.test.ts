import * as assert from 'uvu/assert';
import type { Member } from '../../../src/peer/peer-protocol.ts';
import { holdsRequest, holdsResponse, StateHolders } from '../../../src/peer/state-holders.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';

const member = (id: string, log: Member['log']): Member => ({ id, log, addresses: [], nodeName: id });

function holders(responses: Record<string, boolean | undefined>) {
  const clock = new ManualClock();
  const asked: string[] = [];
  const known = new StateHolders({
    connected: () => ['a', 'b', 'worker', 'new'],
    request: async (peer, about) => {
      asked.push(`${peer} about ${about}`);
      return responses[peer];
    },
    clock,
  });
  known.setMembers([member('a', 'held'), member('b', undefined), member('worker', 'none'), member('new', 'called')]);
  return { known, asked, clock };
}

test('a worker is rejected when the control-plane nodes identify it as one, or none replies', async () => {
  for (const responses of [{ a: false, b: false }, {}]) {
    const { known, asked } = holders(responses);
    assert.ok(known.takesPart('a') && known.takesPart('b'), 'a record without a place is of one that holds the state');
    assert.not(await known.confirm('worker'));
    assert.not(known.takesPart('worker'));
    assert.equal(asked, ['a about worker', 'b about worker'], 'never the worker itself');
  }
});

test('a node that joined the control plane after the list was made is admitted, and rarely queried', async () => {
  const { known, asked, clock } = holders({ a: undefined, b: true });
  assert.not(known.takesPart('new'), 'not before somebody has confirmed it');
  assert.ok(await known.confirm('new'));
  assert.ok(known.takesPart('new'));
  assert.is(asked.length, 2);
  await clock.advance(6_000);
  assert.ok(await known.confirm('new'));
  assert.is(asked.length, 4);
});

test('only a clear answer counts', () => {
  const respond = (value: object) => holdsResponse(Buffer.from(JSON.stringify(value)));
  assert.not(respond({ type: 'refused', message: 'malformed request' }));
  assert.ok(respond({ type: 'holds', holds: true }));
  assert.not(respond({ type: 'holds', holds: false }));
  assert.equal(JSON.parse(Buffer.from(holdsRequest('x')).toString()), { type: 'holds', peer: 'x' });
});

test.run();

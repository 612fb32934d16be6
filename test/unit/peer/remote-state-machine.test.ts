import * as assert from 'uvu/assert';
import type { Entry } from '../../../src/consensus/types.ts';
import { deferred } from '../../../src/lib/async/deferred.ts';
import { RemoteStateMachine } from '../../../src/peer/remote-state-machine.ts';
import { test } from '../../support/uvu.ts';

const entry = (index: number): Entry => ({ index, term: 1, kind: 'normal', data: new Uint8Array(1) });

function harness() {
  const confirmations: ReturnType<typeof deferred<void>>[] = [];
  const failures: unknown[] = [];
  const request = () => {
    const confirmation = deferred<void>();
    confirmations.push(confirmation);
    return confirmation.promise;
  };
  const stateMachine = new RemoteStateMachine(request as never, { index: 0, term: 0 }, (error) => failures.push(error));
  return { stateMachine, confirmations, failures };
}

async function isSettled(promise: Promise<void>): Promise<boolean> {
  const later = new Promise<boolean>((resolve) => setImmediate(() => resolve(false)));
  return Promise.race([promise.then(() => true), later]);
}

test('entries are pipelined without waiting for confirmation, up to a limit', async () => {
  const { stateMachine, confirmations } = harness();
  let index = 0;
  let last = stateMachine.apply([entry(++index)]);
  while (await isSettled(last)) last = stateMachine.apply([entry(++index)]);
  assert.is(index, 64);
  confirmations[0]?.resolve();
  await last;
});

test('entries that fail to apply are reported at once, and nothing is applied after them', async () => {
  const { stateMachine, confirmations, failures } = harness();
  await stateMachine.apply([entry(1)]);
  const broken = new Error('the disk is gone');
  confirmations[0]?.reject(broken);
  await isSettled(new Promise(() => undefined));
  assert.equal(failures, [broken]);
  const refused = await stateMachine.apply([entry(2)]).then(
    () => undefined,
    (error: unknown) => error,
  );
  assert.is(refused, broken);
  assert.is(confirmations.length, 1);
});

test.run();

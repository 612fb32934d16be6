import { once } from 'node:events';
import { mock } from 'node:test';
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { KontikiError } from '../../../../src/lib/errors.ts';
import { ThreadRpc } from '../../../../src/lib/process/thread-rpc.ts';
import { test } from '../../../support/uvu.ts';

/** Closed after each test: an open port keeps the process alive. */
const ports: MessagePort[] = [];
test.after.each(() => {
  for (const port of ports.splice(0)) port.close();
  mock.timers.reset();
});

/** Deferred messages are flushed by a timer, and a busy host may stall this process for that long. */
const stopTime = () => mock.timers.enable({ apis: ['setTimeout'] });

/** Two ends; `arrivals` counts the wakeups of the first. */
function connected(handlers: Record<string, (argument: never) => unknown>, unhurried: string[]) {
  const { port1, port2 } = new MessageChannel();
  let arrivals = 0;
  port1.on('message', () => {
    arrivals++;
  });
  const asker = new ThreadRpc(port1, {});
  const responder = new ThreadRpc(port2, handlers, unhurried);
  ports.push(port1);
  return { asker, responder, arrivals: () => arrivals };
}

test('the success of a deferred call is sent with the next message', async () => {
  stopTime();
  const handled = Promise.withResolvers<void>();
  const { asker, responder, arrivals } = connected({ take: () => handled.resolve(), request: () => 'now' }, ['take']);
  let taken = false;
  const take = asker.call('take', null).then(() => {
    taken = true;
  });
  await handled.promise;
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
  assert.is(taken, false);
  assert.is(arrivals(), 0);
  responder.notify('news', null);
  await take;
  assert.is(arrivals(), 1);
});

test('what was sent before the end of the round takes no unhurried answer along later', async () => {
  stopTime();
  const handled = Promise.withResolvers<void>();
  const take = () => {
    responder.notify('news', null);
    responder.flush();
    handled.resolve();
  };
  const { asker, responder, arrivals } = connected({ take }, ['take']);
  const taken = asker.call('take', null);
  await handled.promise;
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
  assert.is(arrivals(), 1);
  responder.notify('news', null);
  await taken;
  assert.is(arrivals(), 2);
});

test('unhurried answers come by themselves in the end, failures and many at once', async () => {
  const handlers = {
    take: (fails: boolean) => {
      if (fails) throw new KontikiError('Busy', 'not now');
    },
  };
  const { asker } = connected(handlers as never, ['take']);
  await Promise.all(Array.from({ length: 40 }, () => asker.call('take', false)));
  const failure = await asker.call('take', true).then(
    () => undefined,
    (error: KontikiError) => error.code,
  );
  assert.is(failure, 'Busy');
});

test('flush sends queued messages before the end of the turn', () => {
  const { port1, port2 } = new MessageChannel();
  const speaker = new ThreadRpc(port1, {});
  speaker.notify('one', 1);
  speaker.notify('two', 2);
  assert.is(receiveMessageOnPort(port2), undefined);
  speaker.flush();
  const flushed = receiveMessageOnPort(port2)?.message as { notice: string }[];
  assert.equal(
    flushed.map(({ notice }) => notice),
    ['one', 'two'],
  );
  port1.close();
});

test('messages have the keys that the replication process of the previous release uses', async () => {
  const { port1, port2 } = new MessageChannel();
  ports.push(port1);
  const rpc = new ThreadRpc(port1, { double: (value: number) => 2 * value });

  port2.postMessage([{ call: 7, method: 'double', argument: 4 }]);
  assert.equal(await once(port2, 'message'), [[{ answer: 7, value: 8 }]]);

  const result = rpc.call('status', 1);
  assert.equal(await once(port2, 'message'), [[{ call: 1, method: 'status', argument: 1 }]]);
  port2.postMessage([{ answer: 1, value: 'running' }]);
  assert.is(await result, 'running');
});

test.run();

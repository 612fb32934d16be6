/** The parser thread serves small inputs first, and survives a parse that fails, is cancelled or runs out of memory. */
import { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { errorCode } from '../../../../src/lib/errors.ts';
import { ParserThread } from '../../../../src/lib/process/parser-thread.ts';
import { smallHeap } from '../../../support/small-heap.ts';
import { test } from '../../../support/uvu.ts';

const program = `
  const { parentPort } = process.getBuiltinModule('node:worker_threads');
  parentPort.on('message', ({ parser, argument }) => {
    for (const all = []; parser === 'grow'; ) all.push(new Array(1000).fill(0));
    while (parser === 'hang');
    parentPort.postMessage(parser === 'echo' ? { value: argument } : { failure: 'a bug' });
  });`;

const newThread = () => new ParserThread(() => new Worker(program, { eval: true, resourceLimits: smallHeap(16) }));

test('the smallest waiting input is next', async () => {
  const thread = newThread();
  const order: unknown[] = [];
  await Promise.all([5, 9, 1, 3].map(async (bytes) => order.push(await thread.parse('echo', bytes, { bytes }))));
  assert.equal(order, [5, 1, 3, 9]);
});

test('a parse that fails affects no other', async () => {
  const thread = newThread();
  const [running, waiting] = [new AbortController(), new AbortController()];
  const outcomes = Promise.all(
    [
      thread.parse('hang', '', { bytes: 1, signal: running.signal }),
      thread.parse('hang', '', { bytes: 2, signal: waiting.signal }),
      thread.parse('unknown', '', { bytes: 3 }),
      thread.parse('echo', () => 'cannot be sent', { bytes: 4 }).catch(() => 'unsent'),
      thread.parse('grow', '', { bytes: 5 }),
      thread.parse('echo', 'parsed', { bytes: 6 }),
    ].map((parse) => parse.catch((error) => errorCode(error) ?? error)),
  );
  waiting.abort('left');
  running.abort('cancelled');
  assert.equal(await outcomes, ['cancelled', 'left', 'Failed', 'unsent', 'ParseTooCostly', 'parsed']);
});

test.run();

import * as assert from 'uvu/assert';
import { failureText } from '../../../src/cli/terminal/failure-text.ts';
import { errorMessage } from '../../../src/lib/errors.ts';
import { loggedError } from '../../../src/lib/logging/logger.ts';
import { test } from '../../support/uvu.ts';

const failing = (message: string) => ({ [Symbol.asyncDispose]: () => Promise.reject(new Error(message)) });

test('an error whose cleanup fails too is reported by all its causes, the first one first', async () => {
  async function work(): Promise<never> {
    await using _outer = failing('third');
    await using _inner = failing('second');
    throw new Error('first');
  }
  const error = await work().catch((thrown: Error) => thrown);

  for (const text of [errorMessage(error), failureText(error), (loggedError(error) as Error).message])
    assert.match(text, /^first.*second.*third$/);
});

test('a connection that fails at every address is reported by each failure', () => {
  assert.is(errorMessage(new AggregateError([new Error('refused'), new Error('no route')])), 'refused; no route');
});

test.run();

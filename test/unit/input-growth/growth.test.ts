/**
 * The CPU time of each reader of users' text grows no faster than the text, within a cap on memory. Mutated texts get only the
 * reader's own errors. GROWTH_NAME selects checks, and GROWTH_SEED gives other inputs.
 */
import { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { ignoring } from '../../../src/lib/errors.ts';
import { test } from '../../support/uvu.ts';
import type { Progress } from './checking-thread.ts';
import { readerFiles } from './reader.ts';

const heapMbMax = 512;
/** A check that takes this much CPU time would not end. */
const checkCpuSecondsMax = 30;

/** The checks run in a thread, which can be ended and has a heap of its own. */
async function failuresOf(file: string): Promise<string[]> {
  const resourceLimits = { maxOldGenerationSizeMb: heapMbMax, stackSizeMb: 1 };
  const thread = new Worker(new URL('./checking-thread.ts', import.meta.url), { workerData: file, resourceLimits });
  const { promise: ended, resolve: end } = Promise.withResolvers<void>();
  const failures: string[] = [];
  let check = { name: 'loading', startSeconds: Infinity };
  const abort = (why: unknown) => end(void failures.push(`${check.name}: ${why}`));

  thread.on('error', abort);
  // The last message and the exit can arrive in the same tick.
  let isDone = false;
  thread.on('exit', () => isDone || abort('the thread has ended'));
  thread.on('message', (progress: Progress) => {
    if ('started' in progress) check = { name: progress.started, startSeconds: Infinity };
    else if ('failure' in progress) failures.push(progress.failure);
    else {
      isDone = true;
      end();
    }
  });
  const watchCpu = async () => {
    const seconds = (await thread.cpuUsage()).user / 1e6;
    check.startSeconds = Math.min(check.startSeconds, seconds);
    if (seconds - check.startSeconds > checkCpuSecondsMax) abort(`not done after ${checkCpuSecondsMax} s of CPU time`);
  };
  const timer = setInterval(() => watchCpu().catch(ignoring('ERR_WORKER_NOT_RUNNING')), 1_000);

  await ended;
  clearInterval(timer);
  const found = [...failures];
  await thread.terminate();
  return found;
}

for (const file of readerFiles) {
  test(`the readers of ${file} take linear time, and refuse bad input with their own errors`, async () => {
    const failures = await failuresOf(file);
    assert.ok(failures.length === 0, failures.join('\n'));
  });
}

test.run();

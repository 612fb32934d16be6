/**
 * A process that works on two inputs at once, as a daemon does, and dies on the second. Arguments: the data directory, and how it
 * dies. It prints the inputs that it skips.
 */
import { setImmediate } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { pathsOf } from '../../../../src/config/paths.ts';
import { watchCrashes } from '../../../../src/daemon/linux/crash-watch.ts';
import { recordCrash } from '../../../../src/data-dir/linux/crash-file.ts';
import { linuxHost } from '../../../../src/host/linux/index.ts';
import { silentLogger as logger } from '../../../../src/lib/logging/logger.ts';
import { activityOf } from '../../../../src/lib/process/process-state.ts';
import { ThreadRpc } from '../../../../src/lib/process/thread-rpc.ts';
import { mainThreadStack } from '../../../../src/lib/process/thread-stack.ts';
import { starvedMsMax } from '../../../../src/lib/process/watchdog.ts';
import { watchMainThread } from '../../../../src/peer/main-watch.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const [dataDir = '', death = ''] = process.argv.slice(2);
const paths = pathsOf(dataDir);
const hangs = (workerData ?? new Int32Array(new SharedArrayBuffer(4))) as Int32Array;

const deaths: Record<string, () => unknown> = {
  heap() {
    for (const all = []; ;) all.push(new Array(1_000).fill(0.5));
  },
  exception: () => new Promise(() => process.nextTick(() => JSON.parse('{'))),
  rejection: () => new Promise(() => void Promise.reject(new Error('unhandled'))),
  kill: () => process.kill(process.pid, 'SIGKILL'),
  async hang() {
    const worker = new Worker(new URL(import.meta.url), { argv: process.argv.slice(2), workerData: hangs });
    await new Promise((hang) => new ThreadRpc(worker, { alive: async () => undefined, hang }));
    Atomics.store(hangs, 0, 1);
    Atomics.notify(hangs, 0);
    for (;;) Math.random();
  },
};

async function work(): Promise<void> {
  const { files, clock } = linuxHost();
  const { crashes } = watchCrashes({ paths, files, controllerRunner: undefined as never, clock, logger }).parts;
  const skipped = crashes.blamed().map(({ id }) => id);
  if (skipped.length > 0 || death === 'none') return console.log(skipped.join());

  const input = (id: string) => ({ id, version: () => '1' });
  const poisoned = crashes.trace(input('poison'), async () => {
    await setImmediate();
    crashes.trace(input('finished'), () => undefined);
    await deaths[death]!();
  });
  await Promise.all([poisoned, crashes.trace(input('waiting'), () => new Promise(() => {}))]);
}

/** As the peer thread does, on a manual clock. */
async function watch(): Promise<void> {
  const clock = new ManualClock();
  const rpc = new ThreadRpc(parentPort!, {});
  watchMainThread({
    request: () => rpc.call('alive', null),
    activity: () => activityOf(process.pid),
    readStack: () => mainThreadStack(new ManualClock()),
    state: () => 'never asked for',
    yieldLeadership: async () => undefined,
    onSpinning: () => recordCrash(paths.crashFile, logger),
    endProcess: () => process.kill(process.pid, 'SIGKILL'),
    clock,
    logger,
  });
  await rpc.call('alive', null);
  rpc.notify('hang', null);
  await Atomics.waitAsync(hangs, 0, 0).value;
  await clock.advance(starvedMsMax + 10_000);
}

await (isMainThread ? work() : watch());

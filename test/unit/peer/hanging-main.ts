/** A process whose main thread hangs, while another thread watches it as the peer thread does, on a manual clock. */
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { createLogger } from '../../../src/lib/logging/logger.ts';
import { ThreadRpc } from '../../../src/lib/process/thread-rpc.ts';
import { mainThreadStack } from '../../../src/lib/process/thread-stack.ts';
import { silenceMsMax } from '../../../src/lib/process/watchdog.ts';
import { watchMainThread } from '../../../src/peer/main-watch.ts';
import { ManualClock } from '../../support/manual-clock.ts';

if (isMainThread) {
  const hangs = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(new URL(import.meta.url), { workerData: hangs });
  new ThreadRpc(worker, { alive: async () => undefined, hang: () => spinForEver(hangs) });
} else {
  const clock = new ManualClock();
  const rpc = new ThreadRpc(parentPort!, {});
  const logger = createLogger('peer', 'info');
  watchMainThread({
    request: () => rpc.call('alive', null),
    readStack: () => mainThreadStack(clock),
    state: () => 'never asked for',
    yieldLeadership: async () => logger.info({ code: 'LeadershipTransferred' }, 'transferred leadership'),
    endProcess: () => process.kill(process.pid, 'SIGKILL'),
    clock,
    logger,
  });
  // The watchdog has then received its first reply, too.
  await rpc.call('alive', null);
  rpc.notify('hang', null);
  const hangs = workerData as Int32Array;
  await Atomics.waitAsync(hangs, 0, 0).value;
  await clock.advance(silenceMsMax + 2_000);
}

function spinForEver(hangs: Int32Array): never {
  Atomics.store(hangs, 0, 1);
  Atomics.notify(hangs, 0);
  for (;;) Math.random();
}

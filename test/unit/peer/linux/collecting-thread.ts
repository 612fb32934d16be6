/** Test program: prints the event loop rounds that two full garbage collections cost a real-time thread of the daemon. */
import { execFileSync } from 'node:child_process';
import { readlinkSync } from 'node:fs';
import { basename } from 'node:path';
import { constants, PerformanceObserver, performance } from 'node:perf_hooks';
import { setTimeout } from 'node:timers/promises';
import { Script } from 'node:vm';
import { isMainThread, Worker } from 'node:worker_threads';
import { loadPeerThread } from '../../../../src/peer/linux/loading-thread.ts';

if (isMainThread) {
  // V8's flags are those of the process, so the next thread starts with the same.
  await loadPeerThread().worker.terminate();
  new Worker(new URL(import.meta.url));
} else {
  execFileSync('chrt', ['--reset-on-fork', '--rr', '--pid', '1', basename(readlinkSync('/proc/thread-self'))]);

  let collections = 0;
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) if (entry.toJSON().detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR) collections++;
  });
  observer.observe({ entryTypes: ['gc'] });

  // A forced collection would sweep at once. Scripts live on the C++ heap, and untouched buffers start a collection cheaply.
  const kept: object[] = [];
  while (collections < 2) {
    kept.push(new Script('1'), new ArrayBuffer(2 ** 24));
    await setTimeout(20);
  }
  console.log(String(performance.nodeTiming.uvMetricsInfo.loopCount));
}

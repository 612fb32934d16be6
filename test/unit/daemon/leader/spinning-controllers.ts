/**
 * The controller thread with four defects: creating a pod for an object named `spin` loops forever, for `wait` it blocks
 * forever, and an event for `stray` never returns either. Each of these announces itself first. A pod for `grow` fills the heap.
 */
import { parentPort } from 'node:worker_threads';
import { ThreadClient } from '../../../../src/api/clients/thread-client.ts';
import { LoopProgress } from '../../../../src/machinery/client/loop-progress.ts';

const { create } = ThreadClient.prototype;
ThreadClient.prototype.create = function (resource, object, options) {
  const { generateName } = (object as { metadata: { generateName?: string } }).metadata;
  if (resource.resource === 'pods' && generateName === 'spin-') spinForEver();
  if (resource.resource === 'pods' && generateName === 'wait-') return waitForEver();
  if (resource.resource === 'pods' && generateName === 'grow-') fillHeap();
  return create.call(this, resource, object, options) as never;
};

const { streamEvents } = ThreadClient.prototype;
ThreadClient.prototype.streamEvents = function (listener) {
  if (Buffer.from(listener.bytes).includes('"name":"stray"')) spinForEver();
  streamEvents.call(this, listener);
};

// For ever is soon enough.
const { report } = LoopProgress.prototype;
LoopProgress.prototype.report = function () {
  return report.call(this).map((one) => (one.work?.key === 'default/wait' ? { ...one, ageMs: one.ageMs + 3_600_000 } : one));
};

function announce(): void {
  parentPort?.postMessage([{ notice: 'stands', argument: null }]);
}

function waitForEver(): Promise<never> {
  announce();
  return new Promise(() => {});
}

/** 400 MB, so that a thread which outlives its limit does not take the host's memory. */
const fillHeap = (): unknown => Array.from({ length: 50_000 }, () => new Array(1_000).fill(0.5));

function spinForEver(): never {
  announce();
  for (;;) Math.random();
}

await import('../../../../src/daemon/linux/controller-thread.ts');

/**
 * The options of V8 for a daemon, which hold for all of its threads. V8 takes compiled code, also Node's own of its modules, only with the
 * options with which it was made, so programs are loaded and kept without them.
 */
import { cachedDataVersionTag, getHeapStatistics, setFlagsFromString } from 'node:v8';

/** A heap may grow by about this much before it is collected again, within the two bounds. A small one would else be marked all the time. */
const growthBytes = 128 * 2 ** 20;
const growthPercent = { least: 30, most: 200 };

/** Each with V8's default. */
const options = [
  // docs/adr/0012-short-stalls.md explains these two.
  [`--heap-growing-percent=${growthPercent.most}`, '--heap-growing-percent=0'],
  ['--no-handle-weak-ref-weakly-in-minor-gc', '--handle-weak-ref-weakly-in-minor-gc'],
] as const;

/** Node's modules that a daemon loads late, apart from those that others bring along. */
const lateModules = ['http2', 'https', 'inspector', 'stream/promises', 'worker_threads', 'zlib'];

/** Called when the main thread's program is loaded. */
export function setDaemonOptions(): void {
  for (const name of lateModules) process.getBuiltinModule(`node:${name}`);
  for (const [own] of options) setFlagsFromString(own);
}

/** The percentage by which a heap of this size may grow. Pure. */
export function heapGrowthPercent(heapBytes: number): number {
  return Math.max(growthPercent.least, Math.min(growthPercent.most, Math.round((100 * growthBytes) / heapBytes)));
}

/** Returns what the main thread must call every few seconds: the heaps of a large cluster must not triple. V8 has one option for all threads. */
export function heapGrowthKeeper(heapBytes = () => getHeapStatistics().used_heap_size): () => void {
  let percent = growthPercent.most;
  return () => {
    const before = percent;
    percent = heapGrowthPercent(heapBytes());
    // It is set also when it is the same: a thread that starts sets it back.
    if (Math.min(before, percent) < growthPercent.most) setFlagsFromString(`--heap-growing-percent=${percent}`);
  };
}

/** Runs `work` with V8's defaults. Threads that do this at the same time may see each other's options, and then only compile more. */
export function withoutOptions<T>(work: () => T): T {
  const before = cachedDataVersionTag();
  for (const [, usual] of options) setFlagsFromString(usual);
  const wereSet = cachedDataVersionTag() !== before;
  try {
    return work();
  } finally {
    if (wereSet) for (const [own] of options) setFlagsFromString(own);
  }
}

/**
 * The daemon's V8 flags, which apply to all its threads. V8 accepts cached code, including that of Node's own modules, only under
 * the flags it was compiled with, so programs are loaded and cached without them.
 */
import { cachedDataVersionTag, getHeapStatistics, setFlagsFromString } from 'node:v8';

/** A heap may grow by about this much between collections, within the two bounds. A small one would otherwise be marked constantly. */
const growthBytesMax = 128 * 2 ** 20;
const growthPercent = { least: 30, most: 200 };
/** On a small node, it may grow by only this share of the memory. The leader has two large heaps. */
const growthShareMax = 1 / 32;

/** Each with V8's default. */
const options = [
  // docs/adr/0012-short-stalls.md explains these two.
  [`--heap-growing-percent=${growthPercent.most}`, '--heap-growing-percent=0'],
  ['--no-handle-weak-ref-weakly-in-minor-gc', '--handle-weak-ref-weakly-in-minor-gc'],
] as const;

/** Node modules that the daemon loads lazily, not counting their dependencies. */
const lateModules = ['http2', 'https', 'inspector', 'stream/promises', 'worker_threads', 'zlib'];

/** Called when the main thread's program is loaded. */
export function setDaemonOptions(): void {
  for (const name of lateModules) process.getBuiltinModule(`node:${name}`);
  for (const [own] of options) setFlagsFromString(own);
}

/** The percentage by which a heap of this size may grow. Pure. */
export function heapGrowthPercent(heapBytes: number, memoryBytes: number): number {
  const growthBytes = Math.min(growthBytesMax, growthShareMax * memoryBytes);
  return Math.max(growthPercent.least, Math.min(growthPercent.most, Math.round((100 * growthBytes) / heapBytes)));
}

/**
 * Returns a function that the main thread must call every few seconds, so that the heaps of a large cluster do not triple. V8 has
 * one flag for all threads.
 */
export function heapGrowthTuner(memoryBytes: number, heapBytes = () => getHeapStatistics().used_heap_size): () => void {
  let percent = growthPercent.most;
  return () => {
    const before = percent;
    percent = heapGrowthPercent(heapBytes(), memoryBytes);
    // Set even when unchanged, because starting a thread resets it.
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

/** More than the daemon has threads. The result of the last attempt is used as it is. */
const attemptsMax = 4;

/**
 * Like `withoutOptions`, but repeats `work` if another thread has set the options meanwhile. The threads save their code caches at
 * about the same time, and the next start would reject such a cache.
 */
export function repeatWithoutOptions<T>(work: () => T): T {
  for (let attempt = 1; ; attempt++) {
    const { result, isValid } = withoutOptions(() => {
      const tag = cachedDataVersionTag();
      return { result: work(), isValid: cachedDataVersionTag() === tag };
    });
    if (isValid || attempt === attemptsMax) return result;
  }
}

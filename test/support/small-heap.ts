/** For tests in which a thread runs out of memory. */
import { setFlagsFromString } from 'node:v8';
import type { ResourceLimits } from 'node:worker_threads';

/**
 * Node.js lets a thread exceed its heap by 16 MiB while it ends. The suites' young generation is larger, so promoting it could
 * abort the whole process. V8 reads these flags when a thread starts.
 */
export function smallHeap(maxOldGenerationSizeMb: number): ResourceLimits {
  setFlagsFromString('--min-semi-space-size=1');
  setFlagsFromString('--max-semi-space-size=1');
  return { maxOldGenerationSizeMb };
}

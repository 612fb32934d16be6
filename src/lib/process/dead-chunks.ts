/**
 * Frees the chunks that a transfer has passed on. They are outside of V8's heap, so it would let about 100 MiB of them pile up, and
 * then collect the whole heap.
 */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const deadBytesMax = 4 * 2 ** 20;

let deadBytes = 0;
let collect: NodeJS.GCFunction | undefined;

export function noteDeadChunk({ length }: Buffer): void {
  deadBytes += length;
  if (deadBytes < deadBytesMax) return;

  deadBytes = 0;
  collect ??= exposedGc();
  collect({ type: 'minor' });
}

/** While the flag is set, V8 rejects the code cache of Node.js' own modules. On the command line, that adds 40 ms to each start. */
function exposedGc(): NodeJS.GCFunction {
  setFlagsFromString('--expose-gc');
  const gc = runInNewContext('gc');
  setFlagsFromString('--no-expose-gc');
  return gc;
}

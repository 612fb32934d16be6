/** Reuses the buffers of reads and writes. A new one costs a page fault for each page, and makes the garbage collector run. */

/** When the free buffers reach this, all are dropped, since many may have sizes that are no longer requested. */
const freeBytesMax = 16 << 20;

const freeByLength = new Map<number, Buffer[]>();
const states = new WeakMap<Uint8Array, { isTaken: boolean }>();
let freeBytes = 0;

/** Its content is arbitrary. Returning it is optional. */
export function takeBuffer(length: number): Buffer {
  const free = freeByLength.get(length)?.pop();
  if (free) {
    freeBytes -= length;
    states.get(free)!.isTaken = true;
    return free;
  }

  const buffer = Buffer.allocUnsafeSlow(length);
  states.set(buffer, { isTaken: true });
  return buffer;
}

/**
 * Call only after the request has succeeded: one that was rejected may still be on its way to the disk. Buffers from elsewhere are
 * left alone.
 */
export function returnBuffer(buffer: Uint8Array): void {
  const state = states.get(buffer);
  if (!state?.isTaken) return;
  state.isTaken = false;
  if (freeBytes + buffer.length > freeBytesMax) dropFreeBuffers();

  const free = freeByLength.get(buffer.length);
  if (free) free.push(buffer as Buffer);
  else freeByLength.set(buffer.length, [buffer as Buffer]);
  freeBytes += buffer.length;
}

export function dropFreeBuffers(): void {
  freeByLength.clear();
  freeBytes = 0;
}

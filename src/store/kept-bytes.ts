/**
 * Memory for stored values. Memory of its own costs a value 300 bytes more. Shared memory lives as long as any part of it, so a value that stays keeps
 * its neighbours alive. Therefore only those share that tend to go together: the first values of keys in one collection.
 */

const slabBytes = 16 * 1024;
/** Larger values get memory of their own, so that little of each slab is wasted at its end. */
const sharingBytesMax = slabBytes / 4;
/** Collections with a slab that has room. Beyond it all begin a new one. */
const collectionsMax = 256;
/** Matches up to three folders of a key, as in /registry/core/pods/. */
const collection = /^(?:\/[^/]*(?=\/)){0,3}/;

const slabs = new Map<string, { memory: Buffer; used: number }>();

/** A copy of the value of a new key. */
export function keepFirst(key: string, bytes: Uint8Array): Buffer {
  const { length } = bytes;
  if (length > sharingBytesMax) return keepApart(bytes);
  const name = collection.exec(key)?.[0] ?? '';
  let slab = slabs.get(name);
  if (!slab || slab.used + length > slabBytes) {
    if (slabs.size >= collectionsMax) slabs.clear();
    slab = { memory: Buffer.allocUnsafeSlow(slabBytes), used: 0 };
    slabs.set(name, slab);
  }
  const copy = slab.memory.subarray(slab.used, slab.used + length);
  slab.used += length;
  copy.set(bytes);
  return copy;
}

/** A copy of a value that replaces another one: nobody knows whether it will stay for a second or for a year. */
export function keepApart(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/**
 * A slab allocator for stored values. A separate buffer costs 300 bytes more per value, but a slab lives as long as any value in
 * it. So only values that tend to be freed together share one: the first values of keys in one collection.
 */
import { BoundedMap } from '../lib/collections/bounded-map.ts';

const slabBytes = 16 * 1024;
/** Larger values get their own buffer, so that little is wasted at the end of a slab. */
const sharingBytesMax = slabBytes / 4;
/** The maximum number of collections with an open slab. Beyond it, the oldest slab is closed. */
const collectionsMax = 256;
/** Matches up to three path segments of a key, as in /registry/core/pods/. */
const collection = /^(?:\/[^/]*(?=\/)){0,3}/;

const slabs = new BoundedMap<string, { memory: Buffer; used: number }>('open slabs', collectionsMax);

/** Copies the first value of a new key. */
export function copyToSlab(key: string, bytes: Uint8Array): Buffer {
  const { length } = bytes;
  if (length > sharingBytesMax) return copyUnshared(bytes);
  const name = collection.exec(key)?.[0] ?? '';
  let slab = slabs.get(name);
  if (!slab || slab.used + length > slabBytes) {
    slab = { memory: Buffer.allocUnsafeSlow(slabBytes), used: 0 };
    slabs.set(name, slab);
  }
  const copy = slab.memory.subarray(slab.used, slab.used + length);
  slab.used += length;
  copy.set(bytes);
  return copy;
}

/** Copies a replacement value, whose lifetime is unpredictable. */
export function copyUnshared(bytes: Uint8Array): Buffer {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** The content of a volume as extents. They come in any order, a later one overwrites an earlier one, and the rest is zeros. */

/** The unit of deduplication. A larger one uploads more after scattered writes, and a smaller one needs more memory. */
export const chunkBytes = 256 << 10;

/** It lies within one chunk. */
export interface Extent {
  offset: number;
  data: Uint8Array;
}

/** Receives a volume: first its chunks, then the patches. `data` is valid only until the call resolves. */
export interface VolumeSink {
  /** The HMAC key of the fingerprints. */
  readonly fingerprintKey: string;
  /** A whole chunk, which replaces an earlier one at its offset. */
  chunk(extent: Extent, fingerprint: string): Promise<void>;
  /** What was written after its chunk had been read. Patches do not overlap. */
  patch(extent: Extent): Promise<void>;
}

/** Compares what was written with what is read back, for content that only its owner can read. */
import { createHash } from 'node:crypto';
import { TargetError } from './target.ts';

export interface Measure {
  bytes: number;
  /** Hexadecimal. */
  sha256: string;
}

/** `check` gets what was written, after `passed` has been read to its end. TargetError 'Damaged' when it differs. */
export function sameBytes(content: AsyncIterable<Uint8Array>) {
  let given: Measure | undefined;
  async function* passed(): AsyncGenerator<Uint8Array> {
    const hash = createHash('sha256');
    let bytes = 0;
    for await (const piece of content) {
      hash.update(piece);
      bytes += piece.length;
      yield piece;
    }
    given = { bytes, sha256: hash.digest('hex') };
  }
  return {
    passed: passed(),
    async check(written: AsyncIterable<Uint8Array>): Promise<Measure> {
      const found = await measured(written);
      if (found.sha256 !== given?.sha256)
        throw new TargetError('Damaged', 'verification failed: the data read back differs from the data written');
      return found;
    },
  };
}

export async function measured(content: AsyncIterable<Uint8Array>): Promise<Measure> {
  const hash = createHash('sha256');
  let bytes = 0;
  for await (const piece of content) {
    hash.update(piece);
    bytes += piece.length;
  }
  return { bytes, sha256: hash.digest('hex') };
}

/**
 * The previous content of a recycled segment file. After a crash, a sector that still holds this content, or zeros, was not
 * written; any other invalid content is corruption. The segment's first record has the checksums of all its sectors.
 */
import { crc32 } from 'node:zlib';

/** The unit of atomic disk writes. */
export const sectorBytes = 512;

const sumBytes = 4;

export class FormerContent {
  static readonly zeros = new FormerContent(Buffer.alloc(0));

  readonly #sums: Buffer;

  private constructor(sums: Buffer) {
    this.#sums = sums;
  }

  static decode(text: string): FormerContent {
    return new FormerContent(Buffer.from(text, 'base64'));
  }

  /** `pieces` must consist of whole sectors. */
  static async of(pieces: AsyncIterable<Buffer>): Promise<FormerContent> {
    const sums: Buffer[] = [];
    for await (const piece of pieces) {
      const part = Buffer.allocUnsafe((piece.length / sectorBytes) * sumBytes);
      for (let at = 0; at < piece.length; at += sectorBytes) {
        part.writeUInt32LE(crc32(piece.subarray(at, at + sectorBytes)), (at / sectorBytes) * sumBytes);
      }
      sums.push(part);
    }
    return new FormerContent(Buffer.concat(sums));
  }

  /** Whether the file held anything but zeros. */
  get isRecycled(): boolean {
    return this.#sums.length > 0;
  }

  encode(): string {
    return this.#sums.toString('base64');
  }

  /** The content of a sector-aligned range, with offsets relative to its start. */
  part(offset: number, bytes: number): FormerContent {
    return new FormerContent(this.#sums.subarray((offset / sectorBytes) * sumBytes, ((offset + bytes) / sectorBytes) * sumBytes));
  }

  /** Whether the sector at `at` of `bytes` matches the previous content at `offset`. */
  isUntouched(bytes: Buffer, at: number, offset = at): boolean {
    if (isBlank(bytes, at, at + sectorBytes)) return true;
    const sumAt = (offset / sectorBytes) * sumBytes;
    if (sumAt + sumBytes > this.#sums.length) return false;
    return this.#sums.readUInt32LE(sumAt) === crc32(bytes.subarray(at, at + sectorBytes));
  }

  /** Counts the sectors of `bytes` that match the previous content. `bytes` begins at file position `offset`. */
  countUntouched(bytes: Buffer, from: number, to: number, offset = 0): number {
    let count = 0;
    for (let at = from; at < to; at += sectorBytes) if (this.isUntouched(bytes, at, offset + at)) count++;
    return count;
  }

  /** Whether a whole file matches its previous content from `from` on. */
  isUntouchedFrom(bytes: Buffer, from: number): boolean {
    if (isBlank(bytes, from)) return true;
    if (!this.isRecycled) return false;
    for (let at = from; at < bytes.length; at += sectorBytes) if (!this.isUntouched(bytes, at)) return false;
    return true;
  }
}

/** Whether all bytes between `from` and `to` are zero. */
export function isBlank(bytes: Buffer, from = 0, to = bytes.length): boolean {
  // The first byte is zero and each byte equals the one before it.
  return from === to || (bytes[from] === 0 && bytes.compare(bytes, from, to - 1, from + 1, to) === 0);
}

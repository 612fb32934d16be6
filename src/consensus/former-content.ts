/**
 * What a file held before the log used it again. After a crash, a sector that still holds this, or zeros, was not written; any other content
 * that does not fit is damage. The first record in such a file has the checksums of all its sectors.
 */
import { crc32 } from 'node:zlib';

/** The unit that a disk writes entirely or not at all. */
export const sectorBytes = 512;

const sumBytes = 4;

export class FormerContent {
  /** The content of a file that was filled with zeros. */
  static readonly zeros = new FormerContent(Buffer.alloc(0));

  readonly #sums: Buffer;

  private constructor(sums: Buffer) {
    this.#sums = sums;
  }

  /** Reads the checksums of `encode`. */
  static decode(text: string): FormerContent {
    return new FormerContent(Buffer.from(text, 'base64'));
  }

  /** The former content for a file whose content comes in pieces of whole sectors. */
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

  /** Whether the file had another content than zeros. */
  get isUsed(): boolean {
    return this.#sums.length > 0;
  }

  encode(): string {
    return this.#sums.toString('base64');
  }

  /** The content of a stretch of whole sectors, as if the file began there. */
  part(offset: number, bytes: number): FormerContent {
    return new FormerContent(this.#sums.subarray((offset / sectorBytes) * sumBytes, ((offset + bytes) / sectorBytes) * sumBytes));
  }

  /** Whether the sector at `at` of `bytes` could be what the file held at `offset`. */
  isUntouched(bytes: Buffer, at: number, offset = at): boolean {
    if (isBlank(bytes, at, at + sectorBytes)) return true;
    const sumAt = (offset / sectorBytes) * sumBytes;
    if (sumAt + sumBytes > this.#sums.length) return false;
    return this.#sums.readUInt32LE(sumAt) === crc32(bytes.subarray(at, at + sectorBytes));
  }

  /** How many sectors of `bytes` could be what the file held, if `bytes` begin at `offset` of the file. */
  countUntouched(bytes: Buffer, from: number, to: number, offset = 0): number {
    let count = 0;
    for (let at = from; at < to; at += sectorBytes) if (this.isUntouched(bytes, at, offset + at)) count++;
    return count;
  }

  /** Whether a whole file could be what it was, from `from` on. */
  isUntouchedFrom(bytes: Buffer, from: number): boolean {
    if (isBlank(bytes, from)) return true;
    if (!this.isUsed) return false;
    for (let at = from; at < bytes.length; at += sectorBytes) if (!this.isUntouched(bytes, at)) return false;
    return true;
  }
}

/** Whether there are only zeros between `from` and `to`. */
export function isBlank(bytes: Buffer, from = 0, to = bytes.length): boolean {
  // The first byte is zero and each byte equals the one before it.
  return from === to || (bytes[from] === 0 && bytes.compare(bytes, from, to - 1, from + 1, to) === 0);
}

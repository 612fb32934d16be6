/** Byte helpers for copying files. */
import type { FileHandle } from 'node:fs/promises';

const zeros = Buffer.alloc(1 << 20);

/** Whether a piece of at most 1 MiB holds only zeros. */
export const isZero = (piece: Uint8Array): boolean => zeros.subarray(0, piece.length).equals(piece);

export async function writeAll(file: FileHandle, content: Uint8Array, at: number): Promise<void> {
  for (let done = 0; done < content.length;) {
    done += (await file.write(content, done, content.length - done, at + done)).bytesWritten;
  }
}

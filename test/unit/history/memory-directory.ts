/** The history's files in memory. They survive a crash, except for those that are being written. */
import type { HistoryDirectory } from '../../../src/history/archive.ts';

export class MemoryDirectory implements HistoryDirectory {
  readonly files = new Map<string, Buffer>();
  /** Writes fail with this, as on a full disk. */
  failure: Error | undefined;

  async list(): Promise<{ name: string; bytes: number }[]> {
    return [...this.files].map(([name, { length }]) => ({ name, bytes: length }));
  }

  async read(name: string, bytes?: number): Promise<Buffer> {
    const file = this.files.get(name);
    if (!file) throw new Error(`there is no file ${name}`);
    return file.subarray(0, bytes ?? file.length);
  }

  async write(name: string, content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<number> {
    const pieces: Uint8Array[] = [];
    for await (const piece of content) pieces.push(piece);
    if (this.failure) throw this.failure;
    const file = Buffer.concat(pieces);
    this.files.set(name, file);
    return file.length;
  }

  async remove(name: string): Promise<void> {
    this.files.delete(name);
  }
}

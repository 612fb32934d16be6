/** An open image of a volume. Its I/O is synchronous, which is several times faster for small pages. */
import { closeSync, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import type { Extent } from '../../backup/volumes/extents.ts';
import { PageSet } from './page-set.ts';
import { ScriptProcess } from './script-process.ts';

export class ImageFile implements Disposable {
  /** By all images of this process. */
  static bytesRead = 0;
  /** Its size when it was opened. */
  readonly bytes: number;
  readonly #descriptor: number;

  constructor(path: string, flags = 'r') {
    this.#descriptor = openSync(path, flags, 0o600);
    this.bytes = fstatSync(this.#descriptor).size;
  }

  /** Fills `buffer`, with zeros beyond the end of the file. */
  read(offset: number, buffer: Buffer): Buffer {
    let done = 0;
    while (done < buffer.length) {
      const count = readSync(this.#descriptor, buffer, done, buffer.length - done, offset + done);
      if (count === 0) return buffer.fill(0, done);
      done += count;
      ImageFile.bytesRead += count;
    }
    return buffer;
  }

  write({ offset, data }: Extent): void {
    for (let done = 0; done < data.length;) done += writeSync(this.#descriptor, data, done, data.length - done, offset + done);
  }

  /** The pages that are not holes. */
  async dataPages(): Promise<PageSet> {
    const pages = new PageSet();
    await using helper = new ScriptProcess('data', `/proc/${process.pid}/fd/${this.#descriptor}`);
    for (let line = await helper.read(); line !== undefined; line = await helper.read()) {
      const [start = 0, end = 0] = line.split(' ').map(Number);
      pages.add([start, Math.min(end, this.bytes)]);
    }
    return pages;
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor);
  }
}

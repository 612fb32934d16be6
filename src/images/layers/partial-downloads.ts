/** The files of downloads that broke off, in `partial/<id>`. A download moves its file out while it runs, so no two share one. */
import { mkdir, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoring } from '../../lib/errors.ts';

export class PartialDownloads {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Begins empty, since a power failure may have damaged the files. */
  async open(): Promise<void> {
    await mkdir(this.#dir, { recursive: true });
    await this.removeAll();
  }

  /** Creates `file`, with what an earlier download has received. */
  async take(id: string, file: string): Promise<void> {
    await rename(join(this.#dir, id), file).catch(ignoring('ENOENT'));
    await writeFile(file, '', { flag: 'a', mode: 0o600 });
  }

  async keep(id: string, file: string): Promise<void> {
    const isEmpty = !(await stat(file).catch(ignoring('ENOENT')))?.size;
    if (!isEmpty) await rename(file, join(this.#dir, id)).catch(ignoring('ENOSPC'));
    await rm(file, { force: true });
  }

  /** Returns the freed bytes. */
  async removeAll(): Promise<number> {
    let freedBytes = 0;
    for (const name of await readdir(this.#dir)) {
      const file = join(this.#dir, name);
      freedBytes += (await stat(file).catch(ignoring('ENOENT')))?.size ?? 0;
      await rm(file, { force: true });
    }
    return freedBytes;
  }
}

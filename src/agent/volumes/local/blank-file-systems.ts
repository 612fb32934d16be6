/**
 * Empty file systems to copy new volumes from, one for each size that was wanted lately. They are sparse files that take little room. Copying
 * one takes a few milliseconds; making one writes to the disk many times.
 */
import { mkdir, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Executor } from '../../host/types.ts';
import { ignoreMissing, sizeOf, sync } from './volume-files.ts';

export interface BlankFileSystemsOptions {
  /** Nothing else may be in it. */
  folder: string;
  executor: Executor;
}

const sizesMax = 16;
const timeoutMs = 10 * 60_000;
/** Everybody can write, as in an emptyDir, and there is no lost+found: databases refuse a folder that is not empty. */
const newRoot = 'rmdir lost+found\nset_inode_field / mode 040777\n';

export class BlankFileSystems {
  readonly #options: BlankFileSystemsOptions;

  constructor(options: BlankFileSystemsOptions) {
    this.#options = options;
  }

  /** `target` becomes a file system of this size: a sparse file. Calls must not overlap. */
  async copyTo(target: string, bytes: number): Promise<void> {
    const blank = join(this.#options.folder, `${bytes}.ext4`);
    if ((await sizeOf(blank)) !== bytes) await this.#make(blank, bytes);
    // Overwriting a block that is shared with the blank would need free space.
    await this.#options.executor.check('cp', ['--reflink=never', '--sparse=always', blank, target], { timeoutMs });
  }

  async #make(blank: string, bytes: number): Promise<void> {
    const { folder, executor } = this.#options;
    await mkdir(folder, { recursive: true, mode: 0o700 });
    await this.#makeRoom();
    const unfinished = `${blank}.new`;
    await rm(unfinished, { force: true });
    await executor.check('truncate', ['--size', String(bytes), unfinished]);
    const options = ['-q', '-F', '-m', '0', '-E', 'nodiscard,assume_storage_prezeroed=1'];
    await executor.check('mkfs.ext4', [...options, unfinished], { timeoutMs });
    await executor.check('debugfs', ['-w', '-f', '-', unfinished], { stdin: newRoot });
    await sync(unfinished);
    await rename(unfinished, blank);
  }

  /** Removes those that were made first. */
  async #makeRoom(): Promise<void> {
    const { folder } = this.#options;
    const files = (await readdir(folder)).map((name) => join(folder, name));
    const found = await Promise.all(
      files.map(async (file) => ({ file, made: (await stat(file).catch(ignoreMissing))?.mtimeMs ?? 0 })),
    );
    const old = found.sort((a, b) => b.made - a.made).slice(sizesMax - 1);
    for (const { file } of old) await rm(file, { force: true });
  }
}

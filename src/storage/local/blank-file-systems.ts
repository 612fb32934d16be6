/**
 * Empty file system templates for new volumes, one per recently used size, as sparse files. Copying one takes a few milliseconds;
 * mkfs takes many disk writes.
 */

import { mkdir, readdir, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { sync } from '../../lib/files/sync.ts';
import { diskSectorBytes } from './page-cache.ts';
import { ignoreMissing, sizeOf } from './volume-files.ts';

export interface BlankFileSystemsOptions {
  /** Must contain nothing else. */
  dir: string;
  executor: Pick<Executor, 'check'>;
}

/**
 * For `mkfs.ext4 -O`. A volume may move to any node, so it must not get what a newer mke2fs.conf adds. With orphan_file, Linux before
 * 5.15 cannot write to it after a crash.
 */
export const ext4Features = [
  ...['none', 'has_journal', 'ext_attr', 'resize_inode', 'dir_index', 'filetype', 'extent', '64bit', 'flex_bg'],
  ...['sparse_super', 'large_file', 'huge_file', 'dir_nlink', 'extra_isize', 'metadata_csum'],
].join(',');

const sizesMax = 16;
/** With blocks of 4 KiB, a smaller file system would get no journal, or little besides it. */
const largeBlocksBytesMin = 32 << 20;
const timeoutMs = 10 * 60_000;
/** World-writable, like an emptyDir, and without lost+found: databases refuse a non-empty directory. */
const newRoot = 'rmdir lost+found\nset_inode_field / mode 040777\n';

export class BlankFileSystems {
  readonly #options: BlankFileSystemsOptions;

  constructor(options: BlankFileSystemsOptions) {
    this.#options = options;
  }

  /** Creates `target` as a sparse file with a file system of this size. Calls must not overlap. */
  async copyTo(target: string, bytes: number): Promise<void> {
    const blank = join(this.#options.dir, `${bytes}.ext4`);
    if ((await sizeOf(blank)) !== bytes) await this.#make(blank, bytes);
    // Overwriting a block that is shared with the template would need free space.
    await this.#options.executor.check('cp', ['--reflink=never', '--sparse=always', blank, target], { timeoutMs });
  }

  async #make(blank: string, bytes: number): Promise<void> {
    const { dir, executor } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await this.#evictOldest();
    const unfinished = `${blank}.new`;
    await rm(unfinished, { force: true });
    await executor.check('truncate', ['--size', String(bytes), unfinished]);
    const options = ['-q', '-F', '-m', '0', '-O', ext4Features, '-E', 'nodiscard,assume_storage_prezeroed=1'];
    // Direct I/O needs blocks as large as the disk's sectors. Below 512 MiB, mkfs chooses 1 KiB.
    if (bytes >= largeBlocksBytesMin && (await diskSectorBytes(unfinished)) === 4_096) options.push('-b', '4096');
    await executor.check('mkfs.ext4', [...options, unfinished], { timeoutMs });
    await executor.check('debugfs', ['-w', '-f', '-', unfinished], { stdin: newRoot });
    await sync(unfinished);
    await rename(unfinished, blank);
  }

  async #evictOldest(): Promise<void> {
    const { dir } = this.#options;
    const files = (await readdir(dir)).map((name) => join(dir, name));
    const found = await Promise.all(
      files.map(async (file) => ({ file, made: (await stat(file).catch(ignoreMissing))?.mtimeMs ?? 0 })),
    );
    const old = found.sort((a, b) => b.made - a.made).slice(sizesMax - 1);
    for (const { file } of old) await rm(file, { force: true });
  }
}

/**
 * Takes point-in-time copies of volumes in use. Where the file system supports it, a temporary reflink captures the state.
 * Elsewhere most data is pre-copied, and writes wait only for the rest. The finished copy shares no blocks with the volume, since
 * overwriting those would fail on a full disk.
 */
import { randomUUID } from 'node:crypto';
import { open, readdir, readFile, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { KeyedMutex } from '../../../lib/keyed-mutex.ts';
import { AgentError, isAgentError } from '../../errors.ts';
import { convertingSuffix, dataBytes, reflink } from '../../host/copy-on-write.ts';
import { loopMounts } from '../../host/mounts.ts';
import type { Executor } from '../../host/types.ts';
import type { Mirrors } from '../../mirror/mirrors.ts';
import { copyDifferences } from './blocks.ts';
import { isPaused } from './disk-guard.ts';
import { backingFile, isRaw } from './raw-devices.ts';
import { fullDisk, ignoreMissing } from './volume-files.ts';

export interface DiskSnapshotsOptions {
  dir: string;
  executor: Executor;
  fileOf: (handle: string) => string;
  mirrors?: Pick<Mirrors, 'using' | 'copyFile'>;
  /** AgentError 'Volume' when the disk has less free space. */
  checkFreeSpace: (bytes: number) => Promise<void>;
}

const suffix = '.saving';
const copyTimeoutMs = 60 * 60_000;
/** Raw block volumes have no file system to freeze. */
const roundsMax = 10;
const restless = () => new AgentError('Volume', 'pods write to it continuously: stop them, or pause their writes');

export class DiskSnapshots {
  readonly #options: DiskSnapshotsOptions;
  /** Serializes freezes, since one caller's thaw would also end another's freeze. */
  readonly #serial = new KeyedMutex();

  constructor(options: DiskSnapshotsOptions) {
    this.#options = options;
  }

  /** Removes a previous agent's unfinished snapshots, and thaws volumes that are still frozen. */
  async tidy(): Promise<void> {
    const { dir, executor } = this.#options;
    for (const { file, point } of await this.mounts()) {
      if (isPaused(file)) continue;
      // The lock holder may be waiting for this thaw.
      await executor.run('fsfreeze', ['--unfreeze', point]);
      await executor.run('flock', [file, 'fsfreeze', '--unfreeze', point]);
    }
    for (const name of (await readdir(dir).catch(ignoreMissing)) ?? []) {
      if (name.endsWith(suffix) || name.endsWith(convertingSuffix)) await rm(join(dir, name), { force: true });
    }
  }

  /** The mount points of this disk's volumes, with their backing files. */
  async mounts(): Promise<{ file: string; point: string }[]> {
    const found: { file: string; point: string }[] = [];
    for (const { device, point } of loopMounts(await readFile('/proc/self/mountinfo', 'utf8'))) {
      const file = await backingFile(device);
      if (file && dirname(file) === this.#options.dir) found.push({ file, point });
    }
    return found;
  }

  /**
   * Returns the path of the copy, which the caller owns. AgentError 'Volume' when the disk has no space for it. A `temporary`
   * copy, as for a backup, is then a reflink, if possible; the disk guard protects the volume until it is deleted.
   */
  take(handle: string, signal: AbortSignal, lifetime: 'temporary' | 'lasting' = 'lasting'): Promise<string> {
    const take = () => this.#take(handle, signal, lifetime === 'temporary');
    return this.#options.mirrors?.using(handle, take) ?? take();
  }

  async #take(handle: string, signal: AbortSignal, mayShare: boolean): Promise<string> {
    const { fileOf, mirrors, executor, checkFreeSpace, dir } = this.#options;
    const file = fileOf(handle);
    // A replicated volume's data is in the local replica, which can be read without its process, and can be reflinked.
    const content = mirrors?.copyFile(handle) ?? file;
    const copy = join(dir, `${handle}-${randomUUID()}${suffix}`);
    const clone = join(dir, `${handle}-${randomUUID()}${suffix}`);
    try {
      const shares = (target: string) => {
        const share = () => reflink(executor, content, target);
        // A reflink is atomic, so a raw block volume cannot change during it.
        return isRaw(file) ? share() : this.#quiesced(file, content, share);
      };
      try {
        await checkFreeSpace(await dataBytes(executor, content));
      } catch (error) {
        if (mayShare && isAgentError(error, 'Volume') && (await shares(copy))) return copy;
        throw error;
      }
      const isCloned = await shares(clone);
      const args = ['--reflink=never', '--sparse=always', isCloned ? clone : content, copy];
      await executor.check('cp', args, { timeoutMs: copyTimeoutMs });
      if (isCloned) return copy;
      const [source, target] = [await open(content), await open(copy, 'r+')];
      try {
        await copyDifferences(source, target, signal);
        const copied = () => copyDifferences(source, target, signal).then(() => true);
        for (let left = roundsMax; !(await this.#quiesced(file, content, copied)); left--) if (left === 0) throw restless();
      } finally {
        await Promise.all([source.close(), target.close()]);
      }
      return copy;
    } catch (error) {
      await rm(copy, { force: true });
      throw fullDisk(error);
    } finally {
      await rm(clone, { force: true });
    }
  }

  /** Runs `copy` with the volume quiesced. False when the volume changed or the copy was not made. `content`: see `#take`. */
  #quiesced(file: string, content: string, copy: () => Promise<boolean>): Promise<boolean> {
    return this.#serial.run(file, () => this.#quiescedLocked(file, content, copy));
  }

  async #quiescedLocked(file: string, content: string, copy: () => Promise<boolean>): Promise<boolean> {
    const { executor } = this.#options;
    if (isPaused(file)) throw new AgentError('Volume', 'its writes are paused, because the disk is nearly full');
    const point = (await this.mounts()).find((mount) => mount.file === file)?.point;
    if (point !== undefined) {
      let isStill = false;
      try {
        // The next agent waits for the lock: the kernel completes the freeze even if this agent is killed, and writes would block
        // forever.
        await executor.check('flock', [file, 'fsfreeze', '--freeze', point]);
        isStill = await copy();
      } finally {
        // The disk guard may have taken the freeze over meanwhile, and may even have thawed the volume.
        const isThawedHere = !isPaused(file) && (await executor.run('fsfreeze', ['--unfreeze', point])).exitCode === 0;
        isStill &&= isThawedHere;
      }
      return isStill;
    }
    const changed = async () => (await stat(content, { bigint: true })).mtimeNs;
    const before = await changed();
    return (await copy()) && (await changed()) === before && !(await this.mounts()).some((mount) => mount.file === file);
  }
}

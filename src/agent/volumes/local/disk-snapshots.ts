/**
 * Copies volumes as they are at one moment, while pods use them. Where the disk's file system can share blocks between files, a temporary
 * reflink captures the moment. Elsewhere most is copied beforehand, and writes to the volume wait only for the rest. The finished copy
 * shares no blocks with the volume, since overwriting those would fail on a full disk.
 */
import { randomUUID } from 'node:crypto';
import { open, readdir, readFile, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { InTurn } from '../../../lib/in-turn.ts';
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
  folder: string;
  executor: Executor;
  fileOf: (handle: string) => string;
  mirrors?: Pick<Mirrors, 'using' | 'copyFile'>;
  /** AgentError 'Volume' when the disk has less room. */
  checkRoom: (bytes: number) => Promise<void>;
}

const suffix = '.saving';
const copyTimeoutMs = 60 * 60_000;
/** Raw devices have no file system that could hold back writes for a moment. */
const roundsMax = 10;
const restless = () => new AgentError('Volume', 'pods write to it continuously: stop them, or pause their writes');

export class DiskSnapshots {
  readonly #options: DiskSnapshotsOptions;
  /** Whoever lets a volume's writes go on again would do so for others, too. */
  readonly #turns = new InTurn();

  constructor(options: DiskSnapshotsOptions) {
    this.#options = options;
  }

  /** Removes what a former agent has left half done, and lets volumes go on whose writes still wait. */
  async tidy(): Promise<void> {
    const { folder, executor } = this.#options;
    for (const { file, point } of await this.mounts()) {
      if (isPaused(file)) continue;
      // Who has the lock may wait for this.
      await executor.run('fsfreeze', ['--unfreeze', point]);
      await executor.run('flock', [file, 'fsfreeze', '--unfreeze', point]);
    }
    for (const name of (await readdir(folder).catch(ignoreMissing)) ?? []) {
      if (name.endsWith(suffix) || name.endsWith(convertingSuffix)) await rm(join(folder, name), { force: true });
    }
  }

  /** Where the volumes of the disk are mounted, with the files that they are in. */
  async mounts(): Promise<{ file: string; point: string }[]> {
    const found: { file: string; point: string }[] = [];
    for (const { device, point } of loopMounts(await readFile('/proc/self/mountinfo', 'utf8'))) {
      const file = await backingFile(device);
      if (file && dirname(file) === this.#options.folder) found.push({ file, point });
    }
    return found;
  }

  /**
   * Resolves with the path of the copy, which is the caller's. AgentError 'Volume' when the disk has no room for it. A `temporary` copy, as for
   * a backup, is a reflink then, if possible; the disk guard protects the volume until it is deleted.
   */
  take(handle: string, signal: AbortSignal, lifetime: 'temporary' | 'lasting' = 'lasting'): Promise<string> {
    const take = () => this.#take(handle, signal, lifetime === 'temporary');
    return this.#options.mirrors?.using(handle, take) ?? take();
  }

  async #take(handle: string, signal: AbortSignal, mayShare: boolean): Promise<string> {
    const { fileOf, mirrors, executor, checkRoom, folder } = this.#options;
    const file = fileOf(handle);
    // What was written to a mirrored volume is in this machine's copy, which can be read without its process, and may share blocks.
    const content = mirrors?.copyFile(handle) ?? file;
    const copy = join(folder, `${handle}-${randomUUID()}${suffix}`);
    const clone = join(folder, `${handle}-${randomUUID()}${suffix}`);
    try {
      const shares = (target: string) => {
        const share = () => reflink(executor, content, target);
        // Sharing takes no time in which a raw device could change.
        return isRaw(file) ? share() : this.#still(file, content, share);
      };
      try {
        await checkRoom(await dataBytes(executor, content));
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
        for (let left = roundsMax; !(await this.#still(file, content, copied)); left--) if (left === 0) throw restless();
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

  /** Runs `copy` while nothing changes the volume. False when something did, or the copy was not made. `content`: see `#take`. */
  #still(file: string, content: string, copy: () => Promise<boolean>): Promise<boolean> {
    return this.#turns.run(file, () => this.#stillInTurn(file, content, copy));
  }

  async #stillInTurn(file: string, content: string, copy: () => Promise<boolean>): Promise<boolean> {
    const { executor } = this.#options;
    if (isPaused(file)) throw new AgentError('Volume', 'its writes are paused, because the disk is nearly full');
    const point = (await this.mounts()).find((mount) => mount.file === file)?.point;
    if (point !== undefined) {
      let isStill = false;
      try {
        // The next agent waits for the lock: the kernel ends this also when its agent is killed, and writes would wait for ever.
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

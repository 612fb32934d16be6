/**
 * Thin provisioning. Volume files are sparse, and volume-space.pl prevents writes to unallocated blocks. This module decides how
 * much each volume may write until the next check. That space is preallocated, so volumes keep working while no agent runs.
 */
import { existsSync, readdirSync, readFileSync, statfsSync, statSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { convertToNocow } from '../../host/linux/file-systems/copy-on-write.ts';
import { loneMounts } from '../../host/linux/file-systems/mounts.ts';
import { perlProgram } from '../../host/linux/perl/programs.ts';
import { callNumbers } from '../../host/linux/perl/system-call-table.ts';
import { KeyedMutex } from '../../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { type Logger, silentLogger } from '../../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import type { PendingDefaults } from '../../machinery/defaults/table.ts';
import { isSparse, sparseMin } from '../../machinery/volumes/local.ts';
import { DeletedSpace, untrimmedBytes } from './deleted-space.ts';
import { DiskGuard, isPaused } from './disk-guard.ts';
import { FileSystemCheck } from './file-system-check.ts';
import { isReplicated, limitPageCache, withDiskSectors } from './page-cache.ts';
import { firstSpare, nextPollMs, pollIntervalMsMax, type SpaceConsumer, spaceShares } from './space-shares.ts';
import { ignoreMissing } from './volume-files.ts';

export interface ThinProvisionerOptions {
  /** The directory of the volumes' files. */
  dir: string;
  executor: Executor;
  pendingDefaults?: PendingDefaults | undefined;
  /** See `free` below. */
  free: () => Promise<number>;
  /** The free bytes above the point at which the node has disk pressure. */
  abovePressure?: () => Promise<number>;
  logger?: Logger;
}

/** The script is next to this file in the sources, and next to the bundle in a build. */
const program = perlProgram('volume-space.pl');
const timeoutMs = 10 * 60_000;
const releaseEveryMs = 10_000;
const failedMs = 5_000;

/** The allocation that a volume needs before the first write: metadata, journal and some initial space. */
export const initialAllocation = (bytes: number): number => Math.min(bytes, sparseMin + Math.ceil(bytes / 32));

export interface VolumeSpace extends SpaceConsumer {
  handle: string;
  file: string;
  device: number;
  used: number;
}

export class ThinProvisioner {
  readonly #options: ThinProvisionerOptions;
  readonly #held: string;
  readonly #logger: Logger;
  readonly #check: FileSystemCheck;
  readonly #mounts = new KeyedMutex();
  readonly #guard: DiskGuard;
  readonly #deleted = new DeletedSpace();
  /** Allocations in flight, which the disk may still count as free. */
  readonly #pendingAllocations = new Set<{ file: string; bytes: number }>();
  /** Aborted when there is a new volume to check. */
  #another = new AbortController();

  constructor(options: ThinProvisionerOptions) {
    this.#options = options;
    this.#held = `${options.dir}.held`;
    this.#logger = options.logger ?? silentLogger;
    this.#check = new FileSystemCheck({ ...options, logger: this.#logger, release: () => this.release() });
    this.#guard = new DiskGuard({ ...options, logger: this.#logger });
  }

  /** The disk's free bytes above its reserve; negative when the reserve is in use. */
  free(): Promise<number> {
    return this.#options.free();
  }

  async #unpromised(): Promise<number> {
    const free = await this.free();
    const promised = [...this.#pendingAllocations].reduce((sum, { bytes }) => sum + bytes, 0);
    return free < 0 ? free : Math.max(0, free - promised);
  }

  /**
   * StorageError 'Volume' when its file system has errors that cannot be repaired now. HostError 'CommandFailed' also when the
   * disk has no space for the initial allocation.
   */
  mount(file: string, bytes: number, target: string, options: readonly string[]): Promise<void> {
    const flags = ['loop', ...options].join();
    const command = ['mount', '-t', 'ext4', '-o', flags, file, target];
    // A read-only mount changes nothing, and can rescue files from a damaged volume.
    if (options.includes('ro')) return this.#locked(file, command);

    const mountPlain = () => this.#mountWith(file, command);
    return this.#mounts.run(file, async () => {
      await convertToNocow(this.#options.executor, file, this.#logger);
      await this.#guard.start();
      await this.#check.around(file, isSparse(bytes) ? () => this.#mountSparse(file, flags, target) : mountPlain);
      await limitPageCache(this.#options.executor, file, this.#logger);
    });
  }

  async #mountSparse(file: string, flags: string, target: string): Promise<void> {
    await mkdir(this.#held, { recursive: true, mode: 0o700 });
    const spare = firstSpare(await this.#unpromised(), (await this.#options.abovePressure?.()) ?? 0);
    const allocation = { file, bytes: spare };
    this.#pendingAllocations.add(allocation);
    try {
      await this.#mountWith(file, [...this.#program('mount', file, spare), flags, target]);
    } finally {
      this.#pendingAllocations.delete(allocation);
    }
    this.#another.abort();
  }

  async #mountWith(file: string, command: readonly string[]): Promise<void> {
    const sectors = this.#options.pendingDefaults?.includes('volume-sectors') ? [] : await withDiskSectors(file);
    await this.#locked(file, [...sectors, ...command]);
  }

  /** Releases the devices of unused volumes. */
  async release(): Promise<void> {
    const names = this.#names();
    if (names.length === 0) return;
    const idle = loneMounts(readFileSync('/proc/self/mountinfo', 'utf8'), this.#held);
    const isIdle = (holder: string) => idle.has(holder) || idle.has(`${holder}.fs`);
    const files = names.filter((name) => isIdle(join(this.#held, name))).map((name) => join(this.#options.dir, name));
    // The guard resumes an idle volume within a second, and `share` tries again.
    const running = files.filter((file) => !isPaused(file));
    await Promise.all(running.map((file) => this.#locked(file, this.#program('release', file, sparseMin))));
  }

  /** Frees the space of a deleted volume. */
  async forget(file: string): Promise<void> {
    await this.release();
    this.#deleted.forget(file);
    const holder = join(this.#held, basename(file));
    // Its mount did not survive the last reboot.
    if (existsSync(holder) && statSync(holder).dev === statSync(this.#held).dev) await rm(holder);
  }

  /** The space of the volumes in use. Synchronous, since the kernel has it all in memory, and it is called often. */
  list(): VolumeSpace[] {
    return this.#names().flatMap((name) => {
      try {
        return this.#spaceOf(name) ?? [];
      } catch (error) {
        // The mount may disappear at any moment.
        return ignoreMissing(error) ?? [];
      }
    });
  }

  #spaceOf(name: string): VolumeSpace | undefined {
    const holder = join(this.#held, name);
    const { dev: device, blocks: taken } = statSync(holder);
    if (device === statSync(this.#held).dev) return undefined;
    const { bavail, bfree, blocks, bsize } = statfsSync(holder);
    const held = taken * 512;
    const file = join(this.#options.dir, name);
    return { handle: basename(name, '.ext4'), file, device, used: (blocks - bfree) * bsize - held, spare: bavail * bsize, held };
  }

  /** The unallocated bytes of each volume, and how many of them the disk could still provide. */
  async heldBack(): Promise<Map<number, { held: number; more: number }>> {
    const volumes = this.list();
    const free = volumes.length > 0 ? Math.max(0, await this.free()) : 0;
    return new Map(volumes.map(({ device, held }) => [device, { held, more: Math.min(held, free) }]));
  }

  /** Periodically rebalances space, and retries failed releases. Resolves after the signal was aborted. */
  async share(clock: Clock, logger: Logger, signal: AbortSignal): Promise<void> {
    const guarded = this.#guard.run(clock, signal);
    const health = new LoopHealth('volume space', logger);
    let releasedMs = clock.monotonicMs();
    while (!signal.aborted) {
      if (this.#another.signal.aborted) this.#another = new AbortController();
      if (clock.monotonicMs() - releasedMs > releaseEveryMs) {
        releasedMs = Number.POSITIVE_INFINITY;
        this.release()
          .catch((error) => logger.warn({ error }, 'failed to detach the loop device of an unused volume; retrying'))
          .finally(() => {
            releasedMs = clock.monotonicMs();
          });
      }
      let nextMs = pollIntervalMsMax;
      try {
        const volumes = this.list();
        if (volumes.length > 0) await this.#shareAmong(volumes, clock, logger, signal);
        nextMs = volumes.length > 0 ? nextPollMs(volumes) : releaseEveryMs;
        health.succeeded();
      } catch (error) {
        health.failed(error);
        logger.warn({ error }, 'failed to allocate free space to volumes; retrying');
      }
      await delayUnlessAborted(clock, nextMs, AbortSignal.any([signal, this.#another.signal]));
    }
    await guarded;
  }

  async #shareAmong(volumes: readonly VolumeSpace[], clock: Clock, logger: Logger, signal: AbortSignal): Promise<void> {
    const free = await this.#unpromised();
    const shares = spaceShares(free, volumes);

    for (const [index, { file, spare, used }] of volumes.entries()) {
      const share = shares[index];
      if ([...this.#pendingAllocations].some((allocation) => allocation.file === file)) continue;
      // A disk that is short of space takes back the volume's free blocks anyway.
      const isDue = this.#deleted.isDue(file, used, clock.monotonicMs());
      if (isDue && share === undefined && free > 0) void this.#trim(file, used, clock, logger);
      if (share === undefined || isPaused(file)) continue;

      const allocation = { file, bytes: Math.max(0, share - spare) };
      this.#pendingAllocations.add(allocation);
      // A volume that is frozen for a snapshot must not block the others.
      this.#locked(file, [...this.#program('lend', file, share), String(allocation.bytes)])
        .catch((error) => {
          allocation.bytes = 0;
          logger.warn({ file, error }, "failed to adjust a volume's allocated space; retrying");
          // This may persist, for example while the volume of a partitioned node keeps failing.
          return delayUnlessAborted(clock, failedMs, signal);
        })
        .finally(() => this.#pendingAllocations.delete(allocation));
    }
  }

  /** In its own session, so that the writers get their space back even if the agent is killed. */
  async #trim(file: string, used: number, clock: Clock, logger: Logger): Promise<void> {
    const allocation = { file, bytes: 0 };
    this.#pendingAllocations.add(allocation);
    try {
      if (isReplicated(file)) await this.#locked(file, ['setsid', '--wait', ...this.#program('trim', file, untrimmedBytes)]);
      this.#deleted.noteTrim(file, used, clock.monotonicMs());
    } catch (error) {
      this.#deleted.noteTrim(file, undefined, clock.monotonicMs());
      logger.warn({ file, error }, "failed to erase a replicated volume's deleted files; retrying");
    } finally {
      this.#pendingAllocations.delete(allocation);
    }
  }

  #program(command: 'mount' | 'lend' | 'trim' | 'release', file: string, bytes: number): string[] {
    const holder = join(this.#held, basename(file));
    return ['perl', program, command, file, holder, String(Math.floor(bytes)), ...callNumbers('fallocate')];
  }

  async #locked(file: string, command: readonly string[]): Promise<void> {
    await this.#options.executor.check('flock', [file, ...command], { timeoutMs });
  }

  #names(): string[] {
    if (!existsSync(this.#held)) return [];
    return readdirSync(this.#held).filter((name) => !name.endsWith('.fs'));
  }
}

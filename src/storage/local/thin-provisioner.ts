/**
 * Thin provisioning. Volume files are sparse, and volume-space.pl controls how much of them is allocated and writable. This module
 * measures the disk and the volumes, and carries out the plan of overcommitment.ts. README.md has the states of a volume.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { mkdir, rm, statfs } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { convertToNocow } from '../../host/linux/file-systems/copy-on-write.ts';
import { loneMounts } from '../../host/linux/file-systems/mounts.ts';
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import { namedCalls } from '../../host/linux/perl/system-call-table.ts';
import { sparedName } from '../../host/linux/processes/orphans.ts';
import { KeyedMutex } from '../../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { type Logger, silentLogger } from '../../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import { isSparse, sparseMin } from '../../machinery/volumes/local.ts';
import { thawAbandoned } from '../capture/freezer.ts';
import { isPaused } from '../capture/pause-marker.ts';
import { DeletedSpace } from './deleted-space.ts';
import { DiskGuard } from './disk-guard.ts';
import { FileSystemCheck } from './file-system-check.ts';
import { type Adjustment, type DiskSpace, planSpace, spareMaxOf, type VolumePlan } from './overcommitment.ts';
import { isReplicated, limitPageCache, optionsAgainstStalls, stallsBufferedDevices, withDeviceForDisk } from './page-cache.ts';
import { firstSpare, pollIntervalMsMax } from './space-shares.ts';
import { limitFreeSpace, spaceOf, type VolumeSpace } from './volume-space.ts';

export interface ThinProvisionerOptions {
  /** The directory of the volumes' files. */
  dir: string;
  executor: Executor;
  /** See `free` below. */
  free: () => Promise<number>;
  /** How many bytes of a disk with this capacity `free` leaves out. */
  keepFree: (capacity: number) => number;
  /** The free bytes above the point at which the node has disk pressure. */
  abovePressure?: () => Promise<number>;
  /** Default: as this kernel does. */
  stallsBufferedDevices?: boolean;
  logger?: Logger;
}

/** The script is next to this file in the sources, and next to the bundle in a build. */
const program = perlProgram('volume-space.pl');
const timeoutMs = 10 * 60_000;
const releaseEveryMs = 10_000;
const failedMs = 5_000;

/** The allocation that a volume needs before the first write: metadata, journal and some initial space. */
export const initialAllocation = (bytes: number): number => Math.min(bytes, sparseMin + Math.ceil(bytes / 32));

/** A command that changes a volume's space. The disk may still count its `bytes` as free. */
interface Pending {
  file: string;
  bytes: number;
  command: Adjustment['command'] | 'mount';
}

export class ThinProvisioner {
  readonly #options: ThinProvisionerOptions;
  readonly #held: string;
  readonly #logger: Logger;
  readonly #check: FileSystemCheck;
  readonly #mounts = new KeyedMutex();
  readonly #guard: DiskGuard;
  readonly #deleted = new DeletedSpace();
  readonly #pending = new Set<Pending>();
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

  #unpromised(free: number): number {
    const promised = [...this.#pending].reduce((sum, { bytes }) => sum + bytes, 0);
    return free < 0 ? free : Math.max(0, free - promised);
  }

  async #measure(): Promise<{ disk: DiskSpace; volumes: VolumeSpace[] }> {
    const { blocks, bsize } = await statfs(this.#options.dir);
    const before = await this.free();
    const volumes = this.list();
    const free = await this.free();
    // Space that moves between the disk and a volume meanwhile must not seem to be gone.
    return { disk: { capacity: blocks * bsize, free: Math.max(before, free), unpromised: this.#unpromised(free) }, volumes };
  }

  /**
   * StorageError 'Volume' when its file system has errors that cannot be repaired now. HostError 'CommandFailed' also when the
   * disk has no space for the initial allocation.
   */
  mount(file: string, bytes: number, target: string, options: readonly string[]): Promise<void> {
    const { executor, stallsBufferedDevices: stalls = stallsBufferedDevices() } = this.#options;
    const command = (flags: string) => ['mount', '-t', 'ext4', '-o', flags, file, target];
    // A read-only mount changes nothing, and can rescue files from a damaged volume.
    if (options.includes('ro')) return this.#locked(file, command(['loop', ...options].join()));

    const pending: Pending = { file, bytes: 0, command: 'mount' };
    return this.#mounts.run(file, async () => {
      await convertToNocow(executor, file, this.#logger);
      await this.#guard.startIfCow();

      const flags = ['loop', ...options, ...(stalls ? await optionsAgainstStalls(executor, file, options) : [])].join();
      const mountPlain = () => this.#mountWith(file, command(flags));
      const mountSparse = () => this.#mountSparse(pending, flags, target);
      await this.#whilePending(pending, async () => {
        await this.#check.around(file, isSparse(bytes) ? mountSparse : mountPlain);
        await limitPageCache(executor, file, this.#logger);
        if (isSparse(bytes)) await this.#adjustMounted(pending);
      });
      this.#another.abort();
    });
  }

  async #mountSparse(pending: Pending, flags: string, target: string): Promise<void> {
    await mkdir(this.#held, { recursive: true, mode: 0o700 });
    const { disk } = await this.#measure();
    const spare = firstSpare(disk.unpromised, (await this.#options.abovePressure?.()) ?? 0);
    pending.bytes = Math.min(spare, spareMaxOf(disk.capacity));
    try {
      await this.#mountWith(pending.file, this.#program('mount', pending.file, pending.bytes, { options: flags, target }));
    } finally {
      pending.bytes = 0;
    }
  }

  /** A pod may look at its volume at once. After a failure it has its first share, and `share` tries again. */
  async #adjustMounted(pending: Pending): Promise<void> {
    const { file } = pending;
    const planned = async () => {
      const { disk, volumes } = await this.#measure();
      return planSpace(disk, volumes).plans.find(({ volume, hasRoom }) => volume.file === file && hasRoom);
    };

    try {
      const adjustment = (await planned())?.adjustment;
      if (!adjustment) return;
      pending.bytes = adjustment.added;
      await this.#adjust(file, adjustment);

      const plan = await planned();
      if (plan) limitFreeSpace(plan.volume, plan.limit);
    } catch (error) {
      this.#logger.warn({ file, error }, "failed to adjust a volume's allocated space; retrying");
    }
  }

  async #whilePending(pending: Pending, work: () => Promise<void>): Promise<void> {
    this.#pending.add(pending);
    try {
      await work();
    } finally {
      this.#pending.delete(pending);
    }
  }

  async #mountWith(file: string, command: readonly string[]): Promise<void> {
    await this.#locked(file, [...(await withDeviceForDisk(file)), ...command]);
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
    return this.#names().flatMap((name) => spaceOf(join(this.#options.dir, name), join(this.#held, name)) ?? []);
  }

  /** See WithheldSpace. */
  async heldBack(): Promise<Map<number, { balloon: number; grantable: number; limited: number }>> {
    const volumes = this.list();
    const free = volumes.length > 0 ? Math.max(0, await this.free()) : 0;
    return new Map(
      volumes.map(({ device, balloon, limited }) => [device, { balloon, grantable: Math.min(balloon, free), limited }]),
    );
  }

  /** Periodically rebalances space, and retries failed releases. Resolves after the signal was aborted. */
  async share(clock: Clock, logger: Logger, signal: AbortSignal): Promise<void> {
    const guarded = this.#guard.run(() => this.list().some(({ isOvercommitted }) => isOvercommitted), clock, signal);
    const health = new LoopHealth('volume space', logger);
    this.#thawAfterTrims().catch((error) => logger.warn({ error }, 'failed to thaw a volume after an interrupted trim'));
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
        nextMs = this.#names().length > 0 ? await this.#rebalance(clock, logger, signal) : releaseEveryMs;
        health.succeeded();
      } catch (error) {
        health.failed(error);
        logger.warn({ error }, 'failed to allocate free space to volumes; retrying');
      }
      await delayUnlessAborted(clock, nextMs, AbortSignal.any([signal, this.#another.signal]));
    }
    await guarded;
  }

  /** A trim may have been killed together with the last agent. It has marked its volume as overcommitted. */
  async #thawAfterTrims(): Promise<void> {
    const marked = this.list().filter(({ isOvercommitted }) => isOvercommitted);
    await Promise.all(marked.map(({ file }) => thawAbandoned(this.#options.executor, file)));
  }

  /** Returns the delay of the next check. */
  async #rebalance(clock: Clock, logger: Logger, signal: AbortSignal): Promise<number> {
    // What was measured during a command is outdated at its end.
    const before = [...this.#pending];
    const { disk, volumes } = await this.#measure();
    const busy = new Map([...before, ...this.#pending].map(({ file, command }) => [file, command]));
    const hasDeleted = ({ file, used }: VolumeSpace) =>
      this.#deleted.isDue(file, used, clock.monotonicMs()) && isReplicated(file);
    const { plans, nextMs } = planSpace(disk, volumes, hasDeleted);

    const isLeftToGuard = ({ volume, hasRoom }: VolumePlan<VolumeSpace>) => volume.isOvercommitted && !hasRoom;
    for (const plan of plans.filter((each) => !isLeftToGuard(each))) {
      const { file } = plan.volume;
      // A command that ends the overcommitment lifts the limit itself.
      if (busy.get(file) !== 'lend') limitFreeSpace(plan.volume, plan.limit);
      // A volume that is frozen for a snapshot must not block the others.
      if (!busy.has(file) && !isPaused(file)) void this.#carryOut(plan, clock, logger, signal);
    }
    // A trim on a low disk ends its own overcommitment.
    if (plans.some((plan) => isLeftToGuard(plan) && busy.get(plan.volume.file) !== 'lend')) await this.#guard.signalLowDisk();
    return nextMs;
  }

  async #carryOut(
    { volume, adjustment }: VolumePlan<VolumeSpace>,
    clock: Clock,
    logger: Logger,
    signal: AbortSignal,
  ): Promise<void> {
    if (!adjustment) return;
    const { file, used } = volume;
    const pending = { file, bytes: adjustment.added, command: adjustment.command };

    await this.#whilePending(pending, async () => {
      try {
        await this.#adjust(file, adjustment);
        if (adjustment.trims) this.#deleted.noteTrim(file, used, clock.monotonicMs());
      } catch (error) {
        pending.bytes = 0;
        if (adjustment.trims) this.#deleted.noteTrim(file, undefined, clock.monotonicMs());
        logger.warn({ file, error }, "failed to adjust a volume's allocated space; retrying");
        // This may persist, for example while the volume of a partitioned node keeps failing.
        await delayUnlessAborted(clock, failedMs, signal);
      }
    });
    // Its limit is due at once.
    if (adjustment.command === 'overcommit' && !volume.isOvercommitted) this.#another.abort();
  }

  async #adjust(file: string, { command, spare, added, trims }: Adjustment): Promise<void> {
    const low = command === 'overcommit' || trims ? await this.#guard.start() : 0;
    const words = this.#program(command, file, spare, { max: Math.floor(added), low });
    if (!trims) return this.#locked(file, words);

    // In its own session, so that it thaws the volume even if the agent is killed.
    await this.#locked(file, ['setsid', '--wait', ...words, 'trim', sparedName]).catch(async (error) => {
      await thawAbandoned(this.#options.executor, file);
      throw error;
    });
  }

  #program(
    command: Pending['command'] | 'release',
    file: string,
    bytes: number,
    more: Record<string, string | number> = {},
  ): string[] {
    const values = {
      file,
      held: join(this.#held, basename(file)),
      bytes: Math.floor(bytes),
      ...namedCalls('fallocate'),
      ...more,
    };
    return ['perl', program, command, ...namedArguments(values)];
  }

  async #locked(file: string, command: readonly string[]): Promise<void> {
    await this.#options.executor.check('flock', [file, ...command], { timeoutMs });
  }

  #names(): string[] {
    if (!existsSync(this.#held)) return [];
    return readdirSync(this.#held).filter((name) => !name.endsWith('.fs'));
  }
}

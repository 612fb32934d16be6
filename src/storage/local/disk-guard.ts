/** Runs disk-guard.pl, which protects volumes from a full disk with or without an agent. README.md has their states. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Executor } from '../../host/executor.ts';
import { cowFileSystemOf, cowProgram, setNocow, unshare } from '../../host/linux/file-systems/copy-on-write.ts';
import { readLoopDevices } from '../../host/linux/file-systems/loop-devices.ts';
import { loopMounts } from '../../host/linux/file-systems/mounts.ts';
import { namedArguments, perlProgram } from '../../host/linux/perl/programs.ts';
import { namedCalls } from '../../host/linux/perl/system-call-table.ts';
import { DetachedProcess, versionOf } from '../../host/linux/processes/detached-process.ts';
import { KeyedMutex } from '../../lib/async/keyed-mutex.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { type Clock, delayUnlessAborted } from '../../lib/time/clock.ts';
import { shareDisk } from '../../machinery/nodes/disk-shares.ts';
import { isPaused } from '../capture/pause-marker.ts';
import { guardBytesOf } from './overcommitment.ts';
import { replicasDir, storedVolumes } from './stored-volumes.ts';

export interface DiskGuardOptions {
  /** The directory of the volumes' files, in the agent's data directory. */
  dir: string;
  executor: Executor;
  logger: Logger;
  /** How many bytes of a disk with this capacity volumes leave free. */
  keepFree: (capacity: number) => number;
}

/** The script is next to this file in the sources, and next to the bundle in a build. */
const program = perlProgram('disk-guard.pl');
const spaceProgram = perlProgram('volume-space.pl');
/** How soon a guard that has died is replaced, and a pause is logged. */
const superviseEveryMs = 5_000;

/** The file names of the volumes in this directory that the guard has frozen. */
export const pausedVolumes = (dir: string): string[] => (existsSync(`${dir}.paused`) ? readdirSync(`${dir}.paused`) : []);

/** Thaws this directory's paused volumes for a node reset: a process blocked in a write cannot be killed. */
export function thawPausedVolumes(dir: string): void {
  const paused = readLoopDevices(dir).filter(({ file }) => isPaused(join(dir, file)));
  for (const { device, point } of loopMounts(readFileSync('/proc/self/mountinfo', 'utf8'))) {
    // Fails for a volume that is already thawed.
    if (paused.some(({ name }) => name === device)) spawnSync('fsfreeze', ['--unfreeze', point]);
  }
}

export class DiskGuard {
  readonly #options: DiskGuardOptions;
  readonly #replicas: string;
  readonly #process: DetachedProcess;
  readonly #serial = new KeyedMutex();
  /** Read once: a ZFS dataset's capacity varies, and changed arguments would restart the guard. */
  #capacity: number | undefined;

  constructor(options: DiskGuardOptions) {
    this.#options = options;
    this.#replicas = join(dirname(options.dir), replicasDir);
    this.#process = new DetachedProcess({ executor: options.executor, file: `${options.dir}.guard.json` });
  }

  /** Starts the guard's process on a copy-on-write file system, where any volume may need it. */
  async startIfCow(): Promise<void> {
    if (await cowFileSystemOf(this.#options.dir)) await this.start();
  }

  /** Starts the guard's process unless it runs. Returns the free bytes below which it ends overcommitment. */
  start(): Promise<number> {
    const { dir, keepFree } = this.#options;
    return this.#serial.run('start', async () => {
      const { blocks, bsize } = await statfs(dir);
      this.#capacity ??= blocks * bsize;
      const floor = Math.ceil(keepFree(this.#capacity));
      const { withhold, resume } = guardBytesOf(this.#capacity, floor);
      const { cowPause, cowResume } = (await cowFileSystemOf(dir)) ? shareDisk(this.#capacity) : { cowPause: 0, cowResume: 0 };

      const args = namedArguments({
        volumes: dir,
        replicas: this.#replicas,
        floor,
        withhold,
        resume,
        cow_pause: cowPause,
        cow_resume: cowResume,
        space_program: spaceProgram,
        cow_program: cowProgram,
        ...namedCalls('statfs', 'fallocate'),
      });
      await this.#process.keep('perl', [program, ...args], versionOf(program) + versionOf(spaceProgram));
      return withhold;
    });
  }

  /** Makes the guard end the overcommitment of all volumes. Repeat it while any is overcommitted. */
  async signalLowDisk(): Promise<void> {
    await this.start();
    await this.#process.signal('SIGUSR1');
  }

  /** Prepares the directories, and keeps the process running while volumes need it. Resolves after the signal was aborted. */
  async run(isAnyOvercommitted: () => boolean, clock: Clock, signal: AbortSignal): Promise<void> {
    const { dir, logger } = this.#options;
    const fileSystem = await cowFileSystemOf(existsSync(dir) ? dir : dirname(dir));
    const warn = (error: unknown) => logger.warn({ error }, 'failed to protect volumes from a full disk');
    if (fileSystem === 'btrfs') await this.#setNocow().catch(warn);
    // This may copy gigabytes, so agent shutdown does not wait for it. The next agent does the rest.
    if (fileSystem === 'XFS') this.#unshareAll(signal).catch(warn);
    const isNeeded = fileSystem ? () => readLoopDevices(dir).length > 0 : isAnyOvercommitted;
    let paused: string[] = [];
    while (!signal.aborted) {
      paused = await this.#supervise(paused, isNeeded).catch((error) => {
        warn(error);
        return paused;
      });
      await delayUnlessAborted(clock, superviseEveryMs, signal);
    }
  }

  /** Returns the volumes that are paused now. */
  async #supervise(before: readonly string[], isNeeded: () => boolean): Promise<string[]> {
    const { dir, logger } = this.#options;
    const paused = pausedVolumes(dir);
    for (const name of paused.filter((each) => !before.includes(each))) {
      logger.error({ volume: name }, 'writes to a volume are paused because the disk is nearly full; free disk space');
    }
    for (const name of before.filter((each) => !paused.includes(each)))
      logger.info({ volume: name }, 'writes to a volume resumed');
    if (paused.length > 0 || isNeeded()) await this.start();
    return paused;
  }

  async #setNocow(): Promise<void> {
    const directories = [this.#options.dir, this.#replicas];
    for (const directory of directories) await mkdir(directory, { recursive: true, mode: 0o700 });
    await setNocow(this.#options.executor, directories);
  }

  /** Overwriting a block that a reflink shares needs free space. */
  async #unshareAll(signal: AbortSignal): Promise<void> {
    const { dir, executor, logger } = this.#options;
    for (const { file } of storedVolumes(dirname(dir))) {
      if (signal.aborted) return;
      await unshare(executor, file, logger).catch((error) =>
        logger.warn({ file, error }, "failed to unshare a volume's reflinked blocks"),
      );
    }
  }
}

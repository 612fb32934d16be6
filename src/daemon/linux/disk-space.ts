/** Measures the disk of the data directory, and keeps its reserve file. */

import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { purgeRetainedLogs } from '../../agent/layout/retained-logs.ts';
import { purgeOldLogs } from '../../agent/pod-facts/linux/log-rotation.ts';
import { type DiskFigures, type DiskSpace, type DiskState, planDisk } from '../../data-dir/disk-space.ts';
import { nameOf } from '../../history/files.ts';
import { spawnSync } from '../../host/linux/processes/spawn.ts';
import { errorMessage, tolerating } from '../../lib/errors.ts';
import { lowBytesMin, lowBytesOf } from '../../lib/files/low-disk.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { removeDataSync } from '../../lib/removal.ts';
import { recoveredFactor } from '../../machinery/nodes/disk-shares.ts';
import { volumesDir, yieldTrashSync } from '../../storage/index.ts';

export class LinuxDiskSpace implements DiskSpace {
  readonly #dataDir: string;
  readonly #logger: Logger;
  readonly #reserve: string;
  #state: DiskState;

  /** Checks the disk once, so that a daemon on a full disk can use the reserve from the start. Creates the directory if necessary. */
  constructor(dataDir: string, logger: Logger) {
    this.#dataDir = dataDir;
    this.#logger = logger;
    mkdirSync(dataDir, { recursive: true, mode: 0o700 });
    this.#reserve = `${dataDir}/reserve`;
    const figures = this.#measure();
    const lowBytes = lowBytesOf(figures.totalBytes);
    this.#state = { ...figures, lowBytes, low: false, reserveBytes: this.#reserveBytes() };
    this.check();
    // The reserve did not help, or was used up. Without free space every start would fail, and nothing would clean up.
    if (this.#state.freeBytes < lowBytesMin) this.#purgeLogs();
  }

  /** The object history is deleted first. */
  #purgeLogs(): void {
    this.#eraseHistory();
    const agentDir = join(this.#dataDir, 'agent');
    const freedBytes = purgeRetainedLogs(agentDir, this.#logger) + purgeOldLogs(agentDir);
    if (freedBytes === 0) return;
    this.#logger.warn({ freedBytes }, 'the disk is full: deleted old container logs so that the daemon can start');
    this.check();
  }

  /** The marker makes the loss an alert. It is empty, so it needs no block. */
  #eraseHistory(): void {
    const dir = join(this.#dataDir, 'past');
    if (!existsSync(dir)) return;

    removeDataSync(dir, { reason: { type: 'disk-pressure' }, logger: this.#logger });
    // If even that fails, the disk is still low, which the history reports too.
    tolerating(['ENOSPC', 'EDQUOT'], () => {
      mkdirSync(dir, { mode: 0o700 });
      writeFileSync(join(dir, nameOf('truncated', { from: 0, to: 0, fromMs: 0, toMs: Date.now() })), '', { mode: 0o600 });
    });
  }

  get state(): DiskState {
    return this.#state;
  }

  check(): void {
    const before = this.#state;
    let figures = this.#measure();
    if (this.#yieldTrash(figures)) figures = this.#measure();
    const plan = planDisk(figures, before.low, before.reserveBytes);
    let reserveBytes = before.reserveBytes;
    if (plan.reserveBytes !== reserveBytes) {
      reserveBytes = this.#resizeReserve(plan.reserveBytes);
      figures = this.#measure();
    }
    this.#state = { ...figures, lowBytes: lowBytesOf(figures.totalBytes), low: plan.low, reserveBytes };
    if (plan.low === before.low) return;
    if (plan.low) this.#logger.error({ ...this.#state }, 'free disk space is low');
    else this.#logger.info({ ...this.#state }, 'free disk space has recovered');
  }

  /** The agent does this much earlier, if it runs. Returns whether anything was erased. */
  #yieldTrash({ totalBytes, freeBytes }: DiskFigures): boolean {
    const missing = lowBytesOf(totalBytes) * recoveredFactor - freeBytes;
    if (missing <= 0) return false;
    const volumes = join(this.#dataDir, 'agent', volumesDir);
    try {
      // The agent's directory may be on a disk of its own.
      if (statSync(volumes, { throwIfNoEntry: false })?.dev !== statSync(this.#dataDir).dev) return false;
      return yieldTrashSync(volumes, missing, this.#logger);
    } catch (error) {
      this.#logger.warn({ error }, 'failed to free disk space from the volume trash');
      return false;
    }
  }

  #measure(): DiskFigures {
    const { bsize, blocks, bavail } = statfsSync(this.#dataDir);
    return { totalBytes: blocks * bsize, freeBytes: bavail * bsize };
  }

  #reserveBytes(): number {
    return existsSync(this.#reserve) ? statSync(this.#reserve).size : 0;
  }

  /** Resizes the reserve to `bytes`, or removes it when the disk cannot hold it. Returns its size. */
  #resizeReserve(bytes: number): number {
    if (bytes === 0) {
      rmSync(this.#reserve, { force: true });
      return 0;
    }
    try {
      const handle = openSync(this.#reserve, 'w', 0o600);
      try {
        if (!allocate(this.#reserve, bytes)) writeZeros(handle, bytes);
      } finally {
        closeSync(handle);
      }
      return bytes;
    } catch (error) {
      rmSync(this.#reserve, { force: true });
      this.#logger.warn({ error: errorMessage(error), bytes }, 'failed to reserve disk space');
      return 0;
    }
  }
}

/** The fast path. False if the file system does not support it, or has no space. */
function allocate(file: string, bytes: number): boolean {
  return spawnSync('fallocate', ['--length', String(bytes), file], { stdio: 'ignore' }).status === 0;
}

/** Writes zeros instead of truncating the file to this length, because only written blocks are really reserved. */
function writeZeros(handle: number, bytes: number): void {
  const zeros = Buffer.alloc(2 ** 20);
  for (let written = 0; written < bytes;) written += writeSync(handle, zeros, 0, Math.min(zeros.length, bytes - written));
  fsyncSync(handle);
}

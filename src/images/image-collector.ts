/**
 * Removes unused images every five minutes when bytes or inodes run low or the images get too old, and whenever others need their space.
 * garbage.ts chooses them. An imported image that a workload names always stays. Standby images go last, after those of CronJobs.
 * Failures become events of the Node, with the kubelet's messages.
 */

import { statfs } from 'node:fs/promises';
import { mutex } from '../lib/async/keyed-mutex.ts';
import { LoopHealth } from '../lib/async/loop-health.ts';
import { RepeatingTask } from '../lib/async/repeating-task.ts';
import { errorMessage, ignoring } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { destroy, type RemovalReason } from '../lib/removal.ts';
import { type Clock, timeoutSignal } from '../lib/time/clock.ts';
import type { DiskPolicy } from '../machinery/nodes/disk-shares.ts';
import type { IsImageNamed } from './cluster-queries.ts';
import { ImageError, isImageError } from './errors.ts';
import { bytesToFree, type DiskUsage, type GarbagePolicy, inodesToFree, outlived, removable, usedPercent } from './garbage.ts';
import type { ImageRemoval, ImageStore, ImageUse } from './types.ts';

export interface ImageCollectorOptions {
  images: Pick<ImageStore, 'uses' | 'remove' | 'saveUses' | 'removeLeftovers'>;
  policy: GarbagePolicy;
  /** The floor of inodes follows from its thresholds. */
  eviction?: DiskPolicy['eviction'];
  /** The file system with the images. */
  disk: () => Promise<DiskUsage>;
  isNamed: IsImageNamed;
  /** Whether the node keeps this image for a pod that may move here. Default: it keeps none. */
  isStandby?: (id: string) => boolean;
  /** Records a Node event. */
  warn: (reason: string, message: string) => void;
  onRemoved: () => void;
  clock: Clock;
  logger: Logger;
}

const intervalMs = 5 * 60_000;
/** Evictions wait for the check whether an image is named. Without one, it stays. */
const namedTimeoutMs = 5_000;
/** Growing volumes wait for the check whether a CronJob names an image. Without one, only the last use decides. */
const orderTimeoutMs = 1_000;
const forSpace: RemovalReason = { type: 'disk-pressure' };

const namesOf = ({ id, references, digests }: ImageUse): string[] => [id, ...references, ...digests];

export class ImageCollector {
  readonly #options: ImageCollectorOptions;
  readonly #task: RepeatingTask;
  readonly #sinceMs: number;
  /** Concurrent callers would each remove an image for the same shortage. */
  readonly #forInodes = mutex();
  #hasLastRunFailed = false;
  /** Before the start, the node's pods are not known, so all images look unused. */
  #hasStarted = false;

  constructor(options: ImageCollectorOptions) {
    this.#options = options;
    const { clock } = options;
    this.#sinceMs = clock.wallMs();
    const onError = (error: unknown) => this.#onError(error);
    this.#task = new RepeatingTask({
      health: new LoopHealth('image garbage collection', options.logger),
      clock,
      intervalMs,
      run: (signal) => this.collect(signal),
      onError,
    });
  }

  start(): void {
    this.#hasStarted = true;
    this.#task.start();
  }

  /** Saves the last-used times, unless the disk is full: they only order the images. */
  async stop(): Promise<void> {
    await this.#task.stop();
    await this.#options.images.saveUses().catch(ignoring('ENOSPC', 'EDQUOT'));
  }

  /** Runs one collection. ImageError 'ImageCollection' when not enough could be freed. */
  async collect(signal: AbortSignal): Promise<void> {
    const { images, policy, disk, warn } = this.#options;
    try {
      await this.#removeOutlived(signal);
      const usage = await disk();
      if (usage.capacityBytes <= 0) {
        const message = `invalid capacity ${usage.capacityBytes} on image filesystem`;
        warn('InvalidDiskCapacity', message);
        throw new ImageError('ImageCollection', message);
      }
      const wantedBytes = bytesToFree(usage, policy);
      if (wantedBytes > 0) await this.#free(wantedBytes, usedPercent(usage), signal);
      await this.#freeInodes(signal);
      this.#hasLastRunFailed = false;
    } finally {
      await images.saveUses();
    }
  }

  /** At most this much is freed by `freeUp`. */
  cacheBytes(): number {
    return this.#cache().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /**
   * Removes images that can be pulled again, until `bytes` more fit above the floor of the disk with `dir`, and it has enough
   * inodes. It removes none for a request that would not fit anyway. Returns whether it freed anything.
   */
  async freeUp(dir: string, floorOf: (capacityBytes: number) => number, bytes: number): Promise<boolean> {
    const { images, disk } = this.#options;
    const usage = await diskUsage(dir);
    const { capacityBytes, availableBytes } = usage;
    const lackingBytes = floorOf(capacityBytes) - availableBytes;
    if (lackingBytes + bytes <= 0 && this.#lackingInodes(usage) === 0) return false;
    // The images may have a disk of their own.
    if ((await disk()).capacityBytes !== capacityBytes) return false;

    let freedBytes = (await images.removeLeftovers?.()) ?? 0;
    const wantedBytes = lackingBytes + (bytes <= freedBytes + this.cacheBytes() - lackingBytes ? bytes : 0);
    for await (const use of this.#neededLast(freedBytes < wantedBytes ? this.#cache() : [])) {
      freedBytes += (await this.#remove(use, forSpace))?.freedBytes ?? 0;
      if (freedBytes >= wantedBytes) break;
    }

    const removed = await this.#removeForInodes(() => this.#neededLast(this.#cache()));
    return freedBytes > 0 || removed > 0;
  }

  /** Frees `bytes` for a standby image, or nothing if they cannot be freed. Other standby images stay, or they would displace each other. */
  async makeRoom(bytes: number): Promise<void> {
    const others = this.#cache().filter((use) => !this.#isStandby(use));
    if (others.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) < bytes) return;

    let freedBytes = 0;
    for await (const use of this.#neededLast(others)) {
      freedBytes += (await this.#remove(use, forSpace))?.freedBytes ?? 0;
      if (freedBytes >= bytes) break;
    }
  }

  /** For disk pressure, which may also be a lack of inodes. Only an import keeps its minimum age: its workload may follow. */
  async removeUnused(signal: AbortSignal): Promise<void> {
    const { images } = this.#options;
    await images.removeLeftovers?.();
    const pulled = images.uses().filter(({ usedBy, pinned, isImported }) => usedBy.length === 0 && !pinned && !isImported);
    for await (const use of this.#unnamed([...pulled, ...this.#removable().filter((use) => use.isImported)], signal))
      await this.#remove(use, forSpace);
  }

  #cache(): ImageUse[] {
    if (!this.#hasStarted || this.#options.policy.highPercent === 100) return [];
    return this.#removable().filter((use) => !use.isImported);
  }

  #isStandby({ id }: ImageUse): boolean {
    return this.#options.isStandby?.(id) ?? false;
  }

  /** The images of CronJobs and standby images are often the least recently used, but the registry may be down when they are needed. */
  async *#neededLast(uses: readonly ImageUse[], signal?: AbortSignal): AsyncGenerator<ImageUse> {
    const { isNamed, clock, logger } = this.#options;
    let isApiUnreachable = false;
    const keepOrder = (error: unknown) => {
      signal?.throwIfAborted();
      logger.info({ error }, 'removing images by their last use, since the API does not say which of them CronJobs name');
      isApiUnreachable = true;
      return false;
    };
    const isScheduled = async (use: ImageUse) =>
      !isApiUnreachable && isNamed(namesOf(use), timeoutSignal(clock, orderTimeoutMs, signal), 'batch/cronjobs').catch(keepOrder);

    const last: ImageUse[] = [];
    for (const use of uses.filter((use) => !this.#isStandby(use))) {
      if (await isScheduled(use)) last.push(use);
      else yield use;
    }
    yield* last;
    yield* uses.filter((use) => this.#isStandby(use));
  }

  /** Leaves out the imported images that a workload names, or of which that is unknown. */
  async *#unnamed(uses: Iterable<ImageUse> | AsyncIterable<ImageUse>, signal: AbortSignal): AsyncGenerator<ImageUse> {
    const { isNamed, clock, logger } = this.#options;
    let isApiUnreachable = false;
    const keep = (error: unknown) => {
      signal.throwIfAborted();
      logger.info({ error }, 'keeping imported images, since the API does not say which of them workloads name');
      isApiUnreachable = true;
      return true;
    };
    const isKept = async (use: ImageUse) =>
      isApiUnreachable || isNamed(namesOf(use), timeoutSignal(clock, namedTimeoutMs, signal)).catch(keep);

    for await (const use of uses) {
      signal.throwIfAborted();
      if (!use.isImported || !(await isKept(use))) yield use;
    }
  }

  async #removeOutlived(signal: AbortSignal): Promise<void> {
    const { policy, clock } = this.#options;
    const nowMs = clock.wallMs();
    const candidates = this.#removable().filter((use) => !this.#isStandby(use));
    for await (const use of this.#unnamed(outlived(candidates, policy, nowMs, this.#sinceMs), signal)) {
      await this.#remove(use, { type: 'retention', setting: 'agent.imageMaximumGCAgeSeconds' });
    }
  }

  async #free(wantedBytes: number, percent: number, signal: AbortSignal): Promise<void> {
    const { images, logger, policy, warn } = this.#options;
    logger.info({ percent, wantedBytes, ...policy }, 'disk usage is above the high threshold: removing images');
    let freedBytes = (await images.removeLeftovers?.()) ?? 0;
    for await (const use of this.#unnamed(this.#neededLast(this.#removable(), signal), signal)) {
      if (freedBytes >= wantedBytes) return;
      freedBytes += (await this.#remove(use, forSpace))?.freedBytes ?? 0;
    }
    if (freedBytes >= wantedBytes) return;
    const message =
      `Failed to garbage collect required amount of images. Attempted to free ${wantedBytes} bytes, ` +
      `but only found ${freedBytes} bytes eligible to free.`;
    warn('FreeDiskSpaceFailed', message);
    throw new ImageError('ImageCollection', message, { wantedBytes, freedBytes });
  }

  async #freeInodes(signal: AbortSignal): Promise<void> {
    const { images, disk, warn } = this.#options;
    if (this.#lackingInodes(await disk()) === 0) return;

    await images.removeLeftovers?.();
    await this.#removeForInodes(() => this.#unnamed(this.#neededLast(this.#removable(), signal), signal));
    const lackingInodes = this.#lackingInodes(await disk());
    if (lackingInodes === 0) return;

    const message = `Failed to garbage collect required amount of images. ${lackingInodes} more inodes must be free, but no image is eligible to free them.`;
    warn('FreeDiskSpaceFailed', message);
    throw new ImageError('ImageCollection', message, { lackingInodes });
  }

  /** An image's inodes are not recorded, so the disk is measured after each removal. Returns the number of removed images. */
  async #removeForInodes(candidates: () => AsyncIterable<ImageUse>): Promise<number> {
    const isShort = async () => this.#lackingInodes(await this.#options.disk()) > 0;
    if (!(await isShort())) return 0;

    return this.#forInodes(async () => {
      let removed = 0;
      for await (const use of candidates()) {
        if (!(await isShort())) break;
        if (await this.#remove(use, forSpace)) removed++;
      }
      return removed;
    });
  }

  #lackingInodes(usage: DiskUsage): number {
    return inodesToFree(usage, { eviction: this.#options.eviction, imageGarbage: this.#options.policy });
  }

  #removable(): ImageUse[] {
    const { images, policy, clock } = this.#options;
    return removable(images.uses(), policy, clock.wallMs(), this.#sinceMs);
  }

  /** Undefined when the image has come into use meanwhile. */
  async #remove({ id, references }: ImageUse, reason: RemovalReason): Promise<ImageRemoval | undefined> {
    const { images, logger, onRemoved } = this.#options;
    try {
      const removal = await destroy(`image ${id}`, { reason, logger }, () => images.remove(id));
      logger.info({ image: id, references, freedBytes: removal.freedBytes }, 'removed an image');
      onRemoved();
      return removal;
    } catch (error) {
      if (!isImageError(error, 'ImageInUse') && !isImageError(error, 'ImagePinned')) throw error;
      return undefined;
    }
  }

  /** One failure may be temporary, so only repeated ones are reported. */
  #onError(error: unknown): void {
    const { logger, warn } = this.#options;
    logger.warn({ error }, 'image garbage collection failed');
    if (this.#hasLastRunFailed) warn('ImageGCFailed', errorMessage(error));
    this.#hasLastRunFailed = true;
  }
}

/** The usage of the file system that holds `dir`. */
export async function diskUsage(dir: string): Promise<DiskUsage> {
  const { blocks, bavail, bsize, files, ffree } = await statfs(dir);
  return { capacityBytes: blocks * bsize, availableBytes: bavail * bsize, inodes: { capacity: files, free: ffree } };
}

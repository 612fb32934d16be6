/**
 * Removes unused images every five minutes when the disk fills up or the images get too old. garbage.ts chooses them. Failures become
 * events of the Node, with the kubelet's messages.
 */

import { statfs } from 'node:fs/promises';
import { LoopHealth } from '../lib/async/loop-health.ts';
import { RepeatingTask } from '../lib/async/repeating-task.ts';
import { errorMessage, ignoring } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { destroy, type RemovalReason } from '../lib/removal.ts';
import type { Clock } from '../lib/time/clock.ts';
import { ImageError, isImageError } from './errors.ts';
import { bytesToFree, type DiskUsage, type GarbagePolicy, outlived, removable, usedPercent } from './garbage.ts';
import type { ImageRemoval, ImageStore, ImageUse } from './types.ts';

export interface ImageCollectorOptions {
  images: Pick<ImageStore, 'uses' | 'remove' | 'saveUses'>;
  policy: GarbagePolicy;
  /** The file system with the images. */
  disk: () => Promise<DiskUsage>;
  /** Records a Node event. */
  warn: (reason: string, message: string) => void;
  onRemoved: () => void;
  clock: Clock;
  logger: Logger;
}

const intervalMs = 5 * 60_000;

export class ImageCollector {
  readonly #options: ImageCollectorOptions;
  readonly #task: RepeatingTask;
  readonly #sinceMs: number;
  #failed = false;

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
      this.#failed = false;
    } finally {
      await images.saveUses();
    }
  }

  async #removeOutlived(signal: AbortSignal): Promise<void> {
    const { policy, clock } = this.#options;
    const nowMs = clock.wallMs();
    for (const use of outlived(this.#removable(), policy, nowMs, this.#sinceMs)) {
      signal.throwIfAborted();
      await this.#remove(use, { type: 'retention', setting: 'agent.imageMaximumGCAgeSeconds' });
    }
  }

  async #free(wantedBytes: number, percent: number, signal: AbortSignal): Promise<void> {
    const { logger, policy, warn } = this.#options;
    logger.info({ percent, wantedBytes, ...policy }, 'disk usage is above the high threshold: removing images');
    let freedBytes = 0;
    for (const use of this.#removable()) {
      if (freedBytes >= wantedBytes) return;
      signal.throwIfAborted();
      freedBytes += (await this.#remove(use, { type: 'disk-pressure' }))?.freedBytes ?? 0;
    }
    if (freedBytes >= wantedBytes) return;
    const message =
      `Failed to garbage collect required amount of images. Attempted to free ${wantedBytes} bytes, ` +
      `but only found ${freedBytes} bytes eligible to free.`;
    warn('FreeDiskSpaceFailed', message);
    throw new ImageError('ImageCollection', message, { wantedBytes, freedBytes });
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
    if (this.#failed) warn('ImageGCFailed', errorMessage(error));
    this.#failed = true;
  }
}

/** The usage of the file system that holds `dir`. */
export async function diskUsage(dir: string): Promise<DiskUsage> {
  const { blocks, bavail, bsize } = await statfs(dir);
  return { capacityBytes: blocks * bsize, availableBytes: bavail * bsize };
}

/** Standby images use only space that nobody else needs: they stay above all other floors of the disk, even that of the trash. */
import { type DiskPolicy, shareDisk, shareInodes } from '../machinery/nodes/disk-shares.ts';
import { amountText } from '../machinery/values/words.ts';
import { ImageError } from './errors.ts';
import type { DiskUsage } from './garbage.ts';

export interface StandbySpaceOptions {
  disk(): Promise<DiskUsage>;
  policy: DiskPolicy;
  /** See ImageCollector. */
  makeRoom(bytes: number): Promise<unknown>;
}

/** Assumed if the pod's node does not list the image. */
const unknownBytes = 256 * 2 ** 20;

export class StandbySpace {
  readonly #options: StandbySpaceOptions;

  constructor(options: StandbySpaceOptions) {
    this.#options = options;
  }

  /** Before a fetch. Unused images give way. ImageError 'ImageSpace' if it does not fit then. */
  async reserve(sizeBytes = unknownBytes): Promise<void> {
    const lackingBytes = sizeBytes - this.#spareBytes(await this.#options.disk());
    if (lackingBytes > 0) await this.#options.makeRoom(lackingBytes);
    await this.check(sizeBytes);
  }

  /** During a fetch, since other writers share the disk. ImageError 'ImageSpace' unless `bytes` more fit. */
  async check(bytes = 0): Promise<void> {
    const usage = await this.#options.disk();
    const { inodes, availableBytes } = usage;
    if (inodes && inodes.free < shareInodes(inodes.capacity, this.#options.policy).imageCache)
      throw new ImageError('ImageSpace', "the node's disk has too few free inodes for a standby image");

    const spareBytes = this.#spareBytes(usage);
    if (bytes <= spareBytes) return;
    const floor = amountText('storage', availableBytes - spareBytes);
    throw new ImageError('ImageSpace', `the node's disk has no space for a standby image, which must leave ${floor} free`);
  }

  #spareBytes({ capacityBytes, availableBytes }: DiskUsage): number {
    return availableBytes - shareDisk(capacityBytes, this.#options.policy).trash;
  }
}

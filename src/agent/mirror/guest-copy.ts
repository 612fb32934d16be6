/**
 * This machine's copy as another machine writes to it. It leaves the disk the room that this machine needs: a volume that is used elsewhere must
 * not end its daemon, or get its pods evicted. A disk that has lost writes has no copy any more.
 */

import type { StoredCopy, VolumeCopy } from './volume-copy.ts';

export interface Disk {
  /** How many bytes must stay free. */
  keepFree: number;
  /** This machine cannot keep the copy: a write has taken of that, or was lost. */
  isUnfit(why: Error): void;
}

/** What the disk has left is looked at after so many bytes. */
const lookBytes = 8 << 20;

export class GuestCopy implements VolumeCopy {
  readonly #copy: StoredCopy;
  readonly #disk: Disk;
  #unseen = 0;
  /** What the copy took of the disk at the last look. */
  #taken: number | undefined;

  constructor(copy: StoredCopy, disk: Disk) {
    this.#copy = copy;
    this.#disk = disk;
  }

  get size() {
    return this.#copy.size;
  }

  get regions() {
    return this.#copy.regions;
  }

  read(at: number, length: number): Promise<Uint8Array> {
    return this.#copy.read(at, length);
  }

  /** Rejects with ENOSPC when the copy has grown into what must stay free. */
  async write(at: number, data: Uint8Array): Promise<void> {
    this.#taken ??= (await this.#copy.facts()).taken;
    await this.#copy.write(at, data);
    this.#unseen += data.length;
    if (this.#unseen < lookBytes) return;
    this.#unseen = 0;
    const { taken } = await this.#copy.facts();
    const hasGrown = taken > this.#taken;
    this.#taken = taken;
    if (!hasGrown) return;
    await this.#checkRoom(0).catch((error) => {
      this.#disk.isUnfit(error);
      throw error;
    });
  }

  zero(at: number, length: number): Promise<void> {
    return this.#copy.zero(at, length);
  }

  /** Rejects with ENOSPC when the disk may not have so much to give. */
  async allocate(at: number, length: number): Promise<void> {
    await this.#checkRoom(length);
    await this.#copy.allocate(at, length);
  }

  resize(size: number): Promise<void> {
    return this.#copy.resize(size);
  }

  async sync(): Promise<void> {
    await this.#copy.sync().catch((error) => {
      this.#disk.isUnfit(error);
      throw error;
    });
  }

  dropCache(): Promise<void> {
    return this.#copy.dropCache();
  }

  async #checkRoom(bytes: number): Promise<void> {
    if ((await this.#copy.free()) - bytes >= this.#disk.keepFree) return;
    throw Object.assign(new Error('the disk has no free space for volume replicas'), { code: 'ENOSPC' });
  }
}

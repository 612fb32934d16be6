/**
 * This node's replica while a remote node writes to it. Protects the disk's reserve: a volume used elsewhere must not crash the
 * local daemon or get local pods evicted. A replica whose disk has lost writes is dropped.
 */

import { errorCode } from '../../../lib/errors.ts';
import type { Extent, StoredReplica, VolumeReplica } from '../protocol/volume-replica.ts';

export interface Disk {
  /** How many bytes must stay free. */
  keepFree: number;
  /** Whether the volume's space is allocated once and in full, so that it must stay for a later term of this node. */
  isThick?(): boolean;
  /** Called when this node cannot keep the replica: a write has used the reserve, or was lost. */
  isUnfit(why: Error): void;
}

/** Free space is checked after this many written bytes. */
const checkIntervalBytes = 8 << 20;

export class FollowerReplica implements VolumeReplica {
  readonly #replica: StoredReplica;
  readonly #disk: Disk;
  #unseen = 0;
  /** The replica's disk usage at the last check. */
  #taken: number | undefined;

  constructor(replica: StoredReplica, disk: Disk) {
    this.#replica = replica;
    this.#disk = disk;
  }

  get size() {
    return this.#replica.size;
  }

  get regions() {
    return this.#replica.regions;
  }

  read(at: number, length: number): Promise<Uint8Array> {
    return this.#replica.read(at, length);
  }

  /** Rejects with ENOSPC when the disk is full, or the replica has grown into the reserve. */
  async write(at: number, data: Uint8Array): Promise<void> {
    try {
      this.#taken ??= (await this.#replica.facts()).taken;
      await this.#replica.write(at, data);
      this.#unseen += data.length;
      if (this.#unseen >= checkIntervalBytes) await this.#checkGrowth(this.#taken);
    } catch (error) {
      if (errorCode(error) === 'ENOSPC') this.#disk.isUnfit(error as Error);
      throw error;
    }
  }

  async #checkGrowth(takenBefore: number): Promise<void> {
    this.#unseen = 0;
    this.#taken = (await this.#replica.facts()).taken;
    if (this.#taken > takenBefore) await this.#checkFreeSpace(0);
  }

  zero(at: number, length: number): Promise<void> {
    return this.#replica.zero(at, length);
  }

  extents(at: number, length: number): Promise<Extent[]> {
    return this.#replica.extents(at, length);
  }

  async releaseUnwritten(): Promise<void> {
    if (!this.#disk.isThick?.()) await this.#replica.releaseUnwritten();
    this.#taken = undefined;
  }

  /** Rejects with ENOSPC when the copy would use the reserve. */
  async keep(at: number, length: number): Promise<void> {
    await this.#checkFreeSpace(length);
    await this.#replica.keep(at, length);
  }

  resize(size: number): Promise<void> {
    return this.#replica.resize(size);
  }

  async sync(): Promise<void> {
    await this.#replica.sync().catch((error) => {
      this.#disk.isUnfit(error);
      throw error;
    });
  }

  dropCache(): Promise<void> {
    return this.#replica.dropCache();
  }

  async #checkFreeSpace(bytes: number): Promise<void> {
    if ((await this.#replica.free()) - bytes >= this.#disk.keepFree) return;
    throw Object.assign(new Error('the disk has no free space for volume replicas'), { code: 'ENOSPC' });
  }
}

/** A machine's copy of a volume: its bytes, and what is known of their changes. */
import type { Regions } from './regions.ts';

export interface VolumeCopy {
  readonly size: number;
  readonly regions: Regions;
  read(at: number, length: number): Promise<Uint8Array>;
  write(at: number, data: Uint8Array): Promise<void>;
  /** Gives the room back, if the disk can; it reads as zeros afterwards. */
  zero(at: number, length: number): Promise<void>;
  /** The disk holds room for it afterwards. The content stays. */
  allocate(at: number, length: number): Promise<void>;
  /** It never shrinks. */
  resize(size: number): Promise<void>;
  /** Everything that was written before is on the disk. Rejects when some of it is lost: then it reads as the disk has it. */
  sync(): Promise<void>;
  /** What is read next comes from the disk, not from the kernel's cache. */
  dropCache(): Promise<void>;
}

/** A replica in a file on this node's disk. */
export interface StoredCopy extends VolumeCopy {
  /** The bytes that it takes on the disk, and when it last changed. */
  facts(): Promise<{ taken: number; modifiedMs: number }>;
  /** The free bytes of its disk. */
  free(): Promise<number>;
  /** Whether the open file is still the one in the directory, and not shorter than it was. A shorter one is marked as lost. */
  isInPlace(): Promise<boolean>;
  close(): Promise<void>;
}

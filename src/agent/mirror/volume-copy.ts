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

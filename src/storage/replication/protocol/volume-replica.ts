/** The interface of a node's replica: its data and its dirty regions. */
import type { Regions } from './regions.ts';

export interface Extent {
  from: number;
  to: number;
}

export interface VolumeReplica {
  readonly size: number;
  readonly regions: Regions;
  read(at: number, length: number): Promise<Uint8Array>;
  write(at: number, data: Uint8Array): Promise<void>;
  /** Zeroes the range, and frees its space if the disk supports that. */
  zero(at: number, length: number): Promise<void>;
  /** The parts of the range that may hold data, in order. The file system reports the rest as holes. */
  extents(at: number, length: number): Promise<Extent[]>;
  /** Frees the space that was allocated and never written. No write may be in flight. */
  releaseUnwritten(): Promise<void>;
  /** Saves a copy of the range for the volume's owner: see kept-differences.ts. */
  keep(at: number, length: number): Promise<void>;
  /** It never shrinks. */
  resize(size: number): Promise<void>;
  /** Makes all earlier writes durable. Rejects when some were lost; reads then return what is on disk. */
  sync(): Promise<void>;
  /** The next reads come from the disk, not from the page cache. */
  dropCache(): Promise<void>;
}

/** What a writer needs of its own replica. */
export interface SourceReplica extends Omit<VolumeReplica, 'releaseUnwritten' | 'keep'> {
  /** Allocates disk space for the range, keeping its content. */
  allocate(at: number, length: number): Promise<void>;
}

/** A replica in a file on this node's disk. */
export interface StoredReplica extends VolumeReplica, SourceReplica {
  /** Its disk usage and modification time. */
  facts(): Promise<{ taken: number; modifiedMs: number }>;
  /** The free bytes of its disk. */
  free(): Promise<number>;
  /** Whether the open file is still the one in the directory, and not shorter than it was. A shorter one is marked as lost. */
  isAtItsPath(): Promise<boolean>;
  close(): Promise<void>;
}

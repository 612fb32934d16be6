/**
 * Where backups are kept: a folder, such as a mounted disk of another machine, or a bucket of an S3 server. Names are paths below it, with
 * `/` between their parts.
 */
import { KontikiError } from '../lib/errors.ts';

export type TargetErrorCode =
  /** The folder or bucket is not there. */
  | 'NoPlace'
  /** The folder is on the disk of the system, so its own disk is probably not mounted. */
  | 'OnRootDisk'
  /** Its disk is mounted read-only, or a file server refuses. */
  | 'NotWritable'
  | 'Full'
  /** What is read is not what was written. */
  | 'Damaged'
  /** Nobody has said yet who may read backups in a new bucket. */
  | 'Undecided'
  /** The recovery key does not open it, or is missing. */
  | 'WrongKey'
  /** There is nothing of this name. */
  | 'NoSuchBackup'
  /** No credentials, or bad ones. */
  | 'Credentials'
  /** The server cannot do what was asked. */
  | 'Unsupported'
  /** The server refused, or did not answer in time. */
  | 'Server';

export class TargetError extends KontikiError<TargetErrorCode> {}

/** The settings of a place, as in the configuration. JSON. */
export interface TargetSettings {
  /** A folder, or s3://BUCKET/PREFIX. */
  to: string;
  onRootDisk: boolean;
  s3: S3Settings;
}

/** How backups are made there. */
export interface BackupSettings {
  place: TargetSettings;
  everyMs: number;
  keep: number;
}

export const isBucket = (to: string) => to.startsWith('s3://');

export interface S3Settings {
  endpoint?: string;
  region?: string;
  addressing: 'auto' | 'path' | 'host';
  /** Both or none. */
  accessKeyId?: string;
  secretAccessKey?: string;
  credentialsFile?: string;
  caFile?: string;
}

export interface Stored {
  name: string;
  bytes: number;
}

/** All methods throw TargetError, or the system's errors. */
export interface BackupTarget {
  /** Throws when nothing should be written there now. */
  checkWritable(): Promise<void>;
  /** What is directly in a folder of it ('': at the top), sorted by name. None where there is no such folder. */
  list(folder: string): Promise<Stored[]>;
  /** The folders directly in a folder, sorted by name. */
  folders(folder: string): Promise<string[]>;
  read(name: string): AsyncIterable<Uint8Array>;
  /**
   * Stores what `check` has passed, which gets what was written as it is read back. Whoever lists sees nothing or all of it. Only the owner
   * can read it.
   */
  write<T>(name: string, bytes: AsyncIterable<Uint8Array>, check: (written: AsyncIterable<Uint8Array>) => Promise<T>): Promise<T>;
  /** Does nothing when it is gone. */
  remove(name: string): Promise<void>;
  /** Removes what writers that were killed have left half done, where `isOurs` knows the name that it was to get. */
  tidy(folder: string, isOurs: (name: string) => boolean): Promise<void>;
}

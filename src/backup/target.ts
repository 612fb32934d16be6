/** A backup target: a directory, such as a network mount, or an S3 bucket. Names are relative paths, separated by `/`. */

import { corruptionErrors, KontikiError } from '../lib/errors.ts';
import type { CalendarRetention } from './retention.ts';

export type TargetErrorCode =
  /** The directory or bucket does not exist. */
  | 'NoPlace'
  /** The directory or bucket is empty, although backups went there. */
  | 'NoRepository'
  /** The directory is on the root disk, so its own disk is probably not mounted. */
  | 'OnRootDisk'
  /** Its disk is mounted read-only, or a file server denies the write. */
  | 'NotWritable'
  | 'Full'
  /** The data read differs from the data written. */
  | 'Damaged'
  /** A later release has written the backup. */
  | 'NewerFormat'
  /** The operator has not chosen whether backups in a new bucket are encrypted. */
  | 'Undecided'
  /** The recovery key is wrong or missing. */
  | 'WrongKey'
  | 'NoSuchBackup'
  /** Nothing names keys for the bucket. */
  | 'NoCredentials'
  /** Unusable credentials or CAs. */
  | 'Credentials'
  /** The server does not support the request. */
  | 'Unsupported'
  /** The server returned an error or timed out. */
  | 'Server';

export class TargetError extends KontikiError<TargetErrorCode> {}

/** A bad sector, or a corrupt file system. */
export const diskErrors = ['EIO', ...corruptionErrors];

/** A target's settings, as in the configuration. JSON. */
export interface TargetSettings {
  /** A directory, or s3://BUCKET/PREFIX. */
  to: string;
  onRootDisk: boolean;
  s3: S3Settings;
  /** The earlier backups to it that the cluster remembers. Not part of the configuration. */
  known?: KnownUse[];
}

/** The repository that a backup went to. */
export interface RepositoryUse {
  /** The directory, or the bucket with its server. */
  location: string;
  /** Missing if the target was too full to get one. */
  id?: string;
  /** Of a directory. */
  mountPoint?: string;
}

export interface KnownUse {
  /** This node made the backup. */
  isOwn: boolean;
  mountPoint?: string;
}

/** Work that has begun waits this long for a target that is down or hung. Then it fails, and the next attempt resumes it. */
export const outageMsMax = 300_000;

/** Most files are small, so latency decides how long it takes to read many. */
export const readsAtOnce = 8;
/** For work that reads only manifests and indexes. Each PVC has `readsAtOnce` requests. */
export const claimsAtOnce = 16;

/** For each reason of a hold: the date until which `kontiki backup resume` has accepted such backups. */
export type Acceptance = { Foreign?: number; Future?: number };

/** What the cluster tells a task that prunes: see hold.ts. */
export interface PruneGuard {
  clusterId: string;
  accepted?: Acceptance;
  clocksDiffer?: true;
}

/** The default of `backup.verifyEvery`. */
export const verifyEveryMsDefault = 7 * 24 * 3_600_000;

export interface BackupSettings {
  skipImages?: boolean;
  place: TargetSettings;
  everyMs: number;
  keep: number;
  calendar?: CalendarRetention;
  verifyEveryMs?: number;
  /** Set for the agent, which records it in volume backups. */
  clusterId?: string;
  /** Set for the agent: when the recovery key last changed. */
  keySinceMs?: number;
  /** Set for the agent. */
  guard?: PruneGuard;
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

/** Makes a write keep its partial upload when it fails. Each attempt must pass the same bytes. */
export interface Resumption {
  /** Of an earlier attempt. The target may have lost any of its data. */
  uploadId?: string;
  onStarted(uploadId: string): Promise<void>;
}

/** `write` also writes, reads and removes a small file. */
export type Examination = 'read' | 'write';

/** A setting of a bucket with which backups work, but grow without end or are at risk. */
export interface TargetAdvice {
  code: 'KeepsVersions' | 'RulesUnknown' | 'ShortProtection' | 'ExpiresBackups' | 'CannotDelete';
  message: string;
  fix: string;
}

/** All methods throw TargetError or system errors. */
export interface BackupTarget {
  /** Throws when nothing should be written there now. */
  checkWritable(): Promise<void>;
  /** A thorough `checkWritable`, for commands. Only buckets have it. */
  examine?(how: Examination): Promise<TargetAdvice[]>;
  /** The files directly in a directory ('': the root), sorted by name. Empty if it does not exist. */
  list(dir: string, onProgress?: () => void): Promise<Stored[]>;
  /** The subdirectories of a directory, sorted by name. */
  dirs(dir: string): Promise<string[]>;
  read(name: string): AsyncIterable<Uint8Array>;
  /** Stores the bytes if `check` accepts them as read back. A listing shows all of the file or nothing. Only the owner can read it. */
  write<T>(
    name: string,
    bytes: AsyncIterable<Uint8Array>,
    check: (written: AsyncIterable<Uint8Array>) => Promise<T>,
    resumption?: Resumption,
  ): Promise<T>;
  /** Removes the partial upload of a resumable write. Idempotent. */
  abandon?(name: string, uploadId: string): Promise<void>;
  /** Idempotent. */
  remove(name: string): Promise<void>;
  /** Removes the partial writes of killed writers, if `isOurs` accepts their intended name. */
  tidy(dir: string, isOurs: (name: string) => boolean): Promise<void>;
  /** Locks the files at least as long as `like` is locked, if it is. Skips missing files. Only buckets have object locks. */
  extendLocks?(names: Iterable<string>, like: string): Promise<void>;
}

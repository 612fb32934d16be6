/** Messages about manifests and pruning. */
import { sizeText } from '../../lib/text/size-text.ts';

/** Why an object is not pruned. src/cluster/gitops explains each. */
export type PendingReason =
  | ('annotation' | 'bulk' | 'cascade' | 'data' | 'differs' | 'emptied-file' | 'empty' | 'incomplete' | 'needed')
  | ('not-manifest' | 'older-file' | 'other-origin' | 'rebuilt' | 'refused' | 'renamed' | 'restored' | 'skipped')
  | ('source-removed' | 'truncated' | 'unknown' | 'unknown-skipped');

/**
 * Why a file is not synced now: it has a `NAME.skip`, is unreadable, too large or world-writable, or its directory is missing or
 * a different one.
 */
export type Pause = 'skip' | 'unreadable' | 'large' | 'open' | 'missing';

/** A larger file of the manifests directory is paused. */
export const fileBytesMax = 16 << 20;
/** The same for its compressed size. It is the limit of one transaction. */
export const contentBytesMax = 3 << 20;
export const tooLargeText = `is too large (over ${sizeText(fileBytesMax, 'amount')}, or ${sizeText(contentBytesMax, 'amount')} compressed): split it`;

/** An object that a source has dropped and that still exists. */
export interface PendingObject {
  /** The id of its source. */
  source: string;
  /** Kind and name, such as `Deployment shop/web`. */
  object: string;
  /** What a confirmation does to it. `release` removes only the source's fields. */
  action: 'delete' | 'release' | 'stay';
  reason: PendingReason;
  /** The kept or wanted object that makes it stay. */
  needed?: string;
  /** The first objects of its cascade, volumes first, and the total count. */
  cascade?: { objects: string[]; count: number };
}

export interface PruneReport {
  /** Identifies exactly what a confirmation would remove. Empty: nothing can be confirmed. */
  id: string;
  /** Why nothing is pruned at all. */
  blockers: string[];
  /** The objects that the API refused to prune, each with its error. */
  failures: string[];
  /** The leader has not decided yet: a change is only seconds old, or is being applied. */
  isSettling: boolean;
  /** The sources that yield no objects. */
  emptySources: string[];
  pending: PendingObject[];
}

export interface PruneResult {
  pruned: number;
  failures: string[];
}

export interface FailedHelmChart {
  namespace: string;
  name: string;
  message: string;
}

export interface ManifestStatus {
  /** The name of the file in the directory, or of the repository. */
  name: string;
  /** `directory`: a node's manifests directory as a whole. It is listed only while it is not read in full. */
  kind: 'file' | 'git' | 'directory';
  /** What was applied last, such as a commit. */
  title?: string;
  /** The nodes that have the file. */
  on?: string[];
  /** The nodes with a different file of that name, which is ignored. */
  differing?: string[];
  /** Why nothing is applied or removed now. */
  pause?: Pause;
  isDone: boolean;
  objects: number;
  problems: string[];
  /** Why a repository cannot be read now. */
  failure?: string;
  /** Drifted objects and their changed fields; `deleted` for those that are gone. */
  changed: { object: string; fields: string[] | 'deleted' }[];
  /** Entries of a repository or directory that may hold manifests and were not read. */
  unread?: string[];
  /** The directory's file system does not respond. */
  isHung?: true;
  /** The YAML and JSON files that are skipped because they are not manifests. */
  skipped?: string[];
  /** The file or repository is gone, and only dropped objects are left. */
  isRemoved?: true;
  /** The objects that the source has dropped and that are not pruned. `why` is `reason` as text. */
  pending?: (Pick<PendingObject, 'object' | 'action' | 'reason'> & { why: string })[];
  /** The errors, of any source, that keep them from being pruned. */
  pruneErrors?: string[];
}

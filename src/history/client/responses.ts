/** The history API's responses (docs/reference/behavior/history.md), for the CLI and the dashboard. It imports no Kubernetes types. */
import type { RestorationFailure } from './restore-text.ts';

export interface FieldChange {
  /** The field, for example `spec.template.spec.containers[web].image`. */
  path: string;
  /** Unset if the field did not exist. */
  before?: unknown;
  after?: unknown;
}

/** Who requested a deletion. `user` is empty if the history lacks that request. */
export interface Deleter {
  user: string;
  program: string;
  /** The owner, namespace or CRD that the user deleted, for example `namespaces/shop`. */
  alongWith?: string;
  /** Another user who ended the deletion, by force or by removing the last finalizer. */
  completedBy?: string;
}

/** Only a deletion has `alongWith` and `completedBy`. */
export interface ObjectChange extends Deleter {
  revision: number;
  /** Unset when the change is older than the history. */
  at?: string;
  type: 'created' | 'changed' | 'deleted';
  fields: FieldChange[];
  /** The values were encrypted with a key that is gone. */
  isUnreadable?: boolean;
}

/** A gap in the history that no node can fill. */
export interface MissingPart {
  from: string;
  /** Unset: until now. */
  to?: string;
}

export interface ObjectHistory {
  /** The object, for example `deployments.apps/web`. */
  object: string;
  namespace?: string;
  /** Newest first. */
  changes: ObjectChange[];
  /** Whether older changes exist. */
  more: boolean;
  /** The gaps that may hide further changes, newest first. */
  missing?: MissingPart[];
}

export interface DeletedObject extends Deleter {
  /** The object, for example `deployments.apps/web`. */
  object: string;
  kind: string;
  namespace?: string;
  name: string;
  /** The last revision before its deletion began, for `kontiki restore --at`. */
  revision: number;
  at: string;
}

export interface DeletedObjects {
  /** Newest first. */
  items: DeletedObject[];
  more: boolean;
}

export interface HistoryMoment {
  revision: number;
  at: string;
}

export interface Difference extends HistoryMoment {
  object: string;
  existed: boolean;
  exists: boolean;
  fields: FieldChange[];
}

/** The result of a dry run. Without `refused` it is unknown: the objects' namespace must be created first. */
export interface DryRunResult {
  refused?: RestorationFailure[] | undefined;
}

/** A recent change: `USER DID OBJECTS HOW`, such as "ann scaled web from 2 to 4". */
export interface RecentChange {
  /** The latest time, if it was done several times. */
  at: string;
  user: string;
  program: string;
  did: string;
  /** The first few; `count` has all. */
  objects: { resource: string; kind: string; namespace?: string; name: string }[];
  count: number;
  how?: string;
}

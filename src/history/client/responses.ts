/** The history API's responses (docs/reference/behavior/history.md), for the CLI and the dashboard. It imports no Kubernetes types. */
import type { RestorationFailure } from './restore-text.ts';

export interface FieldChange {
  /** The field, for example `spec.template.spec.containers[web].image`. */
  path: string;
  /** Unset if the field did not exist. */
  before?: unknown;
  after?: unknown;
}

export interface ObjectChange {
  revision: number;
  /** Unset when the change is older than the history. */
  at?: string;
  user: string;
  program: string;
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

export interface DeletedObject {
  /** The object, for example `deployments.apps/web`. */
  object: string;
  kind: string;
  namespace?: string;
  name: string;
  /** The last revision before its deletion began, for `kontiki restore --at`. */
  revision: number;
  at: string;
  user: string;
  program: string;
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

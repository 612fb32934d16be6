/** What the API answers about the past (docs/user/history.md), for the command line and other clients. */
import type { KubeObject } from '../../machinery/types.ts';
import type { Clash, RestorationFailure } from './restore-text.ts';

export interface FieldChange {
  /** The field, for example `spec.template.spec.containers[web].image`. */
  path: string;
  /** Left out: the field was not there. */
  before?: unknown;
  after?: unknown;
}

export interface ObjectChange {
  revision: number;
  /** Left out when the change is older than the history. */
  at?: string;
  user: string;
  program: string;
  type: 'created' | 'changed' | 'deleted';
  fields: FieldChange[];
  /** The values were encrypted with a key that is gone. */
  isUnreadable?: boolean;
}

/** A part of the history that no machine has. */
export interface MissingPart {
  from: string;
  /** Left out: until now. */
  to?: string;
}

export interface ObjectHistory {
  /** The object, for example `deployments.apps/web`. */
  object: string;
  namespace?: string;
  /** Newest first. */
  changes: ObjectChange[];
  /** There are older ones. */
  more: boolean;
  /** Where there may be further changes, newest first. Left out: nowhere. */
  missing?: MissingPart[];
}

export interface DeletedObject {
  /** The object, for example `deployments.apps/web`. */
  object: string;
  kind: string;
  namespace?: string;
  name: string;
  /** The last one before its deletion began: `kontiki restore --at` takes it. */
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

export interface RestoreStep {
  verb: 'create' | 'update';
  title: string;
  resource: { group: string; version: string; resource: string; kind: string; namespaced: boolean };
  /** The object as it is to be written. Owners have their former uid if they are brought back, too. */
  object: KubeObject;
  formerUid?: string | undefined;
  /** What is there now. */
  present?: KubeObject;
  /** It creates a PersistentVolume with data from the trash. The cluster writes that, as it provisions volumes for whoever may create PVCs. */
  isFromTrash?: true;
  changes: FieldChange[];
}

export interface Restoration extends HistoryMoment {
  object: string;
  namespace?: string | undefined;
  steps: RestoreStep[];
  /** What else is worth knowing, a sentence each. */
  notes: string[];
  /** What others have got in the meantime. Machines with an older release leave this out. */
  clashes?: Clash[];
  /** The names of PVCs that do not get their former data back; the notes say why. */
  withoutData?: string[];
  /** Another one when the steps would change something else. Machines with a release that cannot carry them out leave this out. */
  plan?: string;
}

/** What a dry run finds. Without `refused` that is not known yet: the objects are in a namespace that is to be made first. */
export interface Foretold {
  refused?: RestorationFailure[] | undefined;
}

/** What somebody did lately: `USER DID OBJECTS HOW`, such as "ann scaled web from 2 to 4". */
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

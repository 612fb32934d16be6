/**
 * The declaration of a kind. Each file in api/kinds has one; routing, discovery, OpenAPI, storage, watches, patches and tables are the same
 * code for all kinds.
 */

import type { Pausing } from '../../lib/async/pausing.ts';
import type { KubeObject, Scale } from '../kinds/types.ts';
import type { StructShape } from '../patches/apply/shapes.ts';
import type { FieldError } from '../values/status.ts';

export type Verb = 'create' | 'get' | 'list' | 'watch' | 'update' | 'patch' | 'delete' | 'deletecollection';

export interface KindVersion {
  /** The version, for example `v1`. */
  name: string;
  /** Older versions may have had another group. Default: the kind's own. */
  group?: string;
  /** Name of the schema in the generated set, for example `v1.Pod` or `apps.v1.Deployment`. */
  schema: string;
  /** Field ownership, for kinds without a generated schema. Default: from the schema. */
  shape?: StructShape;
  /** Omitted if objects have the same form as in the storage version. */
  toStorage?(object: KubeObject): KubeObject;
  fromStorage?(object: KubeObject): KubeObject;
  /** Rules for writes in this version only. Both objects are in the storage version; `previous` is undefined on create. */
  validate?(next: KubeObject, previous: KubeObject | undefined): FieldError[];
  /** Sent as a Warning header with every request, for example `extensions/v1beta1 Deployment is deprecated; use apps/v1`. */
  deprecation?: string;
  /** The Kubernetes release that removes it, for example `1.25`. */
  removedRelease?: string;
  /** False: objects may be stored in this version, but no client sees it. */
  served?: boolean;
  /** The schema as OpenAPI v3, for kinds without a generated one. Each read may parse it. */
  openApi?: object;
  /** Changes whenever `openApi` does, and is cheaper to read. */
  openApiDigest?: string;
  /** Checks an object from a caller, for kinds without a generated schema. Removes unknown fields, in place, and returns their names. */
  decode?(object: KubeObject): { unknownFields: string[]; errors: string[] };
}

/** Turns stored objects into served ones, for kinds whose versions and schemas can change while objects exist. */
export interface StoredForm {
  /** The current storage apiVersion. Older objects may have another one. */
  storedAs: string;
  servedAs: string;
  /** Converts objects of one other version to `apiVersion`, in order. Omitted if versions differ only in name. */
  convert?(objects: KubeObject[], apiVersion: string, signal?: AbortSignal): Promise<KubeObject[]>;
  /** Applies the current schema to an object of the served version. Returns the same object if nothing changes; never mutates it. */
  complete(object: KubeObject): KubeObject;
}

/** The content of a table cell; a bigint where a double would lose digits. */
export type Cell = string | number | bigint | boolean | null;

/** A column of `kubectl get`. */
export interface Column<T> {
  name: string;
  type: 'string' | 'integer' | 'number' | 'boolean' | 'date';
  /** 'name' for the name column. */
  format?: string;
  description?: string;
  /** 0 always shown, 1 with -o wide. */
  priority?: 0 | 1;
  /** `nowMs` is wall time, for ages. */
  cell(object: T, nowMs: number): Cell;
}

/** The values that a kind's functions need besides the object, so that they stay pure. */
export interface WriteContext {
  nowMs: number;
  /** The object does not exist yet. */
  creating: boolean;
  /** The author of the write, for kinds that record it. */
  user?: { name: string; groups: string[] };
}

export interface StatusWriteContext {
  nowMs: number;
  /** 'status', or one of the kind's `statusSubresources`. */
  subresource: string;
}

export interface ScaleMapping<T> {
  /** The path of the replica count, if it may be absent; `get` then returns none either. Omitted if it is always set. */
  path?: string;
  get(object: T): Scale;
  /** Mutates the object. */
  setReplicas(object: T, replicas: number): void;
}

export interface KindDefinition<T extends KubeObject = KubeObject> {
  group: string;
  kind: string;
  /** Plural, the name in URLs and keys. */
  plural: string;
  /** Default: the kind in lower case. */
  singular?: string;
  shortNames?: string[];
  categories?: string[];
  namespaced: boolean;
  /** Newest first. The first is the preferred version and the stored one. */
  versions: [KindVersion, ...KindVersion[]];
  /** Default: all eight. */
  verbs?: Verb[];
  /** The kind has a status, which only `/status` can change; that changes nothing else. */
  hasStatus?: boolean;
  /** Replaces the status of a new object, before `prepare`. */
  initialStatus?: object;
  /** Further subresources that change the status or a part of it, such as 'approval'. */
  statusSubresources?: string[];
  /** Further subresources that `api` serves for this kind: 'log', 'exec', 'attach', 'portforward', 'binding', 'eviction', … */
  subresources?: string[];
  scale?: ScaleMapping<T>;
  /** No field manager owns the spec, because the server fills it in and it never changes. */
  unownedSpec?: true;
  /** By subresource: a field of the status that a write through it does not own. */
  unownedStatus?: Record<string, string>;
  /** A PUT to a name that does not exist creates it. */
  createOnUpdate?: boolean;
  /** A PUT must specify a resourceVersion. */
  needsVersion?: boolean;
  /** The metadata that a status update cannot change, besides the server's own. Default: none. */
  statusKeeps?: 'all' | ('labels' | 'ownerReferences')[];
  /**
   * The fields whose change increases metadata.generation, possibly with `metadata.annotations` or `metadata.labels`. Default:
   * ['spec']. []: the kind has no generation. 'all': everything except metadata and status.
   */
  generationFields?: string[] | 'all';
  /** By default objects are stored as they are served. */
  storedForm?: StoredForm;
  /** The store key of the object that defines the kind, if any. */
  definitionKey?: string;
  /** Its CRD is built in, so an upgrade can make the schema stricter. */
  hasBuiltInDefinition?: boolean;

  /** Sets defaults, in place. Runs on every create and update, so it must be idempotent. */
  setDefaults?(object: T): void;
  /** Changes the object before validation: drops fields that the caller cannot set. `previous` is undefined on create. */
  prepare?(next: T, previous: T | undefined, context: WriteContext): void;
  /** The name validator, from names.ts. Default: isDns1123Subdomain. */
  nameCheck?(name: string, object: T, previous?: T): string[];
  /** Accepts finalizers without a slash, which many operators use. */
  anyFinalizers?: boolean;
  /** Checks all but the metadata. `previous` is set on updates, for kinds that accept an old value which they would refuse in a new object. */
  validate?(object: T, previous?: T): FieldError[];
  /** Rules for new objects only. Runs after `validate`. */
  validateCreate?(object: T): FieldError[];
  /** Refuses changes that are not allowed. Runs after `validate`. */
  validateUpdate?(next: T, previous: T): FieldError[];
  /** For kinds whose validation may be long: writes call it in place of `validate` and `validateStatusUpdate`. */
  validatePausing?(object: T, previous?: T): Pausing<FieldError[]>;
  /** Warnings about a valid object: `path.to.field: message`. Not called for the status. */
  warnings?(next: T, previous: T | undefined): string[];
  /** Changes the object before `validateStatusUpdate`: restores fields that this subresource cannot change. */
  prepareStatus?(next: T, previous: T, context: StatusWriteContext): void;
  validateStatusUpdate?(next: T, previous: T, subresource?: string): FieldError[];

  /** Changes an object when its deletion begins, and not for repeated requests. */
  prepareDelete?(object: T, context: { nowMs: number }): void;

  /** The deletion grace period. 0 or omitted: deleted at once. `requested` comes from the caller. */
  gracePeriodSeconds?(object: T, requested: number | undefined): number;
  /**
   * The propagation policy for callers that specify none. Default: Background. Unsupported: these objects own nothing, so nothing
   * waits.
   */
  defaultPropagation?: 'Background' | 'Orphan' | 'Unsupported';
  /** A warning for those callers. */
  propagationWarning?: string;

  columns: Column<T>[];
  /** The order of table rows. Default: by name. */
  rowOrder?(a: T, b: T): number;
  /** Field selectors besides metadata.name and metadata.namespace. */
  selectableFields?: Record<string, (object: T) => string>;
}

/** The group in which a kind is served at this version. */
export function groupOf({ group }: Pick<KindDefinition, 'group'>, version: KindVersion): string {
  return version.group ?? group;
}

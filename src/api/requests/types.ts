/** Requests to the registry and their results. */
import type { DeleteOptions } from '../../machinery/client/client.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Status } from '../../machinery/values/status.ts';
import type { StoreRecord } from '../../store/types.ts';
import type { ResolvedKind } from '../objects/kind-table.ts';
import type { Exchange } from './exchange.ts';
import type { RequestNotes } from './notes.ts';
import type { WriteIds } from './relayed-write.ts';
import type { User } from './user.ts';

/** A resource or a collection, as a URL names it. */
export interface Target {
  resolved: ResolvedKind;
  /** Undefined for cluster-wide kinds and for collections across all namespaces. */
  namespace: string | undefined;
  user: User;
  /** The client name for the history, such as `kubectl`. Default: Kontiki's own. */
  program?: string;
  signal?: AbortSignal;
  /** Its time-slicing queue (Turns), by priority level. Default: that of the daemon's own requests. */
  lane?: string | undefined;
  /** Collects audit annotations from admission. Without it they are dropped. */
  notes?: RequestNotes | undefined;
  /** Set when another member relays the write. Such a request consists of a single write. */
  ids?: WriteIds | undefined;
}

export interface NamedTarget extends Target {
  name: string;
  subresource?: string;
}

export type FieldValidation = 'Strict' | 'Warn' | 'Ignore';

export interface WriteOptions {
  dryRun: boolean;
  fieldValidation: FieldValidation;
  /** The field manager that the caller names. */
  fieldManager?: string;
  defaultManager?: string;
  /** Only for apply: take over fields of other managers. */
  force?: boolean;
  /** Only for apply: refuse it if the object exists. Kubernetes has no such option; the dashboard uses it. */
  createOnly?: boolean;
  /** Texts for Warning headers; the registry adds to it. */
  warnings: string[];
  /** The caller is not part of Kontiki, so it gets kube-apiserver's serialization and strictness. */
  external?: boolean;
  /** The object comes from the history, so it was stored before. */
  isRestore?: boolean;
  /** Duplicate keys found in the body, if any. */
  complaints?: readonly string[] | undefined;
}

export type DeletionOptions = Omit<DeleteOptions, 'namespace' | 'signal'> & { dryRun?: boolean };

/** The response to a single-object request, in the requested version. */
export interface Outcome {
  code: 200 | 201;
  /** If `stored` is set, the object is parsed on demand. */
  readonly object: KubeObject | Status;
  /** The stored bytes of `object` when it is in the storage version, which saves encoding it. */
  stored?: StoredBytes;
}

export interface StoredBytes {
  /** Without the resourceVersion. */
  value: Uint8Array;
  revision: number;
  /** The record with these bytes, if there is one. It caches their served form. */
  record?: StoreRecord | undefined;
}

/** An update while it is planned. */
export interface Change {
  current: KubeObject;
  next: KubeObject;
  options: WriteOptions;
  /** Records field ownership. Called after the caller's changes and before the server allocates values. */
  track(object: KubeObject): void;
}

/** The result of a write to the store. */
export interface Written extends StoredBytes {
  /** The object as stored; after a deletion the last state. It may be shared with readers: never change it. */
  readonly object: KubeObject;
  removed: boolean;
  /** For a write taken over from another node: whether it created the object. */
  created?: boolean;
}

/** A POST handler. `body` is parsed JSON, or undefined if empty. Returns JSON or bytes; rejects with StatusError. */
export type PostHandler = (
  body: unknown,
  signal: AbortSignal,
  by: { exchange: Exchange; user: User },
) => Promise<object | AsyncIterable<Uint8Array>>;

/** Returns JSON or bytes. */
export type GetHandler = (user: User, query: URLSearchParams, signal: AbortSignal) => Promise<object>;

/**
 * The handlers of a Kontiki-specific path. They require the verb `get` or `post` in a role's `nonResourceURLs`; some are open to
 * all.
 */
export interface OwnPath {
  get?: GetHandler;
  /** GET with `watch=true`: emits each new result as a line of JSON. */
  follow?: (...requested: [...Parameters<GetHandler>, send: (line: Buffer) => void]) => Promise<void>;
  post?: PostHandler;
  /** `post` gets the body as a Buffer. */
  takesBytes?: boolean;
}

export type OwnPaths = ReadonlyMap<string, OwnPath>;

/** A path may be in several tables. */
export function joinedPaths(tables: readonly (OwnPaths | undefined)[]): OwnPaths {
  const all = new Map<string, OwnPath>();
  for (const [path, own] of tables.flatMap((table) => [...(table ?? [])])) all.set(path, { ...all.get(path), ...own });
  return all;
}

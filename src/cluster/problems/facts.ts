/** What detectors read: this node's state, and results of earlier evaluations that still hold. */

import { workOn } from '../../api/objects/guarded-objects.ts';
import { storedList, storedObject } from '../../api/objects/lookups.ts';
import { objectOf } from '../../api/objects/stored-objects.ts';
import type { Api } from '../../api/types.ts';
import type { QuarantinedKey } from '../../controllers/key-quarantine.ts';
import { TimeSlicer } from '../../lib/async/time-slicer.ts';
import type { CrashGuard } from '../../lib/process/crash-guard.ts';
import { asBuffer } from '../../lib/text/bytes.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import type { NodeLoopFailure } from '../../machinery/diagnosis/failing-loops.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { NodeHealth } from '../../machinery/nodes/node-health.ts';
import type { UpgradeReport } from '../../machinery/nodes/upgrade-report.ts';
import type { Resource } from '../../machinery/resources/resources.ts';
import type { AlertRecord } from '../../rpc/messages/alerts.ts';
import type { BackupStatus } from '../../rpc/messages/backup.ts';
import type { ManifestStatus } from '../../rpc/messages/gitops.ts';
import type { MemberView } from '../../rpc/messages/membership.ts';
import type { VipStatus } from '../../rpc/messages/status.ts';
import type { StoreReader } from '../../store/types.ts';
import type { StateUsage } from '../budget/plan.ts';
import type { NodeReach } from '../history/index.ts';

export interface NodeState {
  /** Decrypts what it reads. */
  store: StoreReader;
  /** Decrypts nothing. */
  local: StoreReader;
  api: Pick<Api, 'client' | 'callAgent' | 'diskPressure'> & { certificates: Pick<Api['certificates'], 'live'> };
  members: () => Promise<MemberView[]>;
  health: Pick<NodeHealth, 'list' | 'get'>;
  manifests: () => readonly ManifestStatus[];
  backups: () => Promise<BackupStatus>;
  historyReaches: () => Promise<NodeReach[]>;
  leaderVip: () => Promise<VipStatus | undefined>;
  upgrade: () => UpgradeReport | undefined;
  quarantinedKeys: () => QuarantinedKey[];
  failingLoops: () => NodeLoopFailure[];
  alerts: () => AlertRecord;
  stateUsage: () => StateUsage;
  crashGuard: CrashGuard;
  shared: { ignoredKeys: readonly string[] };
  clock: Clock;
}

/** Outlives an evaluation. Its keys are the detectors' functions, so these must be top-level ones. */
export class FactCache {
  readonly derived = new WeakMap<object, Map<Resource, { revision: number; byKey: Map<string, unknown[]> }>>();
  readonly slow = new WeakMap<object, { atMs: number; result: Promise<unknown>; hasFailed: boolean }>();
}

/** An object on which a detector has thrown. */
export class Unreadable {
  readonly resource: Resource;
  readonly metadata: KubeObject['metadata'];
  readonly error: unknown;

  constructor(resource: Resource, { metadata: { namespace, name } }: KubeObject, error: unknown) {
    this.resource = resource;
    this.metadata = { namespace, name };
    this.error = error;
  }
}

const slowMs = 10 * 60_000;
/** A request repeats a failed slow check after this time. */
const retryMs = 5_000;
/** A request waits this long for a slow check. The check is then unknown, and goes on for later requests. */
const requestWaitMs = 1_000;

const pathOf = ({ group, resource }: Resource) => `${group || 'core'}/${resource}`;

/** The facts of one evaluation. Its objects are shared: never change them. */
export class Facts {
  readonly node: NodeState;
  readonly nowMs: number;
  /** False in the leader's rounds. */
  readonly isRequest: boolean;
  /** The objects that `derive` has left out. */
  readonly unreadable: Unreadable[] = [];
  readonly #cache: FactCache;
  readonly #turns: TimeSlicer;
  readonly #results = new Map<object, unknown>();

  constructor(node: NodeState, cache: FactCache, isRequest: boolean) {
    this.node = node;
    this.nowMs = node.clock.wallMs();
    this.isRequest = isRequest;
    this.#cache = cache;
    this.#turns = new TimeSlicer(node.clock);
  }

  /** Shares a result between the detectors of this evaluation. */
  once<T>(read: (facts: Facts) => T): T {
    return this.#results.getOrInsertComputed(read, () => read(this)) as T;
  }

  members(): Promise<MemberView[]> {
    return this.once(this.node.members);
  }

  /** `key`: NAMESPACE/NAME. */
  get<T extends KubeObject>(resource: Resource<T>, key: string): T | undefined {
    return storedObject<T>(this.node.store, pathOf(resource), key);
  }

  /** Parses every object. Never list Secrets or ConfigMaps: they can take gigabytes. */
  list<T extends KubeObject>(resource: Resource<T>): T[] {
    return storedList<T>(this.node.store, pathOf(resource));
  }

  /** Like `list(resource).flatMap(pure)`, but parses only changed objects, and only those that contain one of the `markers`. */
  async derive<T extends KubeObject, R>(resource: Resource<T>, pure: (object: T) => R[], markers?: string[]): Promise<R[]> {
    const { records, revision } = this.node.store.list(`/registry/${pathOf(resource)}/`);
    const byResource = this.#cache.derived.get(pure);
    const known = byResource?.get(resource);
    // A restored state may be older.
    const knownRevision = known && known.revision <= revision ? known.revision : -1;

    const byKey = new Map<string, unknown[]>();
    for (const [index, record] of records.entries()) {
      if (index % 100 === 99) await this.#turns.next();

      let results: unknown[] | undefined;
      if (record.modRevision <= knownRevision) results = known?.byKey.get(record.key);
      else if (!markers || markers.some((text) => asBuffer(record.value).includes(text)))
        results = resultsOf(resource, objectOf(record) as T, (object) =>
          workOn(this.node.crashGuard, record, () => pure(object)),
        );
      if (results?.length) byKey.set(record.key, results);
    }

    this.#cache.derived.set(pure, (byResource ?? new Map()).set(resource, { revision, byKey }));
    const all = [...byKey.values()].flat();
    for (const result of all) if (result instanceof Unreadable) this.unreadable.push(result);
    return all.filter((result) => !(result instanceof Unreadable)) as R[];
  }

  /** For what changes slowly and is costly to check: the result is reused for ten minutes. */
  async slow<T>(read: (facts: Facts) => Promise<T>): Promise<T> {
    const result = this.#recent(read) as Promise<T>;
    if (!this.isRequest) return result;

    const done = new AbortController();
    const late = delay(this.node.clock, requestWaitMs, done.signal).then(() => {
      throw new Error('the check is still running');
    });
    return Promise.race([result, late]).finally(() => done.abort());
  }

  #recent(read: (facts: Facts) => Promise<unknown>): Promise<unknown> {
    const atMs = this.node.clock.monotonicMs();
    const known = this.#cache.slow.get(read);
    if (known && atMs - known.atMs < (known.hasFailed && this.isRequest ? retryMs : slowMs)) return known.result;

    const entry = { atMs, result: read(this), hasFailed: false };
    entry.result.catch(() => {
      entry.hasFailed = true;
    });
    this.#cache.slow.set(read, entry);
    return entry.result;
  }
}

/** One malformed object must not hide the problems of all others. */
function resultsOf<T extends KubeObject>(resource: Resource<T>, object: T, pure: (object: T) => unknown[]): unknown[] {
  try {
    return pure(object);
  } catch (error) {
    return [new Unreadable(resource, object, error)];
  }
}

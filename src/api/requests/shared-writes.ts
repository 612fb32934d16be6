/**
 * Batches writes that also update a shared record, such as a quota's usage. Each write requires that the record has not changed, so only
 * one could succeed at a time. Therefore the concurrent writes of one peer are applied to the record one after another and sent in one
 * transaction.
 */
import { abortable } from '../../lib/async/deferred.ts';
import { StatusError } from '../../machinery/values/status.ts';
import type { ClusterStore, Condition, Operation, StoreRecord, TransactionResult, Write } from '../../store/types.ts';
import type { WriteIds } from './relayed-write.ts';

/** A change to a shared record. */
export interface Charge {
  /** The part before the last slash is the group; writes of one group are batched. */
  key: string;
  /** Batches only the writes of one user. The history knows the authors of a transaction, not those of each write. */
  isPerUser?: boolean;
  /**
   * Returns the record's next value, given the present one; undefined when this write no longer affects it. StatusError when a limit would
   * be exceeded.
   */
  apply(record: StoreRecord, value: Uint8Array): Uint8Array | undefined;
}

export interface SharedWrite {
  by?: Write['by'];
  conditions: Condition[];
  operations: Operation[];
  charges: Charge[];
}

/** `refused`: a limit would be exceeded, as far as this peer knows. */
export type SharedResult = TransactionResult | { refused: StatusError };

interface Entry extends SharedWrite {
  resolve(result: SharedResult): void;
  reject(error: unknown): void;
}

/** Far below the limit of a transaction. */
const batchMax = 48;
const batchOperationsMax = 128;
const batchBytesMax = 2 * 1024 * 1024;
/** How often a batch is retried while other peers change the same records. */
const attemptsMax = 200;

/** A shared record as it is stored, and its value after the charges so far. */
interface ChargedRecord {
  record: StoreRecord;
  value: Uint8Array;
}

interface Batch {
  entries: Entry[];
  /** Entries that did not fit, or that conflict with one of `entries`. */
  postponed: Entry[];
  conditions: Condition[];
  operations: Operation[];
  sharedKeys: Set<string>;
}

export class SharedWrites {
  readonly #store: ClusterStore;
  /** Writes that wait in each group while a batch is in progress. */
  readonly #groups = new Map<string, Entry[]>();

  constructor(store: ClusterStore) {
    this.#store = store;
  }

  /** Works like the store's write. Also rejects with the signal's reason; the write may then still take effect. */
  async write(write: SharedWrite, signal?: AbortSignal, ids?: WriteIds): Promise<SharedResult> {
    signal?.throwIfAborted();
    if (ids) return await this.#writeAlone(write, ids, signal);
    const { promise, resolve, reject } = Promise.withResolvers<SharedResult>();
    const { key = '', isPerUser } = write.charges[0] ?? {};
    const group = `${key.slice(0, key.lastIndexOf('/'))} ${isPerUser ? write.by?.user : ''}`;
    const waiting = this.#groups.get(group);
    const entry = { ...write, resolve, reject };
    if (waiting) waiting.push(entry);
    else {
      const entries = [entry];
      this.#groups.set(group, entries);
      void this.#run(group, entries);
    }
    return abortable(promise, signal);
  }

  /** Writes with their own ids cannot share a transaction. */
  async #writeAlone(write: SharedWrite, ids: WriteIds, signal?: AbortSignal): Promise<SharedResult> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      // #combine reports a refusal by resolving the entry.
      let refused: SharedResult | undefined;
      const entry: Entry = {
        ...write,
        resolve: (result) => {
          refused = result;
        },
        reject: () => undefined,
      };
      const { conditions, operations, sharedKeys } = this.#combine([entry]);
      const { by } = write;
      if (refused) return refused;
      const result = await this.#store.write({ conditions, operations, by, requestId: ids.next() }, signal);
      if (result.ok || !sharedKeys.has(result.failed.key)) return result;
    }
    return this.#conflictOf(write);
  }

  /** The result after `attemptsMax`: the write has lost the race for its shared record. */
  #conflictOf({ charges }: SharedWrite): SharedResult {
    return { ok: false, revision: this.#store.revision, failed: { key: charges[0]?.key ?? '', modRevision: 0 } };
  }

  /** Never rejects: each entry gets its own result. */
  async #run(group: string, waiting: Entry[]): Promise<void> {
    while (waiting.length > 0) {
      const taken = waiting.splice(0, batchMax);
      try {
        waiting.unshift(...(await this.#commit(taken)));
      } catch (error) {
        for (const entry of taken) entry.reject(error);
      }
    }
    this.#groups.delete(group);
  }

  /** Returns the entries that must wait for the next batch. */
  async #commit(taken: Entry[]): Promise<Entry[]> {
    let pending = taken;
    const postponed: Entry[] = [];
    for (let attempt = 0; attempt < attemptsMax && pending.length > 0; attempt++) {
      const batch = this.#combine(pending);
      postponed.push(...batch.postponed);
      if (batch.entries.length === 0) return postponed;
      const result = await this.#store.write({
        conditions: batch.conditions,
        operations: batch.operations,
        by: authorsOf(batch.entries),
      });
      if (result.ok) {
        for (const entry of batch.entries) entry.resolve(result);
        return postponed;
      }
      const { key } = result.failed;
      pending = batch.entries;
      // Another peer has changed a shared record: the charges are applied again.
      if (batch.sharedKeys.has(key)) continue;
      // Another record has changed: the writes that depend on it fail, so that their callers plan them again.
      for (const entry of pending) if (dependsOn(entry, key)) entry.resolve(result);
      pending = pending.filter((entry) => !dependsOn(entry, key));
    }
    for (const entry of pending) entry.resolve(this.#conflictOf(entry));
    return postponed;
  }

  /** Combines compatible writes. An entry whose charge would exceed a limit is resolved here, as refused. */
  #combine(entries: readonly Entry[]): Batch {
    const records = new Map<string, ChargedRecord>();
    const conditions = new Map<string, number>();
    const operations = new Map<string, Operation>();
    const batch: Entry[] = [];
    const postponed: Entry[] = [];
    let bytes = 0;
    for (const entry of entries) {
      const size = entry.operations.reduce((sum, one) => sum + (one.type === 'put' ? one.value.length : 0), 0);
      const conflicts =
        entry.operations.some(({ key }) => operations.has(key)) ||
        entry.conditions.some(({ key, modRevision }) => conditions.has(key) && conditions.get(key) !== modRevision);
      const isFull = bytes + size > batchBytesMax || operations.size + entry.operations.length > batchOperationsMax;
      if (conflicts || (isFull && batch.length > 0)) {
        postponed.push(entry);
        continue;
      }
      const charged = this.#charge(entry, records);
      if (charged instanceof StatusError) {
        entry.resolve({ refused: charged });
        continue;
      }
      for (const [key, state] of charged) records.set(key, state);
      for (const { key, modRevision } of entry.conditions) conditions.set(key, modRevision);
      for (const operation of entry.operations) operations.set(operation.key, operation);
      bytes += size;
      batch.push(entry);
    }
    for (const [key, { record, value }] of records) {
      conditions.set(key, record.modRevision);
      operations.set(key, { type: 'put', key, value });
    }
    return {
      entries: batch,
      postponed,
      conditions: [...conditions].map(([key, modRevision]) => ({ key, modRevision })),
      operations: [...operations.values()],
      sharedKeys: new Set(records.keys()),
    };
  }

  /** The shared records after this write. If one of its charges is refused, none is applied. */
  #charge({ charges }: Entry, records: ReadonlyMap<string, ChargedRecord>) {
    const charged = new Map<string, ChargedRecord>();
    try {
      for (const { key, apply } of charges) {
        const record = records.get(key)?.record ?? this.#store.get(key);
        if (!record) continue;
        const value = apply(record, records.get(key)?.value ?? record.value);
        if (value) charged.set(key, { record, value });
      }
    } catch (error) {
      if (error instanceof StatusError) return error;
      throw error;
    }
    return charged;
  }
}

/** One transaction can have several authors. */
function authorsOf(entries: readonly Entry[]): Write['by'] {
  const all = (name: 'user' | 'program') => [...new Set(entries.map(({ by }) => by?.[name] ?? ''))].join(', ');
  return { user: all('user'), program: all('program') };
}

const dependsOn = ({ conditions }: SharedWrite, wantedKey: string): boolean => conditions.some(({ key }) => key === wantedKey);

/**
 * The pure core of the store: how a committed entry changes the state. It uses no clock, no randomness and no disk, so all peers
 * that have applied the same entries have the same state.
 */

import { hash } from 'node:crypto';
import { assert } from '../lib/assert.ts';
import type { ColdRecords } from './cold-records.ts';
import { StoreError } from './errors.ts';
import { OrderedRecords } from './ordered-records.ts';
import { forgottenRequestKey, RequestWindow } from './request-window.ts';
import { decodeTransaction, splitTransactions } from './transaction.ts';
import type { Condition, Operation, StoreEvent, StoreRecord, Transaction, TransactionResult } from './types.ts';
import { copyToSlab, copyUnshared } from './value-slabs.ts';

/** A committed entry from consensus. */
export interface LogEntry {
  index: number;
  term: number;
  kind: 'normal' | 'membership' | 'empty';
  data: Uint8Array;
}

export interface AppliedState {
  index: number;
  term: number;
  revision: number;
}

/** The effect of one transaction. Without events, the revision stays the same. */
export interface Effect {
  requestId: string;
  result: TransactionResult;
  events: StoreEvent[];
  conditions: readonly Condition[];
}

/** Hexadecimal digits for 128 bits. */
const hashLength = 32;

export class State {
  readonly records: OrderedRecords;
  readonly requests: RequestWindow;
  /** Undefined without a disk. */
  readonly cold: ColdRecords | undefined;
  /** Invariant: the index grows by one with each entry, and the revision by one with each transaction that has events. */
  #applied: AppliedState;
  #isWithinEntry = false;
  #invalidEntries = 0;

  constructor(applied: AppliedState, records: OrderedRecords, requests: RequestWindow, cold?: ColdRecords) {
    this.cold = cold;
    this.#applied = applied;
    this.records = records;
    this.requests = requests;
  }

  static empty(requestIdsMax: number, cold?: ColdRecords): State {
    return new State({ index: 0, term: 0, revision: 0 }, new OrderedRecords(), new RequestWindow(requestIdsMax), cold);
  }

  get applied(): AppliedState {
    return this.#applied;
  }

  get revision(): number {
    return this.#applied.revision;
  }

  /** Whether an entry is applied only in part. It stays true if `apply` throws then. */
  get isWithinEntry(): boolean {
    return this.#isWithinEntry;
  }

  /** How many entries could not be decoded since the process started. */
  get invalidEntries(): number {
    return this.#invalidEntries;
  }

  /**
   * Applies the next entry. `onEffect` is called for each transaction before the next takes effect; with undefined for an
   * undecodable one.
   */
  apply(entry: LogEntry, onEffect: (effect: Effect | undefined) => void): void {
    const { index, term, kind, data } = entry;
    assert(index === this.#applied.index + 1, `entry ${index} does not follow ${this.#applied.index}`);
    this.#isWithinEntry = true;
    if (kind === 'normal') {
      for (const bytes of splitTransactions(data)) {
        const transaction = this.#decode(bytes);
        const effect = transaction && this.#transact(transaction);
        if (effect && effect.events.length > 0) this.#applied = { ...this.#applied, revision: this.revision + 1 };
        onEffect(effect);
      }
    }
    this.#applied = { index, term, revision: this.revision };
    this.#isWithinEntry = false;
  }

  /**
   * The hash of everything that is equal on peers with the same applied index. It is updated with each change, so reading it is
   * cheap.
   */
  hash(): string {
    const { index, term, revision } = this.#applied;
    const { records, requests } = this;
    const parts = [index, term, revision, records.size, records.hash.hex(), requests.size, requests.hash.hex()];
    return hash('sha256', JSON.stringify(parts), 'hex').slice(0, hashLength);
  }

  /** An undecodable transaction has no effect. Throwing would stop every peer, again after each restart. */
  #decode(data: Uint8Array): Transaction | undefined {
    try {
      return decodeTransaction(data);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      this.#invalidEntries++;
      return undefined;
    }
  }

  #transact({ requestId, conditions, operations }: Transaction): Effect {
    const recorded = this.requests.get(requestId);
    if (recorded) return { requestId, result: recorded, events: [], conditions };
    const forgotten = this.requests.mayHaveForgotten(requestId);
    const failed = forgotten ? { key: forgottenRequestKey, modRevision: 0 } : this.#failedCondition(conditions);
    const events = failed ? [] : this.#change(operations);
    const result: TransactionResult = failed
      ? { ok: false, revision: this.revision, failed }
      : { ok: true, revision: this.revision + (events.length > 0 ? 1 : 0) };
    this.requests.record(requestId, result);
    return { requestId, result, events, conditions };
  }

  /** The first condition that does not hold, with the key's actual revision. */
  #failedCondition(conditions: Transaction['conditions']): { key: string; modRevision: number } | undefined {
    for (const { key, modRevision } of conditions) {
      const current = this.records.get(key)?.modRevision ?? 0;
      if (current !== modRevision) return { key, modRevision: current };
    }
    return undefined;
  }

  #change(operations: readonly Operation[]): StoreEvent[] {
    const revision = this.revision + 1;
    const events: StoreEvent[] = [];
    for (const operation of operations) {
      const event = operation.type === 'put' ? this.#put(operation, revision) : this.#delete(operation.key, revision);
      if (event) events.push(event);
    }
    return events;
  }

  #put({ key, value }: { key: string; value: Uint8Array }, revision: number): StoreEvent {
    const before = this.records.get(key);
    // Copied, because the value is a view into an entry, or into a whole batch of entries from the network.
    const kept = before ? copyUnshared(value) : copyToSlab(key, value);
    const plain: StoreRecord = { key, value: kept, createRevision: before?.createRevision ?? revision, modRevision: revision };
    const record = this.cold?.unwritten(plain) ?? plain;
    return { type: 'put', record, previous: this.records.put(record), revision };
  }

  /** Deleting a missing key causes no event. */
  #delete(key: string, revision: number): StoreEvent | undefined {
    const record = this.records.delete(key);
    return record && { type: 'delete', record, previous: record, revision };
  }
}

/**
 * The results of the latest transactions by request id, so that a repeated transaction has no second effect. They are part of the
 * replicated state: filled and evicted in log order, with the same capacity on every peer.
 */
import { assert } from '../lib/assert.ts';
import { SetHash } from './state-hash.ts';
import type { TransactionResult } from './types.ts';

const sinceMark = ' since ';

/** The key in the failure of a transaction whose result may have been evicted. No record has such a key. */
export const forgottenRequestKey = '/forgotten-request/';

/**
 * A request id for a transaction that several peers may send at any time, first at `revision` or later. Once a later request has
 * been evicted, the transaction has no effect, because its own result may have been evicted too.
 */
export const requestIdSince = (name: string, revision: number): string => `${name}${sinceMark}${revision}`;

export interface RecordedRequest {
  requestId: string;
  result: TransactionResult;
}

export class RequestWindow {
  readonly hash = new SetHash();
  readonly #capacity: number;
  /** Invariant: it has exactly the requests of `#recorded` from `#head` on, at most `#capacity`. `hash` covers the same. */
  readonly #results = new Map<string, TransactionResult>();
  /** The requests in order of arrival. The one at index i has the sequence number #base + i. */
  #recorded: RecordedRequest[] = [];
  #base: number;
  #head = 0;

  /** `firstSequence` is the number of the first request to be recorded, 0 for a new window. */
  constructor(capacity: number, firstSequence = 0) {
    this.#capacity = capacity;
    this.#base = firstSequence;
  }

  get size(): number {
    return this.#results.size;
  }

  get first(): number {
    return this.#base + this.#head;
  }

  get next(): number {
    return this.#base + this.#recorded.length;
  }

  get(requestId: string): TransactionResult | undefined {
    return this.#results.get(requestId);
  }

  /** Whether no request that came after `revision` was evicted. */
  remembersSince(revision: number): boolean {
    const oldest = this.#recorded[this.#head];
    return this.size < this.#capacity || (oldest !== undefined && oldest.result.revision < revision);
  }

  /** Whether the request may have been seen and evicted. Only ids from `requestIdSince` allow this check. */
  mayHaveForgotten(requestId: string): boolean {
    const at = requestId.lastIndexOf(sinceMark);
    return at >= 0 && !this.remembersSince(Number(requestId.slice(at + sinceMark.length)));
  }

  record(requestId: string, result: TransactionResult): void {
    const { size } = this;
    this.#results.set(requestId, result);
    assert(this.size > size, 'a request is recorded once');
    this.hash.toggle(hashed(requestId, result));
    this.#recorded.push({ requestId, result });
    while (this.#results.size > this.#capacity) this.#evict();
    if (this.#head > 1024 && this.#head * 2 > this.#recorded.length) {
      this.#recorded = this.#recorded.slice(this.#head);
      this.#base += this.#head;
      this.#head = 0;
    }
  }

  #evict(): void {
    const { requestId, result } = this.#recorded[this.#head++]!;
    this.hash.toggle(hashed(requestId, result));
    this.#results.delete(requestId);
  }

  /** The requests from sequence number `from` on, oldest first. */
  from(from: number): RecordedRequest[] {
    return this.#recorded.slice(Math.max(from, this.first) - this.#base);
  }
}

function hashed(requestId: string, result: TransactionResult): string {
  const failed = result.ok ? '' : ` ${result.failed.modRevision} ${result.failed.key}`;
  return `${requestId.length} ${requestId} ${result.revision}${failed}`;
}

type Packed = [requestId: string, revision: number] | [requestId: string, revision: number, key: string, modRevision: number];

export function packRequest({ requestId, result }: RecordedRequest): Packed {
  return result.ok ? [requestId, result.revision] : [requestId, result.revision, result.failed.key, result.failed.modRevision];
}

/** Undefined when `packed` does not have packRequest's form. */
export function unpackRequest(packed: unknown): RecordedRequest | undefined {
  if (!Array.isArray(packed)) return undefined;
  const [requestId, revision, key, modRevision] = packed as unknown[];
  if (typeof requestId !== 'string' || typeof revision !== 'number') return undefined;
  if (packed.length === 2) return { requestId, result: { ok: true, revision } };
  if (typeof key !== 'string' || typeof modRevision !== 'number') return undefined;
  return { requestId, result: { ok: false, revision, failed: { key, modRevision } } };
}

/**
 * Sends one snapshot to one follower as numbered items: begin, chunks, end. A window limits the unacknowledged items. An item is
 * acknowledged once the follower's state machine has consumed it, which gives backpressure. Lost items are resent from the first
 * unacknowledged one (go-back-n). The transfer survives a lost connection. A follower that has a prefix of the same snapshot,
 * from another leader or an earlier attempt, reports that in its first response and gets only the rest.
 */
import { createHash } from 'node:crypto';
import { ConsensusError } from './errors.ts';
import type { SnapshotItem } from './frames.ts';
import type { SnapshotMeta } from './types.ts';

export const chunkBytesMax = 256 << 10;
/** How many items may be unacknowledged. */
export const windowItems = 4;
const resendMsMin = 300;
/** An item counts as lost once it would have crossed a link of 1 Mbit/s. Earlier copies would only queue behind it, and fill the link. */
const slowBytesPerMs = 125;
/** The transfer fails after this long without a response. The log retains the entries after the snapshot for as long. */
export const silenceMsMax = 30_000;

export interface SnapshotSenderOptions {
  term: number;
  nowMs: () => number;
  send: (sequence: number, item: SnapshotItem) => void;
}

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #failed = Promise.withResolvers<never>();
  #unacked: SnapshotItem[] = [];
  /** The number of the first item in #unacked. */
  #base = 0;
  #progress: PromiseWithResolvers<void> = Promise.withResolvers();
  #lastContactMs: number;
  #sentMs: number;
  #contradicted = false;
  #resume: { bytes: number; digest: Uint8Array } = { bytes: 0, digest: new Uint8Array(0) };

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
    this.#lastContactMs = this.#sentMs = options.nowMs();
    this.#failed.promise.catch(() => {});
  }

  /** Resolves when the follower has restored the snapshot. Rejects with 'SnapshotFailed'. */
  async run(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#lastContactMs = this.#options.nowMs();
    const hash = createHash('sha256');
    await this.#push({ type: 'begin', term: this.#options.term, meta });
    while (this.#unacked.length > 0) await this.#moved();
    const { bytes, digest } = this.#resume;
    let skipped = 0;
    for await (const chunk of chunks) {
      const start = Math.min(bytes - skipped, chunk.byteLength);
      skipped += start;
      hash.update(chunk.subarray(0, start));
      if (start > 0 && skipped === bytes && !hash.copy().digest().equals(digest)) throw this.#anotherBeginning();
      hash.update(chunk.subarray(start));
      for (let at = start; at < chunk.byteLength; at += chunkBytesMax) {
        await this.#push({ type: 'chunk', data: chunk.subarray(at, at + chunkBytesMax) });
      }
    }
    if (skipped < bytes) throw this.#anotherBeginning();
    await this.#push({ type: 'end', digest: hash.digest() });
    while (this.#unacked.length > 0) await this.#moved();
  }

  acknowledged(next: number): void {
    this.#lastContactMs = this.#options.nowMs();
    const count = next - this.#base;
    if (count <= 0 || count > this.#unacked.length) return;
    this.#unacked.splice(0, count);
    this.#base = next;
    this.#progress.resolve();
    this.#progress = Promise.withResolvers();
  }

  /** The follower's first response: it has the first `bytes` of the snapshot, if `digest` matches. */
  resumed(bytes: number, digest: Uint8Array): void {
    if (this.#base > 0 || this.#unacked.length === 0) return;
    this.#resume = { bytes, digest };
    this.acknowledged(1);
  }

  fail(reason: string): void {
    this.#failed.reject(new ConsensusError('SnapshotFailed', `failed to send snapshot: ${reason}`));
  }

  /** The follower's partial data does not match this snapshot. It must discard that and start again. */
  get isContradicted(): boolean {
    return this.#contradicted;
  }

  #anotherBeginning(): ConsensusError {
    this.#contradicted = true;
    return new ConsensusError('SnapshotFailed', 'the follower holds part of a different snapshot');
  }

  /** Must be called once per tick. */
  tick(): void {
    const nowMs = this.#options.nowMs();
    if (this.#unacked.length === 0) return;
    if (nowMs - this.#lastContactMs > silenceMsMax) this.fail('the follower is not responding');

    const sizes = this.#unacked.map((item) => (item.type === 'chunk' ? item.data.byteLength : 0));
    const resendMs = Math.max(resendMsMin, Math.max(...sizes) / slowBytesPerMs);
    if (nowMs - this.#sentMs < resendMs || nowMs - this.#lastContactMs < resendMs) return;
    this.#sentMs = nowMs;
    for (const [offset, item] of this.#unacked.entries()) this.#options.send(this.#base + offset, item);
  }

  #moved(): Promise<void> {
    return Promise.race([this.#progress.promise, this.#failed.promise]);
  }

  async #push(item: SnapshotItem): Promise<void> {
    while (this.#unacked.length >= windowItems) await this.#moved();
    if (this.#unacked.length === 0) this.#lastContactMs = this.#options.nowMs();
    this.#unacked.push(item);
    this.#sentMs = this.#options.nowMs();
    this.#options.send(this.#base + this.#unacked.length - 1, item);
  }
}

/** The peer thread's view of the replicated state machine: the store itself is in the main thread. */
import type { Entry, StateMachine } from '../consensus/types.ts';
import { ownBytes } from '../lib/process/thread-rpc.ts';
import { packEntries } from './log/entry-batch.ts';
import type { MainCaller } from './peer-protocol.ts';

/** The limit on batches that the main thread has not confirmed. Beyond it, the peer thread waits. */
const unconfirmedMax = 64;

export class RemoteStateMachine implements StateMachine {
  readonly #request: MainCaller;
  readonly #onFailure: (error: unknown) => void;
  #durable: { index: number; term: number };
  #unconfirmed = 0;
  #drained: PromiseWithResolvers<void> | undefined;
  #failure: { error: unknown } | undefined;

  /** `onFailure` is called at once when entries could not be applied; every later `apply` rejects with the same error. */
  constructor(request: MainCaller, durable: { index: number; term: number }, onFailure: (error: unknown) => void) {
    this.#request = request;
    this.#durable = durable;
    this.#onFailure = onFailure;
  }

  setDurable(position: { index: number; term: number }): void {
    if (position.index > this.#durable.index) this.#durable = position;
  }

  /**
   * Resolves when the entries were sent. Calls reach the main thread in order, so later calls find these entries applied. Waits
   * only when too many batches are unconfirmed.
   */
  async apply(entries: Entry[]): Promise<void> {
    if (this.#failure) throw this.#failure.error;
    this.#unconfirmed++;
    this.#request('apply', packEntries(entries)).then(
      () => {
        this.#unconfirmed--;
        this.#drained?.resolve();
      },
      (error: unknown) => {
        this.#failure ??= { error };
        this.#drained?.reject(error);
        this.#onFailure(error);
      },
    );
    if (this.#unconfirmed < unconfirmedMax) return;
    this.#drained = Promise.withResolvers();
    await this.#drained.promise;
    this.#drained = undefined;
  }

  durable(): { index: number; term: number } {
    return this.#durable;
  }

  async snapshot(signal: AbortSignal): Promise<{ index: number; term: number; chunks: AsyncIterable<Uint8Array> }> {
    const { stream, index, term } = await this.#request('snapshotOpen', null);
    const request = this.#request;
    // A transfer that fails before the first chunk never starts the generator below, and the main thread would keep the whole state for it.
    const onAbort = () => void request('snapshotClose', stream).catch(() => undefined);
    signal.addEventListener('abort', onAbort, { once: true });
    async function* chunks(): AsyncGenerator<Uint8Array> {
      try {
        for (;;) {
          signal.throwIfAborted();
          const chunk = await request('snapshotNext', stream);
          if (chunk === undefined) return;
          yield chunk;
        }
      } finally {
        signal.removeEventListener('abort', onAbort);
        await request('snapshotClose', stream);
      }
    }
    return { index, term, chunks: chunks() };
  }

  async restore(meta: { index: number; term: number }, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const stream = await this.#request('restoreOpen', meta);
    let complete = false;
    try {
      for await (const chunk of chunks) await this.#request('restoreChunk', { stream, chunk: ownBytes(chunk) });
      complete = true;
    } finally {
      await this.#request('restoreEnd', { stream, complete });
    }
    this.#durable = { index: meta.index, term: meta.term };
  }
}

/**
 * One client's request to back up a PVC. The PVC holds only one request, so another client's can replace it. That one was written
 * later, so its backup is new enough for both. Pure; the CLI and the dashboard use it.
 */
export class BackupRequest {
  /** Its own value, and those that were seen to replace it. */
  readonly #values: Set<string>;
  /** What the PVC had before. GitOps may put it back, and its response is an old one. */
  readonly #earlier: string | undefined;
  #isWithdrawn = false;

  constructor(own: string, earlier: string | undefined) {
    this.#values = new Set([own]);
    this.#earlier = earlier;
  }

  /** The PVC's request, read after this one was written. */
  observe(value: string | undefined): void {
    const isNew = value !== undefined && value !== this.#earlier;
    if (isNew) this.#values.add(value);
    this.#isWithdrawn = !isNew;
  }

  /** `responded`: the request that the node has responded to last, read after `observe`. A lost request must be written again. */
  stateAfter(responded: string | undefined): 'Open' | 'Done' | 'Lost' {
    if (responded !== undefined && this.#values.has(responded)) return 'Done';
    return this.#isWithdrawn ? 'Lost' : 'Open';
  }
}

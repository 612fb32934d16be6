/** Waits until the other replicas have persisted the writer's writes and checkpoints. */

import { assert } from '../../../lib/assert.ts';
import { checkpointOf, type History } from '../protocol/history.ts';
import type { ReplicaLink } from '../protocol/replica-link.ts';

interface Waiting {
  order: number;
  checkpoint: number;
  resolve(): void;
  reject(error: Error): void;
}

export class Flushes {
  readonly #links: ReadonlyMap<string, ReplicaLink>;
  readonly #needed: () => readonly string[];
  /** The sequence number of flushes. Invariant: it only grows, so an earlier acknowledgement never counts. */
  #order = 0;
  #waiting: Waiting[] = [];
  /** The last checkpoint that was issued. Invariant: its number never decreases. */
  #history: History | undefined;

  /** `needed`: the nodes that must flush before anything is acknowledged. */
  constructor(links: ReadonlyMap<string, ReplicaLink>, needed: () => readonly string[]) {
    this.#links = links;
    this.#needed = needed;
  }

  get order(): number {
    return this.#order;
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  /** Resolves when each needed replica has flushed, and has stored `history` after that. */
  request(history?: History): Promise<void> {
    assert(!history || checkpointOf(history) >= checkpointOf(this.#history), 'checkpoints never decrease within a term');
    const order = ++this.#order;
    this.#history = history ?? this.#history;
    for (const link of this.#links.values()) if (link.isWhole) this.sendTo(link);
    const checkpoint = checkpointOf(history);
    const responded = new Promise<void>((resolve, reject) => this.#waiting.push({ order, checkpoint, resolve, reject }));
    this.respond();
    return responded;
  }

  sendTo(link: ReplicaLink): void {
    assert(link.isWhole, 'only a replica with all data confirms a flush');
    const order = this.#order;
    const history = link.history === this.#history ? undefined : this.#history;
    link.history = this.#history;
    link
      .request((id) => ({ type: 'flush', id, ...(history && { history }) }))
      .then(() => {
        link.flushed = Math.max(link.flushed, order);
        link.checkpoint = Math.max(link.checkpoint, checkpointOf(history));
        this.respond();
      })
      // The flush waits until this replica reconnects, or is removed from the in-sync set.
      .catch(() => undefined);
  }

  /** Call this when fewer replicas may be needed. */
  respond(): void {
    const links = this.#needed().map((node) => this.#links.get(node));
    const isDone = ({ order, checkpoint }: Waiting) =>
      links.every((link) => link?.isWhole && link.flushed >= order && link.checkpoint >= checkpoint);
    const done = this.#waiting.filter(isDone);
    if (done.length === 0) return;
    this.#waiting = this.#waiting.filter((waiting) => !done.includes(waiting));
    for (const { resolve } of done) resolve();
  }

  fail(error: Error): void {
    for (const { reject } of this.#waiting) reject(error);
    this.#waiting = [];
  }
}

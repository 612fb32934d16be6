/** Keeps one target of each namespace in the work queue, so that namespaces take turns however many targets they have. */
import { splitKey } from '../../machinery/client/informer.ts';

export class Turns {
  readonly #enqueue: (target: string) => void;
  /** The targets that are due, by namespace. */
  readonly #lines = new Map<string | undefined, Set<string>>();
  /** The first of each line, and the targets that the queue retries after an error. */
  readonly #called = new Set<string>();

  constructor(enqueue: (target: string) => void) {
    this.#enqueue = enqueue;
  }

  /** Runs `step` if it is the target's turn. Otherwise the target is enqueued again when it is. */
  async run(target: string, step: () => Promise<void>): Promise<void> {
    const { namespace } = splitKey(target);
    if (!this.#called.has(target)) {
      const line = this.#lines.getOrInsert(namespace, new Set()).add(target);
      if (line.size === 1) this.#call(target);
      return;
    }

    try {
      await step();
      this.#called.delete(target);
    } finally {
      const line = this.#lines.get(namespace);
      if (line?.delete(target)) {
        const [next] = line;
        if (next) this.#call(next);
        else this.#lines.delete(namespace);
      }
    }
  }

  #call(target: string): void {
    this.#called.add(target);
    this.#enqueue(target);
  }
}

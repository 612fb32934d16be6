/** The defaults that this node applies now. */
import { isDeepStrictEqual } from 'node:util';
import type { NodePaths } from '../../config/paths.ts';
import { readAdoptedDefaults } from '../../data-dir/adopted-defaults.ts';
import { type RetryContext, retriedWriter } from '../../data-dir/retried-write.ts';
import type { Files } from '../../host/host.ts';
import { type PendingDefaults, pendingBeside } from '../../machinery/defaults/table.ts';

export class NodeDefaults {
  readonly #listeners = new Set<() => void>();
  readonly #save: () => void;
  #adopted: readonly string[];

  constructor(node: RetryContext & { host: { files: Files }; paths: NodePaths }) {
    const { files } = node.host;
    const path = node.paths.adoptedDefaults;
    const write = retriedWriter(node, path, 'failed to record the adopted defaults; retrying');

    this.#adopted = readAdoptedDefaults(files, node.paths);
    this.#save = () => write(() => files.write(path, this.#adopted.join('\n')));
    if (!files.exists(path)) this.#save();
  }

  get pending(): PendingDefaults {
    return pendingBeside(this.#adopted);
  }

  setAdopted(adopted: readonly string[]): void {
    if (isDeepStrictEqual(adopted, this.#adopted)) return;

    this.#adopted = adopted;
    this.#save();
    for (const listener of this.#listeners) listener();
  }

  /** Returns the unsubscribe function. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

/** The defaults that this node applies now. */
import { isDeepStrictEqual } from 'node:util';
import type { NodePaths } from '../../config/paths.ts';
import { readAdoptedDefaults } from '../../data-dir/adopted-defaults.ts';
import { type RetryContext, retriedWriter } from '../../data-dir/retried-write.ts';
import type { Files } from '../../host/host.ts';

export class NodeDefaults {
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

  setAdopted(adopted: readonly string[]): void {
    if (isDeepStrictEqual(adopted, this.#adopted)) return;

    this.#adopted = adopted;
    this.#save();
  }
}

/**
 * Stores the layers that parents.ts adds to a stack, in `p/<short id of the stack>/<number of the layer below>`. `stack.json`
 * there lists the stack's diffIDs. They go when one of these layers goes.
 */
import { createHash } from 'node:crypto';
import { mkdir, readdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readUnsynced } from '../../host/linux/durable-file.ts';
import * as shape from '../../lib/files/shape.ts';

interface Stack {
  diffIds: readonly string[];
  /** The numbers of the layers that have an added layer above them. */
  extended: readonly number[];
}

const stackShape = shape.object({ diffIds: shape.list(shape.string), extended: shape.list(shape.number) });

const idOf = (diffIds: readonly string[]) => createHash('sha256').update(diffIds.join()).digest('hex').slice(0, 16);

export class ParentLayers {
  readonly #dir: string;
  readonly #discard: (path: string) => Promise<void>;
  readonly #stacks = new Map<string, Stack>();

  /** `dir` is the image store's. */
  constructor(dir: string, discard: (path: string) => Promise<void>) {
    this.#dir = join(dir, 'p');
    this.#discard = discard;
  }

  async open(hasLayer: (diffId: string) => boolean): Promise<void> {
    await mkdir(this.#dir, { recursive: true });
    for (const id of await readdir(this.#dir)) {
      const stack = await readUnsynced<Stack>(join(this.#dir, id, 'stack.json'), stackShape);
      if (stack?.diffIds.every(hasLayer)) this.#stacks.set(id, stack);
      else await this.#discard(join(this.#dir, id));
    }
  }

  has(diffIds: readonly string[]): boolean {
    return this.#stacks.has(idOf(diffIds));
  }

  /** The layers to mount right above each of these, relative to the store's directory. */
  above(diffIds: readonly string[]): string[][] {
    const id = idOf(diffIds);
    return diffIds.map((_, at) => (this.#stacks.get(id)?.extended.includes(at) ? [`p/${id}/${at}`] : []));
  }

  /** Takes the directory that `inheritParents` has filled. `flush` must put it on disk, since its name alone makes it valid. */
  async add(stack: Stack, dir: string, flush: () => Promise<void>): Promise<void> {
    const id = idOf(stack.diffIds);
    await writeFile(join(dir, 'stack.json'), JSON.stringify(stack));
    await flush();

    await rename(dir, join(this.#dir, id));
    this.#stacks.set(id, stack);
  }

  async removeWith(diffId: string): Promise<void> {
    const ids = [...this.#stacks].flatMap(([id, { diffIds }]) => (diffIds.includes(diffId) ? [id] : []));
    for (const id of ids) this.#stacks.delete(id);
    for (const id of ids) await this.#discard(join(this.#dir, id));
  }
}

/** A role is a list of parts. They start from first to last and stop in reverse. */
import type { PartContext, Task } from '../cluster/part.ts';

/** The lifetime of a role's parts. */
export interface Scope extends Pick<PartContext, 'signal' | 'defer' | 'run' | 'whileLeading'> {
  /** What the parts have registered with `whileLeading`. */
  leaderTasks: (() => readonly Task[])[];
  /** Aborts `signal`. */
  abort(reason: Error): void;
  /** Runs the cleanups of all parts. */
  close(): Promise<void>;
}

export type RoleContext = PartContext & Scope;

type With<Have, Provides> = [Provides] extends [object] ? Have & Provides : Have;

/**
 * `Have` is what the parts so far provide, so a part that needs anything else does not compile. `Later` is what parts may read from
 * `later` once the node serves requests. It breaks the few cycles: the API serves calls that themselves use the API.
 */
export class Role<Given, Later = unknown, Have = Given & { later: Later }> {
  readonly #parts: readonly ((node: never) => unknown)[];

  constructor(parts: readonly ((node: never) => unknown)[] = []) {
    this.#parts = parts;
  }

  add<Provides>(part: (node: Have) => Provides): Role<Given, Later, With<Have, Awaited<Provides>>> {
    return new Role([...this.#parts, part]);
  }

  /** When a part fails, the caller must `close` the scope. */
  async start(this: Role<Given, Later, Have & Later>, given: Given): Promise<Have> {
    const node = { ...given, handlers: {}, later: {} };
    node.later = node;
    for (const part of this.#parts) {
      const { handlers, ...provided } = ((await part(node as never)) ?? {}) as { handlers?: object };
      Object.assign(node.handlers, handlers);
      Object.assign(node, provided);
    }
    return node as unknown as Have;
  }
}

export function createScope(parent?: AbortSignal): Scope {
  const cleanups = new AsyncDisposableStack();
  const stopping = new AbortController();
  const leaderTasks: Scope['leaderTasks'] = [];
  const defer = (cleanup: () => unknown) => cleanups.defer(async () => void (await cleanup()));
  return {
    signal: parent ? AbortSignal.any([stopping.signal, parent]) : stopping.signal,
    defer,
    run(task) {
      defer(() => task.stop());
      task.start();
      return task;
    },
    leaderTasks,
    whileLeading: (create) => void leaderTasks.push(create),
    abort: (reason) => stopping.abort(reason),
    close: () => cleanups.disposeAsync(),
  };
}

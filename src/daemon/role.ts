/** A role is a list of parts. They start from first to last and stop in reverse. */
import type { DaemonContext } from '../cluster/context.ts';
import type { Lifecycle, Part, PartContext, Task } from '../cluster/part.ts';

/** What the daemon gives to all parts of a role. */
export interface RoleContext extends PartContext {
  /** What the parts have registered with `whileLeading`. */
  leaderTasks: (() => readonly Task[])[];
  /** Aborts `signal`. */
  abort(reason: Error): void;
  /** Runs the cleanups of all parts. */
  close(): Promise<void>;
}

type With<Have, Provides> = [Provides] extends [object] ? Have & Provides : Have;

/**
 * `Have` is what the parts so far provide, so a part that needs anything else does not compile. `Later` is what parts may read from
 * `later` once the node serves requests. It breaks the few cycles: the API serves calls that themselves use the API.
 */
export class Role<Given, Later = unknown, Have = RoleContext & Given & { later: Later }> {
  readonly #parts: readonly Part<never, unknown>[];

  constructor(parts: readonly Part<never, unknown>[] = []) {
    this.#parts = parts;
  }

  add<Provides>(part: (node: Have) => Provides): Role<Given, Later, With<Have, Awaited<Provides>>> {
    return new Role([...this.#parts, part]);
  }

  /** When a part fails, the caller must `close` the context. */
  async start(this: Role<Given, Later, Have & Later>, given: RoleContext & Given): Promise<Have> {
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

export function roleContext<Base extends DaemonContext & Lifecycle>(base: Base, parent?: AbortSignal): Base & RoleContext {
  const cleanups = new AsyncDisposableStack();
  const stopping = new AbortController();
  const leaderTasks: RoleContext['leaderTasks'] = [];
  const defer = (cleanup: () => unknown) => cleanups.defer(async () => void (await cleanup()));
  return {
    ...base,
    signal: parent ? AbortSignal.any([stopping.signal, parent]) : stopping.signal,
    defer,
    run<T extends Task>(task: T): T {
      defer(() => task.stop());
      task.start();
      return task;
    },
    leaderTasks,
    whileLeading: (create: () => readonly Task[]) => void leaderTasks.push(create),
    abort: (reason: Error) => stopping.abort(reason),
    close: () => cleanups.disposeAsync(),
  };
}

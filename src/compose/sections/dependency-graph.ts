/** The `depends_on` of a whole project. */
import { pairsOf, type Value } from '../value.ts';
import { oncePerProject, type Scope, scopesBeside } from './scope.ts';

interface Edge {
  from: string;
  to: string;
  /** Its entry in `depends_on`. */
  value: Value;
}

class Graph {
  readonly #outgoing: Map<string, Edge[]>;
  readonly #incoming: Map<string, Edge[]>;
  readonly #reachable = new Map<string, Set<string>>();

  constructor(edges: readonly Edge[]) {
    this.#outgoing = Map.groupBy(edges, ({ from }) => from);
    this.#incoming = Map.groupBy(edges, ({ to }) => to);
  }

  edgesTo(name: string): readonly Edge[] {
    return this.#incoming.get(name) ?? [];
  }

  /** Each name reaches itself. */
  reaches(from: string, to: string): boolean {
    let seen = this.#reachable.get(from);
    if (!seen) {
      seen = new Set([from]);
      for (const name of seen) for (const edge of this.#outgoing.get(name) ?? []) seen.add(edge.to);
      this.#reachable.set(from, seen);
    }
    return seen.has(to);
  }
}

/** Between active services. */
const edgesOf = (scope: Scope): Edge[] =>
  scopesBeside(scope).flatMap(({ service, fields }) =>
    [...pairsOf(fields.get('depends_on'))]
      .filter(([to]) => scope.scopeOf(to))
      .map(([to, value]) => ({ from: service, to, value })),
  );

export const serviceGraphOf = oncePerProject((scope) => new Graph(edgesOf(scope)));

export const podGraphOf = oncePerProject((scope) => {
  const podOf = (service: string) => scope.scopeOf(service)!.pod;
  return new Graph(edgesOf(scope).map(({ from, to, value }) => ({ from: podOf(from), to: podOf(to), value })));
});

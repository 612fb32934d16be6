/**
 * Orders the paths of a host as nginx orders its locations. The proxy first finds the longest prefix, and then tries that prefix's
 * routes. So a route that is matched by an expression is repeated at each prefix that it outranks. Pure.
 */
import { firstPosition } from '../../lib/collections/binary-search.ts';
import type { Ingress } from '../../machinery/kinds/kind-types.ts';
import type { Route } from '../model.ts';

/** A path of an Ingress, or a rule of its server snippet. In both lists, the last route is its own, and others precede it. */
export interface Location {
  ingress: Ingress;
  /** The path as written. Empty for a snippet's rule. */
  written: string;
  /** The highest one wins: the length of the path, or one of `ranks`. */
  rank: number;
  /** The routes that are found by their prefix or exact path. */
  byPath: Route[];
  /** The routes without a path, which only their conditions match. */
  byExpression: Route[];
  /** Whether its expression only spells a prefix, as `/app(/|$)(.*)` does. */
  isPrefix?: boolean;
  /** See `accessRulesOf`. */
  accessRules: string;
}

/** Of two paths with the same length, ingress-nginx tries the later one in the alphabet first. */
export const byRank = (a: Location, b: Location): number =>
  b.rank - a.rank || Number(b.written > a.written) - Number(b.written < a.written);

/** The characters that start each match, in lower case. */
function literalStartOf(written: string): string {
  const [start = ''] = /^[\w/~-]*(?![*?{])/.exec(written) ?? [];
  return written.replace('(/|$)', '').includes('|') ? '' : start.toLowerCase();
}

type Place = Pick<Route, 'exact' | 'path'>;

interface IndexedPath {
  /** The path in lower case, with a trailing slash. */
  key: string;
  place: Place;
  location: Location;
  /** Its position among the host's locations. */
  order: number;
}

/** The paths of a host, sorted, so that an expression is not compared with all of them. */
export class PathIndex {
  readonly #byKey: Map<string, IndexedPath[]>;
  readonly #keys: string[];

  constructor(ofHost: readonly Location[]) {
    const paths = ofHost.flatMap((location, order) => {
      const { exact = false, path } = location.byPath.at(-1) ?? {};
      return path ? { key: `${path.toLowerCase()}/`, place: { exact, path }, location, order } : [];
    });
    this.#byKey = Map.groupBy(paths, ({ key }) => key);
    this.#keys = [...this.#byKey.keys()].sort();
  }

  /** The paths of other locations that this one's expression outranks. Its routes are repeated there. */
  outrankedBy(location: Location): Place[] {
    const start = literalStartOf(location.written);
    const found: IndexedPath[] = [];
    const addAll = (paths: readonly IndexedPath[] = []) => {
      for (const path of paths) {
        const { key, location: other } = path;
        if (other === location || byRank(location, other) > 0) continue;
        // In nginx, an open `/app(/|$)(.*)` hides a guarded `/app/admin`, whose path is shorter. That would drop its access rule.
        if (location.isPrefix && !location.accessRules && other.accessRules && key.length > start.length + 1) continue;
        found.push(path);
      }
    };

    for (const { index } of start.slice(0, -1).matchAll(/\//g)) addAll(this.#byKey.get(start.slice(0, index + 1)));
    const first = firstPosition(this.#keys, (key) => key >= start);
    for (let at = first; this.#keys[at]?.startsWith(start); at++) addAll(this.#byKey.get(this.#keys[at]!));

    const places = found.sort((a, b) => a.order - b.order).map(({ place }) => place);
    return [...new Map(places.map((place) => [`${place.exact} ${place.path}`, place])).values()];
  }
}

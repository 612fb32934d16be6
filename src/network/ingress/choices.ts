/**
 * A choice is a map value that stands for several routes, which rules then try in order. Each route has a constant number of rules,
 * however many paths and hosts it competes with. Pure.
 *
 * - A path's choice has only its own routes, and then leads to the value of the next shorter path.
 * - A route with a priority can outrank those of longer paths, and of other hosts. Such routes are tried once, before the lookup. A
 *   choice then checks whether the one that matched outranks its own.
 */
import { createHash } from 'node:crypto';
import type { Condition, Route } from '../../routing/model.ts';
import { conditionalRules } from './haproxy-conditions.ts';

/** A route on one port. Its `backend` is a map value. */
export type Entry = Omit<Route, 'backend'> & { port: number; backend: string };

/** `rankBelow`: takes the ranked route that has matched, if it is among that many first ones. */
type Option = { when: readonly Condition[]; to: string } | { rankBelow: number };

interface Choice {
  options: readonly Option[];
  /** The number of choices that follow it. */
  depth: number;
}

export const keyOfPath = ({ exact, path }: Pick<Route, 'exact' | 'path'>): string => (exact ? `=${path}` : `${path}/`);

/** Finds the longest of the keys that starts a text. */
export function longestPrefixIn(keys: ReadonlySet<string>): (text: string) => string | undefined {
  const lengths = [...new Set([...keys].map(({ length }) => length))].sort((a, b) => b - a);
  return (text) => {
    const length = lengths.find((one) => text[one - 1] === '/' && keys.has(text.slice(0, one)));
    return length === undefined ? undefined : text.slice(0, length);
  };
}

/** Approximates the length of Traefik's rule for an Ingress, which Traefik uses as the priority. */
const priorityOf = ({ priority, host, path }: Entry) =>
  priority ?? (host === '*' ? 0 : host.length + 12) + Math.max(path.length, 1) + 14;

const byPriority = (a: Entry, b: Entry) => priorityOf(b) - priorityOf(a);
const hasPriority = ({ priority }: Entry) => priority !== undefined;
const highestOf = (entries: readonly Entry[] = []) =>
  entries.reduce((most, { priority = most }) => Math.max(most, priority), Number.NEGATIVE_INFINITY);

export class Choices {
  /** By `PORT|HOST`. */
  readonly #byHost: ReadonlyMap<string, readonly Entry[]>;
  /** The routes that can outrank those of another key, highest first. A route with a priority has no path. */
  readonly #ranked: readonly Entry[];
  /** The highest priority for all hosts, by port. */
  readonly #highest = new Map<number, number>();
  /** By the form of the host, then by name. */
  readonly #all = new Map<string, Map<string, Choice>>();
  #needsRanking = false;

  constructor(byHost: ReadonlyMap<string, readonly Entry[]>) {
    this.#byHost = byHost;
    const competing = [...byHost].filter(([host, own]) => host.endsWith('|*') || own.some((one) => keyOfPath(one) !== '/'));
    this.#ranked = competing.flatMap(([, own]) => own.filter(hasPriority)).sort(byPriority);
    for (const [host, own] of byHost) if (host.endsWith('|*')) this.#highest.set(own[0]!.port, highestOf(own));
  }

  get isUsed(): boolean {
    return this.#all.size > 0;
  }

  /** The map values of a host, by `keyOfPath`. Its choices join those of `form`. */
  valuesOf(host: string, form: string): Map<string, string> {
    const own = this.#byHost.get(host) ?? [];
    const byPath = Map.groupBy(own, keyOfPath);
    const prefixOf = longestPrefixIn(new Set(byPath.keys()));
    const ofAllHosts = host.endsWith('|*') ? undefined : this.#highest.get(own[0]!.port);
    const ofOwn = highestOf(own);

    // The text that a key's prefixes start. Those get their values first.
    const pathOf = (key: string) => (key.startsWith('=') ? `${key.slice(1)}/` : key.slice(0, -1));
    const values = new Map([...byPath.keys()].map((key) => [key, '']));
    for (const key of [...byPath.keys()].sort((a, b) => pathOf(a).length - pathOf(b).length)) {
      const rival = Math.max(ofAllHosts ?? Number.NEGATIVE_INFINITY, key === '/' ? Number.NEGATIVE_INFINITY : ofOwn);
      const shorter = prefixOf(pathOf(key));
      values.set(key, this.#valueOf(byPath.get(key)!, rival, shorter && values.get(shorter), form));
    }
    return values;
  }

  /** `rival`: the highest priority of the ranked routes that compete. `next`: the value of the next shorter path. */
  #valueOf(entries: readonly Entry[], rival: number, next: string | undefined, form: string): string {
    const sorted = entries.toSorted(byPriority);
    const last = sorted.findIndex(({ when = [] }) => when.length === 0);
    const options = (last < 0 ? sorted : sorted.slice(0, last + 1)).flatMap((entry): Option[] => {
      const priority = priorityOf(entry);
      const own = { when: entry.when ?? [], to: entry.backend };
      return rival > priority ? [{ rankBelow: this.#countAbove(priority) }, own] : [own];
    });
    if (last === 0 && options.length === 1) return sorted[0]!.backend;

    const following = last < 0 ? next : undefined;
    if (following) options.push({ when: [], to: following });
    this.#needsRanking ||= options.some((option) => 'rankBelow' in option);

    const choices = this.#all.get(form) ?? new Map<string, Choice>();
    const name = `?${createHash('sha256').update(JSON.stringify(options)).digest('hex').slice(0, 32)}`;
    const depth = (choices.get(following ?? '')?.depth ?? -1) + 1;
    this.#all.set(form, choices.set(name, { options, depth }));
    return name;
  }

  #countAbove(priority: number): number {
    let [low, high] = [0, this.#ranked.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (priorityOf(this.#ranked[middle]!) > priority) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Sets txn.ranked to `RANK|VALUE` of the first ranked route that matches. */
  rankingRules(): string[] {
    if (!this.#needsRanking) return [];

    return this.#ranked.flatMap(({ port, host, backend, when = [] }, rank) => {
      const isHost = host === '*' ? `-m beg ${port}|` : `-m str ${port}|${host}`;
      const rule = `set-var(txn.ranked) str(${rank}|${backend}) if !{ var(txn.ranked) -m found } { var(txn.host) ${isHost} }`;
      return conditionalRules(rule, when);
    });
  }

  /** Each replaces a choice in txn.route. A choice comes before those that it leads to. */
  rulesOf(form: string): string[] {
    const choices = [...(this.#all.get(form) ?? [])].sort(([a, one], [b, other]) => other.depth - one.depth || (a < b ? -1 : 1));

    return choices.flatMap(([name, { options }]) =>
      options.flatMap((option) => {
        const isChosen = `{ var(txn.route) -m str ${name} }`;
        if ('to' in option) return conditionalRules(`set-var(txn.route) str(${option.to}) if ${isChosen}`, option.when);

        const outranks = `{ var(txn.ranked),field(1,|) -m int lt ${option.rankBelow} }`;
        return `set-var(txn.route) var(txn.ranked),field(2,|) if ${isChosen} ${outranks}`;
      }),
    );
  }
}

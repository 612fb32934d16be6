/** The order of one group's changes by revision, reconstructed from all responses and events. */
import type { Call, Found, Notice, Value, WatchSession } from './history.ts';

export interface Change {
  revision: number;
  key: string;
  /** Empty: the key was deleted. */
  value: Value;
}

export class Revisions {
  readonly problems: string[] = [];
  readonly #byRevision = new Map<number, Change>();
  #sorted: Change[] | undefined;

  constructor(calls: readonly Call[], sessions: readonly WatchSession[]) {
    for (const { found } of calls) for (const [key, { value, revision }] of found ?? []) this.#add({ revision, key, value });
    for (const { notices } of sessions) for (const notice of notices) if (notice.key) this.#add(changeOf(notice));
    for (const change of unseenDeletions(this.all, calls, sessions)) this.#add(change);
    this.#sorted = undefined;
  }

  /** Oldest first. */
  get all(): readonly Change[] {
    this.#sorted ??= [...this.#byRevision.values()].sort((a, b) => a.revision - b.revision);
    return this.#sorted;
  }

  /** The changes with from < revision <= to. */
  between(from: number, to: number): readonly Change[] {
    return this.all.slice(this.#countUpTo(from), this.#countUpTo(to));
  }

  /** The state at a revision. */
  at(revision: number): Map<string, Found> {
    const state = new Map<string, Found>();
    for (const { key, value, revision: changed } of this.all.slice(0, this.#countUpTo(revision))) {
      if (value === '') state.delete(key);
      else state.set(key, { value, revision: changed });
    }
    return state;
  }

  /** The number of changes up to and including this revision. */
  #countUpTo(revision: number): number {
    let [low, high] = [0, this.all.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.all[middle]!.revision <= revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #add(change: Change): void {
    const known = this.#byRevision.get(change.revision);
    if (!known) this.#byRevision.set(change.revision, change);
    else if (known.key !== change.key || known.value !== change.value) {
      this.problems.push(`revision ${change.revision} is ${textOf(known)} to one and ${textOf(change)} to another`);
    }
  }
}

/**
 * Deletions that no watch observed (a response has no revision, and may be missing). Later observations prove that they happened,
 * and bound when. Each gets a half revision in that range, since the exact one is unknown, preferably one that no watch covered.
 */
function unseenDeletions(known: readonly Change[], calls: readonly Call[], sessions: readonly WatchSession[]): Change[] {
  const states = [...listed(calls), ...sessions.flatMap(initialState)];
  const creations = new Set(
    calls.flatMap(({ kind, value, outcome }) => (kind === 'create' && value && outcome !== 'refused' ? [value] : [])),
  );
  const deletions = new Map<string, Change>();
  for (const { kind, outcome, key, expected } of calls) {
    if (kind !== 'delete' || outcome === 'refused' || !expected) continue;
    const next = known.find((change) => change.key === key && change.revision > expected.revision);
    if (next?.value === '') continue;
    const own = states.filter(({ revision }) => revision >= expected.revision && revision < (next?.revision ?? Infinity));
    const present = own.filter(({ found }) => found.get(key) === expected.revision).map(({ revision }) => revision);
    const absent = own.filter(({ found }) => !found.has(key)).map(({ revision }) => revision);
    if (next && creations.has(next.value)) absent.push(next.revision);
    if (absent.length === 0) continue;
    const [after, before] = [Math.max(expected.revision, ...present), Math.min(...absent)];
    if (after >= before) continue;
    const ends = sessions.map(({ notices }) => (notices.at(-1)?.revision ?? 0) + 0.5);
    const candidates = [before - 0.5, after + 0.5, ...ends].filter((candidate) => candidate > after && candidate < before);
    const revision = candidates.find((candidate) => !sessions.some((session) => covers(session, candidate))) ?? before - 0.5;
    deletions.set(`${key} ${expected.revision}`, { revision, key, value: '' });
  }
  return [...deletions.values()];
}

/** All keys of a revision with their own revisions. */
interface KnownState {
  revision: number;
  found: ReadonlyMap<string, number>;
}

function listed(calls: readonly Call[]): KnownState[] {
  return calls.flatMap(({ kind, outcome, revision, found }) =>
    kind === 'list' && outcome === 'done' && revision !== undefined
      ? [{ revision, found: new Map([...(found ?? [])].map(([key, one]) => [key, one.revision])) }]
      : [],
  );
}

function initialState({ after, notices }: WatchSession): KnownState[] {
  const end = notices.findIndex(({ type }) => type === 'INITIAL_END');
  if (after !== undefined || end < 0) return [];
  return [
    { revision: notices[end]!.revision, found: new Map(notices.slice(0, end).map(({ key, revision }) => [key, revision])) },
  ];
}

/** Whether the watch would have delivered a change at that revision. */
function covers({ after, notices }: WatchSession, revision: number): boolean {
  const from = after ?? notices.find(({ type }) => type === 'INITIAL_END')?.revision;
  const last = notices.at(-1)?.revision;
  return from !== undefined && last !== undefined && from < revision && revision < last;
}

function changeOf({ type, key, value, revision }: Notice): Change {
  return { revision, key, value: type === 'DELETED' ? '' : value };
}

export function textOf({ key, value }: Change): string {
  return value === '' ? `the end of ${key}` : `${key} = ${value}`;
}

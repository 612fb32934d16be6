/** Finds the latest matching changes, with their previous values, in one backward pass through the history. */
import { encryptedBy } from '../store/encryption/envelope.ts';
import type { Archive } from './archive.ts';
import type { HistoryChange } from './changes.ts';
import type { HistoryFile } from './files.ts';
import { checkpointValues, type LiveState, versionId } from './values.ts';

/** Of an encrypted value it has only the start, which shows that it is encrypted. */
export interface KeyChange extends Omit<HistoryChange, 'writes'> {
  key: string;
  value: Uint8Array | undefined;
  before: Uint8Array | undefined;
}

export interface Wanted {
  /** Exclusive. */
  afterRevision: number;
  /** Files that begin at or after this time are skipped. `isWanted` must refuse their changes. */
  untilMs?: number;
  isWanted: (change: HistoryChange<unknown>, key: string) => boolean;
  most: number;
  /** Called if a limit ends the search early, with the time before which it may have missed changes. */
  onLimit?: (atMs: number) => void;
}

/** The limit on files read. With typical files, that is a hundred thousand changes or more. */
const filesMax = 60;
/**
 * Files without a match cost less: only their lists are read. A client that writes large objects all day creates thousands of
 * files.
 */
const listsMax = 2_000;
const listedMax = 500_000;
/** No older changes are collected once the values found are this large. */
const foundBytesMax = 32 << 20;
const encryptedBytesKept = 128;

/** Newest first. `recent` are the changes that no file has yet. Those whose previous value cannot be found are omitted. */
export async function latestChanges(
  archive: Archive,
  recent: readonly HistoryChange[],
  wanted: Wanted,
  live?: LiveState,
): Promise<KeyChange[]> {
  const search = new Search(wanted);
  await search.take(recent, search.choose(recent));
  let [read, lists, listed] = [0, 0, 0];
  const first = archive.files.find(({ kind }) => kind === 'state');
  for (const file of archive.files.toReversed()) {
    if (search.isOver) break;
    // While older changes are read anyway, they supply the previous values too.
    if (file.kind === 'state') await (search.collects && file !== first ? undefined : search.settle(archive, live, file));
    else if (file.from >= search.reached) continue;
    else if (search.hasNone && file.fromMs >= (wanted.untilMs ?? Number.POSITIVE_INFINITY)) continue;
    else {
      search.enter(file);
      if (file.to <= wanted.afterRevision) search.collects = false;
      if (read >= filesMax || lists === listsMax || listed > listedMax || search.isFull) search.giveUp(file.toMs);
      let chosen = new Set<string>();
      if (search.collects) {
        lists++;
        listed += file.to - file.from;
        chosen = search.choose(await archive.listedIn(file));
      }
      if (chosen.size > 0 || (await archive.hasKey(file, ...search.open))) {
        read++;
        await search.take(await archive.changesIn(file), chosen);
      }
      search.reached = Math.min(search.reached, file.from);
    }
  }
  return search.found();
}

class Search {
  readonly #wanted: Wanted;
  readonly #found: KeyChange[] = [];
  /** Changes whose former value is not known yet, by key. */
  readonly #open = new Map<string, KeyChange>();
  /** Changes whose previous value is in a gap. */
  readonly #lost = new Set<KeyChange>();
  #bytes = 0;
  /** Whether further changes are wanted. Otherwise only former values are. */
  collects = true;
  /** Everything from this revision on has been searched. */
  reached = Number.POSITIVE_INFINITY;

  constructor(wanted: Wanted) {
    this.#wanted = wanted;
  }

  get isOver(): boolean {
    return !this.collects && this.#open.size === 0;
  }

  get hasNone(): boolean {
    return this.#found.length === 0;
  }

  get isFull(): boolean {
    return this.#bytes > foundBytesMax;
  }

  /** Collects no further changes, because of a limit. */
  giveUp(atMs: number): void {
    if (this.collects) this.#wanted.onLimit?.(atMs);
    this.collects = false;
  }

  /** Keys whose former value is still sought. */
  get open(): Iterable<string> {
    return this.#open.keys();
  }

  found(): KeyChange[] {
    const lost = new Set([...this.#open.values(), ...this.#lost]);
    return this.#found.filter((one) => !lost.has(one));
  }

  /** Call before searching a file of changes. */
  enter({ to }: HistoryFile): void {
    if (this.reached === Number.POSITIVE_INFINITY || to >= this.reached - 1) return;
    for (const one of this.#open.values()) this.#lost.add(one);
    this.#open.clear();
  }

  /** Selects the wanted ones among consecutive changes, which need not have their values. Each change must be passed once. */
  choose(changes: readonly HistoryChange<unknown>[]): Set<string> {
    const chosen = new Set<string>();
    for (const change of changes.toReversed()) {
      if (change.revision >= this.reached) continue;
      if (change.revision <= this.#wanted.afterRevision) this.collects = false;
      for (const [key] of change.writes) {
        if (this.#found.length + chosen.size >= this.#wanted.most) this.giveUp(change.atMs);
        if (!this.collects) return chosen;
        if (this.#wanted.isWanted(change, key)) chosen.add(versionId(key, change.revision));
      }
    }
    return chosen;
  }

  /** Takes the selected changes, and the previous values of others. */
  async take(changes: readonly HistoryChange[], chosen: ReadonlySet<string>): Promise<void> {
    // The recorder adds to its list meanwhile.
    const newestFirst = changes.toReversed();
    // Yield: decompressing them has just taken a few milliseconds too.
    await new Promise((resolve) => setImmediate(resolve));
    for (const change of newestFirst) {
      const { revision, atMs, user, program, writes } = change;
      if (revision >= this.reached) continue;
      this.reached = revision;
      for (const write of writes) {
        const [key, value] = write;
        const later = this.#open.get(key);
        if (later) {
          later.before = this.#copy(value);
          this.#open.delete(key);
        }
        if (!chosen.has(versionId(key, revision))) continue;
        const one: KeyChange = { revision, atMs, user, program, key, value: this.#copy(value), before: this.#copy(write[2]) };
        this.#found.push(one);
        if (write.length < 3) this.#open.set(key, one);
      }
    }
  }

  /** A view would keep its whole file in memory. */
  #copy(value: Uint8Array | undefined): Uint8Array | undefined {
    if (!value) return undefined;
    const copy = Buffer.from(encryptedBy(value) === undefined ? value : value.subarray(0, encryptedBytesKept));
    this.#bytes += copy.length;
    return copy;
  }

  /** A checkpoint supplies the previous values of all later changes. */
  async settle(archive: Archive, live: LiveState | undefined, file: HistoryFile): Promise<void> {
    const later = new Map([...this.#open].filter(([, { revision }]) => revision > file.to));
    if (later.size === 0) return;
    const { records, lost } = await checkpointValues(archive, live, file, later);
    for (const [key, one] of later) {
      if (lost.has(key)) this.#lost.add(one);
      else one.before = this.#copy(records.get(key)?.value);
      this.#open.delete(key);
    }
  }
}

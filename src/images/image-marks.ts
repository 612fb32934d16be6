/**
 * Stores which images are pinned, with which credentials each was pulled, and when it was added and last used (wall time), in `marks.json`.
 * Pins and credentials are written at once, times by `save`, so a crash loses the latest times.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { readOptional, writeAtomic } from '../host/linux/durable-file.ts';
import * as shape from '../lib/files/shape.ts';
import { type FileFormat, parseStored } from '../lib/files/stored-file.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { PullCredentials } from './types.ts';

interface Marks {
  /** Normalized names and ids. */
  pins: string[];
  times: Record<string, { addedAtMs: number; usedAtMs: number }>;
  /** Credential marks of successful pulls, by image id. Images without an entry were imported, or pulled before this was stored. */
  holders?: Record<string, string[]>;
}

const format: FileFormat = {
  shape: shape.object({
    pins: shape.list(shape.string),
    times: shape.map(shape.object()),
    holders: shape.optional(shape.map(shape.list(shape.string))),
  }),
  fix: 'unpin the images that you do not need: kontiki image unpin',
};

/** The mark of an image that was pulled without credentials. */
export const anonymousMark = '';
const namespaceMarkPrefix = 'namespace/';
/** The oldest marks are dropped; their holders then authenticate with the registry again. */
const holdersMax = 100;

type Credentials = readonly (PullCredentials | undefined)[];

/**
 * Marks that identify a pull's credentials without revealing them, and their Secrets, which may be rotated while the registry is
 * unreachable.
 */
export function holdersOf(credentials: Credentials): string[] {
  const known = credentials.filter((one) => one !== undefined);
  if (known.length === 0) return [anonymousMark];
  // Not a hash, so that no pull secret can have this mark.
  if (known[0]?.namespace) return [`${namespaceMarkPrefix}${known[0].namespace}`];
  const secrets = secretsMarkOf(credentials);
  return [markOf(known.map(({ username, password }) => [username, password])), ...(secrets === undefined ? [] : [secrets])];
}

/**
 * Identifies only the Secrets. Unlike a password, their uids cannot be guessed from the mark. Undefined if there are none, or not
 * all credentials come from Secrets.
 */
export function secretsMarkOf(credentials: Credentials): string | undefined {
  const secrets = credentials.flatMap((one) => (one ? [one.secret] : []));
  return secrets.length > 0 && secrets.every(Boolean) ? markOf(secrets) : undefined;
}

const markOf = (mark: unknown) => createHash('sha256').update(JSON.stringify(mark)).digest('hex');

export class ImageMarks {
  /** The file is damaged, and the images were not known at `open`. Call `replaceIfLost` before any use. */
  areLost = false;
  readonly #file: string;
  readonly #logger: Logger;
  #marks: Marks = { pins: [], times: {} };
  #changed = false;
  #writing: Promise<void> = Promise.resolve();

  constructor(dir: string, logger: Logger) {
    this.#file = join(dir, 'marks.json');
    this.#logger = logger;
  }

  /** Drops the times of images that are not `present`, if that is known. `pulled` are those of them that a registry has served. */
  async open(present?: ReadonlySet<string>, pulled: readonly string[] = []): Promise<void> {
    const text = await readOptional(this.#file);
    try {
      if (text !== undefined) this.#marks = parseStored<Marks>(this.#file, text, format);
    } catch (error) {
      this.areLost = true;
      this.#logger.warn({ error }, 'the image pin file is corrupt, so all images are treated as pinned');
    }
    if (!present) return;

    this.replaceIfLost(present, pulled);
    for (const known of [this.#marks.times, this.#marks.holders ?? {}]) {
      for (const id of Object.keys(known)) if (!present.has(id)) delete known[id];
    }
  }

  replaceIfLost(present: Iterable<string>, pulled: readonly string[]): void {
    if (!this.areLost) return;
    this.areLost = false;

    // Any of them may have been pinned, and be the only copy.
    this.#marks.pins = [...present];
    // Any of them may be private, so pods must authenticate with the registry again.
    this.#marks.holders = Object.fromEntries(pulled.map((id) => [id, []]));
  }

  isPinned(names: readonly string[]): boolean {
    return this.#marks.pins.some((pin) => names.includes(pin));
  }

  async setPinned(name: string, pinned: boolean): Promise<void> {
    const others = this.#marks.pins.filter((pin) => pin !== name);
    this.#marks.pins = pinned ? [...others, name] : others;
    await this.#write();
  }

  /** Saved with the next write. */
  pinAll(ids: Iterable<string>): void {
    this.#marks.pins = [...new Set([...this.#marks.pins, ...ids])];
    this.#changed = true;
  }

  /** Whether any of these marks may use the image without authenticating with its registry. */
  isOpenTo(id: string, requesters: readonly string[]): boolean {
    const holders = this.#marks.holders?.[id];
    return !holders || holders.includes(anonymousMark) || requesters.some((one) => holders.includes(one));
  }

  /** The marks that may use the image. Undefined: unrestricted, since it was imported, or pulled before this was stored. */
  marksOf(id: string): readonly string[] | undefined {
    return this.#marks.holders?.[id];
  }

  /** Records that the registry authorized these marks. An existing unrestricted image stays unrestricted. */
  async pulledBy(id: string, requesters: readonly string[], isNew: boolean): Promise<void> {
    const holders = this.#marks.holders?.[id];
    if (holders ? this.isOpenTo(id, requesters) : !isNew) return;
    const others = requesters.includes(anonymousMark) ? [] : (holders ?? []).slice(requesters.length - holdersMax);
    this.#marks.holders = { ...this.#marks.holders, [id]: [...others, ...requesters] };
    await this.#write();
  }

  /** What root imports on a node is for all pods, even if a namespace had the same image first. */
  async importedByRoot(id: string): Promise<void> {
    const { holders } = this.#marks;
    if (!holders?.[id]?.every((mark) => mark.startsWith(namespaceMarkPrefix))) return;

    delete holders[id];
    await this.#write();
  }

  times(id: string): { addedAtMs: number; usedAtMs: number } {
    return this.#marks.times[id] ?? { addedAtMs: 0, usedAtMs: 0 };
  }

  /** Keeps the time of an image that already existed. */
  added(id: string, nowMs: number): void {
    if (this.#marks.times[id]) return;
    this.#marks.times[id] = { addedAtMs: nowMs, usedAtMs: 0 };
    this.#changed = true;
  }

  used(id: string, nowMs: number): void {
    this.#marks.times[id] = { ...this.times(id), usedAtMs: nowMs };
    this.#changed = true;
  }

  /** Removes the image's times and the pins on `names`. */
  async forget(id: string, names: readonly string[]): Promise<void> {
    delete this.#marks.times[id];
    delete this.#marks.holders?.[id];
    this.#changed = true;
    if (!this.isPinned(names)) return;
    this.#marks.pins = this.#marks.pins.filter((pin) => !names.includes(pin));
    await this.#write();
  }

  async save(): Promise<void> {
    if (this.#changed) await this.#write();
  }

  #write(): Promise<void> {
    const done = this.#writing.then(async () => {
      this.#changed = false;
      await writeAtomic(this.#file, JSON.stringify(this.#marks));
    });
    // The next write runs even if this one fails.
    this.#writing = done.catch(() => {
      this.#changed = true;
    });
    return done;
  }
}

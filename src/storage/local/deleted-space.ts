/**
 * Decides when to trim a volume. Its other replicas have no share to give back, so they would store deleted files for ever, and a
 * new replica would have to. Pure.
 */

/** Less is not worth the work. */
const deletedBytesMin = 16 << 20;
/** A volume whose files come and go is trimmed this often. */
const intervalMs = 30_000;

interface Tally {
  used: number;
  deleted: number;
  trimmedMs: number;
}

export class DeletedSpace {
  #tallies = new Map<string, Tally>();

  /** Call this at each check, with all volumes in use. What was deleted before the first call is unknown, so it counts as much. */
  note(volumes: readonly { file: string; used: number }[], nowMs: number): void {
    const tallies = volumes.map(({ file, used }): [string, Tally] => {
      const last = this.#tallies.get(file) ?? { used, deleted: deletedBytesMin, trimmedMs: nowMs };
      return [file, { ...last, used, deleted: last.deleted + Math.max(0, last.used - used) }];
    });
    this.#tallies = new Map(tallies);
  }

  /** Whether the caller is to trim the volume now. */
  takeTurn(file: string, nowMs: number): boolean {
    const tally = this.#tallies.get(file);
    if (!tally || tally.deleted < deletedBytesMin || nowMs - tally.trimmedMs < intervalMs) return false;
    this.#tallies.set(file, { ...tally, deleted: 0, trimmedMs: nowMs });
    return true;
  }

  noteFailed(file: string): void {
    const tally = this.#tallies.get(file);
    if (tally) tally.deleted += deletedBytesMin;
  }
}

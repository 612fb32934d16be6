/**
 * Tracks every acknowledged write of a simulated volume, and whether a disk still has it. It reads only blocks, never the
 * protocol's metadata. A block holds the number of its last write; a disk has a write if its block holds that write or one that
 * overwrote it. Zeros carry no number: they may stand for any write of zeros to their block, and prove none.
 */

/** The protocol detects a stale disk by checkpoints, which follow writes within a few seconds of writer activity. */
const [tickMs, ticksToProve] = [1_500, 4];

export class Ledger {
  readonly #blockOf = [0];
  readonly #overwrote = [0];
  /** The tick in which each write was acknowledged. */
  readonly #tickOf = new Map<number, number>();
  #tick = { number: 0, atMs: 0 };
  /** The acknowledged writes of each block that no other one has replaced. There are several once replicas have diverged. */
  readonly #kept: Set<number>[];
  /** Writes that a person has given up. They may be missing from the volume, but not from all orphans. */
  readonly #givenUp = new Set<number>();
  readonly #rolledBack = new Set<number>();
  /** The writes of zeros to each block, in order. */
  readonly #zeros: number[][];

  constructor(blocks: number) {
    this.#zeros = Array.from({ length: blocks }, () => []);
    this.#kept = Array.from({ length: blocks }, () => new Set());
  }

  get last(): number {
    return this.#blockOf.length - 1;
  }

  /** Returns the number of the write. */
  write(block: number, over: number): number {
    this.#overwrote.push(over);
    return this.#blockOf.push(block) - 1;
  }

  /** Like `write`, for zeros or a discard. */
  zero(block: number, over: number): number {
    this.#zeros[block]!.push(this.write(block, over));
    return this.last;
  }

  /** The last write of zeros to the block, or 0. */
  lastZeroOf(block: number): number {
    return this.#zeros[block]!.at(-1) ?? 0;
  }

  acknowledge(write: number, { isGivenUp, nowMs }: { isGivenUp: boolean; nowMs: number }): void {
    if (nowMs - this.#tick.atMs > tickMs) this.#tick = { number: this.#tick.number + 1, atMs: nowMs };
    this.#tickOf.set(write, this.#tick.number);
    const kept = this.#kept[this.#blockOf[write]!]!;
    for (const earlier of kept) if (this.#mayDescendFrom(write, earlier)) kept.delete(earlier);
    kept.add(write);
    if (isGivenUp) this.#givenUp.add(write);
  }

  /** An operator chooses to continue from this disk. */
  choose(disk: Uint32Array): void {
    for (const write of this.#missing([disk])) this.#givenUp.add(write);
  }

  /** A fault has destroyed a disk's content. Forgets the writes that nothing could have saved. */
  destroyed(others: readonly Uint32Array[]): void {
    for (const write of this.#missing(others)) this.#kept[this.#blockOf[write]!]!.delete(write);
    this.#forgetUnproven(others);
  }

  /** A disk was rolled back to `image`. Forgets the writes that no other disk has, or can yet prove to have. */
  putBack(image: Uint32Array, others: readonly Uint32Array[]): void {
    for (const write of this.#missing([image])) this.#rolledBack.add(write);
    this.#forgetUnproven([image, ...others]);
  }

  /** A write that one disk has lost in a rollback is safe only as long as another can prove to have it. */
  #forgetUnproven(disks: readonly Uint32Array[]): void {
    const ticks = disks.map((disk) => Math.max(...Array.from(disk, (write) => this.#tickOf.get(write) ?? 0)));
    for (const write of this.#rolledBack) {
      const proving = disks.filter((_, index) => ticks[index]! >= this.#tickOf.get(write)! + ticksToProve);
      if (!proving.some((disk) => this.#has(disk, write))) this.#kept[this.#blockOf[write]!]!.delete(write);
    }
  }

  /** An acknowledged write that is missing on this disk, although it was not discarded. */
  missedOn(disk: Uint32Array): number | undefined {
    return this.#certainlyMissing([disk]).find((write) => !this.#givenUp.has(write));
  }

  /** An acknowledged write that none of these disks has. */
  lostFrom(disks: readonly Uint32Array[]): number | undefined {
    return this.#certainlyMissing(disks)[0];
  }

  #certainlyMissing(disks: readonly Uint32Array[]): number[] {
    return this.#missing(disks).filter(
      (write) => !disks.some((disk) => this.#mayDescendFrom(disk[this.#blockOf[write]!]!, write)),
    );
  }

  /** The acknowledged writes that none of these disks provably has. */
  #missing(disks: readonly Uint32Array[]): number[] {
    return this.#kept.flatMap((kept) => [...kept].filter((write) => !disks.some((disk) => this.#has(disk, write))));
  }

  #has(disk: Uint32Array, write: number): boolean {
    return this.#descendsFrom(disk[this.#blockOf[write]!]!, write);
  }

  #mayDescendFrom(later: number, write: number): boolean {
    let [each, next] = [later, Number.POSITIVE_INFINITY];
    while (each > write) [each, next] = [this.#overwrote[each]!, each];
    if (each > 0) return each === write;
    return this.#zeros[this.#blockOf[write]!]!.some((zero) => zero >= write && zero < next);
  }

  #descendsFrom(later: number, write: number): boolean {
    let each = later;
    while (each > write) each = this.#overwrote[each]!;
    return each === write;
  }
}

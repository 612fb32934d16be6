/** A set of a volume's 4 KiB pages, as a sparse bitmap. All arguments and results are in bytes. Pure. */
import { chunkBytes } from '../../backup/volumes/extents.ts';

export type Range = readonly [start: number, end: number];

const pageBytes = 4_096;
const chunkPages = chunkBytes / pageBytes;
const segmentPages = 8_192;
const segmentBytes = segmentPages * pageBytes;

const isBitSet = (bits: Uint8Array, index: number): boolean => (bits[index >> 3]! & (1 << (index & 7))) !== 0;

/** The runs of equal bits with this value, between two bit indices. */
export function* runsOf(bits: Uint8Array, value: boolean, from: number, to: number): Generator<Range> {
  for (let start = skip(bits, !value, from, to); start < to;) {
    const end = skip(bits, value, start, to);
    yield [start, end];
    start = skip(bits, !value, end, to);
  }
}

function skip(bits: Uint8Array, value: boolean, from: number, to: number): number {
  const wholeByte = value ? 0xff : 0;
  let at = from;
  while (at < to && isBitSet(bits, at) === value) at = bits[at >> 3] === wholeByte ? (at | 7) + 1 : at + 1;
  return Math.min(at, to);
}

export class PageSet {
  bytes = 0;
  readonly #segments = new Map<number, Uint8Array>();

  /** Adds every page that the range touches. */
  add([start, end]: Range): void {
    this.#set(Math.floor(start / pageBytes), Math.ceil(end / pageBytes), true);
  }

  /** Deletes only the pages that lie entirely in the range. */
  delete([start, end]: Range): void {
    this.#set(Math.ceil(start / pageBytes), Math.floor(end / pageBytes), false);
  }

  /** Whether the range may contain pages of the set. */
  isNear([start, end]: Range): boolean {
    for (let segment = Math.floor(start / segmentBytes); segment * segmentBytes < end; segment++) {
      if (this.#segments.has(segment)) return true;
    }
    return false;
  }

  /** The indices of the chunks that have pages in the set, in ascending order. */
  *chunks(): Generator<number> {
    for (const [segment, bits] of [...this.#segments].sort(([a], [b]) => a - b)) {
      for (let page = 0; page < segmentPages; page += chunkPages) {
        const end = page + chunkPages;
        if (skip(bits, false, page, end) < end) yield (segment * segmentPages + page) / chunkPages;
      }
    }
  }

  *rangesIn(chunk: number): Generator<Range> {
    const segment = Math.floor((chunk * chunkPages) / segmentPages);
    const bits = this.#segments.get(segment);
    if (!bits) return;

    const first = (chunk * chunkPages) % segmentPages;
    const base = segment * segmentBytes;
    for (const [start, end] of runsOf(bits, true, first, first + chunkPages))
      yield [base + start * pageBytes, base + end * pageBytes];
  }

  /** In ascending order. Each lies within one chunk. */
  *ranges(): Generator<Range> {
    for (const chunk of this.chunks()) yield* this.rangesIn(chunk);
  }

  #set(from: number, to: number, value: boolean): void {
    for (let segment = Math.floor(from / segmentPages); segment * segmentPages < to; segment++) {
      if (value && !this.#segments.has(segment)) this.#segments.set(segment, new Uint8Array(segmentPages / 8));
      const bits = this.#segments.get(segment);
      if (!bits) continue;

      const base = segment * segmentPages;
      const end = Math.min(to - base, segmentPages);
      for (let page = Math.max(from - base, 0); page < end; page++) {
        if (isBitSet(bits, page) === value) continue;
        bits[page >> 3]! ^= 1 << (page & 7);
        this.bytes += value ? pageBytes : -pageBytes;
      }
    }
  }
}

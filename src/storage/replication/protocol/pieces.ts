/** Divides a volume into the pieces in which replicas are compared, and tells which of them hold data. Pure. */
import { isZero } from '../../../lib/files/file-bytes.ts';
import type { Extent } from './volume-replica.ts';

export const piecesOfRegion = 16;
/** File systems are queried for their extents in spans of this many regions, which bounds each response and its time. */
export const regionsOfSpan = 256;

/** The numbers of the pieces that these extents touch. */
export function piecesIn(extents: readonly Extent[], pieceBytes: number): Set<number> {
  const pieces = new Set<number>();
  for (const { from, to } of extents) {
    for (let piece = Math.floor(from / pieceBytes); piece * pieceBytes < to; piece++) pieces.add(piece);
  }
  return pieces;
}

/** The smallest hole of a file system. */
export const blockBytes = 4_096;

/** Splits a piece into runs of whole units that are all zeros, or not. Writing the zeros would fill the holes of a copy. */
export function runsIn(piece: Uint8Array, unitBytes: number): (Extent & { isZero: boolean })[] {
  const runs: (Extent & { isZero: boolean })[] = [];
  for (let from = 0; from < piece.length; from += unitBytes) {
    const to = Math.min(piece.length, from + unitBytes);
    const unit = { from, to, isZero: piece[from] === 0 && isZero(piece.subarray(from, to)) };
    const last = runs.at(-1);
    if (last?.isZero === unit.isZero) last.to = to;
    else runs.push(unit);
  }
  return runs;
}

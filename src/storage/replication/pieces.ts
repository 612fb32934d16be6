/** Divides a volume into the pieces in which replicas are compared, and tells which of them hold data. Pure. */
import type { Extent } from './volume-replica.ts';

export const piecesOfRegion = 16;
/** File systems are asked for their extents in spans of this many regions, which bounds each answer and its time. */
export const regionsOfSpan = 256;

/** The numbers of the pieces that these extents touch. */
export function piecesIn(extents: readonly Extent[], pieceBytes: number): Set<number> {
  const pieces = new Set<number>();
  for (const { from, to } of extents) {
    for (let piece = Math.floor(from / pieceBytes); piece * pieceBytes < to; piece++) pieces.add(piece);
  }
  return pieces;
}

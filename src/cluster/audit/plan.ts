/** Finds the periods in which a node's requests may have been lost. Pure. */

import type { Coverage, NodeGap, WriterRecord } from './record.ts';

/** Beyond this, the oldest gaps merge into one. */
const gapsMax = 50;

/** What a daemon that stopped without a quorum has left for the next one. */
export interface Handover {
  incarnation: number;
  /** Of the writer record that it knew. An older one is from a backup. */
  storedMs: number;
}

/** Whether nothing is missing between a node's stored record and the start of this incarnation. */
export function isContinuous(stored: WriterRecord, incarnation: number, handover: Handover | undefined): boolean {
  if (stored.incarnation === incarnation) return true;
  if (stored.isClosed && stored.incarnation === incarnation - 1) return true;
  return handover?.incarnation === incarnation - 1 && handover.storedMs <= stored.storedMs;
}

export function withGaps(coverage: Coverage, added: readonly NodeGap[]): Coverage {
  const gaps = [...coverage.gaps, ...added];
  if (gaps.length <= gapsMax) return { ...coverage, gaps };

  const oldest = gaps.splice(0, gaps.length - gapsMax + 1);
  const fromMs = Math.min(...oldest.map((gap) => gap.fromMs));
  const toMs = Math.max(...oldest.map((gap) => gap.toMs));
  return { ...coverage, gaps: [{ node: 'several nodes', fromMs, toMs }, ...gaps] };
}

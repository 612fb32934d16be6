/** Brings a copy up to date while the volume is written to: compares parts of it by checksums and sends those that differ. */
import { hash } from 'node:crypto';
import { type Clock, delay } from '../../lib/clock.ts';
import { isZero } from '../../lib/file-bytes.ts';
import type { CopyLink } from './copy-link.ts';
import type { RangeLocks } from './range-locks.ts';
import type { VolumeCopy } from './volume-copy.ts';

export interface Progress {
  /** What is done, in pieces. */
  done: number;
  all: number;
}

export interface FillPace {
  bytesPerSecond: number;
  /** Whether nobody waits for this copy. */
  isPaced: () => boolean;
  clock: Clock;
  signal: AbortSignal;
}

export interface Comparison {
  copy: VolumeCopy;
  link: CopyLink;
  locks: RangeLocks;
  regions: readonly number[];
  progress: Progress;
  pace: FillPace;
}

/** Writes to a piece wait while it is compared. */
const piecesOfRegion = 16;
const piecesAtOnce = 4;

/** Everything that is written meanwhile must be sent to the copy, too. Rejects when the connection ends. */
export async function bringUpToDate(comparison: Comparison): Promise<void> {
  const { copy, regions, progress, pace } = comparison;
  const pieces = piecesOf(regions, copy.regions.bytes, copy.size);
  progress.all = regions.length * piecesOfRegion;
  const sinceMs = pace.clock.monotonicMs();
  let bytes = 0;
  const work = async () => {
    for (const { at, length } of pieces) {
      await comparePiece(comparison, at, length);
      progress.done++;
      bytes += length;
      const earlyMs = (bytes / pace.bytesPerSecond) * 1_000 - (pace.clock.monotonicMs() - sinceMs);
      if (earlyMs > 0 && pace.isPaced()) await delay(pace.clock, earlyMs, pace.signal);
    }
  };
  await Promise.all(Array.from({ length: piecesAtOnce }, work));
}

async function comparePiece({ copy, link, locks }: Comparison, at: number, length: number): Promise<void> {
  await locks.run(at, length, async () => {
    const asked = link.ask((id) => ({ type: 'digest', id, at, length }));
    // Our disk may fail first.
    asked.catch(() => undefined);
    const data = await copy.read(at, length);
    const digest = hash('sha256', data, 'buffer');
    const answer = await asked;
    if (answer.type === 'digest' && digest.equals(answer.digest)) return;
    link.send(isZero(data) ? { type: 'zero', at, length } : { type: 'write', at, data });
    await link.drained();
  });
}

function* piecesOf(regions: readonly number[], regionBytes: number, size: number): Generator<{ at: number; length: number }> {
  const pieceBytes = regionBytes / piecesOfRegion;
  for (const region of regions) {
    const end = Math.min(size, (region + 1) * regionBytes);
    for (let at = region * regionBytes; at < end; at += pieceBytes) yield { at, length: Math.min(pieceBytes, end - at) };
  }
}

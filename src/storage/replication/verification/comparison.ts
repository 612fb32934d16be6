/** Compares replicas by checksum while the volume is in use. The scrub trusts no marks: it skips only what is a hole in all of them. */
import { hash } from 'node:crypto';
import { type Clock, delay } from '../../../lib/time/clock.ts';
import { piecesIn, piecesOfRegion, regionsOfSpan } from '../protocol/pieces.ts';
import type { RangeLocks } from '../protocol/range-locks.ts';
import type { ReplicaLink } from '../protocol/replica-link.ts';
import type { SourceReplica } from '../protocol/volume-replica.ts';

export const checksumOf = (data: Uint8Array): Buffer => hash('sha256', data, 'buffer');

/** Empty for an unreadable range, which therefore differs from any readable one. */
export function digestOf(replica: Pick<SourceReplica, 'read'>, at: number, length: number): Promise<Buffer> {
  return replica.read(at, length).then(checksumOf, () => Buffer.alloc(0));
}

/**
 * Whether each remote replica has the same bytes in this range. Writes wait only for `ownDigest`: a follower computes its digest
 * before it applies later messages.
 */
export async function compareRange(
  { links, locks }: { links: readonly ReplicaLink[]; locks: RangeLocks },
  { at, length }: { at: number; length: number },
  ownDigest: () => Promise<Buffer>,
): Promise<boolean[]> {
  const { own, theirs } = await locks.run(at, length, async () => {
    const theirs = Promise.all(links.map((link) => link.digest(at, length)));
    // It may fail before it is awaited.
    theirs.catch(() => undefined);
    return { theirs, own: await ownDigest() };
  });
  return (await theirs).map((digest) => digest.length > 0 && own.equals(digest));
}

/** A slice to scrub: at most `bytes` of data, starting at the offset `from`. */
export interface ScrubSlice {
  from: number;
  bytes: number;
  bytesPerSecond: number;
}

export interface ScrubbedSlice {
  /** Where the next slice begins; undefined at the end of the volume. */
  next: number | undefined;
  /** The size of the pieces that differ from the writer's, by node. */
  differing: Record<string, number>;
  /** Only the agent of 1.3.0 reads it, after a rollback. */
  coversAllData: true;
}

/** Changes nothing. Rejects when a connection closes. */
export async function scrub(
  parts: { replica: SourceReplica; links: ReadonlyMap<string, ReplicaLink>; locks: RangeLocks },
  { from, bytes, bytesPerSecond }: ScrubSlice,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<ScrubbedSlice> {
  const { replica, locks } = parts;
  const nodes = [...parts.links.keys()];
  const links = [...parts.links.values()];
  const differing = Object.fromEntries(nodes.map((node) => [node, 0]));
  for (const link of links) link.send({ type: 'drop-cache' });
  await replica.dropCache();

  let done = 0;
  for await (const { at, length } of piecesWithData(replica, links, from)) {
    if (done >= bytes) return { next: at, differing, coversAllData: true };

    const sinceMs = clock.monotonicMs();
    const areEqual = await compareRange({ links, locks }, { at, length }, () => digestOf(replica, at, length));
    for (const [index, node] of nodes.entries()) if (!areEqual[index]) differing[node]! += length;
    done += length;

    // Writes wait while a follower reads, so a slow disk is theirs for half of the time.
    const tookMs = clock.monotonicMs() - sinceMs;
    await delay(clock, Math.max(tookMs, (length / bytesPerSecond) * 1_000 - tookMs), signal);
  }
  return { next: undefined, differing, coversAllData: true };
}

/** The pieces from `start` on in which any replica has data. */
async function* piecesWithData(
  replica: SourceReplica,
  links: readonly ReplicaLink[],
  start: number,
): AsyncGenerator<{ at: number; length: number }> {
  const pieceBytes = replica.regions.bytes / piecesOfRegion;
  const spanBytes = replica.regions.bytes * regionsOfSpan;

  for (let from = start - (start % pieceBytes); from < replica.size; from += spanBytes) {
    const to = Math.min(replica.size, from + spanBytes);
    const remote = links.map((link) => link.extents(from, to - from));
    const extents = await Promise.all([replica.extents(from, to - from), ...remote]);

    const pieces = piecesIn(extents.flat(), pieceBytes);
    for (let at = from; at < to; at += pieceBytes) {
      if (pieces.has(at / pieceBytes)) yield { at, length: Math.min(pieceBytes, to - at) };
    }
  }
}

/**
 * Decides when the next cluster key may be activated. Until then nothing is encrypted with it. Afterwards the state is lost
 * without it, so it must be on more disks than can fail: those of all live control-plane nodes, and at least a majority. Pure.
 */

/** A node that holds the log. */
export interface Holder {
  isAlive: boolean;
  /** The name of the next cluster key that it has stored. */
  stored: string | undefined;
}

/** Slower nodes fetch the key later. */
const slowHolderMs = 30_000;
/** If no live node has the key, it was lost with the leader that generated it, and nothing was encrypted with it. */
const lostKeyMs = 10_000;

/** `key`: the name of the next key, if any. `waitedMs`: since this leader first saw the name. `isHere`: this node has the key. */
export function nextKeyStep(
  key: string | undefined,
  holders: readonly Holder[],
  { waitedMs, isHere }: { waitedMs: number; isHere: boolean },
): 'make' | 'wait' | 'use' {
  if (key === undefined) return 'make';
  const alive = holders.filter(({ isAlive }) => isAlive);
  const having = holders.filter(({ stored }) => stored === key);
  if (!isHere) return waitedMs >= lostKeyMs && !having.some(({ isAlive }) => isAlive) ? 'make' : 'wait';
  if (having.length * 2 <= holders.length) return 'wait';
  return alive.every(({ stored }) => stored === key) || waitedMs >= slowHolderMs ? 'use' : 'wait';
}

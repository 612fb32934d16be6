/**
 * Decides when the next cluster key may come into use. Until then no value is encrypted with it. Afterwards the state is lost without it, so it
 * must be on more disks than can fail: on those of all living machines that hold the log, and at least on a majority. Pure.
 */

/** A machine that holds the log. */
export interface Holder {
  isAlive: boolean;
  /** The name of the next cluster key that it has stored. */
  stored: string | undefined;
}

/** Others get the key later, when they ask for it. */
const slowHolderMs = 30_000;
/** If nobody who is alive has the key, it went with the leader that made it, and nothing was encrypted with it. */
const lostKeyMs = 10_000;

/** `key`: the name of the next key, if there is any. `waitedMs`: since this leader first saw the name. `isHere`: this machine has the key. */
export function nextKeyStep(
  key: string | undefined,
  holders: readonly Holder[],
  { waitedMs, isHere }: { waitedMs: number; isHere: boolean },
): 'make' | 'wait' | 'use' {
  if (key === undefined) return 'make';
  const living = holders.filter(({ isAlive }) => isAlive);
  const having = holders.filter(({ stored }) => stored === key);
  if (!isHere) return waitedMs >= lostKeyMs && !having.some(({ isAlive }) => isAlive) ? 'make' : 'wait';
  if (having.length * 2 <= holders.length) return 'wait';
  return living.every(({ stored }) => stored === key) || waitedMs >= slowHolderMs ? 'use' : 'wait';
}

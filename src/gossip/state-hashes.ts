/** Compares this peer's state with the others', by the hashes in their heartbeats. Pure. */
import type { HeartbeatStateHash as StateHash } from './types.ts';

export type StateJudgement =
  /** The state equals the others', or there is nothing to compare. */
  | { kind: 'equal' }
  /** More than half of all members had another state at `index`. `agreeing` are those of them that were heard. */
  | { kind: 'odd'; index: number; own: string; majority: string; agreeing: string[] }
  /** Some peer had another state, but no state has a majority, so the correct one is unknown. */
  | { kind: 'split'; index: number; own: string; others: Record<string, string> };

/** `members` is the number of members, including this one. The latest index with a clear result decides. */
export function judgeState(
  own: readonly StateHash[],
  others: ReadonlyMap<string, readonly StateHash[]>,
  members: number,
): StateJudgement {
  let split: StateJudgement | undefined;
  for (const { index, hash } of own.toReversed()) {
    const reported = new Map<string, string>();
    for (const [peer, hashes] of others) {
      const same = hashes.find((other) => other.index === index);
      if (same) reported.set(peer, same.hash);
    }
    const count = (wanted: string) => [...reported.values()].filter((other) => other === wanted).length;
    if (count(hash) === reported.size) {
      // All reporting peers agree here, so earlier indexes do not matter for the current state.
      if (reported.size > 0) return { kind: 'equal' };
      continue;
    }
    if ((count(hash) + 1) * 2 > members) return { kind: 'equal' };
    const majority = [...reported.values()].find((other) => other !== hash && count(other) * 2 > members);
    if (majority !== undefined) {
      const agreeing = [...reported.keys()].filter((peer) => reported.get(peer) === majority);
      return { kind: 'odd', index, own: hash, majority, agreeing };
    }
    split ??= { kind: 'split', index, own: hash, others: Object.fromEntries(reported) };
  }
  return split ?? { kind: 'equal' };
}

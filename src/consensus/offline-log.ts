/**
 * Reads the logs of stopped peers, and writes a new single-voter log from a known state. Used by recovery, and before a log is
 * discarded.
 */
import { assert } from '../lib/assert.ts';
import { ConsensusError } from './errors.ts';
import { settleRestore, storedAfter } from './log-batch.ts';
import { FileLogStorage } from './log-storage.ts';
import { MembershipHistory } from './membership.ts';
import type { Entry, Membership, PeerId } from './types.ts';

/** A log as its peer would find it at the next start. */
export interface OfflineLog {
  /** The highest term that the peer has seen. */
  term: number;
  /** The last index that the peer knew to be committed. What it has applied is committed too. */
  committed: number;
  base: { index: number; term: number };
  /** The entries after `base`, without gaps. */
  entries: Entry[];
  last: { index: number; term: number };
  /** The membership as of the last entry, committed or not. */
  membership: Membership;
}

/**
 * Reads the log in `dir`, whose state machine is at `applied`. Undefined when nothing was ever written. Throws ConsensusError
 * 'LogCorrupt', 'StorageFailed' or 'StateMismatch'.
 */
export async function readOfflineLog(dir: string, applied: { index: number; term: number }): Promise<OfflineLog | undefined> {
  await using storage = await FileLogStorage.open(dir);
  let stored = await storage.load();
  if (!stored) return undefined;
  const settle = settleRestore(stored, applied);
  if (settle) stored = storedAfter(stored, settle);
  const { base, entries, hardState } = stored;
  const expected = applied.index === base.index ? base.term : entries[applied.index - base.index - 1]?.term;
  if (expected !== applied.term) {
    throw new ConsensusError(
      'StateMismatch',
      `the state is at entry ${applied.index} of term ${applied.term}, but the Raft log does not contain that entry`,
      { applied, firstIndex: base.index + 1, lastIndex: base.index + entries.length },
    );
  }
  const { index, term } = entries.at(-1) ?? base;
  const members = new MembershipHistory(base.index, base.membership);
  members.record(entries);
  return {
    term: hardState.term,
    committed: Math.min(Math.max(hardState.commit, applied.index), index),
    base: { index: base.index, term: base.term },
    entries,
    last: { index, term },
    membership: members.current,
  };
}

/** The highest term that the log's peer has seen; 0 when nothing was ever written. */
export async function readTerm(dir: string): Promise<number> {
  await using storage = await FileLogStorage.open(dir);
  return (await storage.load())?.hardState.term ?? 0;
}

export interface FreshLog {
  /** The only voter. */
  peer: PeerId;
  /** The last entry that the state machine has applied. */
  applied: { index: number; term: number };
  /** Must not be below the term of `applied`. */
  term: number;
}

/** Writes a single-peer cluster's log, starting after `applied`, to a new directory. Durable when it resolves. */
export async function writeFreshLog(dir: string, { peer, applied, term }: FreshLog): Promise<void> {
  assert(term >= applied.term, `term ${term} is behind the state's term ${applied.term}`);
  const membership: Membership = { voters: [peer], votersOutgoing: [], learners: [] };
  await using storage = await FileLogStorage.open(dir);
  assert((await storage.load()) === undefined, 'cannot create a Raft log: the directory already contains one');
  await storage.write({
    hardState: { term, vote: undefined, commit: applied.index },
    snapshot: { index: applied.index, term: applied.term, membership },
  });
}

/** Chooses the log to recover from, and works out what may be lost. Pure. */
import type { OfflineLog } from '../../../consensus/index.ts';
import type { Entry } from '../../../consensus/types.ts';
import type { MemberRecord } from '../../../records/cluster-records.ts';
import { decodeTransaction, StoreError, splitTransactions } from '../../../store/index.ts';
import { RecoveryError } from './errors.ts';

/** The content of one data directory. If `problem` is set, it is unusable and the other fields are missing. */
export interface Inspected {
  folder: string;
  peer?: string;
  nodeName?: string;
  incarnation: number;
  problem?: string;
  found?: Found;
}

type Usable = Inspected & { found: Found };

export interface Found {
  log: OfflineLog;
  /** The last entry that the state includes. */
  applied: { index: number; term: number };
  revision: number;
  clusterId: string;
  members: MemberRecord[];
  /** Why the state cannot be trusted: it is corrupt on disk. */
  damage: string | undefined;
  /** The copy of the state's directory. */
  storeDir: string;
}

/** An entry that will count as committed, although no log proves that it was. */
export interface UncertainEntry {
  index: number;
  term: number;
  kind: Entry['kind'];
  /** The keys that it changes. */
  keys: string[];
}

export interface RecoveryPlan {
  best: Usable;
  /**
   * The state to start from: the best log's own or, when that is damaged, a sound one that the log continues. A damaged state is
   * used only when there is no sound one.
   */
  state: Usable;
  /** A term above every term in the logs. */
  term: number;
  /** The last index that some log proves to be committed. */
  committed: number;
  uncertain: UncertainEntry[];
  /** According to the best log. */
  voters: string[];
  /** Voters whose logs were found. */
  present: string[];
  /** A quorum of the voters' logs was found, so no acknowledged write can be missing. */
  complete: boolean;
}

/**
 * Chooses the log that Raft would elect: the highest last term, then the highest last index, then the first. Throws RecoveryError
 * 'NothingToRecover', or 'Contradiction' when the directories belong to different clusters.
 */
export function planRecovery(inspected: readonly Inspected[]): RecoveryPlan {
  const usable = inspected.filter((one): one is Usable => one.found !== undefined);
  const first = usable[0];
  if (!first) throw new RecoveryError('NothingToRecover', 'none of these directories has a usable Raft log and state');
  const foreign = usable.find(({ found }) => found.clusterId !== first.found.clusterId);
  if (foreign) {
    throw new RecoveryError(
      'Contradiction',
      `${first.folder} belongs to cluster ${first.found.clusterId}, but ${foreign.folder} to cluster ${foreign.found.clusterId}: omit one of them`,
    );
  }
  const best = usable.reduce((chosen, one) => (isBetter(one.found, chosen.found) ? one : chosen));
  const { log } = best.found;
  const committed = Math.max(...usable.map(({ found }) => found.log.committed));
  if (committed > log.last.index) {
    throw new RecoveryError(
      'Contradiction',
      `entry ${committed} is committed, but the most recent log ends at ${log.last.index}: omit the directory that is not a member's latest state`,
    );
  }
  const { voters, votersOutgoing } = log.membership;
  const at = new Set(usable.map(({ peer }) => peer));
  const present = [...new Set([...voters, ...votersOutgoing])].filter((voter) => at.has(voter));
  return {
    best,
    state: stateFor(best, usable),
    term: Math.max(...usable.map(({ found }) => Math.max(found.log.term, found.log.last.term))) + 1,
    committed,
    uncertain: log.entries.filter(({ index }) => index > committed).map(describe),
    voters,
    present,
    complete: isQuorum(voters, at) && (votersOutgoing.length === 0 || isQuorum(votersOutgoing, at)),
  };
}

/** The best log's own state if it is sound, else the most advanced sound one. */
function stateFor(best: Usable, usable: readonly Usable[]): Usable {
  if (best.found.damage === undefined) return best;
  const { base, entries } = best.found.log;
  const continues = ({ index, term }: Found['applied']) =>
    index === base.index ? term === base.term : entries[index - base.index - 1]?.term === term;
  const sound = usable.filter(({ found }) => found.damage === undefined && continues(found.applied));
  return sound.sort((a, b) => b.found.applied.index - a.found.applied.index)[0] ?? best;
}

function isBetter({ log: { last } }: Found, { log: { last: other } }: Found): boolean {
  return last.term > other.term || (last.term === other.term && last.index > other.index);
}

function isQuorum(voters: readonly string[], at: ReadonlySet<string | undefined>): boolean {
  return voters.filter((voter) => at.has(voter)).length > voters.length / 2;
}

function describe({ index, term, kind, data }: Entry): UncertainEntry {
  return { index, term, kind, keys: kind === 'normal' ? splitTransactions(data).flatMap(keysOf) : [] };
}

/** An entry that is not a transaction has no effect on the store. */
function keysOf(data: Uint8Array): string[] {
  try {
    return decodeTransaction(data).operations.map((operation) => operation.key);
  } catch (error) {
    if (error instanceof StoreError) return [];
    throw error;
  }
}

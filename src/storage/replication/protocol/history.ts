/**
 * Decides from two replicas' disks alone whether one has every acknowledged write of the other. After a restore, the record
 * cannot be trusted for that. Pure.
 * Each term starts a timeline with a random id, as a promoted PostgreSQL server does. The writer numbers checkpoints along it: a
 * replica stores checkpoint n once it has every write before it, and n + 1 is issued only when all in-sync replicas have stored
 * n. So in-sync replicas are at most one checkpoint apart, and a replica that is two ahead of another has acknowledged writes
 * that the other lacks.
 */

export interface Timeline {
  id: string;
  /** Its term, and the replica's `common` mark when it began. */
  term: number;
  common: number;
  /** The last checkpoint of this timeline that the replica has. */
  checkpoint: number;
}

export interface History {
  /** Oldest first. Invariant: it is never empty, and a writer changes only its own timeline, the last one. */
  timelines: readonly Timeline[];
  /** For each node with a replica, the id of the last timeline that was sent to it. A stored history may lack this. */
  lastSent?: Readonly<Record<string, string>>;
  /** The writer's wall time at the last checkpoint. Informational only. */
  atMs: number;
}

/** A replica's on-disk metadata, always written as a whole. */
export interface ReplicaState {
  /** The highest term whose writer was accepted. Invariant: `Regions.setState` never lowers it. */
  term: number;
  /** The lineage. Replicas of different lineages share no data. */
  line: number;
  /** See Regions. 0: it has never been complete, or has lost its data. */
  common: number;
  /** Missing until the first checkpoint, and for replicas last written by release 0.2.0. */
  history?: History | undefined;
  /**
   * Replicas with the same baseline were once compared in full, and their marks are complete since. Releases up to 1.0.0 could miss
   * marks, and drop it.
   */
  baseline?: string | undefined;
  /**
   * A resync is in progress: some parts are older than others.
   * Invariant: after a `hello` with `isBehind`, it is on disk before any write. A follower clears it only after a sync.
   */
  partial?: boolean | undefined;
  /** Another node writes in this term, and may hold a lease from this replica. */
  isFollower?: boolean | undefined;
}

/** Older timelines are kept only for absent replicas. Any other disk that is older is judged by its term and mark. */
const recentTimelines = 128;

export const checkpointOf = (history: History | undefined): number => history?.timelines.at(-1)?.checkpoint ?? 0;

/** The history of a replica that begins to write in its term. `nodes`: those with a replica. */
export function branch(
  { history, term, common }: ReplicaState,
  id: string,
  atMs: number,
  nodes: readonly string[] = [],
): History {
  const all = [...(history?.timelines ?? []), { id, term, common, checkpoint: checkpointOf(history) }];
  const lastSent = Object.fromEntries(nodes.map((node) => [node, history?.lastSent?.[node] ?? id]));

  // A replica may never have stored the last timeline that was sent to it. Then it has the one before.
  const sent = new Set<string | undefined>(Object.values(lastSent));
  const mayBeFork = (index: number) => sent.has(all[index]?.id) || sent.has(all[index + 1]?.id);
  const timelines = all.filter((_, index) => index >= all.length - recentTimelines || mayBeFork(index));
  return { timelines, lastSent, atMs };
}

export function nextCheckpoint(history: History, atMs: number): History {
  const last = history.timelines.at(-1)!;
  return { ...history, timelines: history.timelines.with(-1, { ...last, checkpoint: last.checkpoint + 1 }), atMs };
}

/** The history as it is sent to these nodes. */
export function sentTo(history: History, nodes: readonly string[]): History {
  const { id } = history.timelines.at(-1)!;
  return { ...history, lastSent: { ...history.lastSent, ...Object.fromEntries(nodes.map((node) => [node, id])) } };
}

/** Whether a file system can be read from the replica. */
export const isUsable = (state: ReplicaState | undefined): boolean => state !== undefined && state.common > 0 && !state.partial;

/** Whether the marks of both replicas provably show each difference between them. */
export function haveComparableMarks(ours: ReplicaState, theirs: ReplicaState): boolean {
  if (theirs.common === 0 || theirs.baseline === undefined || theirs.baseline !== ours.baseline) return false;
  const known = new Set(ours.history?.timelines.map(({ id }) => id));
  return theirs.history?.timelines.some(({ id }) => known.has(id)) ?? false;
}

/** Whether `ours` has every acknowledged write of `theirs`, so that `theirs` may be overwritten with it. */
export function covers(ours: ReplicaState, theirs: ReplicaState): boolean {
  if (!isUsable(theirs)) return true;
  const [own = [], others = []] = [ours.history?.timelines, theirs.history?.timelines];
  const checkpoints = new Map(own.map(({ id, checkpoint }) => [id, checkpoint]));
  const fork = others.findLast(({ id }) => checkpoints.has(id));
  if (fork) return checkpointOf(theirs.history) <= Math.min(fork.checkpoint, checkpoints.get(fork.id)!) + 1;
  // Terms and marks are monotonic too, but marks are 30 s apart. A history disjoint from ours must have ended before it.
  const [first, last] = [own[0], others.at(-1)];
  if (first && last) return last.term < first.term && theirs.common <= first.common + 1;
  return (last ?? theirs).term <= ours.term && theirs.common <= ours.common + 1;
}

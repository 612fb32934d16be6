/**
 * Which nodes have a replicated volume, and which may write to it. This record is stored in the PersistentVolume, so Raft decides
 * each change. Pure.
 * One node writes at a time, in its own term. It acknowledges a write only when all nodes in `current`, the in-sync set, have it;
 * an unresponsive node is first removed from that set. So each node in `current` has every acknowledged write and may begin the
 * next term, and no other node may. A replica accepts writes of its highest term only.
 * After an unclean end of a term, replicas differ by unacknowledged writes. So the next term begins with only its writer's
 * replica in sync; the others rejoin once they are identical.
 * After a restore, the record or a disk may be older than the rest. So the disks keep their own history, and each term begins by
 * comparing both: see src/storage/replication/agent/start-plan.ts.
 */
import { assert } from '../../lib/assert.ts';
import type { PersistentVolume } from '../kinds/kind-types.ts';
import { sameJson } from '../values/same-json.ts';

export const replicaRecordAnnotation = 'kontiki.io/copies';

export interface ReplicaRecord {
  /** The desired number of replicas. */
  wanted: number;
  /** The record's version, incremented by each change. */
  step: number;
  /** Invariant: no change lowers it. A restored record may have a lower one than the disks. */
  term: number;
  /** The writer node. Missing while the volume is not in use. Invariant: it is `current[0]`, and the record is not on hold. */
  writer?: string;
  /** The in-sync set: nodes with every acknowledged write. Invariant: it is never empty. */
  current: readonly string[];
  /** Nodes that lack acknowledged writes. Invariant: none of them is in `current`. */
  behind: Readonly<Record<string, OutOfSyncReplica>>;
  /**
   * The replicas in `current` are byte-identical, because the last writer shut down cleanly.
   * Invariant: it is unset while there is a writer.
   */
  equal?: boolean;
  /**
   * The lineage, incremented when data loss is accepted. Replicas of different lineages have nothing in common.
   * Invariant: no change lowers it.
   */
  line: number;
  /** The record comes from a restore and may be outdated. No term begins until the disks of these nodes were compared with it. */
  unverified?: readonly string[];
  /** Each of these nodes has acknowledged writes that the others lack. No term begins until a user chooses one. */
  conflict?: Readonly<Record<string, Diverged>>;
}

export interface Diverged {
  /** The lineage on its disk, which may be above that of a restored record. */
  line: number;
  /** When it was last in use (ISO time). */
  usedAt: string;
}

export interface OutOfSyncReplica {
  /** The replica has every write acknowledged until then (ISO time), unless it is mixed. */
  since: string;
  /** The replica is resyncing or was never complete: parts of it are older than others, so its file system is inconsistent. */
  mixed?: boolean;
}

/** The record of a new volume with a single replica. */
export const initialReplicaRecord = (node: string, wanted: number): ReplicaRecord => ({
  wanted,
  step: 1,
  term: 0,
  current: [node],
  behind: {},
  equal: true,
  line: 1,
});

/** Transitions of the record. Times are ISO strings. */
export type ReplicaRecordChange =
  /** A node wants to write. `after`: the highest term on any disk, which may be above that of a restored record. */
  | { type: 'begin'; node: string; at: string; after?: number }
  /**
   * An in-sync node has compared the disks with the record. `newest` has every write that any of them has, and lineage `line` on
   * its disk.
   */
  | { type: 'reconcile'; node: string; newest: string; line: number; at: string }
  /** An in-sync node has compared the disks, and none has every write. */
  | { type: 'diverge'; node: string; conflict: NonNullable<ReplicaRecord['conflict']> }
  /** The writer removes unresponsive nodes from `current`. `mixed`: those whose replicas it continues to modify. */
  | { type: 'strike'; term: number; nodes: readonly string[]; mixed?: readonly string[]; at: string }
  /** The writer records this before it modifies an out-of-sync replica. */
  | { type: 'fill'; term: number; node: string }
  /** While there is no writer, a node finds its out-of-sync replica complete. It has the writes up to `at`. */
  | { type: 'complete'; node: string; at: string }
  /** The writer reports that this node is in sync. With `since`, this holds only for that out-of-sync replica. */
  | { type: 'join'; term: number; node: string; since?: string | undefined }
  /** The writer ends its term, or the leader does once the writer has certainly stopped; the replicas may then differ. */
  | { type: 'end'; term: number; equal: boolean }
  /** The writer's disk has lost writes: the others continue without its replica. A sole replica restarts from what it has. */
  | { type: 'fail'; term: number }
  /** A node has lost its replica, as when its disk was wiped. It gets a new one. */
  | { type: 'lose'; node: string; at: string }
  /** The leader adds or drops this node's replica. */
  | { type: 'place'; node: string; at: string }
  | { type: 'drop'; node: string }
  /** While there is no writer, the leader makes this node the volume's primary. */
  | { type: 'lead'; node: string }
  | { type: 'want'; count: number }
  /** A user accepts the loss of writes that only the other nodes have. */
  | { type: 'accept-loss'; node: string; at: string }
  /** A user picks the authoritative replica, among those in sync or in conflict. This ends the term. */
  | { type: 'choose'; node: string; at: string }
  /** The cluster state was restored, and this record with it. */
  | { type: 'restore' };

/** The record after a change. Undefined when the change is not possible now, or changes nothing. */
export function changedReplicaRecord(record: ReplicaRecord, change: ReplicaRecordChange): ReplicaRecord | undefined {
  const next = nextRecord(record, change);
  if (!next || sameJson(next, record)) return undefined;

  // A stored record may be inconsistent already, and must stay repairable.
  assert(isConsistent(next) || !isConsistent(record), `${change.type} leaves a replica record consistent`);
  const isLowered = next.term < record.term || next.line < record.line;
  assert(!isLowered, `${change.type} lowers neither the term nor the lineage`);
  return { ...next, step: record.step + 1 };
}

function isConsistent(record: ReplicaRecord): boolean {
  const { writer, current, behind, equal } = record;
  if (current.length === 0 || current.some((node) => Object.hasOwn(behind, node))) return false;
  return writer === undefined || (writer === current[0] && !equal && !isOnHold(record));
}

function nextRecord(record: ReplicaRecord, change: ReplicaRecordChange): ReplicaRecord | undefined {
  const { current, behind } = record;
  if ('term' in change && (record.writer === undefined || record.term !== change.term)) return undefined;
  switch (change.type) {
    case 'begin': {
      const { node, at, after = 0 } = change;
      if (!mayWrite(record, node) || isOnHold(record)) return undefined;
      const others = without(current, node);
      const begun = { ...record, term: Math.max(record.term, after) + 1, writer: node, equal: undefined };
      if (record.equal) return { ...begun, current: [node, ...others] };
      return { ...begun, current: [node], behind: { ...behind, ...fallenBehind(others, at) } };
    }
    case 'reconcile': {
      const { node, newest, line, at } = change;
      if (!mayWrite(record, node) || record.conflict || !replicaNodesOf(record).includes(newest)) return undefined;
      return onlyFrom(record, newest, Math.max(record.line, line), at);
    }
    case 'diverge': {
      const { node, conflict } = change;
      const nodes = Object.keys(conflict);
      if (!mayWrite(record, node) || nodes.length < 2 || nodes.some((node) => !replicaNodesOf(record).includes(node)))
        return undefined;
      return { ...record, writer: undefined, equal: undefined, unverified: undefined, conflict };
    }
    case 'strike': {
      const lost = current.filter((name) => name !== record.writer && change.nodes.includes(name));
      const fallen = { ...behind, ...fallenBehind(lost, change.at) };
      for (const name of lost) if (change.mixed?.includes(name)) fallen[name] = { since: change.at, mixed: true };
      return { ...record, current: without(current, ...lost), behind: fallen };
    }
    case 'fill': {
      const found = behind[change.node];
      return found && { ...record, behind: { ...behind, [change.node]: { ...found, mixed: true } } };
    }
    case 'complete': {
      const found = behind[change.node];
      if (record.writer !== undefined || !found?.mixed) return undefined;
      const since = Date.parse(change.at) < Date.parse(found.since) ? change.at : found.since;
      return { ...record, behind: { ...behind, [change.node]: { since } } };
    }
    case 'join': {
      const found = behind[change.node];
      // While the request was delayed, the node may have lost that replica and got a new, empty one.
      if (!found || (change.since !== undefined && change.since !== found.since)) return undefined;
      return { ...record, current: [...current, change.node], behind: lacking(behind, change.node) };
    }
    case 'end':
      return { ...record, writer: undefined, equal: change.equal || undefined };
    case 'fail': {
      const [writer = '', ...others] = current;
      return { ...record, writer: undefined, equal: undefined, current: others.length > 0 ? others : [writer] };
    }
    case 'lose': {
      const { node, at } = change;
      const others = without(current, node);
      if (node === record.writer || others.length === 0 || others.length === current.length) return undefined;
      return { ...record, current: others, behind: { ...behind, [node]: { since: at, mixed: true } } };
    }
    case 'place':
      if (current.includes(change.node) || behind[change.node]) return undefined;
      return { ...record, behind: { ...behind, [change.node]: { since: change.at, mixed: true } } };
    case 'drop': {
      if (isOnHold(record)) return undefined;
      const left = without(current, change.node);
      if (change.node === record.writer || left.length === 0) return undefined;
      return { ...record, current: left, behind: lacking(behind, change.node) };
    }
    case 'lead':
      if (record.writer !== undefined || !current.includes(change.node)) return undefined;
      return { ...record, current: [change.node, ...without(current, change.node)] };
    case 'want':
      return { ...record, wanted: change.count };
    case 'accept-loss': {
      const found = behind[change.node];
      if (record.writer !== undefined || !found || found.mixed) return undefined;
      return onlyFrom(record, change.node, nextLineage(record), change.at);
    }
    case 'choose':
      if (!current.includes(change.node) && !record.conflict?.[change.node]) return undefined;
      return onlyFrom(record, change.node, nextLineage(record), change.at);
    case 'restore': {
      const holders = replicaNodesOf(record);
      return holders.length < 2 ? undefined : { ...record, writer: undefined, equal: undefined, unverified: holders };
    }
  }
}

/** Whether the volume waits for nodes or for a user. No replica may be written, added or dropped meanwhile. */
export const isOnHold = ({ unverified, conflict }: ReplicaRecord): boolean => unverified !== undefined || conflict !== undefined;

const mayWrite = ({ current, writer }: ReplicaRecord, node: string) => current.includes(node) && (writer ?? node) === node;

/** The lineage after a user's decision, above that of each replica which the decision discards. */
export const nextLineage = ({ line, conflict = {} }: ReplicaRecord): number =>
  Math.max(line, ...Object.values(conflict).map((each) => each.line)) + 1;

/** The record in which only this node's replica is in sync. */
function onlyFrom({ wanted, step, term, current, behind }: ReplicaRecord, node: string, line: number, at: string): ReplicaRecord {
  return { wanted, step, term, current: [node], behind: lacking({ ...behind, ...fallenBehind(current, at) }, node), line };
}

const without = (names: readonly string[], ...left: readonly string[]) => names.filter((name) => !left.includes(name));

const fallenBehind = (nodes: readonly string[], since: string): Record<string, OutOfSyncReplica> =>
  Object.fromEntries(nodes.map((node) => [node, { since }]));

function lacking(behind: ReplicaRecord['behind'], node: string): ReplicaRecord['behind'] {
  const { [node]: _, ...others } = behind;
  return others;
}

/** All nodes with a replica. */
export const replicaNodesOf = ({ current, behind }: ReplicaRecord): string[] => [...current, ...Object.keys(behind)];

/** Undefined for volumes that are not replicated. */
export function replicaRecordOf({ metadata }: PersistentVolume): ReplicaRecord | undefined {
  const text = metadata.annotations?.[replicaRecordAnnotation];
  return text === undefined ? undefined : (JSON.parse(text) as ReplicaRecord);
}

/** A JSON patch that applies only if the record is unchanged. */
export function replicaRecordPatch(before: ReplicaRecord, after: ReplicaRecord) {
  const path = `/metadata/annotations/${replicaRecordAnnotation.replace('/', '~1')}`;
  return [
    { op: 'test', path, value: replicaRecordText(before) },
    { op: 'replace', path, value: replicaRecordText(after) },
  ];
}

export const replicaRecordText = (record: ReplicaRecord) => JSON.stringify(record);

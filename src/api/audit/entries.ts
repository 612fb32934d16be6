/** The entries of the audit record: how repetitions merge, and whose entries give way at a size limit. Pure. */

import type { AuditGap, RecordedAction, RequestSummary } from '../../machinery/access/audit-report.ts';
import { anonymous } from '../requests/user.ts';

export interface AuditEntry extends RequestSummary {
  /** `dropped` counts requests whose entries did not fit. There, `several` may stand for `user`, `as` and `namespace`. */
  action: RecordedAction | 'dropped';
  /** Tells the namespace from a later one of that name. Unset if it did not exist. */
  namespaceUid?: string | undefined;
  firstMs: number;
  lastMs: number;
  count: number;
}

/** Where a request was counted. Until `batch.isOpen` is false, a repetition needs only to update `entry`. */
export interface Tally {
  entry: AuditEntry;
  batch: { isOpen: boolean };
}

/** The cluster's record, as one node offers it. src/cluster/audit implements it. */
export interface AuditRecord {
  /** Never waits, and never throws. It may keep and change the entry. */
  add(entry: AuditEntry): Tally;
  /** The wanted entries of all nodes that end at or after `sinceMs`, oldest first. */
  read(
    sinceMs: number,
    isWanted: (entry: AuditEntry) => boolean,
    signal: AbortSignal,
  ): Promise<{ entries: AuditEntry[]; missing: AuditGap[] }>;
}

export const several = '*';

const hourMs = 3_600_000;
/** A repetition after a longer pause gets its own entry. */
export const repetitionMs = hourMs;
/** The earliest groups get a share each, and all later ones get one together. So many new names cannot shrink the others' shares. */
const sharesMax = 64;
/** Further counts of dropped requests merge into one. */
const countersMax = 100;

/** Equal for repetitions. */
export function repetitionKey(entry: AuditEntry): string {
  const { action, user, as, address, program, verb, resource, subresource, namespace, namespaceUid, name, detail, code } = entry;
  return `${action}\n${user}\n${as}\n${address}\n${program}\n${verb}\n${resource}\n${subresource}\n${namespace}\n${namespaceUid}\n${name}\n${detail}\n${code}`;
}

export function addRepetition(to: AuditEntry, { firstMs, lastMs, count }: AuditEntry): void {
  to.firstMs = Math.min(to.firstMs, firstMs);
  to.lastMs = Math.max(to.lastMs, lastMs);
  to.count += count;
}

/** Oldest first. */
export function mergeRepetitions(entries: readonly AuditEntry[]): AuditEntry[] {
  const merged: AuditEntry[] = [];
  const latest = new Map<string, AuditEntry>();
  for (const entry of entries.toSorted((a, b) => a.firstMs - b.firstMs)) {
    const key = repetitionKey(entry);
    const earlier = latest.get(key);
    if (earlier && entry.firstMs - earlier.lastMs <= repetitionMs) addRepetition(earlier, entry);
    else {
      const copy = { ...entry };
      latest.set(key, copy);
      merged.push(copy);
    }
  }
  return merged;
}

const accountPrefix = 'system:serviceaccount:';
const isAccount = (user: string) => user.startsWith(accountPrefix);

/** Space is divided evenly among the groups of the first level, each group's among those of the next, and so on. */
const levels: readonly ((entry: AuditEntry) => unknown)[] = [
  ({ user }) => (user === anonymous.name ? 'anonymous' : isAccount(user)),
  ({ user, address }) => (user === anonymous.name ? address : isAccount(user) ? user.slice(0, user.lastIndexOf(':')) : user),
  ({ user }) => user,
  ({ action }) => action,
  ({ as }) => as,
  ({ firstMs }) => Math.floor(firstMs / hourMs),
];

/** About the length of its JSON. */
export function entryBytes(entry: AuditEntry): number {
  const { user, as = '', address = '', program = '', verb = '', resource = '', subresource = '' } = entry;
  const { namespace = '', name = '', detail = '' } = entry;
  const actor = user.length + as.length + address.length + program.length;
  return 200 + actor + verb.length + resource.length + subresource.length + namespace.length + name.length + detail.length;
}

const totalBytes = (entries: readonly AuditEntry[]) => entries.reduce((sum, entry) => sum + entryBytes(entry), 0);

/**
 * Takes entries oldest first. Only groups above their share lose entries, and they lose their latest ones: a flood must not erase
 * what its client did before. The dropped requests are counted in further entries.
 */
export function withinBytes(entries: readonly AuditEntry[], bytesMax: number): AuditEntry[] {
  const itemized = entries.filter(({ action }) => action !== 'dropped');
  const kept = new Set(fairPart(itemized, bytesMax, 0));
  return [...itemized.filter((entry) => kept.has(entry)), ...countersOf(entries.filter((entry) => !kept.has(entry)))];
}

function fairPart(entries: readonly AuditEntry[], bytesMax: number, level: number): readonly AuditEntry[] {
  let bytesLeft = bytesMax;
  const groupOf = levels[level];
  if (!groupOf) {
    const end = entries.findIndex((entry) => {
      bytesLeft -= entryBytes(entry);
      return bytesLeft < 0;
    });
    return end < 0 ? entries : entries.slice(0, end);
  }

  const all = [...Map.groupBy(entries, groupOf).values()];
  const groups = all.length > sharesMax ? [...all.slice(0, sharesMax), all.slice(sharesMax).flat()] : all;
  // What a small group leaves of its share goes to the larger ones.
  const bySize = groups.map((group) => ({ group, bytes: totalBytes(group) })).sort((a, b) => a.bytes - b.bytes);
  const parts = bySize.map(({ group, bytes }, index) => {
    const share = bytesLeft / (bySize.length - index);
    const kept = bytes <= share ? group : fairPart(group, share, level + 1);
    bytesLeft -= totalBytes(kept);
    return kept;
  });
  return parts.flat();
}

function countersOf(dropped: readonly AuditEntry[]): AuditEntry[] {
  const counters = new Map<string, AuditEntry>();
  for (const entry of dropped) {
    const { user, as, namespaceUid, firstMs, lastMs } = entry;
    // Anyone can invent namespaces that do not exist.
    const namespace = namespaceUid || entry.namespace === several ? entry.namespace : undefined;
    const own = `${user}\n${as === undefined}\n${namespaceUid ?? namespace}`;
    const key = user !== several && (counters.has(own) || counters.size < countersMax) ? own : several;
    let counter = counters.get(key);
    if (!counter) {
      const whose =
        key === several ? { user: several, namespace: several } : { user, as: as && several, namespace, namespaceUid };
      counter = { action: 'dropped', ...whose, firstMs, lastMs, count: 0 };
      counters.set(key, counter);
    }
    addRepetition(counter, entry);
  }
  return [...counters.values()];
}

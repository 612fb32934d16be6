/**
 * Restricts a node's writes to a replicated volume. A node with a replica may make only its own transitions in the replica
 * record; placing replicas and discarding data is for the leader and for users. So a compromised node that is not the writer
 * cannot remove other replicas from the in-sync set, or declare its own in sync. Pure.
 */
import type { PersistentVolume } from '../../machinery/kind-types.ts';
import { sameJson } from '../../machinery/same-json.ts';
import type { KubeObject } from '../../machinery/types.ts';
import {
  type Copies,
  type CopiesChange,
  changedCopies,
  copiesAnnotation,
  copiesOf,
  holdersOf,
} from '../../machinery/volumes/copies.ts';
import { localVolumeOf } from '../../machinery/volumes/local.ts';

export const isMirrored = (volume: KubeObject | undefined): boolean =>
  volume?.metadata.annotations?.[copiesAnnotation] !== undefined;

/** Why the node may not make this write; undefined if it may. `after` is undefined for a deletion. */
export function refusalOf(machine: string, before: PersistentVolume, after: PersistentVolume | undefined): string | undefined {
  const copies = copiesOf(before);
  if (!copies) return 'cannot enable replication for a volume';
  const answers = localVolumeOf(before)?.node === machine;
  if (!answers && !holdersOf(copies).includes(machine)) return 'has no replica of this volume';
  if (!answers && !(after && sameJson(withoutCopies(after), withoutCopies(before)))) {
    return 'can only update the replica record, because another node is responsible for this volume';
  }
  const next = after && readable(after);
  if (!after || sameJson(next, copies)) return undefined;
  return next && isOwnChange(machine, copies, next) ? undefined : 'can only make replica changes that concern itself';
}

/** What a status update can change, except the replica record. */
function withoutCopies({ metadata, status }: PersistentVolume) {
  const { [copiesAnnotation]: _, ...annotations } = metadata.annotations ?? {};
  const { labels = {}, finalizers = [], ownerReferences = [] } = metadata;
  return { annotations, labels, finalizers, ownerReferences, status: status ?? {} };
}

function readable(volume: PersistentVolume): Copies | undefined {
  try {
    return copiesOf(volume);
  } catch {
    return undefined;
  }
}

export function isOwnChange(machine: string, before: Copies, after: Copies): boolean {
  return changesBy(machine, before, after).some((change) => {
    const next = changedCopies(before, change);
    return next !== undefined && sameJson(next, after);
  });
}

/** The candidate transitions by this node that could produce `after`. */
function changesBy(machine: string, before: Copies, after: Copies): CopiesChange[] {
  const lost = before.current.filter((name) => !after.current?.includes(name));
  const at = after.behind?.[lost[0] ?? '']?.since ?? '';
  const { term } = before;
  // A node may report that it has lost its replica or cannot keep it.
  const changes: CopiesChange[] = [{ type: 'drop', machine }];
  if (isTime(at)) changes.push({ type: 'lose', machine, at });
  if (lost.length === 0 || isTime(at)) {
    // An in-sync node could write anything to the other replicas, so it may also declare which is the newest.
    changes.push({ type: 'begin', machine, at, after: after.term - 1 });
    changes.push({ type: 'reconcile', machine, newest: after.current?.[0] ?? '', line: after.line, at });
  }
  if (after.conflict) changes.push({ type: 'diverge', machine, conflict: after.conflict });
  if (before.writer !== machine) return changes;
  const mixed = lost.filter((name) => after.behind?.[name]?.mixed);
  if (isTime(at)) changes.push({ type: 'strike', term, machines: lost, mixed, at });
  for (const other of Object.keys(before.behind)) {
    changes.push({ type: 'fill', term, machine: other }, { type: 'join', term, machine: other });
  }
  return [...changes, { type: 'end', term, equal: true }, { type: 'end', term, equal: false }, { type: 'fail', term }];
}

const isTime = (text: string) => /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/.test(text) && !Number.isNaN(Date.parse(text));

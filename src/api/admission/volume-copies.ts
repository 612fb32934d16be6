/**
 * What a machine may write about a mirrored volume. One that has a copy changes the record of the copies as a machine can, for itself; who
 * gets a copy and what is given up is for the leader and for people. So a stolen machine that does not write to the volume cannot strike off
 * the copies of others, nor call its own one current. Pure.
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

/** Why the machine may not write this; undefined: it may. `after` is missing when it deletes the volume. */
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

/** What a status update can change, but for the record. */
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

/** The changes that a machine makes, as they would have to be to lead to this record. */
function changesBy(machine: string, before: Copies, after: Copies): CopiesChange[] {
  const lost = before.current.filter((name) => !after.current?.includes(name));
  const at = after.behind?.[lost[0] ?? '']?.since ?? '';
  const { term } = before;
  // Whoever has lost its copy, or cannot keep it, says so.
  const changes: CopiesChange[] = [{ type: 'drop', machine }];
  if (isTime(at)) changes.push({ type: 'lose', machine, at });
  if (lost.length === 0 || isTime(at)) {
    // An in-sync node could write anything to the others, so it may as well say which of them is the newest.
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

/** Finds the moment before an object was deleted, for `kontiki restore` without `--at`. */

import type { Moment } from '../../history/reader.ts';
import { failure } from '../../machinery/values/status.ts';
import { keyOf, objectOf, parseValue } from '../objects/stored-objects.ts';
import type { NamedObject } from './object-history.ts';
import type { HistoryContext } from './planning.ts';
import { type RestoreRecord, restoreRecords, rolledBackRestore, unfinishedRestore } from './restore-records.ts';
import { deletionMoment, trashedClaims } from './trash-only-claims.ts';

const momentOf = ({ revision, at }: RestoreRecord): Moment => ({ revision, atMs: Date.parse(at) });

/**
 * After a failed or interrupted restore, the result is that restore's point in time. Ignores deletions before `firstRevision`.
 * StatusError 404 when neither the history nor the volume trash has one, 409 when the object exists.
 */
export async function beforeDeletion(
  { source, store: present, readTrash }: HistoryContext,
  requested: NamedObject,
  firstRevision: number,
): Promise<Moment> {
  const { resolved, namespace, name, title } = requested;
  const key = keyOf(resolved.kind, namespace, name);
  const held = present.get(key);
  if (held && objectOf(held).metadata.deletionTimestamp)
    throw failure(409, 'Conflict', `${title} is being deleted: wait until it is gone`);

  const restores = restoreRecords(present);
  const unfinished = held && unfinishedRestore(restores, objectOf(held).metadata.uid);
  if (unfinished) return momentOf(unfinished);

  let attempt: RestoreRecord | undefined;
  let deletion: Moment | undefined;
  for await (const { revision, atMs, value, missing } of source.versionsOf(key, 0)) {
    if (missing || revision < firstRevision) break;
    const former = deletion && value && parseValue(value, revision).metadata;
    attempt = rolledBackRestore(restores, former?.uid);
    if (attempt) break;
    // The deletion began when deletionTimestamp was set. Dependents and contents were deleted after that.
    if (!value || former?.deletionTimestamp) deletion = { revision, atMs };
    else if (deletion) break;
  }

  const recorded = attempt ? momentOf(attempt) : deletion && { revision: deletion.revision - 1, atMs: deletion.atMs };
  const [trashed] = recorded ? [] : await trashedClaims({ present, readTrash }, requested, firstRevision);
  const moment = trashed ? deletionMoment(trashed) : recorded;
  if (held) {
    const earlier =
      moment &&
      `. An earlier one was deleted at ${new Date(moment.atMs).toISOString()}; to restore that: --at ${moment.revision}`;
    throw failure(409, 'Conflict', `${title} still exists: specify a point in time, for example --at 1h${earlier ?? ''}`);
  }
  if (moment) return moment;
  const where = namespace ? ` in namespace ${namespace}` : '';
  throw failure(404, 'NotFound', `the history has no deletion of ${title}${where}`);
}

/** The object history's part of `kontiki audit`: the changes by users and their programs, and where it could not look. */

import type { HistorySource } from '../../history/source.ts';
import { ignoring } from '../../lib/errors.ts';
import type { AuditGap, AuditItem } from '../../machinery/access/audit-report.ts';
import type { StoreReader } from '../../store/types.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { usersOf } from '../requests/user.ts';
import type { Action } from './change-summaries.ts';
import { type DeletionSources, deleterOf, isOutside } from './deleters.ts';
import { actionsOf, isUsersChange } from './recent-changes.ts';

/** Includes writes that change only the status. Older changes are reported as not searched. */
export const auditChangesMax = 5_000;
/** For each user and object, since programs rewrite their objects constantly. Older changes are reported as left out. */
const changesPerObjectMax = 100;

export interface ChangedObject {
  resource: string;
  namespace?: string | undefined;
  name: string;
}

type IsWanted = (users: readonly string[], object: ChangedObject, revision: number) => boolean;

export interface ChangeFilter {
  sinceMs: number;
  /** Exclusive. */
  untilMs: number;
  /** Set if one object is requested. */
  key: string | undefined;
}

/** Every name in an author: a transaction may have several, and each may impersonate a user. */
const namesIn = (author: string) => [author, ...author.split(', ').flatMap((one) => Object.values(usersOf(one)))];

const iso = (atMs: number) => new Date(atMs).toISOString();

/** `latestRevision` is that of the requested object's last version, if the history has one. */
export async function auditedChanges(
  { history: source, table, store }: { history: HistorySource | undefined; table: KindTable; store: StoreReader },
  { sinceMs, untilMs, key: namedKey }: ChangeFilter,
  isWanted: IsWanted,
): Promise<{ items: AuditItem[]; missing: AuditGap[]; latestRevision?: number | undefined }> {
  const extent = source?.extent();
  if (!source || !extent) return { items: [], missing: [{ reason: 'history-horizon' }] };

  const afterRevision = (await source.momentAt(sinceMs - 1).catch(ignoring('Compacted')))?.revision ?? 0;
  const missing: AuditGap[] = sinceMs < extent.sinceMs ? [{ reason: 'history-horizon', to: iso(extent.sinceMs) }] : [];
  for (const { fromMs, toMs } of extent.gaps)
    if (toMs >= sinceMs) missing.push({ reason: 'history-gap', from: iso(fromMs), to: iso(toMs) });

  const counts = new Map<string, number>();
  const changes = await source.latest({
    afterRevision,
    untilMs,
    most: auditChangesMax,
    isWanted({ user, revision, atMs }, key) {
      if (atMs >= untilMs || !isUsersChange(user, key)) return false;
      const object = objectAt(key);
      if (!isWanted(namesIn(user), object, revision)) return false;

      const count = (counts.get(`${user} ${key}`) ?? 0) + 1;
      counts.set(`${user} ${key}`, count);
      if (count === changesPerObjectMax + 1)
        missing.push({ reason: 'busy-object', user, object: `${object.resource}/${object.name}`, to: iso(atMs) });
      return count <= changesPerObjectMax;
    },
    onLimit: (atMs) => missing.push({ reason: 'search-limit', to: iso(atMs + 1) }),
  });
  const sources = { source, table, store };
  const items = (await actionsOf(sources, changes)).reverse().map(itemOf);
  if (namedKey === undefined) return { items, missing };

  const { deletions, latestRevision } = await indirectDeletions(sources, namedKey, sinceMs, untilMs, isWanted);
  return { items: [...items, ...deletions], missing, latestRevision };
}

/** The deletions of one object that no user has requested directly. Most are along with its owner, namespace or CRD. */
async function indirectDeletions(sources: DeletionSources, key: string, sinceMs: number, untilMs: number, isWanted: IsWanted) {
  const object = objectAt(key);
  const deletions: AuditItem[] = [];
  let latestRevision: number | undefined;
  for await (const version of sources.source.versionsOf(key, sinceMs)) {
    const { revision, atMs, value, missing } = version;
    if (missing) continue;
    latestRevision ??= revision;
    if (atMs < sinceMs || deletions.length === changesPerObjectMax) break;
    if (value || atMs >= untilMs) continue;

    const { user, program, alongWith } = await deleterOf(sources, key, version);
    if ((isOutside(user) && !alongWith) || !isWanted(namesIn(user), object, revision)) continue;
    const detail = alongWith && `along with ${alongWith}`;
    deletions.push({
      at: iso(atMs),
      action: 'change',
      ...usersOf(user),
      program,
      verb: 'deleted',
      ...object,
      detail,
      count: 1,
      revision,
    });
  }
  return { deletions, latestRevision };
}

/** `key` is `/registry/GROUP/RESOURCE/[NAMESPACE/]NAME`. */
function objectAt(key: string): ChangedObject {
  const [, , group, plural = '', ...path] = key.split('/');
  const [name = '', namespace] = path.reverse();
  return { resource: group === 'core' ? plural : `${plural}.${group}`, namespace, name };
}

function itemOf({ atMs, revision, user, program, did, object, from, to, fields }: Action): AuditItem {
  const { resource, namespace, name } = object;
  const detail = to === undefined ? fields?.join(', ') : `from ${from} to ${to}`;
  return {
    at: iso(atMs),
    action: 'change',
    ...usersOf(user),
    program,
    verb: did,
    resource,
    namespace,
    name,
    detail,
    count: 1,
    revision,
  };
}

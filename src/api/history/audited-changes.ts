/** The object history's part of `kontiki audit`: the changes by users and their programs, and where it could not look. */

import type { HistorySource } from '../../history/source.ts';
import { ignoring } from '../../lib/errors.ts';
import type { AuditGap, AuditItem } from '../../machinery/access/audit-report.ts';
import type { StoreReader } from '../../store/types.ts';
import type { KindTable } from '../objects/kind-table.ts';
import type { Action } from './change-summaries.ts';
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

const iso = (atMs: number) => new Date(atMs).toISOString();

export async function auditedChanges(
  { history: source, table, store }: { history: HistorySource | undefined; table: KindTable; store: StoreReader },
  sinceMs: number,
  isWanted: IsWanted,
): Promise<{ items: AuditItem[]; missing: AuditGap[] }> {
  const extent = source?.extent();
  if (!source || !extent) return { items: [], missing: [{ reason: 'history-horizon' }] };

  const afterRevision = (await source.momentAt(sinceMs - 1).catch(ignoring('Compacted')))?.revision ?? 0;
  const missing: AuditGap[] = sinceMs < extent.sinceMs ? [{ reason: 'history-horizon', to: iso(extent.sinceMs) }] : [];
  for (const { fromMs, toMs } of extent.gaps)
    if (toMs >= sinceMs) missing.push({ reason: 'history-gap', from: iso(fromMs), to: iso(toMs) });

  const counts = new Map<string, number>();
  const changes = await source.latest({
    afterRevision,
    most: auditChangesMax,
    isWanted({ user, revision, atMs }, key) {
      if (!isUsersChange(user, key)) return false;
      const object = objectAt(key);
      if (!isWanted(user.split(', '), object, revision)) return false;

      const count = (counts.get(`${user} ${key}`) ?? 0) + 1;
      counts.set(`${user} ${key}`, count);
      if (count === changesPerObjectMax + 1)
        missing.push({ reason: 'busy-object', user, object: `${object.resource}/${object.name}`, to: iso(atMs) });
      return count <= changesPerObjectMax;
    },
    onLimit: (atMs) => missing.push({ reason: 'search-limit', to: iso(atMs) }),
  });
  // A deletion may turn out to be another user's.
  const actions = (await actionsOf({ source, table, store }, changes)).filter(({ user, object, revision }) =>
    isWanted(user.split(', '), object, revision),
  );
  return { items: actions.reverse().map(itemOf), missing };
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
  return { at: iso(atMs), action: 'change', user, program, verb: did, resource, namespace, name, detail, count: 1, revision };
}

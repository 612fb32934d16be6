/** Merges the items of the audit record and of the history into one page. Pure. */

import type { AuditItem } from '../../machinery/access/audit-report.ts';

/** A request is recorded with its response, and that follows its write within the request timeout. */
const requestMsMax = 60_000;

/** Leaves out the impersonated requests that `changes` show. Others stay, such as dry runs and those older than the history. */
export function withoutChanges(requests: readonly AuditItem[], changes: readonly AuditItem[]): AuditItem[] {
  const keyOf = ({ user, as, resource }: AuditItem) => JSON.stringify([user, as, resource]);
  const unmatched = Map.groupBy(changes, keyOf);
  return requests.flatMap((request) => {
    const candidates = request.action === 'impersonation' ? unmatched.get(keyOf(request)) : undefined;
    if (!candidates) return request;

    const most = request.verb === 'deletecollection' ? undefined : request.count;
    const shown = new Set(candidates.filter((change) => mayCause(request, change)).slice(0, most));
    unmatched.set(
      keyOf(request),
      candidates.filter((change) => !shown.has(change)),
    );
    return shown.size < request.count ? { ...request, count: request.count - shown.size } : [];
  });
}

function mayCause({ verb, subresource, namespace, name, at, lastAt = at }: AuditItem, change: AuditItem): boolean {
  if ((name !== undefined && name !== change.name) || (change.namespace && change.namespace !== namespace)) return false;
  if (change.at > lastAt || Date.parse(change.at) < Date.parse(at) - requestMsMax) return false;
  if (verb === 'delete' || verb === 'deletecollection' || subresource === 'eviction') return change.verb === 'deleted';
  if (verb === 'create') return change.verb === 'created';
  return (verb === 'update' || verb === 'patch') && change.verb !== 'deleted';
}

/** The latest items, oldest first. A page never splits a millisecond, so that the next one ends before its first item. */
export function lastPage(items: readonly AuditItem[], limit: number): { items: AuditItem[]; more: boolean } {
  const sorted = items.toSorted((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const firstAt = sorted.at(-limit)?.at;
  const start = Math.max(
    0,
    sorted.findIndex(({ at }) => at === firstAt),
  );
  return { items: sorted.slice(start), more: start > 0 };
}

/** Serves `kontiki audit`: the audit record and the history's changes, as far as the caller may see them. */

import type { HistorySource } from '../../history/source.ts';
import { mutex } from '../../lib/async/keyed-mutex.ts';
import { nearest } from '../../lib/text/nearest.ts';
import { type AuditGap, type AuditItem, type AuditReport, auditResource } from '../../machinery/access/audit-report.ts';
import { badRequest, failure } from '../../machinery/values/status.ts';
import type { StoreReader } from '../../store/types.ts';
import { type AuditEntry, type AuditRecord, addRepetition, several } from '../audit/entries.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { keyOf, namespaceKey, objectOf } from '../objects/stored-objects.ts';
import { type Authorizer, accessRefusal } from '../requests/authorization.ts';
import type { OwnPath } from '../requests/types.ts';
import type { User } from '../requests/user.ts';
import { lastPage, withoutChanges } from './audit-items.ts';
import { auditedChanges, type ChangeFilter } from './audited-changes.ts';
import { namedObject } from './object-history.ts';
import { statusOf } from './point-in-time-requests.ts';

export const auditItemsMax = 5_000;
const itemsDefault = 200;
/** The dropped requests of further users are reported together. */
const droppedUsersMax = 20;

export interface AuditSources {
  record: AuditRecord;
  history: HistorySource | undefined;
  table: KindTable;
  /** This node's state, so that queries work without a quorum. */
  store: StoreReader;
  authorizer: Authorizer;
}

interface Filter extends ChangeFilter {
  user: string | undefined;
  namespace: string | undefined;
  object: { resource: string; name: string } | undefined;
  limit: number;
}

/** The present namespaces that a caller may see. Undefined: everything, also what has no namespace or a former one. */
type Scope = ReadonlyMap<string, { uid: string | undefined; createRevision: number }> | undefined;

export function auditRoute(sources: AuditSources): OwnPath {
  // A query may read the whole record and many files of the history.
  const serially = mutex();
  return {
    async get(user, query, signal) {
      const filter = filterIn(query, sources.table);
      const scope = scopeOf(user, filter, sources);
      return serially(() => report(sources, filter, scope, signal)).catch((error: unknown) => {
        throw statusOf(error);
      });
    },
  };
}

function filterIn(query: URLSearchParams, table: KindTable): Filter {
  const [user, namespace, of] = ['user', 'namespace', 'of'].map((name) => query.get(name) || undefined);
  const sinceMs = Number(query.get('since') || 0);
  const untilMs = Number(query.get('until') || Number.MAX_SAFE_INTEGER);
  const limit = Number(query.get('limit') || itemsDefault);
  if (!(sinceMs >= 0 && Number.isSafeInteger(sinceMs))) throw badRequest('since must be a time in milliseconds');
  if (!(untilMs > sinceMs && Number.isSafeInteger(untilMs)))
    throw badRequest('until must be a time in milliseconds, after since');
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= auditItemsMax))
    throw badRequest(`limit must be a number from 1 to ${auditItemsMax}`);
  if (of === undefined) return { user, namespace, object: undefined, key: undefined, sinceMs, untilMs, limit };

  const { resolved, title, name, namespace: own } = namedObject(table, of, namespace ?? '');
  const resource = title.slice(0, title.indexOf('/'));
  const key = keyOf(resolved.kind, own, name);
  return { user, namespace: resource === 'namespaces' ? name : own, object: { resource, name }, key, sinceMs, untilMs, limit };
}

/** StatusError 403 if the user may see nothing of what is requested. */
function scopeOf(user: User, { namespace, object }: Filter, { store, authorizer }: AuditSources): Scope {
  const refusalIn = (namespace: string | undefined) =>
    accessRefusal(authorizer, { user, verb: 'list', ...auditResource, namespace });
  const mayList = (namespace: string | undefined) =>
    authorizer.decide({ user, verb: 'list', ...auditResource, namespace }).allowed;
  if (mayList(undefined)) return undefined;

  const prefix = namespaceKey('');
  const own = store.list(prefix).records.flatMap((record) => {
    const name = record.key.slice(prefix.length);
    const isRequested = namespace === undefined ? !object : name === namespace;
    if (!isRequested || !mayList(name)) return [];
    return [[name, { uid: objectOf(record).metadata.uid, createRevision: record.createRevision }] as const];
  });
  if (own.length === 0) throw refusalIn(namespace) ?? refusalIn(undefined);
  return new Map(own);
}

async function report(sources: AuditSources, filter: Filter, scope: Scope, signal: AbortSignal): Promise<AuditReport> {
  const { record, store } = sources;
  const { user, namespace, object: named, key, sinceMs, untilMs, limit } = filter;
  const known = { users: new Set<string>(), namespaces: new Set<string | undefined>(), hasObject: false };

  const isWanted = (entry: AuditEntry) => {
    if (entry.action === 'dropped' && entry.namespace === several) return entry.firstMs < untilMs && isByUser(entry, user);
    if (scope && (entry.namespaceUid === undefined || scope.get(entry.namespace ?? '')?.uid !== entry.namespaceUid)) return false;
    known.users.add(entry.user).add(entry.as ?? entry.user);
    known.namespaces.add(entry.namespace);
    known.hasObject ||= entry.name !== undefined && entryMatches(entry, { ...filter, user: undefined });
    return entry.firstMs < untilMs && entryMatches(entry, filter);
  };
  const recorded = await record.read(sinceMs, isWanted, signal);

  const changed = await auditedChanges(sources, filter, (users, object, revision) => {
    const within = object.resource === 'namespaces' ? object.name : object.namespace;
    if (scope && revision < (scope.get(within ?? '')?.createRevision ?? Number.POSITIVE_INFINITY)) return false;
    for (const one of users) known.users.add(one);
    known.namespaces.add(within);
    if ((user !== undefined && !users.includes(user)) || (namespace !== undefined && within !== namespace)) return false;
    return !filter.object || (filter.object.resource === object.resource && filter.object.name === object.name);
  });

  if (namespace !== undefined && !known.namespaces.has(namespace) && !store.get(namespaceKey(namespace)))
    throw failure(404, 'NotFound', `namespace ${JSON.stringify(namespace)} does not exist, and has no entries in this period`);

  // Whose requests were dropped in other namespaces is not for the caller to know.
  const dropped = recorded.entries
    .filter(({ action }) => action === 'dropped')
    .map((counter) => (scope && counter.namespace === several ? { ...counter, user: several } : counter));
  const items = [...withoutChanges(recorded.entries.flatMap(itemOf), changed.items), ...changed.items];
  const isInHistory = (changed.latestRevision ?? -1) >= (scope?.get(namespace ?? '')?.createRevision ?? 0);
  const isUnknown = key !== undefined && !known.hasObject && !isInHistory && !store.get(key);
  const similarUser = user === undefined || known.users.has(user) ? undefined : similarTo(user, [...known.users]);
  return {
    ...lastPage(items, limit),
    missing: [...recorded.missing, ...droppedGaps(dropped), ...changed.missing],
    ...(scope && { namespaces: [...scope.keys()] }),
    ...(similarUser && { similarUser }),
    ...(named && isUnknown && { unknownObject: `${named.resource}/${named.name}` }),
  };
}

function isByUser({ action, user, as }: AuditEntry, wanted: string | undefined): boolean {
  return (
    wanted === undefined || user === wanted || as === wanted || (action === 'dropped' && (user === several || as === several))
  );
}

function entryMatches(entry: AuditEntry, { user, namespace, object }: Filter): boolean {
  if (!isByUser(entry, user)) return false;

  // A list has read every Secret of its namespace, or of all namespaces.
  const isList = entry.action === 'secret-read' && entry.name === undefined;
  if (namespace !== undefined && entry.namespace !== namespace && !(isList && entry.namespace === undefined)) return false;
  return !object || entry.action === 'dropped' || (entry.resource === object.resource && (isList || entry.name === object.name));
}

const iso = (atMs: number) => new Date(atMs).toISOString();

function itemOf({ action, firstMs, lastMs, namespaceUid: _, ...request }: AuditEntry): AuditItem[] {
  if (action === 'dropped') return [];
  return [{ at: iso(firstMs), action, ...request, ...(request.count > 1 && { lastAt: iso(lastMs) }) }];
}

function droppedGaps(counters: readonly AuditEntry[]): AuditGap[] {
  const byUser = new Map<string, AuditEntry>();
  for (const counter of counters) {
    const user = byUser.has(counter.user) || byUser.size < droppedUsersMax ? counter.user : several;
    const sum = byUser.get(user);
    if (sum) addRepetition(sum, counter);
    else byUser.set(user, { ...counter });
  }
  return [...byUser].map(([user, { firstMs, lastMs, count }]) => ({
    reason: 'dropped',
    ...(user !== several && { user }),
    count,
    from: iso(firstMs),
    to: iso(lastMs),
  }));
}

/** Also finds a ServiceAccount by its short name, and an OIDC user without the prefix. */
function similarTo(user: string, users: readonly string[]): string | undefined {
  return users.find((one) => one.endsWith(`:${user}`)) ?? nearest(user, users, Math.min(2, Math.floor(user.length / 3)));
}

/** The change history of one object, including a deleted one. */

import type { FieldChange, MissingPart, ObjectChange, ObjectHistory } from '../../history/client/responses.ts';
import type { ObjectVersion } from '../../history/source.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { badRequest, failure } from '../../machinery/values/status.ts';
import type { KindTable, ResolvedKind } from '../objects/kind-table.ts';
import { keyOf, parseValue } from '../objects/stored-objects.ts';
import { type Authorizer, authorizingNamespace, requireAccess } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';
import { type DeletionSources, deleterOf } from './deleters.ts';
import { fieldChanges, hideSecrets } from './field-changes.ts';

const changesMax = 500;
const changesDefault = 50;

export interface NamedObject {
  resolved: ResolvedKind;
  namespace: string | undefined;
  name: string;
  title: string;
}

/** `subject` is a kind, by any of kubectl's names, and an object name: `deploy/web`. StatusError 400 or 404. */
export function namedObject(table: KindTable, subject: string, namespace: string): NamedObject {
  const [, word = '', name = ''] = /^([^/]+)\/([^/]+)$/.exec(subject) ?? [];
  if (name === '') throw badRequest(`${JSON.stringify(subject)} does not name an object: use TYPE/NAME, for example deploy/web`);
  const resolved = kindNamed(table, word.toLowerCase());
  if (!resolved) throw failure(404, 'NotFound', `unknown resource type ${JSON.stringify(word)}`);
  const { kind } = resolved;
  const title = `${kind.plural}${kind.group ? `.${kind.group}` : ''}/${name}`;
  return { resolved, name, namespace: kind.namespaced ? namespace || 'default' : undefined, title };
}

function kindNamed(table: KindTable, word: string): ResolvedKind | undefined {
  const kind = table.kinds.find(({ kind: own, plural, shortNames = [], group }) => {
    const all = [plural, own.toLowerCase(), ...shortNames];
    return all.includes(word) || all.some((one) => word === `${one}.${group}`);
  });
  return kind && { kind, version: kind.versions[0]! };
}

export function authorizeRead(authorizer: Authorizer, user: User, { resolved: { kind }, namespace, name }: NamedObject): void {
  const object = { group: kind.group, resource: kind.plural, namespace, name };
  requireAccess(authorizer, { user, verb: 'get', ...object, namespace: authorizingNamespace(object) });
}

/** Omits everything before `firstRevision`. */
export async function objectHistory(
  sources: DeletionSources,
  requested: NamedObject,
  query: URLSearchParams,
  firstRevision: number,
): Promise<ObjectHistory> {
  const { source } = sources;
  const { resolved, namespace, name, title } = requested;
  const key = keyOf(resolved.kind, namespace, name);
  const sinceMs = Math.max(0, Number(query.get('since') ?? 0));
  const limit = Math.min(changesMax, Number(query.get('limit') || changesDefault));
  if (!Number.isFinite(sinceMs) || !(limit >= 1)) throw badRequest('since and limit must be numbers');
  const withStatus = query.get('status') === 'true';
  const changes: ObjectChange[] = [];
  const missing: MissingPart[] = [];
  let later: ObjectVersion | undefined;
  let more = false;
  let isKnown = false;
  for await (const version of source.versionsOf(key, sinceMs)) {
    if (version.revision < firstRevision) break;
    if (!version.missing) isKnown = true;
    else if (version.missing.toMs >= sinceMs) missing.push(shown(version.missing));
    const change = later && changeOf(later, version, withStatus);
    if (change) changes.push(change.type === 'deleted' ? { ...change, ...(await deleterOf(sources, key, change)) } : change);
    later = version;
    more = changes.length >= limit;
    if (more || version.atMs < sinceMs) break;
  }
  // The oldest version is the creation, unless it predates the history.
  if (!more && later && later.atMs >= Math.max(sinceMs, 1)) {
    const first = changeOf(later, undefined, withStatus);
    if (first) changes.push(first);
  }
  // A lack of space may have erased changes in the period, unless the object was created later.
  const untilMs = source.truncatedUntilMs();
  if (!more && !later?.atMs && untilMs !== undefined && untilMs > sinceMs)
    missing.push(shown({ fromMs: sinceMs, toMs: untilMs }));
  if (!isKnown) {
    const where = namespace ? ` in namespace ${namespace}` : '';
    const [part] = missing;
    const gap = part ? `; the history has a gap from ${part.from} ${part.to ? `to ${part.to}` : 'until now'}` : '';
    throw failure(404, 'NotFound', `no history found for ${title}${where}${gap}`);
  }
  return { object: title, ...(namespace && { namespace }), changes, more, ...(missing.length > 0 && { missing }) };
}

function shown({ fromMs, toMs }: NonNullable<ObjectVersion['missing']>): MissingPart {
  const from = new Date(fromMs).toISOString();
  return Number.isFinite(toMs) ? { from, to: new Date(toMs).toISOString() } : { from };
}

/** Undefined when no relevant field changed. */
function changeOf(version: ObjectVersion, before: ObjectVersion | undefined, withStatus: boolean): ObjectChange | undefined {
  const { revision, atMs, user, program, value, isLost, missing } = version;
  if (missing) return undefined;
  const made = { revision, ...(atMs > 0 && { at: new Date(atMs).toISOString() }), user, program };
  if (isLost || before?.isLost) return { ...made, type: 'changed', fields: [], isUnreadable: true };
  // The previous version is unknown.
  if (before?.missing) return { ...made, type: value ? 'changed' : 'deleted', fields: [] };
  if (!value) return before?.value ? { ...made, type: 'deleted', fields: [] } : undefined;
  const now = parseValue(value, revision);
  if (!before?.value) return { ...made, type: 'created', fields: [] };
  const fields = hideSecrets(now, fieldChanges(parseValue(before.value, before.revision), now, withStatus));
  return fields.length > 0 ? { ...made, type: 'changed', fields } : undefined;
}

/** Either side is undefined if the object does not exist there. */
export function differences(before: KubeObject | undefined, after: KubeObject | undefined): FieldChange[] {
  const one = after ?? before;
  return one ? hideSecrets(one, fieldChanges(before, after, false)) : [];
}

/**
 * Decides whose logs a request gets. Agents are queried by the namespace's UID, so a new namespace never gets the logs of an earlier
 * one with its name. Those need the permission for all namespaces: the RoleBindings that once gave access are gone.
 */
import type { NamespaceScope } from '../../machinery/pods/retained-logs.ts';
import { namespaces } from '../../machinery/resources/resources.ts';
import { badRequest, unless } from '../../machinery/values/status.ts';
import { requireAccess } from '../requests/authorization.ts';
import type { User } from '../requests/user.ts';
import type { UsageSources } from './usage-queries.ts';

export interface LogSources extends Omit<UsageSources, 'clock'> {
  /** Whether a restore has created the object with this UID. */
  isRestored(uid: string): boolean;
}

export interface LogAccess {
  scope: NamespaceScope;
  namespaceExists: boolean;
}

const readingLogs = (user: User) => ({ user, verb: 'get', group: '', resource: 'pods', subresource: 'log' });

/** Deleted ones too. */
export function allNamespacesAccess({ authorizer }: LogSources, user: User): LogAccess {
  requireAccess(authorizer, readingLogs(user));
  return { scope: {}, namespaceExists: true };
}

/**
 * `deletedNamespace=true` selects earlier namespaces of the name, and `false` the present one. Without it, an administrator also
 * gets the earlier ones if there is none now, or a restore has created it. `pods`: the request concerns only pods of these names.
 */
export async function logAccess(
  { authorizer, client, isRestored }: LogSources,
  { user, query, pods }: { user: User; query: URLSearchParams; pods?: string[] | undefined },
  signal: AbortSignal,
): Promise<LogAccess> {
  const name = nameIn(query, 'namespace');
  const wantsDeleted = flagIn(query, 'deletedNamespace');
  // Before the check: otherwise the namespace could be replaced in between.
  const found = client.get(namespaces, name, { signal });
  await Promise.allSettled([found]);

  const everywhere = readingLogs(user);
  for (const pod of pods ?? [undefined]) requireAccess(authorizer, { ...everywhere, namespace: name, ...(pod && { name: pod }) });
  const uid = (await (wantsDeleted === false ? found : unless(['NotFound'], found)))?.metadata.uid;
  const namespaceExists = uid !== undefined;

  if (wantsDeleted || !uid) {
    requireAccess(authorizer, everywhere);
    return { scope: { name, exceptUid: uid }, namespaceExists };
  }
  const hasEarlier = wantsDeleted === undefined && authorizer.decide(everywhere).allowed && isRestored(uid);
  return { scope: hasEarlier ? { name } : { name, uid }, namespaceExists };
}

/** These become segments of a path at the agent, which trusts its callers. So `..` and `/` must not pass. */
export function nameIn(query: URLSearchParams, key: string): string {
  const value = query.get(key) ?? '';
  if (!/^[a-z0-9][a-z0-9.-]*$/.test(value)) throw badRequest(`${key}= is missing or invalid: ${JSON.stringify(value)}`);
  return value;
}

export function flagIn(query: URLSearchParams, key: string): boolean | undefined {
  const value = query.get(key);
  if (value !== null && value !== 'true' && value !== 'false') throw badRequest(`${key}= must be true or false`);
  return value === null ? undefined : value === 'true';
}

/** The pods and workloads that `of` selects. Empty: all. */
export function subjectsIn(query: URLSearchParams): string[] {
  const subjects = query.getAll('of').filter(Boolean);
  const invalid = subjects.find((subject) => !/^[a-z0-9]+\/[^/]+$/.test(subject));
  if (invalid) throw badRequest(`of=${invalid} is not KIND/NAME, such as deployment/web`);
  return subjects;
}

/**
 * Finds who requested a deletion. The write that removes an object is often another's: that of a node after the grace period, or
 * of whoever removes the last finalizer. And the cluster deletes objects because their owner, namespace or CRD was deleted.
 */

import type { Deleter } from '../../history/client/responses.ts';
import type { HistorySource } from '../../history/source.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { Origin, StoreReader } from '../../store/types.ts';
import type { KindTable } from '../objects/kind-table.ts';
import { keyOf, objectOf, parseValue, prefixOf } from '../objects/stored-objects.ts';
import { nodeUserPrefix } from '../requests/authorization.ts';
import { systemUser, usersOf } from '../requests/user.ts';

/** Owners may form a cycle. After this many lookups, the last deleter found is named. */
const lookupsMax = 16;

export interface DeletionSources {
  source: HistorySource;
  table: KindTable;
  store: Pick<StoreReader, 'get'>;
}

type Write = Omit<Origin, 'atMs'> & { revision: number };

/** The write that began a deletion. */
interface DeletionRequest extends Write {
  /** The object's last version, if it is readable. */
  object: KubeObject | undefined;
  isGone: boolean;
}

/** An object whose deletion makes the cluster delete another one. */
interface Cause {
  key: string;
  title: string;
  /** Set for an owner. */
  uid: string | undefined;
}

/** Whether a user or client wrote it, not only the cluster itself. The authors of one transaction are comma-separated. */
export const isOutside = (user: string) =>
  user
    .split(', ')
    .some((one) => usersOf(one).as !== undefined || (one !== '' && one !== systemUser.name && !one.startsWith(nodeUserPrefix)));

/** `removal` is the write that removed the object at `key`. The user is empty if the history lacks the request. */
export async function deleterOf(sources: DeletionSources, key: string, removal: Write): Promise<Deleter> {
  let request = await requestOf(sources.source, key, removal.revision);
  let alongWith: string | undefined;
  let lookups = 0;

  while (request?.object && request.user !== '' && !isOutside(request.user)) {
    let latest: { cause: Cause; request: DeletionRequest } | undefined;
    for (const cause of causesOf(sources.table, key, request.object)) {
      // Only an owner that explains nothing leaves the namespace or the CRD as the cause.
      if (latest && cause.uid === undefined) break;
      if (hasOutlived(sources.store, cause, request.revision) || ++lookups > lookupsMax) continue;

      const found = await requestOf(sources.source, cause.key, request.revision, cause.uid);
      if (found && takesAlong(cause, found) && found.revision > (latest?.request.revision ?? 0))
        latest = { cause, request: found };
    }
    if (!latest) break;
    ({ key, title: alongWith } = latest.cause);
    request = latest.request;
  }

  const { user, program } = request ?? removal;
  const isOthers = isOutside(removal.user) && removal.user !== user;
  return { user, program, ...(alongWith && { alongWith }), ...(isOthers && { completedBy: removal.user }) };
}

/** Undefined if the object's deletion had not begun at `revision`. With `uid`, later objects of the same name are skipped. */
async function requestOf(source: HistorySource, key: string, revision: number, uid?: string) {
  let request: DeletionRequest | undefined;
  for await (const { value, missing, isLost, ...write } of source.versionsOf(key, 0)) {
    if (write.revision > revision) continue;
    if (isLost) break;
    if (missing) {
      const isDirect = request && !request.object && isOutside(request.user);
      return !request || isDirect ? request : { ...request, user: '', program: '' };
    }
    if (!value) {
      request = { ...write, object: undefined, isGone: true };
      continue;
    }

    const object = parseValue(value, write.revision);
    if (uid !== undefined && object.metadata.uid !== uid) request = undefined;
    else if (object.metadata.deletionTimestamp)
      request = { ...write, object: request?.object ?? object, isGone: request?.isGone ?? false };
    else return request && { ...request, object: request.object ?? object };
  }
  return request;
}

/** Owners first. A volume's PVC counts as its owner. */
function causesOf(table: KindTable, key: string, object: KubeObject): Cause[] {
  const { namespace, ownerReferences = [] } = object.metadata;
  const cause = (group: string, kindName: string, name: string, within?: string, uid?: string): Cause[] => {
    const kind = table.kinds.find((one) => one.group === group && one.kind === kindName);
    if (!kind) return [];
    const title = `${kind.plural}${group && `.${group}`}/${name}`;
    return [{ key: keyOf(kind, kind.namespaced ? within : undefined, name), title, uid }];
  };
  const own = table.kinds.find((kind) => key.startsWith(prefixOf(kind)));
  const claim = own?.kind === 'PersistentVolume' ? (object as PersistentVolume).spec?.claimRef : undefined;
  const [, , group, plural] = key.split('/');
  const isCustom = !own || own.definitionKey !== undefined;

  return [
    ...ownerReferences.flatMap(({ apiVersion, kind, name, uid }) =>
      cause(apiVersion.split('/').at(-2) ?? '', kind, name, namespace, uid),
    ),
    ...(claim?.name && claim.uid ? cause('', 'PersistentVolumeClaim', claim.name, claim.namespace, claim.uid) : []),
    ...(namespace ? cause('', 'Namespace', namespace) : []),
    ...(isCustom ? cause('apiextensions.k8s.io', 'CustomResourceDefinition', `${plural}.${group}`) : []),
  ];
}

/** Saves a search through the history in the usual case: it existed then, and is still not being deleted. */
export function hasOutlived(
  store: DeletionSources['store'],
  { key, uid }: Pick<Cause, 'key' | 'uid'>,
  revision: number,
): boolean {
  const record = store.get(key);
  if (!record || record.createRevision > revision) return false;
  const { metadata } = objectOf(record);
  return !metadata.deletionTimestamp && (uid === undefined || uid === metadata.uid);
}

/** An owner that only waits for a finalizer keeps its dependents. */
const takesAlong = ({ uid }: Cause, { isGone, object }: DeletionRequest) =>
  uid === undefined || isGone || Boolean(object?.metadata.finalizers?.includes('foregroundDeletion'));

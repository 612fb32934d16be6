/** Lists recently deleted objects, so that users can restore one without knowing its name. */

import type { DeletedObject, DeletedObjects, Deleter } from '../../history/client/responses.ts';
import { skipReason } from '../../history/restore/skipped-objects.ts';
import type { HistorySource } from '../../history/source.ts';
import { errorCode, ignoring } from '../../lib/errors.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import { encryptedBy } from '../../store/index.ts';
import type { Origin, StoreReader } from '../../store/types.ts';
import type { KindTable, ResolvedKind } from '../objects/kind-table.ts';
import { namespaceKey, objectOf, parseValue } from '../objects/stored-objects.ts';
import { deleterOf, isOutside } from './deleters.ts';
import type { NamedObject } from './object-history.ts';
import { restoreRecords, rolledBackRestore } from './restore-records.ts';

/** A busy cluster may write gigabytes in a week. After this time, older deletions are omitted. */
const searchMsMax = 20_000;

interface Deletion extends Origin, NamedObject {
  /** The last revision before the deletion began. */
  revision: number;
  key: string;
  /** The write that removed it. */
  removal: Origin & { revision: number };
  /** Its last version is encrypted, so this search cannot tell when its deletion began. */
  isEncrypted?: boolean;
}

/**
 * Newest first: deleted objects that would not be recreated automatically. Objects of a deleted namespace are omitted, since they
 * are restored with it. `mayRead` decides whether the caller may see an object deleted at that revision.
 */
export async function deletedObjects(
  source: HistorySource,
  { table, present, clock }: { table: KindTable; present: StoreReader; clock: Clock },
  { namespace, sinceMs, limit }: { namespace: string | undefined; sinceMs: number; limit: number },
  mayRead: (requested: NamedObject, revision: number) => boolean,
): Promise<DeletedObjects> {
  const found: Deletion[] = [];
  /** Deletions whose previous version has not been found yet. */
  const open = new Map<string, Deletion>();
  const seen = new Set<string>();
  const resourceOf = resources(table);
  const restores = restoreRecords(present);
  const close = (key: string, deletion: Deletion, former: KubeObject | undefined) => {
    open.delete(key);
    const { revision } = rolledBackRestore(restores, former?.metadata.uid) ?? deletion;
    if (!former || !skipReason(former)) found.push({ ...deletion, revision });
  };
  let oldest: number | undefined;
  let isLate = false;
  const untilMs = clock.monotonicMs() + searchMsMax;
  for await (const { revision, atMs, user, program, writes } of source.changesSince(sinceMs)) {
    isLate = clock.monotonicMs() > untilMs;
    if (isLate || atMs < sinceMs || (found.length > limit && open.size === 0)) break;
    oldest = revision;
    for (const [key, value] of writes) {
      const deletion = open.get(key);
      if (deletion && value) {
        // Without its key the value is unreadable, and most encrypted objects are users' Secrets.
        const former = encryptedBy(value) === undefined ? parseValue(value, revision) : undefined;
        deletion.isEncrypted = !former;
        // Attribute the deletion to the user who set deletionTimestamp, not to the one who completed it.
        if (former?.metadata.deletionTimestamp) Object.assign(deletion, { revision: revision - 1, user, program });
        else close(key, deletion, former);
      }
      if (seen.has(key)) continue;
      seen.add(key);
      const requested = value || found.length > limit || present.get(key) ? undefined : namedBy(key, resourceOf);
      if (!requested || (namespace !== undefined && requested.namespace !== namespace)) continue;
      if (requested.namespace !== undefined && !present.get(namespaceKey(requested.namespace))) continue;
      const removal = { revision, atMs, user, program };
      if (mayRead(requested, revision)) open.set(key, { ...requested, ...removal, revision: revision - 1, key, removal });
    }
  }
  // The remaining objects last changed before the scanned range. The history may not reach back that far.
  const before =
    open.size > 0 && oldest !== undefined ? await source.stateAt(oldest - 1).catch(ignoring('Compacted')) : undefined;
  for (const [key, deletion] of open) close(key, deletion, before && readable(before, key));
  found.sort((a, b) => b.atMs - a.atMs);

  const items: DeletedObject[] = [];
  for (const deletion of found.slice(0, limit)) {
    const { key, removal, user, program, isEncrypted } = deletion;
    const isSettled = isOutside(user) && !isEncrypted;
    if (!isSettled && clock.monotonicMs() > untilMs + searchMsMax) break;
    items.push(shown(deletion, isSettled ? { user, program } : await deleterOf({ source, table, store: present }, key, removal)));
  }
  return { items, more: isLate || found.length > items.length };
}

/** Undefined when the object is missing or its encryption key is gone. */
function readable(store: StoreReader, key: string): KubeObject | undefined {
  try {
    const record = store.get(key);
    return record && objectOf(record);
  } catch (error) {
    if (errorCode(error) === 'DecryptionFailed' || errorCode(error) === 'NoEncryptionKey') return undefined;
    throw error;
  }
}

/** The kinds, by the part of a key that names the group and resource. */
function resources(table: KindTable): Map<string, ResolvedKind> {
  const kinds = table.kinds.filter(({ versions }) => versions.length > 0);
  return new Map(kinds.map((kind) => [`${kind.group || 'core'}/${kind.plural}`, { kind, version: kind.versions[0]! }]));
}

/** Undefined for other records of the store. */
function namedBy(key: string, resourceOf: ReadonlyMap<string, ResolvedKind>): NamedObject | undefined {
  const [, root, group, resource, ...path] = key.split('/');
  const resolved = root === 'registry' ? resourceOf.get(`${group}/${resource}`) : undefined;
  const [name, namespace] = path.toReversed();
  if (!resolved || name === undefined || resolved.kind.namespaced !== (namespace !== undefined)) return undefined;
  const { kind } = resolved;
  return { resolved, namespace, name, title: `${kind.plural}${kind.group ? `.${kind.group}` : ''}/${name}` };
}

function shown({ title, resolved, namespace, name, revision, atMs }: Deletion, deleter: Deleter): DeletedObject {
  const at = new Date(atMs).toISOString();
  return { object: title, kind: resolved.kind.kind, ...(namespace && { namespace }), name, revision, at, ...deleter };
}

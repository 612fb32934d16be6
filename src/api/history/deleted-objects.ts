/** Finds what was deleted lately, so that people can bring it back without knowing its name. */

import type { DeletedObject, DeletedObjects } from '../../history/client/responses.ts';
import type { HistorySource } from '../../history/source.ts';
import type { Clock } from '../../lib/clock.ts';
import { errorCode, ignoring } from '../../lib/errors.ts';
import type { KubeObject } from '../../machinery/types.ts';
import { encryptedBy } from '../../store/index.ts';
import type { Origin, StoreReader } from '../../store/types.ts';
import type { KindTable, ResolvedKind } from '../objects/kind-table.ts';
import { namespaceKey, objectOf, parseValue } from '../objects/stored-objects.ts';
import type { NamedObject } from './object-history.ts';
import { makesItself } from './restored-object.ts';

/** A busy cluster may have written gigabytes in a week. Then older deletions are left out. */
const searchMsMax = 20_000;

interface Deletion extends Origin, NamedObject {
  /** The last revision before the deletion began. */
  revision: number;
}

/**
 * Newest first: what does not exist now, and would not come back by itself. Objects of a deleted namespace come back with it, so they are left out.
 * `mayRead` says whether the caller may know of an object that was deleted at that time.
 */
export async function deletedObjects(
  source: HistorySource,
  { table, present, clock }: { table: KindTable; present: StoreReader; clock: Clock },
  { namespace, sinceMs, limit }: { namespace: string | undefined; sinceMs: number; limit: number },
  mayRead: (asked: NamedObject, atMs: number) => boolean,
): Promise<DeletedObjects> {
  const found: Deletion[] = [];
  /** Deletions of which it is not known yet what was there before. */
  const open = new Map<string, Deletion>();
  const seen = new Set<string>();
  const resourceOf = resources(table);
  const close = (key: string, deletion: Deletion, former: KubeObject | undefined) => {
    open.delete(key);
    if (!former || !makesItself(former)) found.push(deletion);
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
        // Without its key nobody can say more, and most encrypted objects are Secrets of people.
        const former = encryptedBy(value) === undefined ? parseValue(value, revision) : undefined;
        // Whoever marked it has deleted it. What it waited for removed it.
        if (former?.metadata.deletionTimestamp) Object.assign(deletion, { revision: revision - 1, user, program });
        else close(key, deletion, former);
      }
      if (seen.has(key)) continue;
      seen.add(key);
      const asked = value || found.length > limit || present.get(key) ? undefined : namedBy(key, resourceOf);
      if (!asked || (namespace !== undefined && asked.namespace !== namespace)) continue;
      if (asked.namespace !== undefined && !present.get(namespaceKey(asked.namespace))) continue;
      if (mayRead(asked, atMs)) open.set(key, { ...asked, revision: revision - 1, atMs, user, program });
    }
  }
  // The objects that are left had not changed since long before.
  const before = open.size > 0 && oldest !== undefined ? await stateBefore(source, oldest) : undefined;
  for (const [key, deletion] of open) close(key, deletion, before && readable(before, key));
  found.sort((a, b) => b.atMs - a.atMs);
  return { items: found.slice(0, limit).map(shown), more: isLate || found.length > limit };
}

/** Undefined when the history does not go back so far. */
async function stateBefore(source: HistorySource, revision: number): Promise<StoreReader | undefined> {
  return source.stateAt(revision - 1).catch(ignoring('Compacted'));
}

/** Undefined when there is none, or the key of its encryption is gone. */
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
  const [, root, group, resource, ...place] = key.split('/');
  const resolved = root === 'registry' ? resourceOf.get(`${group}/${resource}`) : undefined;
  const [name, namespace] = place.toReversed();
  if (!resolved || name === undefined || resolved.kind.namespaced !== (namespace !== undefined)) return undefined;
  const { kind } = resolved;
  return { resolved, namespace, name, title: `${kind.plural}${kind.group ? `.${kind.group}` : ''}/${name}` };
}

function shown({ title, resolved, namespace, name, revision, atMs, user, program }: Deletion): DeletedObject {
  const at = new Date(atMs).toISOString();
  return { object: title, kind: resolved.kind.kind, ...(namespace && { namespace }), name, revision, at, user, program };
}

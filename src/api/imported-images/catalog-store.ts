/** Stores each namespace's catalog in one record, so that one transaction checks its quota and moves its tags. */

import { decodeJson } from '../../lib/text/bytes.ts';
import { failure } from '../../machinery/values/status.ts';
import type { Operation, StoreReader } from '../../store/types.ts';
import { storedObject } from '../objects/lookups.ts';
import { type Catalog, emptyCatalog } from './catalog.ts';
import type { NamespaceContext } from './context.ts';
import { ownedBy } from './former-images.ts';

export const catalogPrefix = '/kontiki/images/';
/** About 400 versions of ten layers. Further imports are refused. */
const catalogBytesMax = 768 * 1024;

export const namespaceUidOf = (store: StoreReader, namespace: string): string | undefined =>
  storedObject(store, 'core/namespaces', namespace)?.metadata.uid;

/** `versions` and `blobs` are those of the namespace that has this name now. A caller that writes the result passes `nowMs`. */
export function readCatalog(store: StoreReader, namespace: string, nowMs = 0): Catalog {
  const record = store.get(`${catalogPrefix}${namespace}`);
  return ownedBy(record ? decodeJson<Catalog>(record.value) : emptyCatalog, namespaceUidOf(store, namespace), nowMs);
}

export function namespacesWithImages(store: StoreReader): string[] {
  return store.list(catalogPrefix).records.map(({ key }) => key.slice(catalogPrefix.length));
}

/** Compare-and-swap, repeated after a conflict. */
export async function updateCatalog(
  { store, clock, namespace, signal }: Pick<NamespaceContext, 'store' | 'clock' | 'namespace' | 'signal'>,
  change: (catalog: Catalog) => Catalog,
): Promise<Catalog> {
  const key = `${catalogPrefix}${namespace}`;
  for (;;) {
    signal.throwIfAborted();
    const record = store.get(key);
    const next = change(readCatalog(store, namespace, clock.wallMs()));
    const value = Buffer.from(JSON.stringify(next));
    if (record && value.equals(record.value)) return next;
    if (value.length > Math.max(catalogBytesMax, record?.value.length ?? 0))
      throw failure(403, 'Forbidden', `namespace ${namespace} has too many image versions: run kontiki image prune`);

    const isEmpty = next.blobs.length + next.removed.length === 0 && !next.pruned?.length && !next.former?.length;
    if (isEmpty && !record) return next;

    const operation: Operation = isEmpty ? { type: 'delete', key } : { type: 'put', key, value };
    const conditions = [{ key, modRevision: record?.modRevision ?? 0 }];
    if ((await store.write({ conditions, operations: [operation] }, signal)).ok) return next;
  }
}

/** On the leader: replaces lost replicas of blobs, and deletes those of removed images and abandoned imports. */

import { errorMessage } from '../../lib/errors.ts';
import { delay } from '../../lib/time/clock.ts';
import { blobsUsedBy, type Catalog, findVersion, type StoredBlob, withoutBlobs } from './catalog.ts';
import { catalogPrefix, namespaceUidOf, readCatalog, updateCatalog } from './catalog-store.ts';
import type { ImagesContext, NamespaceContext } from './context.ts';
import { allImagesOf } from './former-images.ts';
import { referenceOf } from './listing.ts';
import { candidatesFor, holdersOf, type Inventories, wantedReplicas } from './placement.ts';

const pollMs = 3_000;
/** Finds replicas that were lost although no node was, and retries failures. */
const recheckMs = 120_000;
/** An interrupted import can continue for this long. Then its blobs are deleted. */
const abandonedMs = 24 * 3_600_000;
/** A removal is remembered until copies in progress have ended. A node that is down for longer than `max` keeps the blob. */
const rememberedMs = { min: 3_600_000, max: 30 * 24 * 3_600_000 };

/** Runs until the signal aborts. */
export async function replicateImages(context: ImagesContext, signal: AbortSignal): Promise<void> {
  const { store, nodes, clock, logger } = context;
  let reconciled = new Set<string>();

  for (;;) {
    await delay(clock, pollMs, signal);
    const { records } = store.list(catalogPrefix);
    if (records.length === 0) continue;

    const situation = `${Math.floor(clock.monotonicMs() / recheckMs)} ${nodes.ready()}`;
    const inputs = records.map(({ key, modRevision }) => {
      const namespace = key.slice(catalogPrefix.length);
      return { namespace, input: `${key} ${modRevision} ${namespaceUidOf(store, namespace)} ${situation}` };
    });
    for (const { namespace } of inputs.filter(({ input }) => !reconciled.has(input))) {
      await reconcileImages({ ...context, namespace, signal }).catch((error: unknown) => {
        signal.throwIfAborted();
        logger.warn({ namespace, error }, 'failed to check the imported images of a namespace; retrying');
      });
    }
    reconciled = new Set(inputs.map(({ input }) => input));
  }
}

export async function reconcileImages(context: NamespaceContext): Promise<void> {
  const { store, nodes, clock, namespace, signal } = context;
  const catalog = readCatalog(store, namespace);
  const all = allImagesOf(catalog);
  const inventories = await nodes.inventories([...all.flatMap(({ blobs }) => blobs), ...catalog.removed], signal);

  for (const blob of all.flatMap((one) => blobsUsedBy(one, one.versions))) await replicate(context, blob, inventories);
  const settled = await deleteRemoved(context, catalog, inventories);

  await updateCatalog(context, (current) => {
    const nowMs = clock.wallMs();
    const old = current.blobs.filter(({ reservedAtMs }) => nowMs - reservedAtMs > abandonedMs);
    return withoutBlobs({ ...current, removed: current.removed.filter(({ id }) => !settled.has(id)) }, old, nowMs);
  });
  await removePrunedBuilds(context);
}

/** A pruned build is remembered until every node has removed it, or it is imported again. */
async function removePrunedBuilds(context: NamespaceContext): Promise<void> {
  const { store, nodes, clock, namespace, signal } = context;
  const catalog = readCatalog(store, namespace);
  const { pruned = [] } = catalog;
  if (pruned.length === 0) return;

  const references = pruned
    .filter(
      ({ repository, digest, atMs }) => !findVersion(catalog, repository, digest) && clock.wallMs() - atMs <= rememberedMs.max,
    )
    .map((one) => referenceOf(namespace, one));
  const kept = await nodes.removePulled(references, signal);

  const settled = new Set(pruned.map((one) => referenceOf(namespace, one)).filter((reference) => !kept.has(reference)));
  await updateCatalog(context, (current) => ({
    ...current,
    pruned: current.pruned?.filter((one) => !settled.has(referenceOf(namespace, one))),
  }));
}

async function replicate(
  { nodes, logger, namespace, signal }: NamespaceContext,
  blob: StoredBlob,
  inventories: Inventories,
): Promise<void> {
  let replicas = holdersOf(blob.id, inventories).length;
  if (replicas === 0) return;

  for (const nodeName of candidatesFor(blob, inventories)) {
    if (replicas >= wantedReplicas) return;
    try {
      await nodes.copyTo(nodeName, blob, signal);
      replicas++;
    } catch (error) {
      signal.throwIfAborted();
      logger.warn({ namespace, nodeName, error: errorMessage(error) }, 'failed to copy a blob of an imported image');
    }
  }
}

/** Returns the IDs of the removals that can be forgotten. */
async function deleteRemoved(
  { nodes, clock }: NamespaceContext,
  { removed }: Catalog,
  inventories: Inventories,
): Promise<Set<string>> {
  for (const [nodeName, { complete, partialBytes }] of inventories) {
    const ids = removed.map(({ id }) => id).filter((id) => complete.includes(id) || id in partialBytes);
    if (ids.length > 0) await nodes.remove(nodeName, ids);
  }

  const keptMs = inventories.size === nodes.all().length ? rememberedMs.min : rememberedMs.max;
  return new Set(removed.filter(({ atMs }) => clock.wallMs() - atMs > keptMs).map(({ id }) => id));
}

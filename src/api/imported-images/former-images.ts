/** Keeps the images of a deleted namespace for its restore, and away from a new namespace of its name. Pure. */
import type { Catalog, FormerImages } from './catalog.ts';

/** The catalog for the namespace that has its name now. `uid` is undefined if none has. `nowMs` dates the removal from nodes. */
export function ownedBy(catalog: Catalog, uid: string | undefined, nowMs: number): Catalog {
  const { namespaceUids = [], versions, blobs, former = [], pruned = [] } = catalog;
  if (uid !== undefined && namespaceUids.includes(uid)) return catalog;

  const owned = { ...catalog, namespaceUids: uid === undefined ? undefined : [uid] };
  if (blobs.length === 0 || (uid !== undefined && namespaceUids.length === 0)) return owned;

  // Nodes give up their pulled copies, which any pod in a namespace of this name could run.
  const pulled = versions.map(({ repository, digest }) => ({ repository, digest, atMs: nowMs }));
  return {
    ...owned,
    versions: [],
    blobs: [],
    former: [...former, { namespaceUids, versions, blobs }],
    pruned: [...pruned, ...pulled],
  };
}

/** Returns its images to a namespace that was just restored. Those whose owner was never recorded go to any restored one. */
export function withRestored(catalog: Catalog, formerUid: string): Catalog {
  const { namespaceUids = [], former = [] } = catalog;
  const own = former.find((one) => one.namespaceUids.includes(formerUid)) ?? former.find((one) => one.namespaceUids.length === 0);
  if (!own) return catalog;

  return {
    ...catalog,
    namespaceUids: [...own.namespaceUids, ...namespaceUids],
    versions: [...own.versions, ...catalog.versions],
    blobs: [...own.blobs, ...catalog.blobs],
    former: former.filter((one) => one !== own),
  };
}

export function withoutFormer(catalog: Catalog, nowMs: number): Catalog {
  const removed = (catalog.former ?? []).flatMap(({ blobs }) => blobs.map(({ id }) => ({ id, atMs: nowMs })));
  return { ...catalog, former: undefined, removed: [...catalog.removed, ...removed] };
}

/** The images of each namespace that has had this name. */
export const allImagesOf = (catalog: Catalog): (Catalog | FormerImages)[] => [catalog, ...(catalog.former ?? [])];

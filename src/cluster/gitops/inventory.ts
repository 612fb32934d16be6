/** Inventory updates: who created an object, and which objects a new version drops. Pure. */
import { type AppliedSource, type InventoryObject, keyOf, type Provenance, type PruneRisk } from './applied-sources.ts';

/** Looks objects up in all inventories, so that an object keeps its lineage when it moves between files or sources. */
export class Lineages {
  readonly #byUid = new Map<string, InventoryObject>();
  /** The entries that have no UID. */
  readonly #byKey = new Map<string, InventoryObject>();
  readonly #revision: number;

  constructor(sources: readonly AppliedSource[], revision: number) {
    this.#revision = revision;
    for (const entry of sources.flatMap(({ objects, dropped }) => [...objects, ...dropped])) {
      if (entry.uid === undefined) this.#byKey.set(keyOf(entry), entry);
      else this.#byUid.set(entry.uid, entry);
    }
  }

  /** The lineage of the object that exists with `uid`, or of one that does not exist yet. */
  of(object: InventoryObject, uid: string | undefined): Pick<InventoryObject, 'uid' | 'isCreated' | 'addedAt'> {
    if (uid === undefined) return { addedAt: this.#revision };
    const known = this.#byUid.get(uid) ?? this.#byKey.get(keyOf(object));
    return known
      ? { uid, isCreated: known.isCreated, addedAt: known.addedAt ?? 0 }
      : { uid, isCreated: false, addedAt: this.#revision };
  }
}

/** Why a version that came from `now` may not be the intended successor of the one from `before`. */
export function pruneRiskBetween(before: Provenance | undefined, now: Provenance): PruneRisk | undefined {
  if (!before) return undefined;
  if (before.clusterId !== now.clusterId) return 'restored';
  if (!now.origins.some((origin) => before.origins.includes(origin))) return 'other-origin';
  if ((now.mtimeMs ?? 0) < (before.mtimeMs ?? 0)) return 'older-file';
  // Either a kustomization was added or removed, or the same input was built again.
  if (!before.built !== !now.built || (now.built && now.built === before.built)) return 'rebuilt';
  const known = new Set(before.suspects.map(({ file, doubt }) => `${doubt} ${file}`));
  return now.suspects.find(({ file, doubt }) => !known.has(`${doubt} ${file}`))?.doubt;
}

/** Moves the objects whose keys are not in `wanted` to `dropped`, and forgets dropped objects that are wanted again. */
export function dropping(source: AppliedSource, wanted: Set<string>, droppedAt: number, doubt?: PruneRisk): AppliedSource {
  const isWanted = (object: InventoryObject) => wanted.has(keyOf(object));
  const dropped = new Map(source.dropped.filter((object) => !isWanted(object)).map((object) => [keyOf(object), object]));
  for (const { changed: _, ...object } of source.objects.filter((one) => !isWanted(one))) {
    dropped.set(keyOf(object), { ...object, droppedAt, doubt });
  }
  return { ...source, objects: source.objects.filter(isWanted), dropped: [...dropped.values()] };
}

/** A restored inventory may list objects as dropped that the restore was meant to bring back. */
export function afterRestore(source: AppliedSource, clusterId: string): AppliedSource {
  if (!source.provenance || source.provenance.clusterId === clusterId) return source;
  return { ...source, dropped: source.dropped.map((object) => ({ ...object, doubt: 'restored' })) };
}

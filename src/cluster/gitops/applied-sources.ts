/** The inventory of each file and repository, in the replicated state, so that the next leader knows what was applied and what was dropped. */

import type { Resource } from '../../machinery/resources/resources.ts';
import { manifestsPrefix } from '../../records/cluster-records.ts';
import { jsonWithKeys, RecordSet } from '../../records/record.ts';
import { manifestSourceCodec } from '../../rpc/codecs.ts';
import type { StoreReader, StoreRecord } from '../../store/types.ts';
import type { Suspect } from './manifests/source-tree.ts';

export const fileId = (name: string): string => `file/${name}`;
export const isRepository = (id: string): boolean => id.startsWith('git/');
export const sourceName = (id: string): string => id.slice(id.indexOf('/') + 1);

export interface ObjectName {
  resource: Pick<Resource, 'group' | 'kind'>;
  namespace?: string;
  name: string;
}

export const keyOf = ({ resource, namespace = '', name }: ObjectName): string =>
  `${resource.group}/${resource.kind}/${namespace}/${name}`;

export const nameOf = ({ resource: { kind }, namespace, name }: ObjectName): string =>
  `${kind} ${namespace ? `${namespace}/` : ''}${name}`;

export interface InventoryObject extends ObjectName {
  resource: Resource;
  /** The UID of the object that the manifest was applied to. */
  uid?: string;
  /** Whether a source created the object with that UID. Missing if unknown, as after a crash. */
  isCreated?: boolean;
  /** The store revision at which the object entered an inventory. */
  addedAt?: number;
  /** The hash of its manifest. Unset until it is applied. */
  manifest?: string;
  /** The hash of the fields owned after the apply. It changes when another writer changes one of them. */
  owned?: string;
  /** Drift since the apply: the changed fields, or the object's deletion. */
  changed?: string[] | 'deleted';
}

/** A reason to suspect that an object was dropped by accident. It sticks to the object until that is pruned or returns. */
export type PruneRisk = Suspect['doubt'] | 'bulk' | 'older-file' | 'other-origin' | 'rebuilt' | 'restored';

export interface DroppedObject extends InventoryObject {
  /** The store revision at which its source dropped it. */
  droppedAt: number;
  doubt?: PruneRisk;
}

/** The origin of the last applied version. */
export interface Provenance {
  /** The cluster gets a new id when it is restored or recovered. */
  clusterId: string;
  /** The nodes that have the file, or a hash of the repository's URL, branch and path. */
  origins: string[];
  /** The modification time of a file. */
  mtimeMs?: number;
  suspects: Suspect[];
  /** The version, if kustomize built it. */
  built?: string;
}

export interface AppliedSource {
  /** `file/NAME` or `git/NAME`. */
  id: string;
  /** Changes with the content. Empty: the source is gone, or was never read. */
  version: string;
  /** When this version was first seen. Wall time. */
  sinceMs: number;
  /** Whether all of it is applied. */
  isDone: boolean;
  objects: InventoryObject[];
  /** The objects that wait to be pruned. */
  dropped: DroppedObject[];
  provenance?: Provenance;
  /** The errors, each with its location. */
  problems?: string[];
  /** Entries of a repository that may hold manifests and were not read. */
  unread?: string[];
  /** The YAML and JSON files that are not manifests. */
  ignored?: string[];
  /** The version's display name, such as the commit. */
  title?: string;
  /** Why its repository cannot be read now. */
  failure?: string;
}

export interface Inventory {
  source: AppliedSource;
  revision: number;
}

export function appliedSources(store: StoreReader): Inventory[] {
  return store.list(inventories.prefix).records.map((record) => ({ source: decode(record), revision: record.modRevision }));
}

/** Release 0.2.0 stored no `dropped`, and marked such objects as `leaving`. Pruning must not depend on a migration, so this reads both. */
type StoredSource = Omit<AppliedSource, 'objects' | 'dropped'> & {
  objects: (InventoryObject & { leaving?: true })[];
  dropped?: DroppedObject[];
};

const codec = jsonWithKeys<StoredSource>(manifestSourceCodec);
const inventories = new RecordSet<AppliedSource>(`${manifestsPrefix}applied/`, { ...codec, decode });

function decode(record: StoreRecord): AppliedSource {
  const { objects, dropped = [], ...rest } = codec.decode(record);
  const leaving = objects.flatMap(({ leaving, ...object }) => (leaving ? [{ ...object, droppedAt: 0 }] : []));
  return { ...rest, objects: objects.filter(({ leaving }) => !leaving), dropped: [...dropped, ...leaving] };
}

/** A write with the revision that was read fails only when another node has written the record, and so is the leader now. */
export const inventoryRecord = (id: string) => inventories.at(id);

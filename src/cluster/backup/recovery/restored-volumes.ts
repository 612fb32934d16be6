/** Changes the restored volumes whose disks may be older or newer than the state, so that no pod starts on the wrong data. Pure. */
import { encodeObject } from '../../../api/objects/stored-objects.ts';
import { decodeJson } from '../../../lib/text/bytes.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import { localSource, localVolumeOf } from '../../../machinery/volumes/local.ts';
import {
  changedReplicaRecord,
  replicaNodesOf,
  replicaRecordAnnotation,
  replicaRecordOf,
  replicaRecordText,
} from '../../../machinery/volumes/replica-record.ts';
import { formerHandle, restoredFrom } from '../../../machinery/volumes/restoring.ts';
import type { StoreImage } from '../../../store/index.ts';

/**
 * How fresh a recovered state is. `complete`: it has every acknowledged write. `minority`: it lacks writes only if its node was
 * partitioned, and then the replicas on that node are stale too. `snapshot`: anything may have happened since.
 */
export type Freshness = { type: 'complete' } | { type: 'minority'; node: string } | { type: 'snapshot' };

export const volumePrefix = '/registry/core/persistentvolumes/';

export interface UnverifiedVolume {
  key: string;
  value: Uint8Array;
  /** NAMESPACE/NAME of its PVC, or else its own name. */
  name: string;
}

export function unverifiedVolumes(image: StoreImage, freshness: Freshness): UnverifiedVolume[] {
  if (freshness.type === 'complete') return [];
  const records = image.records.flatMap((chunk) => chunk.filter(({ key }) => key.startsWith(volumePrefix)));
  return records.flatMap(({ key, value }) => {
    const volume = decodeJson<PersistentVolume>(value);
    const record = replicaRecordOf(volume);
    const next = record && changedReplicaRecord(record, { type: 'restore' });
    if (!next || (freshness.type === 'minority' && !replicaNodesOf(record).includes(freshness.node))) return [];
    const { metadata, spec } = volume;
    const annotations = { ...metadata.annotations, [replicaRecordAnnotation]: replicaRecordText(next) };
    const name = spec?.claimRef ? `${spec.claimRef.namespace}/${spec.claimRef.name}` : metadata.name;
    return { key, value: encodeObject({ ...volume, metadata: { ...metadata, annotations } }), name };
  });
}

/**
 * The new values of the named volumes, with handles that no file has. So each is lost until a full restore fills it, and its former
 * files are left behind. `changed` has values that replace those of the image.
 */
export function detachedVolumes(
  image: StoreImage,
  changed: ReadonlyMap<string, Uint8Array>,
  names: readonly string[],
  newId: () => string,
): [key: string, value: Uint8Array][] {
  const keys = new Set(names.map((name) => volumePrefix + name));
  const records = image.records.flatMap((chunk) => chunk.filter(({ key }) => keys.has(key)));
  return records.map(({ key, value }) => {
    const volume = decodeJson<PersistentVolume>(changed.get(key) ?? value);
    const { metadata, spec } = volume;
    const { [restoredFrom]: _, ...annotations } = metadata.annotations ?? {};
    const { volumeHandle } = localSource(`restored-${newId()}`, localVolumeOf(volume)!.node, spec?.volumeMode);
    const detached = {
      ...volume,
      metadata: { ...metadata, annotations: { ...annotations, [formerHandle]: localVolumeOf(volume)!.handle } },
      spec: { ...spec, csi: { ...spec?.csi, volumeHandle } },
    };
    return [key, encodeObject(detached)];
  });
}

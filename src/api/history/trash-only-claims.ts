/** Restores a PVC that the history no longer has, from what its node recorded when the volume went to the trash. */

import { HistoricalState } from '../../history/historical-state.ts';
import type { Moment } from '../../history/reader.ts';
import type { PersistentVolume } from '../../machinery/kinds/kind-types.ts';
import type { DeletedVolumes, VolumeSummary } from '../../machinery/volumes/deleted-volumes.ts';
import { initialReplicaAnnotations } from '../../machinery/volumes/replica-status.ts';
import { claimImpliedBy } from '../../machinery/volumes/restored-pair.ts';
import { lastingAnnotations } from '../../machinery/volumes/volume-summary.ts';
import type { StoreRecord } from '../../store/types.ts';
import { encodeObject, keyOf, namespaceKey } from '../objects/stored-objects.ts';
import type { NamedObject } from './object-history.ts';
import type { RestoreSources } from './restore-plan.ts';
import { deletedVolumes, type TrashContext, volumeKey } from './trashed-volumes.ts';

export type TrashedClaim = DeletedVolumes['items'][0] & { summary: VolumeSummary };

/** The volumes of the PVCs with this name that were bound from `firstRevision` on, newest first. None for other kinds. */
export async function trashedClaims(
  { present, readTrash }: Pick<TrashContext, 'present' | 'readTrash'>,
  { resolved: { kind }, namespace, name }: NamedObject,
  firstRevision: number,
): Promise<TrashedClaim[]> {
  if (kind.group !== '' || kind.plural !== 'persistentvolumeclaims') return [];

  const { items } = await deletedVolumes(present, readTrash, async ({ claim }) => claim === `${namespace}/${name}`);
  // Once a volume is restored, its other replicas in the trash are out of date.
  const gone = items.filter(({ volume }) => !present.get(volumeKey(volume)));
  return gone
    .filter((item): item is TrashedClaim => item.summary !== undefined && item.summary.boundRevision >= firstRevision)
    .sort((a, b) => b.summary.deletedRevision - a.summary.deletedRevision);
}

export const deletionMoment = ({ summary, deletedAt }: TrashedClaim): Moment => ({
  revision: summary.deletedRevision,
  atMs: Date.parse(deletedAt),
});

/** An earlier state with just this PVC, in the current namespace. */
export function sourcesFromTrash(
  present: TrashContext['present'],
  requested: NamedObject,
  trashed: TrashedClaim,
): RestoreSources {
  const { node, handle, bytes, deletedAt, claimUid = '', summary } = trashed;
  const volume = rebuilt(requested, trashed);
  const claim = claimImpliedBy(volume);

  const key = keyOf(requested.resolved.kind, requested.namespace, requested.name);
  const revision = summary.deletedRevision;
  const records = new Map<string, StoreRecord>();
  records.set(key, { key, value: encodeObject(claim), createRevision: revision, modRevision: revision });
  const namespace = present.get(namespaceKey(requested.namespace ?? ''));
  if (namespace) records.set(namespace.key, namespace);

  return {
    earlier: new HistoricalState(revision, records),
    present,
    findData: async () => new Map([[claimUid, { state: 'trashed', node, deletedAt, volume, handle, bytes }]]),
    notes: [
      `the history no longer has PVC ${requested.name}: it comes back without its labels, annotations, owners, selector and data source`,
    ],
  };
}

/** Takes single fields, since the cluster creates this PV, and a node must not choose its source. */
function rebuilt({ namespace, name }: NamedObject, { volume, claimUid = '', node, summary }: TrashedClaim): PersistentVolume {
  const { uid, storageClassName = '', accessModes, volumeMode, mountOptions, storage, replicas } = summary;
  const annotations = { ...lastingAnnotations(summary.annotations), ...(replicas && initialReplicaAnnotations(node, replicas)) };
  const claimRef = { namespace, name, uid: claimUid };
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: volume, uid, annotations },
    spec: { storageClassName, accessModes, volumeMode, mountOptions, capacity: { storage }, claimRef },
  };
}

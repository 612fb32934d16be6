/** Finds out how the owner had a deleted PVC and its PV: from the history, else from a backup. */
import type { SavedClaim } from '../../backup/volumes/manifest.ts';
import type { HistoryMoment } from '../../history/client/responses.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { KubeObject, OwnerReference } from '../../machinery/kinds/types.ts';
import { seriesHistoryOf } from '../../machinery/volumes/backup-series.ts';
import { backupWanted } from '../../machinery/volumes/backups.ts';
import { modeOf } from '../../machinery/volumes/binding.ts';
import { localClassName, localVolumeOf } from '../../machinery/volumes/local.ts';
import { initialReplicaAnnotations } from '../../machinery/volumes/replica-status.ts';
import type { VolumePair } from '../../machinery/volumes/restored-pair.ts';
import { hasRestoredData } from '../../machinery/volumes/restoring.ts';
import { hasReason, type Session } from '../session.ts';
import { seriesOfPath } from './backup-choice.ts';
import type { VolumeContent } from './content.ts';

/** `known`: how much of them was recorded. Backups of releases up to 1.2.0 have `metadata`, and files have `nothing`. */
export type FormerPair = VolumePair & { known: 'all' | 'metadata' | 'nothing' };

/** The last PVC of this name just before its deletion. Undefined if the history has none, or none with a node-local volume. */
export async function deletedPair({ request }: Session, namespace: string, name: string): Promise<VolumePair | undefined> {
  try {
    const { revision } = await request<HistoryMoment>(
      'GET',
      `/kontiki/history/before-deletion?of=pvc/${name}&namespace=${namespace}`,
    );
    const past = `/kontiki/past/${revision}/api/v1`;
    const claim = await request<PersistentVolumeClaim>('GET', `${past}/namespaces/${namespace}/persistentvolumeclaims/${name}`);
    if (!claim.spec?.volumeName) return undefined;

    const volume = await request<PersistentVolume>('GET', `${past}/persistentvolumes/${claim.spec.volumeName}`);
    // spec.volumeName can name anyone's volume. Only a binding proves ownership.
    return localVolumeOf(volume) && volume.spec?.claimRef?.uid === claim.metadata.uid ? { claim, volume } : undefined;
  } catch (error) {
    // Conflict: the PVC exists.
    if (hasReason(error, 'NotFound', 'Conflict')) return undefined;
    throw error;
  }
}

/** The history also has the changes since the backup. But its PVC may be an empty replacement, which says nothing. Pure. */
export function formerPair(source: VolumeContent, namespace: string, name: string, deleted: VolumePair | undefined): FormerPair {
  const { backup, isRaw } = source;
  const volumeMode = isRaw ? 'Block' : 'Filesystem';
  if (deleted && modeOf(deleted.volume) === volumeMode && continues(deleted, backup)) return { ...deleted, known: 'all' };

  // Backups of format 1 have no metadata, and only PVCs with this annotation got them.
  const saved: SavedClaim = backup ? (backup.claim ?? { annotations: { [backupWanted]: 'true' } }) : {};
  const { accessModes = ['ReadWriteOnce'], storageClassName, spec, volume = {}, ...metadata } = saved;
  const claim = {
    metadata: { ...metadata, namespace, name: backup?.about.claim ?? name },
    spec: spec ?? { accessModes, storageClassName: storageClassName || localClassName, volumeMode },
  } as PersistentVolumeClaim;

  const known = saved.volume ? 'all' : backup ? 'metadata' : 'nothing';
  return { claim, volume: savedVolume(volume, backup?.about.node ?? ''), known };
}

function continues({ claim, volume }: VolumePair, backup: VolumeContent['backup']): boolean {
  if (!backup) return true;
  if (backup.about.claim !== claim.metadata.name) return false;
  return (
    hasRestoredData(volume) ||
    seriesHistoryOf(volume)
      .flat()
      .includes(seriesOfPath(backup.path) ?? '')
  );
}

/** Takes single fields, since a node has written them, and must not choose the source of a PV. */
function savedVolume(saved: NonNullable<SavedClaim['volume']>, node: string): PersistentVolume {
  const { labels, storage, reclaimPolicy, mountOptions, replicas } = saved;
  const annotations = { ...saved.annotations, ...(replicas && initialReplicaAnnotations(node, replicas)) };
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: '', labels, annotations },
    spec: { capacity: storage ? { storage } : {}, persistentVolumeReclaimPolicy: reclaimPolicy, mountOptions },
  };
}

/** Also false if it is being deleted, or the caller may not read it. */
export async function ownerExists({ request }: Session, namespace: string, owner: OwnerReference): Promise<boolean> {
  const root = owner.apiVersion.includes('/') ? `/apis/${owner.apiVersion}` : `/api/${owner.apiVersion}`;
  try {
    const { resources } = await request<{ resources: { name: string; kind: string; namespaced: boolean }[] }>('GET', root);
    const resource = resources.find(({ name, kind }) => kind === owner.kind && !name.includes('/'));
    if (!resource) return false;

    const scope = resource.namespaced ? `/namespaces/${namespace}` : '';
    const { metadata } = await request<KubeObject>('GET', `${root}${scope}/${resource.name}/${owner.name}`);
    return metadata.uid === owner.uid && !metadata.deletionTimestamp;
  } catch (error) {
    if (hasReason(error, 'NotFound', 'Forbidden', 'ServiceUnavailable')) return false;
    throw error;
  }
}

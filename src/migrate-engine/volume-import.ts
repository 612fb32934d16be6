/** Gives a PVC of the source a volume with its data. */
import { randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import type { Client } from '../machinery/client/client.ts';
import type { Api } from '../machinery/commands/api.ts';
import type { PersistentVolume } from '../machinery/kinds/kind-types.ts';
import { persistentVolumes } from '../machinery/resources/resources.ts';
import { quantityValue } from '../machinery/values/quantity.ts';
import { ifFound } from '../machinery/values/status.ts';
import { awaitsBackup, isAwaitingBackup, isProvisioned, localVolumeOf, resumable } from '../machinery/volumes/local.ts';
import { desiredReplicaCount } from '../machinery/volumes/mirrored.ts';
import { replicaRecordOf } from '../machinery/volumes/replica-record.ts';
import { claimImpliedBy, restoredPair } from '../machinery/volumes/restored-pair.ts';
import { createUnfilled } from '../restore-engine/volume/transfer.ts';
import { type Archive, importedFrom, isImported, type OpenArchive } from './archive.ts';
import type { PlannedVolume } from './plan-types.ts';
import type { Progress } from './progress.ts';
import { ensureImage, imageFileOf } from './volume-image.ts';
import { claimKeyOf } from './volume-plan.ts';
import { uploadImage } from './volume-upload.ts';

/** The annotation of an imported PersistentVolume, with its node in the source. */
const sourceNode = 'kontiki.io/source-node';

/** Returns the name of the PersistentVolume. */
export async function importVolume(
  api: Api,
  opened: OpenArchive,
  planned: PlannedVolume,
  startProgress: (subject: string) => Progress & Disposable,
): Promise<string> {
  const { client } = api;
  const { source, node } = planned;
  const image = imageFileOf(opened.archive, planned);
  const earlier = await earlierVolume(client, opened.archive, planned);

  let name = earlier?.metadata.name ?? '';
  if (!earlier || !isProvisioned(earlier)) {
    using progress = startProgress(source.key);
    await ensureImage(opened, planned, progress);
    name ||= await createVolume(client, opened.archive, planned);
    await uploadImage(api, { image, node, volume: name, progress });
  }
  await rm(image, { force: true });

  const { persistentVolumeReclaimPolicy } = source.volume.spec ?? {};
  await client.patch(persistentVolumes, name, 'merge', { spec: { persistentVolumeReclaimPolicy } });
  return name;
}

/** The volume of an interrupted import. Unfinished uploads that no longer match the plan are deleted. */
async function earlierVolume(client: Client, archive: Archive, planned: PlannedVolume): Promise<PersistentVolume | undefined> {
  const reserved = (await client.list(persistentVolumes)).items.filter((volume) => {
    const { annotations, deletionTimestamp } = volume.metadata;
    const isUnbound = claimKeyOf(volume) === planned.source.key && !volume.spec?.claimRef?.uid;
    return isUnbound && annotations?.[importedFrom] && !deletionTimestamp;
  });
  const canResume = (volume: PersistentVolume) =>
    volume.metadata.annotations?.[awaitsBackup] === resumable &&
    volume.status?.phase !== 'Failed' &&
    localVolumeOf(volume)?.node === planned.node &&
    quantityValue(volume.spec?.capacity?.storage ?? '0') === planned.bytes &&
    (replicaRecordOf(volume)?.wanted ?? 1) === desiredReplicaCount(planned.storageClass);

  const own = reserved.filter((volume) => isImported(volume, archive));
  const kept = own.find(isProvisioned) ?? own.find(canResume);
  for (const volume of reserved) {
    if (volume !== kept && isAwaitingBackup(volume)) await ifFound(client.delete(persistentVolumes, volume.metadata.name));
  }
  return kept;
}

async function createVolume(
  client: Client,
  archive: Archive,
  { source, node, bytes, storageClass }: PlannedVolume,
): Promise<string> {
  // The PV's other fields belong to the other cluster. Its class keeps its name.
  const former = { claim: claimImpliedBy(source.volume), volume: { ...source.volume, metadata: { name: '' }, spec: {} } };
  const options = { node, storageClass: { ...storageClass, metadata: undefined } };
  const { volume } = restoredPair(former, { type: 'upload', id: randomUUID(), bytes }, options);

  const own = { [importedFrom]: archive.id, [sourceNode]: source.node, [awaitsBackup]: resumable };
  await createUnfilled(client, {
    ...volume,
    metadata: { ...volume.metadata, annotations: { ...volume.metadata.annotations, ...own } },
  });
  return volume.metadata.name;
}

/** Takes the steps that the upstream snapshot controller expects a driver to respond. It polls, and knows nothing of Kontiki. */
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ifFound, unless } from '../../../../src/machinery/values/status.ts';
import * as s from '../../../../src/machinery/volumes/snapshots.ts';
import type { TestClient } from '../../api/test-client.ts';

const prefix = 'snapshot.storage.kubernetes.io/';
export const asSource = `${prefix}volumesnapshot-as-source-protection`;
const bound = `${prefix}volumesnapshot-bound-protection`;
const contentBound = `${prefix}volumesnapshotcontent-bound-protection`;
const beingDeleted = `${prefix}volumesnapshot-being-deleted`;

export async function upstreamRound(client: TestClient): Promise<void> {
  const outdated = ['Conflict', 'NotFound', 'AlreadyExists'] as const;
  for (const snapshot of client.all(s.volumeSnapshots)) await unless([...outdated], step(client, snapshot));
  for (const content of client.all(s.volumeSnapshotContents)) {
    const { finalizers = [], deletionTimestamp } = content.metadata;
    if (!content.spec.volumeSnapshotRef.uid || deletionTimestamp || finalizers.includes(contentBound)) continue;
    const metadata = { ...content.metadata, finalizers: [...finalizers, contentBound] };
    await unless([...outdated], client.update(s.volumeSnapshotContents, { ...content, metadata }));
  }
}

async function step(client: TestClient, snapshot: s.VolumeSnapshot): Promise<unknown> {
  const { name, namespace = '', uid = '', finalizers = [], deletionTimestamp } = snapshot.metadata;
  const { source, volumeSnapshotClassName = '' } = snapshot.spec;
  const snapshotClass = client.find(s.volumeSnapshotClasses, volumeSnapshotClassName);
  if (source.persistentVolumeClaimName && !snapshotClass) return;

  const contentName = source.volumeSnapshotContentName ?? `snapcontent-${uid}`;
  const content = client.find(s.volumeSnapshotContents, contentName);
  const patchContent = (patch: object) => client.patch(s.volumeSnapshotContents, contentName, 'merge', patch);
  const setFinalizers = (wanted: string[]) =>
    client.update(s.volumeSnapshots, { ...snapshot, metadata: { ...snapshot.metadata, finalizers: wanted } }, { namespace });
  const deletes = content?.spec.deletionPolicy === 'Delete';

  if (deletionTimestamp) {
    const isWaiting = ({ spec, status }: ReturnType<typeof claims>[0]) =>
      spec?.dataSource?.name === name && status?.phase === 'Pending';
    const claims = () => client.all(r.persistentVolumeClaims, namespace);
    if (content && claims().some(isWaiting)) return;
    if (content) await patchContent({ metadata: { annotations: { [beingDeleted]: 'yes' } } });
    if (deletes) await ifFound(client.delete(s.volumeSnapshotContents, contentName));
    return setFinalizers(deletes ? [bound] : []);
  }

  const lacking = (deletes ? [asSource, bound] : [asSource]).filter((each) => !finalizers.includes(each));
  if (lacking.length > 0) return setFinalizers([...finalizers, ...lacking]);

  if (content) {
    if (!content.spec.volumeSnapshotRef.uid) return patchContent({ spec: { volumeSnapshotRef: { uid } } });
    const { readyToUse = false, error = null } = content.status ?? {};
    const status = { boundVolumeSnapshotContentName: contentName, readyToUse, error };
    return client.patch(s.volumeSnapshots, name, 'merge', { status }, { namespace, subresource: 'status' });
  }

  const claim = client.find(r.persistentVolumeClaims, source.persistentVolumeClaimName ?? '', namespace);
  const volumeHandle = client.find(r.persistentVolumes, claim?.spec?.volumeName ?? '')?.spec?.csi?.volumeHandle;
  if (!volumeHandle || !snapshotClass) return;
  const { driver, deletionPolicy } = snapshotClass;
  const volumeSnapshotRef = { name, namespace, uid };
  const spec = { driver, deletionPolicy, volumeSnapshotClassName, source: { volumeHandle }, volumeSnapshotRef };
  return client.create<s.VolumeSnapshotContent>(s.volumeSnapshotContents, { metadata: { name: contentName }, spec });
}

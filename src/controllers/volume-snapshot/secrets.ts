/** Records on a content the Secret that its class names for the driver. Pure. */
import { ownProperty } from '../../lib/collections/own-property.ts';
import type { VolumeSnapshot, VolumeSnapshotClass, VolumeSnapshotContent } from '../../machinery/volumes/snapshots.ts';
import { type SecretRef, secretAnnotations, secretIn } from '../secret-refs.ts';

/** These record the deletion secret on the content, since the class may be gone by then. */
const deletionSecret = {
  name: 'snapshot.storage.kubernetes.io/deletion-secret-name',
  namespace: 'snapshot.storage.kubernetes.io/deletion-secret-namespace',
};
const secretKeys = {
  name: 'csi.storage.k8s.io/snapshotter-secret-name',
  namespace: 'csi.storage.k8s.io/snapshotter-secret-namespace',
};

/** The annotations of a new content. Throws an Error if the class has an incomplete secret reference. */
export const contentAnnotations = (snapshotClass: VolumeSnapshotClass, snapshot: VolumeSnapshot): Record<string, string> =>
  secretAnnotations(deletionSecret, secretOf(snapshotClass, snapshot));

function secretOf({ parameters = {} }: VolumeSnapshotClass, { metadata }: VolumeSnapshot): SecretRef | undefined {
  const known: Record<string, string> = {
    'volumesnapshot.name': metadata.name,
    'volumesnapshot.namespace': metadata.namespace ?? '',
    'volumesnapshotcontent.name': `snapcontent-${metadata.uid}`,
  };
  const part = (key: string) =>
    parameters[key]?.replace(/\$\{([^}]*)\}/g, (whole, which: string) => ownProperty(known, which) ?? whole);
  const [name, namespace] = [part(secretKeys.name), part(secretKeys.namespace)];
  if (!name && !namespace) return undefined;
  if (name && namespace) return { name, namespace };
  throw new Error('either name and namespace for snapshotter secrets specified, Both must be specified');
}

export const secretOfContent = (content: VolumeSnapshotContent) => secretIn(content, deletionSecret);

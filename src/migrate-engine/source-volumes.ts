/** The volumes of the source, and what kind of storage they are. Pure. */
import { skipReason } from '../history/restore/skipped-objects.ts';
import type { PersistentVolume } from '../machinery/kinds/kind-types.ts';
import { csiDrivers, nodes, persistentVolumeClaims, persistentVolumes, pods } from '../machinery/resources/resources.ts';
import { provisionedBy } from '../machinery/volumes/binding.ts';
import { claimKeysOf } from '../machinery/volumes/pod-claims.ts';
import { type Entry, objectsOf, titleOf } from './archive.ts';

export interface SourceVolume {
  volume: PersistentVolume;
  /** The title of its PVC. */
  claim: string;
  /** `NAMESPACE/PVC`, as options name it. */
  key: string;
  node: string;
}

/** The node of a volume on network storage. */
export const anyNode = 'any';

/** The provisioner's Helm chart gives it another name than k3s does. */
export const isLocalPathProvisioner = (name = ''): boolean => /^rancher\.io\/local-path$|local-path-provisioner$/.test(name);

export const isLocalPathVolume = ({ metadata }: PersistentVolume): boolean =>
  isLocalPathProvisioner(metadata.annotations?.[provisionedBy]);

export const hostPathOf = ({ spec }: PersistentVolume): string | undefined => spec?.local?.path ?? spec?.hostPath?.path;

export const isBlock = ({ spec }: PersistentVolume): boolean => spec?.volumeMode === 'Block';

/** Usually on a NAS, which outlives the source. */
export const isFileShare = ({ spec }: PersistentVolume): boolean =>
  spec?.nfs !== undefined || /^(nfs|smb)\.csi\.k8s\.io$/.test(spec?.csi?.driver ?? '');

/** Whether the source's kubelet left the files alone when a pod had an fsGroup. */
export function ignoredFsGroup({ spec = {} }: PersistentVolume, entries: readonly Entry[]): boolean {
  if (!spec.csi) return spec.hostPath !== undefined || spec.nfs !== undefined;

  const driver = objectsOf(entries, csiDrivers).find(({ metadata }) => metadata.name === spec.csi?.driver);
  const policy = driver?.spec.fsGroupPolicy ?? 'ReadWriteOnceWithFSType';
  if (policy !== 'ReadWriteOnceWithFSType') return policy === 'None';
  return !spec.csi.fsType || !spec.accessModes?.some((mode) => mode.startsWith('ReadWriteOnce'));
}

function nodeOf({ spec }: PersistentVolume): string {
  const [term, ...others] = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? [];
  const { key = '', values = [] } = (term?.matchExpressions ?? term?.matchFields)?.[0] ?? {};
  return values.length === 1 && others.length === 0 && !/zone|region/.test(key) ? values[0]! : anyNode;
}

/** A directory that each node has for itself, perhaps empty. */
export const isUnpinnedPath = (volume: PersistentVolume): boolean =>
  hostPathOf(volume) !== undefined && !isLocalPathVolume(volume) && nodeOf(volume) === anyNode;

/** The one node on which the PVC can have been used. */
function nodeOfPods(key: string, entries: readonly Entry[]): string {
  const used = objectsOf(entries, pods).flatMap((pod) => (claimKeysOf(pod).includes(key) && pod.spec?.nodeName) || []);
  const [node, ...others] = new Set(used.length > 0 ? used : objectsOf(entries, nodes).map(({ metadata }) => metadata.name));
  return node && others.length === 0 ? node : anyNode;
}

/** Those that belong to a PVC. Ephemeral volumes end with their pods, and are left out. */
export function sourceVolumes(entries: readonly Entry[]): SourceVolume[] {
  const claims = new Map(objectsOf(entries, persistentVolumeClaims).map((claim) => [claim.metadata.uid, claim]));
  return objectsOf(entries, persistentVolumes).flatMap((volume) => {
    const object = claims.get(volume.spec?.claimRef?.uid);
    if (!object || skipReason(object)) return [];

    const key = `${object.metadata.namespace}/${object.metadata.name}`;
    const node = isUnpinnedPath(volume) ? nodeOfPods(key, entries) : nodeOf(volume);
    return { volume, claim: titleOf({ resource: persistentVolumeClaims, object }), key, node };
  });
}

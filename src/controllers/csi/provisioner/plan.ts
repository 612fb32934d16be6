/** Builds the CreateVolume request for a PVC, and the PersistentVolume for the result. Pure. */

import type {
  CsiDriver,
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
  VolumeAttributesClass,
} from '../../../machinery/kinds/kind-types.ts';
import { isDns1123Subdomain } from '../../../machinery/values/names.ts';
import { formatBytes, quantityValue } from '../../../machinery/values/quantity.ts';
import { claimReference, provisionedBy } from '../../../machinery/volumes/binding.ts';
import type { VolumeSnapshotContent } from '../../../machinery/volumes/snapshots.ts';
import type { CsiVolume, RequestOf } from '../../../protocols/csi/calls.ts';
import { capabilityOf } from '../../../protocols/csi/volumes.ts';
import { type SecretRef, secretAnnotations } from '../../secret-refs.ts';
import { modifySecret } from '../modifier/plan.ts';

/** Keeps the object until the driver has deleted the volume. Sidecars use the same name. */
export const provisionerFinalizer = 'external-provisioner.volume.kubernetes.io/finalizer';
export const deletionSecret = {
  name: 'volume.kubernetes.io/provisioner-deletion-secret-name',
  namespace: 'volume.kubernetes.io/provisioner-deletion-secret-namespace',
};

/** StorageClass parameters that are for the cluster, not the driver. */
export interface ClassSettings {
  /** The parameters that the driver gets. */
  parameters: Record<string, string>;
  fsType: string;
  provisioner?: SecretRef;
  controllerPublish?: SecretRef;
  controllerExpand?: SecretRef;
  controllerModify?: SecretRef;
  nodeStage?: SecretRef;
  nodePublish?: SecretRef;
  nodeExpand?: SecretRef;
}

/** The prefix of parameters that are not the driver's own. */
export const prefix = 'csi.storage.k8s.io/';
const secretKeys = {
  'provisioner-secret': 'provisioner',
  'controller-publish-secret': 'controllerPublish',
  'controller-expand-secret': 'controllerExpand',
  'controller-modify-secret': 'controllerModify',
  'node-stage-secret': 'nodeStage',
  'node-publish-secret': 'nodePublish',
  'node-expand-secret': 'nodeExpand',
} as const;

/** The fallback secret for calls that have no specific one in the class. */
const defaultSecret = 'secret';

/** Derived from the PVC, so a retry finds the first call's volume. */
export const volumeNameOf = ({ metadata }: PersistentVolumeClaim) => `pvc-${metadata.uid}`;

export function driverParameters({ parameters = {} }: Pick<StorageClass, 'parameters'> = {}): Record<string, string> {
  return Object.fromEntries(Object.entries(parameters).filter(([key]) => !key.startsWith(prefix)));
}

/** Throws an Error for unknown parameters. */
export function settingsOf(storageClass: StorageClass, claim: PersistentVolumeClaim): ClassSettings {
  const settings: ClassSettings = { parameters: driverParameters(storageClass), fsType: '' };
  const secrets = new Map<string, Partial<SecretRef>>();
  for (const [key, value] of Object.entries(storageClass.parameters ?? {})) {
    // Many classes use the legacy key, which is also passed to the driver.
    if (key === `${prefix}fstype` || key.toLowerCase() === 'fstype') settings.fsType = value;
    else if (key.startsWith(prefix)) {
      const [, which = '', part = ''] = /^(.*)-(name|namespace)$/.exec(key.slice(prefix.length)) ?? [];
      if (which !== defaultSecret && !Object.hasOwn(secretKeys, which))
        throw new Error(`found unknown parameter key "${key}" with reserved prefix ${prefix}`);
      if (part === 'namespace' && /\$\{pvc\.(?!namespace\})/.test(value))
        throw new Error(`"${key}" must not use a PVC's name or annotations: its author could select any namespace's Secret`);
      secrets.set(which, { ...secrets.get(which), [part]: filledIn(value, claim) });
    }
  }
  const named = secrets.get(defaultSecret);
  for (const [which, call] of Object.entries(secretKeys)) {
    const given = secrets.get(which) ?? named;
    if (!given) continue;
    const { name, namespace } = given;
    if (!name || !namespace) throw new Error(`either name and namespace for ${which} secret must be specified, or neither`);
    // A PVC's annotation may be any text, and the API would refuse the PV only after the driver has created the volume.
    if (isDns1123Subdomain(name).length > 0)
      throw new Error(
        `${JSON.stringify(name)} is not a valid Secret name: correct ${prefix}${which}-name, or the PVC annotation that it uses`,
      );
    settings[call] = { name, namespace };
  }
  return settings;
}

/** Replaces `${pvc.name}` and the like. Throws an Error for other names. */
function filledIn(text: string, claim: PersistentVolumeClaim): string {
  const { name, namespace = '', annotations = {} } = claim.metadata;
  return text.replace(/\$\{([^}]*)\}/g, (whole, key: string) => {
    const annotation = /^pvc\.annotations\['(.*)'\]$/.exec(key)?.[1];
    if (annotation !== undefined && Object.hasOwn(annotations, annotation)) return annotations[annotation]!;
    if (key === 'pvc.name') return name;
    if (key === 'pvc.namespace') return namespace;
    if (key === 'pv.name') return volumeNameOf(claim);
    throw new Error(`unknown token ${whole} in the name of a Secret`);
  });
}

type Request = RequestOf<'csi.v1.Controller/CreateVolume'>;

export interface VolumePlan {
  claim: PersistentVolumeClaim;
  storageClass: StorageClass;
  settings: ClassSettings;
  /** Where it must be accessible; undefined: anywhere. */
  requirements: Request['accessibilityRequirements'];
  source: Request['volumeContentSource'];
  hasMultiWriter: boolean;
  /** Mutable attributes. */
  attributes: VolumeAttributesClass | undefined;
  /** Published to nodes read-only. */
  isReadOnly: boolean;
}

/**
 * Default file system for drivers that attach disks, like the sidecar's `--default-fstype`. Without one, a pod's group would not
 * be given the files. Other drivers, such as those for file servers, get none.
 */
export function defaultFsType(driver: CsiDriver | undefined): string {
  const { attachRequired = true, fsGroupPolicy = 'ReadWriteOnceWithFSType' } = driver?.spec ?? {};
  return attachRequired && fsGroupPolicy === 'ReadWriteOnceWithFSType' ? 'ext4' : '';
}

export const isOnlyRead = ({ spec }: PersistentVolumeClaim) =>
  spec?.accessModes?.length === 1 && spec.accessModes[0] === 'ReadOnlyMany';

export function requestFor(plan: VolumePlan, secrets: Record<string, string>): Request {
  const { claim, storageClass, settings, requirements, source, hasMultiWriter, attributes } = plan;
  const { accessModes = [], volumeMode, resources } = claim.spec ?? {};
  const use = { accessModes, volumeMode, fsType: settings.fsType, mountOptions: storageClass.mountOptions };
  const { storage } = resources?.requests ?? {};
  const limit = resources?.limits?.storage;
  return {
    name: volumeNameOf(claim),
    capacityRange: { requiredBytes: quantityValue(storage ?? '0'), ...(limit ? { limitBytes: quantityValue(limit) } : {}) },
    volumeCapabilities: accessModes.map((mode) => capabilityOf({ ...use, accessModes: [mode] }, hasMultiWriter)),
    parameters: settings.parameters,
    secrets,
    ...(requirements ? { accessibilityRequirements: requirements } : {}),
    ...(source ? { volumeContentSource: source } : {}),
    ...(attributes ? { mutableParameters: attributes.parameters ?? {} } : {}),
  };
}

/** Why the created volume does not satisfy the PVC and must be deleted; undefined if it does. */
export function whyUseless({ capacityBytes: has, contentSource }: CsiVolume, { claim, source }: VolumePlan): string | undefined {
  const requested = quantityValue(claim.spec?.resources?.requests?.storage ?? '0');
  // 0 means that the size is unknown.
  if (has && has < requested) return `created volume capacity ${has} less than requested capacity ${requested}`;
  return source && !contentSource ? 'volume content source missing: the driver created an empty volume' : undefined;
}

export function volumeFor(
  { claim, storageClass, settings, attributes, isReadOnly }: VolumePlan,
  made: CsiVolume,
  driver: string,
) {
  const { provisioner, fsType, controllerPublish, controllerExpand, controllerModify } = settings;
  const { nodeStage, nodePublish, nodeExpand } = settings;
  const { mountOptions, reclaimPolicy = 'Delete', metadata } = storageClass;
  const secrets = {
    ...(controllerPublish ? { controllerPublishSecretRef: controllerPublish } : {}),
    ...(controllerExpand ? { controllerExpandSecretRef: controllerExpand } : {}),
    ...(nodeStage ? { nodeStageSecretRef: nodeStage } : {}),
    ...(nodePublish ? { nodePublishSecretRef: nodePublish } : {}),
    ...(nodeExpand ? { nodeExpandSecretRef: nodeExpand } : {}),
  };
  const terms = (made.accessibleTopology ?? []).flatMap(({ segments = {} }) => {
    const matchExpressions = Object.entries(segments).map(([key, value]) => ({ key, operator: 'In', values: [value] }));
    return matchExpressions.length > 0 ? [{ matchExpressions }] : [];
  });
  const annotations: Record<string, string> = {
    [provisionedBy]: driver,
    ...secretAnnotations(deletionSecret, provisioner),
    ...secretAnnotations(modifySecret, controllerModify),
  };
  const spec: PersistentVolume['spec'] = {
    accessModes: claim.spec?.accessModes ?? [],
    // 0 means that the size is unknown.
    capacity: {
      storage: made.capacityBytes ? formatBytes(made.capacityBytes) : (claim.spec?.resources?.requests?.storage ?? '0'),
    },
    claimRef: claimReference(claim),
    csi: {
      driver,
      volumeHandle: made.volumeId ?? '',
      ...(fsType && claim.spec?.volumeMode !== 'Block' ? { fsType } : {}),
      ...(isReadOnly ? { readOnly: true } : {}),
      ...(made.volumeContext ? { volumeAttributes: made.volumeContext } : {}),
      ...secrets,
    },
    persistentVolumeReclaimPolicy: reclaimPolicy,
    storageClassName: metadata.name,
    ...(attributes ? { volumeAttributesClassName: attributes.metadata.name } : {}),
    volumeMode: claim.spec?.volumeMode ?? 'Filesystem',
    ...(mountOptions ? { mountOptions } : {}),
    ...(terms.length > 0 ? { nodeAffinity: { required: { nodeSelectorTerms: terms } } } : {}),
  };
  return { metadata: { name: volumeNameOf(claim), annotations, finalizers: [provisionerFinalizer] }, spec };
}

/** Whether the driver must delete the volume now: its PVC is gone, and it is not retained. */
export function isReleased({ metadata, spec, status }: PersistentVolume): boolean {
  const isOurs = metadata.annotations?.[provisionedBy] !== undefined && metadata.annotations[provisionedBy] === spec?.csi?.driver;
  return (
    isOurs && spec?.persistentVolumeReclaimPolicy === 'Delete' && (status?.phase === 'Released' || status?.phase === 'Failed')
  );
}

/** Whether the content is a pending snapshot of the volume. */
export function needsVolume({ metadata, spec, status }: VolumeSnapshotContent, volume: PersistentVolume): boolean {
  const { driver, volumeHandle } = volume.spec?.csi ?? {};
  const isOfVolume = spec.driver === driver && spec.source.volumeHandle === volumeHandle;
  return isOfVolume && !status?.readyToUse && !metadata.deletionTimestamp;
}

/** PersistentVolume: storage that outlives pods. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { PersistentVolume } from '../../../machinery/kinds/kind-types.ts';
import { storageClassOf } from '../../../machinery/objects/storage-classes.ts';
import { canonicalizeQuantities, setSourceDefaults } from '../../../machinery/pods/pod-defaults.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../../machinery/values/names.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { timestamp } from '../../../machinery/values/timestamps.ts';
import { localDriver, usedSize } from '../../../machinery/volumes/local.ts';
import { restoreNodeOf } from '../../../machinery/volumes/restoring.ts';
import { checkPositive, formatAccessModes, validateAccessModes, volumeModes } from '../../objects/claim-spec.ts';
import { ageColumn, column, nameColumn, wideColumn } from '../../objects/columns.ts';
import {
  checkImmutable,
  checkName,
  checkOneOf,
  checkOptional,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { invalidReplicaAnnotation } from '../../objects/replica-record-validation.ts';
import { sourceWarnings, validateNoBacksteps, validateSharedSource } from '../../objects/volume-sources.ts';
import { validateNodeSelector } from '../pods/placement-validation.ts';
import { termWarnings } from '../pods/pod-warnings.ts';
import { attributesClassColumn, classWarnings, phaseCell } from './persistent-volume-claim.ts';

type Spec = NonNullable<PersistentVolume['spec']>;

const reclaimPolicies = ['Delete', 'Recycle', 'Retain'];
const secretReferences = [
  'controllerPublishSecretRef',
  'controllerExpandSecretRef',
  'nodePublishSecretRef',
  'nodeExpandSecretRef',
] as const;
/** All other fields of a spec are volume sources. */
const notSources = new Set([
  'accessModes',
  'capacity',
  'claimRef',
  'mountOptions',
  'nodeAffinity',
  'persistentVolumeReclaimPolicy',
  'storageClassName',
  'volumeAttributesClassName',
  'volumeMode',
]);

export const persistentVolumeKind: KindDefinition<PersistentVolume> = {
  group: '',
  kind: 'PersistentVolume',
  plural: 'persistentvolumes',
  shortNames: ['pv'],
  namespaced: false,
  versions: [{ name: 'v1', schema: 'core.v1.PersistentVolume' }],
  hasStatus: true,
  generationFields: [],

  setDefaults(volume) {
    const { spec } = volume;
    if (spec) {
      spec.persistentVolumeReclaimPolicy ||= 'Retain';
      spec.volumeMode ??= 'Filesystem';
      canonicalizeQuantities(spec.capacity);
      setSourceDefaults(spec);
    }
    volume.status ??= {};
    volume.status.phase ||= 'Pending';
  },

  prepare(next, _previous, { creating, nowMs }) {
    const now = timestamp(nowMs);
    if (creating) next.status = { phase: 'Pending', lastPhaseTransitionTime: now };
  },

  prepareStatus(next, previous, { nowMs }) {
    const { status = {} } = next;
    const before = previous.status?.lastPhaseTransitionTime;
    // A time that the caller has set stays.
    if (status.lastPhaseTransitionTime && status.lastPhaseTransitionTime !== before) return;
    status.lastPhaseTransitionTime = status.phase === previous.status?.phase ? before : timestamp(nowMs);
  },

  validate(volume) {
    const { metadata, spec = {} } = volume;
    const errors: FieldError[] = [];
    const unreadable = invalidReplicaAnnotation(volume);
    if (unreadable) {
      const { name, why } = unreadable;
      errors.push(invalidValue(`metadata.annotations[${name}]`, metadata.annotations?.[name], why));
    }
    return [...errors, ...validateSpec(spec), ...validateAttributes(spec)];
  },

  validateUpdate(next, previous) {
    const [spec, before] = [next.spec ?? {}, previous.spec ?? {}];
    const errors = checkImmutable('volumeMode', spec.volumeMode, before.volumeMode);
    if (spec.volumeAttributesClassName == null && before.volumeAttributesClassName != null) {
      errors.push(notPermitted('spec.volumeAttributesClassName', 'update from non-nil value to nil is forbidden'));
    }
    // The Secret for expansion can be added later.
    const csi = before.csi && { controllerExpandSecretRef: spec.csi?.controllerExpandSecretRef, ...before.csi };
    // A full restore can give a volume that waits for its data the file that a node still has.
    if (csi?.driver === localDriver && spec.csi && restoreNodeOf(previous) !== undefined)
      csi.volumeHandle = spec.csi.volumeHandle;
    if (sameJson(sourceOf(spec), { ...sourceOf(before), csi })) return errors;
    const detail = 'spec.persistentvolumesource is immutable after creation';
    return [notPermitted('spec.persistentvolumesource', detail), ...errors];
  },

  warnings({ metadata, spec }) {
    const { flocker: _flocker, quobyte: _quobyte, ...warned } = spec ?? {};
    const terms = spec?.nodeAffinity?.required?.nodeSelectorTerms ?? [];
    const warnings = [
      ...classWarnings(metadata),
      ...terms.flatMap((term, index) => termWarnings(term, `spec.nodeAffinity.required.nodeSelectorTerms[${index}]`)),
      ...sourceWarnings(warned, 'spec'),
    ];
    if (spec?.persistentVolumeReclaimPolicy === 'Recycle') {
      const why = 'The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.';
      warnings.push(`spec.persistentVolumeReclaimPolicy: ${why}`);
    }
    return warnings;
  },

  columns: [
    nameColumn,
    column('Capacity', ({ spec }) => spec?.capacity?.storage ?? '0', 'Size of the volume.'),
    column('Access Modes', ({ spec }) => formatAccessModes(spec?.accessModes), 'The access modes of the volume.'),
    column(
      'Reclaim Policy',
      ({ spec }) => spec?.persistentVolumeReclaimPolicy ?? '',
      'What happens to the volume when its PVC is deleted.',
    ),
    column('Status', phaseCell, 'The phase of the PV.'),
    column('Claim', claimCell, 'The bound PVC.'),
    column('StorageClass', (volume) => storageClassOf(volume), 'The name of the StorageClass.'),
    attributesClassColumn,
    column('Reason', ({ status }) => status?.reason ?? '', 'The reason for the current phase.'),
    ageColumn,
    wideColumn('VolumeMode', ({ spec }) => spec?.volumeMode ?? '<unset>', 'Filesystem or Block.'),
    wideColumn('Used', ({ metadata }) => metadata.annotations?.[usedSize] ?? '<unknown>', 'How much of the volume is in use.'),
  ],
};

const sourceOf = (spec: Spec) => Object.fromEntries(Object.entries(spec).filter(([name]) => !notSources.has(name)));

function claimCell({ spec }: PersistentVolume): string {
  return spec?.claimRef ? `${spec.claimRef.namespace ?? ''}/${spec.claimRef.name ?? ''}` : '';
}

function validateSpec(spec: Spec): FieldError[] {
  const errors = spec.accessModes?.length
    ? validateAccessModes(spec.accessModes, 'spec.accessModes')
    : [required('spec.accessModes')];
  const names = Object.keys(spec.capacity ?? {});
  if (names.length === 0) errors.push(required('spec.capacity'));
  if (names.length !== 1 || names[0] !== 'storage') errors.push(unsupported('spec.capacity', spec.capacity, ['storage']));
  else pushAll(errors, checkPositive('spec.capacity[storage]', String(spec.capacity?.storage)));
  errors.push(...checkOneOf('spec.persistentVolumeReclaimPolicy', spec.persistentVolumeReclaimPolicy, reclaimPolicies));
  pushAll(errors, validateAffinity(spec.nodeAffinity), validateSource(spec));
  errors.push(...checkOptional('spec.volumeMode', spec.volumeMode, volumeModes));
  if (spec.storageClassName) errors.push(...invalidWhen('spec.storageClassName', spec.storageClassName, isDns1123Subdomain));
  return errors;
}

function validateAffinity(affinity: Spec['nodeAffinity']): FieldError[] {
  const path = 'spec.nodeAffinity.required';
  if (!affinity) return [];
  return affinity.required
    ? validateNodeSelector(affinity.required, path)
    : [required(path, 'must specify required node constraints')];
}

function validateAttributes({ volumeAttributesClassName: name, csi }: Spec): FieldError[] {
  if (name == null) return [];
  const path = 'spec.volumeAttributesClassName';
  const errors = name === '' ? [required(path, 'an empty string is disallowed')] : invalidWhen(path, name, isDns1123Subdomain);
  if (!csi) errors.push(required('spec.csi', 'has to be specified when using volumeAttributesClassName'));
  return errors;
}

/** The volume of a VolumeAttachment without a PersistentVolume: a CSI source, and no field that binding would need. */
export function validateInlineSpec(spec: Spec, path: string): FieldError[] {
  const inline = 'in the context of inline volumes';
  const errors = (['claimRef', 'capacity', 'nodeAffinity', 'storageClassName'] as const)
    .filter((name) => spec[name])
    .map((name) => notPermitted(`${path}.${name}`, `may not be specified ${inline}`));
  if (!spec.csi) errors.push(required(`${path}.csi`, `has to be specified ${inline}`));
  if ((spec.persistentVolumeReclaimPolicy ?? 'Retain') !== 'Retain') {
    errors.push(notPermitted(`${path}.persistentVolumeReclaimPolicy`, `may only be Retain ${inline}`));
  }
  if ((spec.volumeMode ?? 'Filesystem') !== 'Filesystem') {
    errors.push(notPermitted(`${path}.volumeMode`, `may not specify volumeMode other than Filesystem ${inline}`));
  }
  return [...errors, ...validateAccessModes(spec.accessModes, `${path}.accessModes`), ...validateSource(spec, path)];
}

function validateSource(spec: Spec, path = 'spec'): FieldError[] {
  const [first, ...others] = Object.keys(sourceOf(spec));
  if (first === undefined) return [required(path, 'must specify a volume type')];
  const errors = others.map((type) => notPermitted(`${path}.${type}`, 'may not specify more than 1 volume type'));
  const { hostPath, csi, local, iscsi } = spec;
  errors.unshift(...validateSharedSource(first, spec[first as 'nfs'] ?? {}, `${path}.${first}`));
  if (/^\/+$/.test(hostPath?.path ?? '') && spec.persistentVolumeReclaimPolicy === 'Recycle') {
    const detail = "may not be 'recycle' for a hostPath mount of '/'";
    errors.push(notPermitted(`${path}.persistentVolumeReclaimPolicy`, detail));
  }
  if (iscsi?.secretRef && !iscsi.secretRef.name) errors.push(required(`${path}.iscsi.secretRef.name`));
  if (csi && !csi.volumeHandle) errors.push(required(`${path}.csi.volumeHandle`));
  for (const name of secretReferences) if (csi?.[name]) pushAll(errors, validateReference(csi[name], `${path}.csi.${name}`));
  if (local)
    pushAll(errors, local.path ? validateNoBacksteps(local.path, `${path}.local.path`) : [required(`${path}.local.path`)]);
  if (local && !spec.nodeAffinity) errors.push(required(`${path}.nodeAffinity`, 'Local volume requires node affinity'));
  return errors;
}

function validateReference({ name, namespace }: { name?: string; namespace?: string }, path: string): FieldError[] {
  return [...checkName(`${path}.name`, name, isDns1123Subdomain), ...checkName(`${path}.namespace`, namespace, isDns1123Label)];
}

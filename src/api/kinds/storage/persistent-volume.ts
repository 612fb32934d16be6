/** PersistentVolume: storage that outlives pods. */

import type { KindDefinition } from '../../../machinery/kind.ts';
import type { PersistentVolume } from '../../../machinery/kind-types.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../../machinery/names.ts';
import { canonicalizeQuantities, setSourceDefaults } from '../../../machinery/pods/pod-defaults.ts';
import { sameJson } from '../../../machinery/same-json.ts';
import type { FieldError } from '../../../machinery/status.ts';
import { storageClassOf } from '../../../machinery/storage-classes.ts';
import { timestamp } from '../../../machinery/timestamps.ts';
import { unreadableCopies } from '../../../machinery/volumes/copies-form.ts';
import { usedSize } from '../../../machinery/volumes/local.ts';
import {
  checkAttributesKept,
  checkPositive,
  formatAccessModes,
  validateAccessModes,
  validateAttributesClass,
  volumeModes,
} from '../../objects/claim-spec.ts';
import { ageColumn, column, nameColumn, wideColumn } from '../../objects/columns.ts';
import {
  checkImmutable,
  checkName,
  checkOneOf,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  unsupported,
} from '../../objects/field-errors.ts';
import { sourceWarnings, validateNoBacksteps, validateSharedSource } from '../../objects/volume-sources.ts';
import { validateNodeSelector } from '../pods/placement-validation.ts';
import { classWarnings } from './persistent-volume-claim.ts';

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
      spec.volumeMode ||= 'Filesystem';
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

  validate(volume, previous) {
    const { metadata, spec = {} } = volume;
    const errors: FieldError[] = [];
    const unreadable = unreadableCopies(volume);
    if (unreadable) {
      const { name, why } = unreadable;
      errors.push(invalidValue(`metadata.annotations[${name}]`, metadata.annotations?.[name], why));
    }
    return [...errors, ...validateSpec(spec), ...validateAttributes(spec, previous?.spec?.volumeAttributesClassName)];
  },

  validateUpdate(next, previous) {
    const [spec, before] = [next.spec ?? {}, previous.spec ?? {}];
    const errors = checkAttributesKept(spec.volumeAttributesClassName, before.volumeAttributesClassName);
    errors.push(...checkImmutable('volumeMode', spec.volumeMode, before.volumeMode));
    if (sameJson(sourceOf(spec), sourceOf(before))) return errors;
    const detail = 'spec.persistentvolumesource is immutable after creation';
    return [notPermitted('spec.persistentvolumesource', detail), ...errors];
  },

  warnings({ metadata, spec }) {
    const warnings = [...classWarnings(metadata), ...sourceWarnings(spec ?? {}, 'spec')];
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
    column(
      'Status',
      ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : (status?.phase ?? '')),
      'The phase of the PV.',
    ),
    column('Claim', claimCell, 'The bound PVC.'),
    column('StorageClass', (volume) => storageClassOf(volume), 'The name of the StorageClass.'),
    column(
      'VolumeAttributesClass',
      ({ spec }) => spec?.volumeAttributesClassName ?? '<unset>',
      'The name of the VolumeAttributesClass.',
    ),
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
  else errors.push(...checkPositive('spec.capacity[storage]', String(spec.capacity?.storage)));
  errors.push(...checkOneOf('spec.persistentVolumeReclaimPolicy', spec.persistentVolumeReclaimPolicy, reclaimPolicies));
  errors.push(...validateAffinity(spec.nodeAffinity), ...validateSource(spec));
  if (spec.volumeMode && !volumeModes.includes(spec.volumeMode)) {
    errors.push(unsupported('spec.volumeMode', spec.volumeMode, volumeModes));
  }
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

function validateAttributes({ volumeAttributesClassName: name, csi }: Spec, previous: string | undefined): FieldError[] {
  const errors = validateAttributesClass(name, previous);
  if (name == null || name === previous) return errors;
  if (name === '') errors.push(required('spec.volumeAttributesClassName', 'an empty string is disallowed'));
  if (!csi) errors.push(required('spec.csi', 'has to be specified when using volumeAttributesClassName'));
  return errors;
}

function validateSource(spec: Spec): FieldError[] {
  const [first, ...others] = Object.keys(sourceOf(spec));
  if (first === undefined) return [required('spec', 'must specify a volume type')];
  const errors = others.map((type) => notPermitted(`spec.${type}`, 'may not specify more than 1 volume type'));
  const { hostPath, csi, local } = spec;
  errors.unshift(...validateSharedSource(first, spec[first as 'nfs'] ?? {}, `spec.${first}`));
  if (hostPath?.path === '/' && spec.persistentVolumeReclaimPolicy === 'Recycle') {
    const detail = "may not be 'recycle' for a hostPath mount of '/'";
    errors.push(notPermitted('spec.persistentVolumeReclaimPolicy', detail));
  }
  if (csi && !csi.volumeHandle) errors.push(required('spec.csi.volumeHandle'));
  for (const name of secretReferences) if (csi?.[name]) errors.push(...validateReference(csi[name], `spec.csi.${name}`));
  if (local) errors.push(...(local.path ? validateNoBacksteps(local.path, 'spec.local.path') : [required('spec.local.path')]));
  if (local && !spec.nodeAffinity) errors.push(required('spec.nodeAffinity', 'Local volume requires node affinity'));
  return errors;
}

function validateReference({ name, namespace }: { name?: string; namespace?: string }, path: string): FieldError[] {
  return [...checkName(`${path}.name`, name, isDns1123Subdomain), ...checkName(`${path}.namespace`, namespace, isDns1123Label)];
}

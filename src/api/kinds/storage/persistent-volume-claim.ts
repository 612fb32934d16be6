/** PersistentVolumeClaim: a request for persistent storage. */

import { pushAll } from '../../../lib/collections/push-all.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../machinery/kinds/kind-types.ts';
import { classAnnotation, storageClassOf } from '../../../machinery/objects/storage-classes.ts';
import type { KindDefinition } from '../../../machinery/resources/kind.ts';
import { isQualifiedName } from '../../../machinery/values/names.ts';
import { isQuantity, quantityMilli } from '../../../machinery/values/quantity.ts';
import { sameJson } from '../../../machinery/values/same-json.ts';
import type { FieldError } from '../../../machinery/values/status.ts';
import { usedSize } from '../../../machinery/volumes/local.ts';
import { type ClaimSpec, formatAccessModes, setClaimSpecDefaults, validateClaimSpec } from '../../objects/claim-spec.ts';
import { ageColumn, column, nameColumn, wideColumn } from '../../objects/columns.ts';
import {
  checkImmutable,
  checkOptional,
  checkQuantity,
  externalOnly,
  invalidWhen,
  notPermitted,
  unsupported,
} from '../../objects/field-errors.ts';
import { storageWarnings } from '../pods/pod-warnings.ts';

export const attributesClassColumn = column<PersistentVolume | PersistentVolumeClaim>(
  'VolumeAttributesClass',
  ({ spec }) => spec?.volumeAttributesClassName ?? '<unset>',
  'The name of the VolumeAttributesClass.',
);

export const persistentVolumeClaimKind: KindDefinition<PersistentVolumeClaim> = {
  group: '',
  kind: 'PersistentVolumeClaim',
  plural: 'persistentvolumeclaims',
  shortNames: ['pvc'],
  namespaced: true,
  versions: [{ name: 'v1', schema: 'core.v1.PersistentVolumeClaim' }],
  hasStatus: true,
  initialStatus: { phase: 'Pending' },
  generationFields: [],

  setDefaults(claim) {
    claim.spec ??= {};
    setClaimSpecDefaults(claim.spec);
    claim.status ??= {};
    claim.status.phase ||= 'Pending';
  },

  prepare(next, previous) {
    alignDataSources(next.spec as ClaimSpec, previous?.spec);
  },

  validate: ({ spec }) => validateClaimSpec(spec as ClaimSpec, 'spec'),
  validateStatusUpdate: (claim) => externalOnly(validateStatus(claim)),

  validateUpdate(next, previous) {
    const [spec, before] = [next.spec as ClaimSpec, previous.spec as ClaimSpec];
    const kept: ClaimSpec = { ...before };
    if (!before.volumeName) kept.volumeName = spec.volumeName;
    if (before.storageClassName == null) kept.storageClassName = spec.storageClassName;
    const isBound = previous.status?.phase === 'Bound';
    if (isBound) kept.volumeAttributesClassName = spec.volumeAttributesClassName;
    if (isBound && before.resources) {
      const { storage } = spec.resources?.requests ?? {};
      kept.resources = { ...before.resources, requests: { ...before.resources.requests, ...(storage ? { storage } : {}) } };
    }
    const errors: FieldError[] = [];
    if (!sameJson(spec, kept)) {
      const detail = 'spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims';
      errors.push(notPermitted('spec', detail));
    }
    pushAll(
      errors,
      validateResize(spec, previous),
      checkImmutable('spec.volumeMode', spec.volumeMode, before.volumeMode),
      externalOnly(validateClassAnnotation(next, previous)),
    );
    const name = spec.volumeAttributesClassName;
    // A change that the driver has not applied yet can be taken back.
    if (!name && name !== before.volumeAttributesClassName && previous.status?.currentVolumeAttributesClassName != null) {
      const detail = `update to ${name == null ? 'nil' : 'empty string'} is forbidden when status.currentVolumeAttributesClassName is not nil`;
      errors.push(notPermitted('spec.volumeAttributesClassName', detail));
    }
    return errors;
  },

  warnings: ({ metadata, spec }) => [...classWarnings(metadata), ...storageWarnings(spec, 'spec')],

  columns: [
    nameColumn,
    column('Status', phaseCell, 'The phase of the PVC.'),
    column('Volume', ({ spec }) => spec?.volumeName ?? '', 'The bound PV.'),
    column('Capacity', ({ spec, status }) => (spec?.volumeName ? (status?.capacity?.storage ?? '0') : ''), 'Size of the volume.'),
    column(
      'Access Modes',
      ({ spec, status }) => (spec?.volumeName ? formatAccessModes(status?.accessModes) : ''),
      'The access modes of the volume.',
    ),
    column('StorageClass', (claim) => storageClassOf(claim), 'The name of the StorageClass.'),
    attributesClassColumn,
    ageColumn,
    wideColumn('VolumeMode', ({ spec }) => spec?.volumeMode ?? '<unset>', 'Filesystem or Block.'),
    wideColumn(
      'Used',
      ({ metadata, status }) => status?.allocatedResources?.[usedSize] ?? metadata.annotations?.[usedSize] ?? '<unknown>',
      'How much of the volume is in use.',
    ),
  ],
};

export function phaseCell({ metadata, status }: PersistentVolume | PersistentVolumeClaim): string {
  return metadata.deletionTimestamp ? 'Terminating' : (status?.phase ?? '');
}

export function classWarnings({ annotations = {} }: PersistentVolumeClaim['metadata']): string[] {
  if (!(classAnnotation in annotations)) return [];
  return [`metadata.annotations[${classAnnotation}]: deprecated since v1.8; use "storageClassName" attribute instead`];
}

/** A larger request can be reduced again, as long as the volume has not grown. */
function validateResize(spec: ClaimSpec, previous: PersistentVolumeClaim): FieldError[] {
  const size = (quantity = '0') => (isQuantity(quantity) ? quantityMilli(quantity) : 0);
  const wanted = size(spec.resources?.requests?.storage);
  if (wanted >= size(previous.spec?.resources?.requests?.storage)) return [];
  if (wanted > size(previous.status?.capacity?.storage)) return [];
  return [notPermitted('spec.resources.requests.storage', 'field can not be less than status.capacity')];
}

/** Both fields get the same value. The older one is only for copies of claims and snapshots, and is otherwise ignored. */
function alignDataSources(spec: ClaimSpec, previous: ClaimSpec | undefined): void {
  const { dataSource, dataSourceRef } = spec;
  if (dataSource && !dataSourceRef) {
    const isCopy = dataSource.kind === 'PersistentVolumeClaim' || dataSource.kind === 'VolumeSnapshot';
    if (isCopy || previous?.dataSource) spec.dataSourceRef = { ...dataSource };
    else delete spec.dataSource;
  } else if (dataSourceRef && !dataSource) {
    const { namespace, ...local } = dataSourceRef;
    if (!namespace) spec.dataSource = local;
  }
}

/** The old annotation for the class can only give way to the field, with the same value. */
function validateClassAnnotation(next: PersistentVolumeClaim, previous: PersistentVolumeClaim): FieldError[] {
  const [now, before] = [next, previous].map(({ metadata }) => metadata.annotations?.[classAnnotation]);
  const isMoved = now === undefined && previous.spec?.storageClassName == null && next.spec?.storageClassName === before;
  return isMoved ? [] : checkImmutable(`metadata.annotations.${classAnnotation}`, now ?? '', before ?? '');
}

const resizeStatuses = [
  'ControllerResizeInProgress',
  'ControllerResizeInfeasible',
  'NodeResizeInProgress',
  'NodeResizeInfeasible',
  'NodeResizePending',
];

function validateStatus({ status = {} }: PersistentVolumeClaim): FieldError[] {
  const { capacity = {}, allocatedResources = {}, allocatedResourceStatuses = {} } = status;
  const checkKey = (path: string, name: string) => {
    const errors = invalidWhen(path, name, isQualifiedName);
    const isForeign = name.includes('/') && !name.includes('kubernetes.io/');
    return errors.length > 0 || isForeign ? errors : checkOptional(path, name, ['storage']);
  };
  const [amounts, states] = ['status.allocatedResources', 'status.allocatedResourceStatuses'];
  return [
    ...Object.entries(capacity).flatMap(([name, amount]) => checkQuantity(`status.capacity[${name}]`, amount)),
    ...Object.entries(allocatedResourceStatuses).flatMap(([name, state]) => [
      ...checkKey(states, name),
      ...(resizeStatuses.includes(state) ? [] : [unsupported(states, name, resizeStatuses)]),
    ]),
    ...Object.entries(allocatedResources).flatMap(([name, amount]) => [
      ...checkKey(amounts, name),
      ...checkQuantity(`${amounts}[${name}]`, amount),
    ]),
  ];
}

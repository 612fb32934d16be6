/** PersistentVolumeClaim: a request for persistent storage. */

import type { KindDefinition } from '../../../machinery/kind.ts';
import type { PersistentVolumeClaim } from '../../../machinery/kind-types.ts';
import { isQuantity, quantityMilli } from '../../../machinery/quantity.ts';
import { sameJson } from '../../../machinery/same-json.ts';
import type { FieldError } from '../../../machinery/status.ts';
import { classAnnotation, storageClassOf } from '../../../machinery/storage-classes.ts';
import { usedSize } from '../../../machinery/volumes/local.ts';
import {
  type ClaimSpec,
  checkAttributesKept,
  formatAccessModes,
  setClaimSpecDefaults,
  validateAttributesClass,
  validateClaimSpec,
} from '../../objects/claim-spec.ts';
import { ageColumn, column, nameColumn, wideColumn } from '../../objects/columns.ts';
import { checkImmutable, notPermitted } from '../../objects/field-errors.ts';
import { fractions } from '../pods/pod-warnings.ts';

export const persistentVolumeClaimKind: KindDefinition<PersistentVolumeClaim> = {
  group: '',
  kind: 'PersistentVolumeClaim',
  plural: 'persistentvolumeclaims',
  shortNames: ['pvc'],
  namespaced: true,
  versions: [{ name: 'v1', schema: 'core.v1.PersistentVolumeClaim' }],
  hasStatus: true,
  generationFields: [],

  setDefaults(claim) {
    claim.spec ??= {};
    setClaimSpecDefaults(claim.spec);
    claim.status ??= {};
    claim.status.phase ||= 'Pending';
  },

  prepare(next, _previous, { creating }) {
    if (creating) next.status = { phase: 'Pending' };
    const { spec } = next;
    // The two fields must have the same value.
    if (spec?.dataSource && !spec.dataSourceRef) spec.dataSourceRef = { ...spec.dataSource };
    else if (spec?.dataSourceRef && !spec.dataSource && !spec.dataSourceRef.namespace)
      spec.dataSource = { ...spec.dataSourceRef };
  },

  validate: ({ spec }, previous) => [
    ...validateClaimSpec(spec as ClaimSpec, 'spec'),
    ...validateAttributesClass(spec?.volumeAttributesClassName, previous?.spec?.volumeAttributesClassName),
  ],

  validateUpdate(next, previous) {
    const [spec, before] = [next.spec as ClaimSpec, previous.spec as ClaimSpec];
    const kept: ClaimSpec = { ...before };
    if (!before.volumeName) kept.volumeName = spec.volumeName;
    if (before.storageClassName == null) kept.storageClassName = spec.storageClassName;
    const isBound = previous.status?.phase === 'Bound';
    if (isBound && spec.volumeAttributesClassName != null) kept.volumeAttributesClassName = spec.volumeAttributesClassName;
    if (isBound && before.resources) {
      const { storage } = spec.resources?.requests ?? {};
      kept.resources = { ...before.resources, requests: { ...before.resources.requests, ...(storage ? { storage } : {}) } };
    }
    const errors: FieldError[] = [];
    if (!sameJson(spec, kept)) {
      const detail = 'spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims';
      errors.push(notPermitted('spec', detail));
    }
    errors.push(
      ...validateResize(spec, previous),
      ...checkImmutable('spec.volumeMode', spec.volumeMode, before.volumeMode),
      ...checkAttributesKept(spec.volumeAttributesClassName, before.volumeAttributesClassName),
    );
    if (spec.volumeAttributesClassName === '' && before.volumeAttributesClassName) {
      const detail = 'update from non-nil value to an empty string is forbidden';
      errors.push(notPermitted('spec.volumeAttributesClassName', detail));
    }
    return errors;
  },

  warnings: ({ metadata, spec }) => [
    ...classWarnings(metadata),
    ...fractions(spec?.resources?.requests, 'spec.resources.requests', ['storage']),
    ...fractions(spec?.resources?.limits, 'spec.resources.limits', ['storage']),
  ],

  columns: [
    nameColumn,
    column(
      'Status',
      ({ metadata, status }) => (metadata.deletionTimestamp ? 'Terminating' : (status?.phase ?? '')),
      'The phase of the PVC.',
    ),
    column('Volume', ({ spec }) => spec?.volumeName ?? '', 'The bound PV.'),
    column('Capacity', ({ spec, status }) => (spec?.volumeName ? (status?.capacity?.storage ?? '0') : ''), 'Size of the volume.'),
    column(
      'Access Modes',
      ({ spec, status }) => (spec?.volumeName ? formatAccessModes(status?.accessModes) : ''),
      'The access modes of the volume.',
    ),
    column('StorageClass', (claim) => storageClassOf(claim), 'The name of the StorageClass.'),
    column(
      'VolumeAttributesClass',
      ({ spec }) => spec?.volumeAttributesClassName ?? '<unset>',
      'The name of the VolumeAttributesClass.',
    ),
    ageColumn,
    wideColumn('VolumeMode', ({ spec }) => spec?.volumeMode ?? '<unset>', 'Filesystem or Block.'),
    wideColumn(
      'Used',
      ({ metadata, status }) => status?.allocatedResources?.[usedSize] ?? metadata.annotations?.[usedSize] ?? '<unknown>',
      'How much of the volume is in use.',
    ),
  ],

  selectableFields: {},
};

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

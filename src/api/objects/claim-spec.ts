/** Validates a PVC spec, also in StatefulSets. Source: API reference, "PersistentVolumeClaimSpec v1 core". */

import { pushAll } from '../../lib/collections/push-all.ts';
import type { PersistentVolumeClaim } from '../../machinery/kinds/kind-types.ts';
import type { LabelSelector } from '../../machinery/kinds/types.ts';
import { canonicalizeQuantities } from '../../machinery/pods/pod-defaults.ts';
import { isDns1123Label, isDns1123Subdomain } from '../../machinery/values/names.ts';
import { isQuantity, quantityMilli, quantityProblem } from '../../machinery/values/quantity.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { checkOptional, externalOnly, invalidValue, invalidWhen, notPermitted, required, unsupported } from './field-errors.ts';
import { validateLabelSelector } from './metadata-validation.ts';

export type ClaimSpec = NonNullable<PersistentVolumeClaim['spec']>;

export const accessModes = ['ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOnce', 'ReadWriteOncePod'];
export const volumeModes = ['Block', 'Filesystem'];

export function setClaimSpecDefaults(spec: ClaimSpec): void {
  spec.volumeMode ??= 'Filesystem';
  canonicalizeQuantities(spec.resources?.requests);
  canonicalizeQuantities(spec.resources?.limits);
}

export function validateClaimSpec(spec: ClaimSpec, path: string): FieldError[] {
  const errors = [
    ...validateAccessModes(spec.accessModes, `${path}.accessModes`),
    ...validateLabelSelector(spec.selector as LabelSelector | undefined, `${path}.selector`),
  ];
  const storage = spec.resources?.requests?.storage;
  if (storage === undefined) errors.push(required(`${path}.resources[storage]`));
  else pushAll(errors, checkPositive(`${path}.resources[storage]`, storage));
  if (spec.storageClassName) errors.push(...invalidWhen(`${path}.storageClassName`, spec.storageClassName, isDns1123Subdomain));
  errors.push(...checkOptional(`${path}.volumeMode`, spec.volumeMode, volumeModes));
  const { dataSource, dataSourceRef, volumeAttributesClassName: attributes } = spec;
  if (dataSource && !dataSource.name) errors.push(required(`${path}.dataSource.name`));
  if (dataSource && !dataSource.kind) errors.push(required(`${path}.dataSource.kind`));
  const ofClass = attributes ? invalidWhen(`${path}.volumeAttributesClassName`, attributes, isDns1123Subdomain) : [];
  const ofSources = [
    ...validateDataSource(dataSource, `${path}.dataSource`),
    ...validateDataSource(dataSourceRef, `${path}.dataSourceRef`),
  ];
  return [...errors, ...externalOnly([...ofSources, ...validateBothSources(spec, path), ...ofClass])];
}

function validateDataSource(source: ClaimSpec['dataSourceRef'], path: string): FieldError[] {
  if (!source) return [];
  const { apiGroup, kind = '', namespace } = source;
  const errors = (['name', 'kind'] as const).flatMap((field) => (source[field] ? [] : [required(`${path}.${field}`)]));
  if (apiGroup) errors.push(...invalidWhen(`${path}.apiGroup`, apiGroup, isDns1123Subdomain));
  else if (kind !== 'PersistentVolumeClaim') {
    errors.push(invalidValue(path, kind, "must be 'PersistentVolumeClaim' when referencing the default apiGroup"));
  }
  return namespace ? [...errors, ...invalidWhen(`${path}.namespace`, namespace, isDns1123Label)] : errors;
}

function validateBothSources({ dataSource, dataSourceRef }: ClaimSpec, path: string): FieldError[] {
  if (!dataSource || !dataSourceRef) return [];
  const { namespace, ...local } = dataSourceRef;
  if (!namespace && sameJson(dataSource, local)) return [];
  const detail = namespace ? 'may not be specified when dataSourceRef.namespace is specified' : 'must match dataSourceRef';
  return [invalidValue(path, `${path}.dataSource`, detail)];
}

export function validateAccessModes(modes: string[] | undefined, path: string): FieldError[] {
  if (!modes?.length) return [required(path, 'at least 1 access mode is required')];
  const errors = modes.filter((mode) => !accessModes.includes(mode)).map((mode) => unsupported(path, mode, accessModes));
  if (modes.includes('ReadWriteOncePod') && modes.some((mode) => mode !== 'ReadWriteOncePod' && accessModes.includes(mode))) {
    errors.push(notPermitted(path, 'may not use ReadWriteOncePod with other access modes'));
  }
  return errors;
}

export function checkPositive(field: string, value: string): FieldError[] {
  const problem = quantityProblem(value);
  if (problem) return [invalidValue(field, value, problem)];
  return isQuantity(value) && quantityMilli(value) > 0 ? [] : [invalidValue(field, value, 'must be greater than zero')];
}

const shortModes = { ReadWriteOnce: 'RWO', ReadOnlyMany: 'ROX', ReadWriteMany: 'RWX', ReadWriteOncePod: 'RWOP' };

/** `RWO,RWX`, without duplicates, in a fixed order. */
export function formatAccessModes(modes: string[] = []): string {
  const known = Object.entries(shortModes).filter(([mode]) => modes.includes(mode));
  return known.map(([, short]) => short).join(',');
}

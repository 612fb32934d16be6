/**
 * Validation that all kinds share: metadata, labels and label selectors, with Kubernetes' messages. Source: API conventions, "Metadata".
 */

import { pushAll } from '../../lib/collections/push-all.ts';
import type { LabelSelector, ObjectMeta, OwnerReference } from '../../machinery/kinds/types.ts';
import { isDns1123Label, isLabelValue, isQualifiedName } from '../../machinery/values/names.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { checkEach } from './check-each.ts';
import {
  checkName,
  checkNotNegative,
  externalOnly,
  invalidValue,
  invalidWhen,
  notPermitted,
  required,
  tooLong,
} from './field-errors.ts';

const annotationsBytesMax = 256 * 1024;

export interface MetadataRules {
  namespaced: boolean;
  /** The kind's name validator, from names.ts. */
  nameCheck: (value: string) => string[];
  /** Default: `metadata`. */
  path?: string;
  /** Accepts finalizers without a slash, which many operators use. */
  anyFinalizers?: boolean;
}

/** Checks the key and value of every label. `path` is that of the map, for example `metadata.labels`. */
export function validateLabels(labels: Record<string, string> | null | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [key, value] of Object.entries(labels ?? {})) {
    errors.push(...invalidWhen(path, key, isQualifiedName));
    errors.push(...invalidWhen(path, value, isLabelValue));
  }
  return errors;
}

export function validateAnnotations(annotations: Record<string, string> | null | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  let bytes = 0;
  for (const [key, value] of Object.entries(annotations ?? {})) {
    // Annotations may have upper-case keys, for tools older than the rule.
    errors.push(...invalidWhen(path, key, (name) => isQualifiedName(name.toLowerCase())));
    bytes += Buffer.byteLength(key) + Buffer.byteLength(value);
  }
  if (bytes > annotationsBytesMax) errors.push(tooLong(path, annotationsBytesMax));
  return errors;
}

/** The metadata of a template for claims: only labels and annotations. `path` is that of the metadata. */
export function validateTemplateMetadata(metadata: Partial<ObjectMeta> = {}, path: string): FieldError[] {
  const { labels, annotations, ...others } = metadata;
  const forbidden = externalOnly(Object.keys(others).map((name) => notPermitted(`${path}.${name}`, 'cannot be set')));
  return [...validateAnnotations(annotations, `${path}.annotations`), ...validateLabels(labels, `${path}.labels`), ...forbidden];
}

function validateOwner(owner: OwnerReference, path: string): FieldError[] {
  const errors = (['apiVersion', 'kind', 'name', 'uid'] as const)
    .filter((field) => !owner[field])
    .map((field) => required(`${path}.${field}`, 'must not be empty'));
  if (owner.apiVersion && !/^([^/]*\/)?[^/]+$/.test(owner.apiVersion)) {
    errors.unshift(invalidValue(`${path}.apiVersion`, owner.apiVersion, 'must be <group>/<version> or <version>'));
  }
  if (owner.apiVersion === 'v1' && owner.kind === 'Event') {
    errors.push(invalidValue(path, owner, '/v1, Kind=Event is disallowed from being an owner'));
  }
  return errors;
}

function validateOwners(owners: OwnerReference[] | null | undefined, path: string): FieldError[] {
  const errors = (owners ?? []).flatMap((owner, index) => validateOwner(owner, `${path}[${index}]`));
  // Reports only two, since the error repeats the whole list.
  const [first, second] = (owners ?? []).filter(({ controller }) => controller);
  if (first && second) {
    const both = `${first.kind}/${first.name} and ${second.kind}/${second.name}`;
    errors.push(
      invalidValue(path, owners, `Only one reference can have Controller set to true. Found "true" in references for ${both}`),
    );
  }
  return errors;
}

const knownFinalizers = new Set(['orphan', 'foregroundDeletion', 'kubernetes']);

export const isShortFinalizer = (name: string): boolean => !name.includes('/') && !knownFinalizers.has(name);

function validateFinalizers(finalizers: string[], any: boolean, path: string): FieldError[] {
  const errors = finalizers.flatMap((finalizer) => invalidWhen(path, finalizer, isQualifiedName));
  if (finalizers.includes('orphan') && finalizers.includes('foregroundDeletion')) {
    errors.push(invalidValue(path, finalizers, 'finalizer orphan and foregroundDeletion cannot be both set'));
  }
  return any ? errors : [...errors, ...shortFinalizerErrors(finalizers, path)];
}

export function shortFinalizerErrors(finalizers: string[], path: string): FieldError[] {
  const detail = 'name is neither a standard finalizer name nor is it fully qualified';
  return finalizers.flatMap((name, index) => (isShortFinalizer(name) ? [invalidValue(`${path}[${index}]`, name, detail)] : []));
}

/** A prefix may end with a hyphen, since more is appended to it. */
function maskTrailingHyphen(prefix: string): string {
  return prefix.length > 1 && prefix.endsWith('-') ? `${prefix.slice(0, -1)}a` : prefix;
}

function validateNamespace(meta: ObjectMeta, namespaced: boolean, path: string): FieldError[] {
  if (namespaced) return checkName(path, meta.namespace, isDns1123Label);
  return meta.namespace ? [notPermitted(path, 'not allowed on this type')] : [];
}

/** Validates the metadata of an object with its final name. */
export function validateMetadata(
  meta: ObjectMeta,
  { namespaced, nameCheck, path = 'metadata', anyFinalizers = false }: MetadataRules,
): FieldError[] {
  const errors: FieldError[] = [];
  if (meta.generateName) {
    errors.push(...invalidWhen(`${path}.generateName`, meta.generateName, (prefix) => nameCheck(maskTrailingHyphen(prefix))));
  }
  if (!meta.name) errors.push(required(`${path}.name`, 'name or generateName is required'));
  else errors.push(...invalidWhen(`${path}.name`, meta.name, nameCheck));
  pushAll(errors, validateNamespace(meta, namespaced, `${path}.namespace`));
  errors.push(...checkNotNegative(`${path}.generation`, meta.generation));
  pushAll(errors, validateLabels(meta.labels, `${path}.labels`));
  pushAll(errors, validateAnnotations(meta.annotations, `${path}.annotations`));
  pushAll(errors, validateOwners(meta.ownerReferences, `${path}.ownerReferences`));
  pushAll(errors, validateFinalizers(meta.finalizers ?? [], anyFinalizers, `${path}.finalizers`));
  return errors;
}

const immutableFields = [
  'name',
  'namespace',
  'uid',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
] as const;

/**
 * Checks for forbidden changes. The caller must have copied the fields that clients may omit (uid, times); any other missing field counts
 * as a change.
 */
export function validateMetadataUpdate(next: ObjectMeta, previous: ObjectMeta): FieldError[] {
  const errors: FieldError[] = [];
  for (const field of immutableFields) {
    if ((next[field] ?? null) !== (previous[field] ?? null)) {
      errors.push(invalidValue(`metadata.${field}`, next[field] ?? null, 'field is immutable'));
    }
  }
  if ((next.generation ?? 0) < (previous.generation ?? 0)) {
    errors.push(invalidValue('metadata.generation', next.generation ?? 0, 'must not be decremented'));
  }
  if (previous.deletionTimestamp) {
    const stored = new Set(previous.finalizers);
    const added = (next.finalizers ?? []).filter((finalizer) => !stored.has(finalizer));
    if (added.length > 0) {
      const list = added.map((finalizer) => JSON.stringify(finalizer)).join(', ');
      const detail = `no new finalizers can be added if the object is being deleted, found new finalizers []string{${list}}`;
      errors.push(notPermitted('metadata.finalizers', detail));
    }
  }
  return errors;
}

/** Validates a selector inside an object, for example `spec.selector`. It may be missing; whether it is required is up to the kind. */
export function validateLabelSelector(selector: LabelSelector | null | undefined, path: string): FieldError[] {
  if (!selector) return [];
  const expressions = checkEach(selector.matchExpressions, `${path}.matchExpressions`, (requirement, at) => [
    ...validateOperator(requirement, at),
    ...invalidWhen(`${at}.key`, requirement.key ?? '', isQualifiedName),
    ...checkEach(requirement.values, `${at}.values`, (value, field) => invalidWhen(field, value, isLabelValue)),
  ]);
  return [...validateLabels(selector.matchLabels, `${path}.matchLabels`), ...expressions];
}

/** Checks that a requirement has a set operator, and values only if the operator takes them. */
export function validateOperator({ operator, values }: { operator?: string; values?: string[] }, path: string): FieldError[] {
  const field = `${path}.values`;
  if (operator === 'In' || operator === 'NotIn') {
    return values?.length ? [] : [required(field, "must be specified when `operator` is 'In' or 'NotIn'")];
  }
  if (operator === 'Exists' || operator === 'DoesNotExist') {
    return values?.length ? [notPermitted(field, "may not be specified when `operator` is 'Exists' or 'DoesNotExist'")] : [];
  }
  return [invalidValue(`${path}.operator`, operator ?? '', 'not a valid selector operator')];
}

/**
 * Validation that all kinds share: metadata, labels and label selectors, with Kubernetes' messages. Source: API conventions, "Metadata".
 */
import { isDns1123Label, isLabelValue, isQualifiedName } from '../../machinery/names.ts';
import type { FieldError } from '../../machinery/status.ts';
import type { LabelSelector, ObjectMeta, OwnerReference } from '../../machinery/types.ts';

const annotationsBytesMax = 256 * 1024;
const immutable = 'field is immutable';

export interface MetadataRules {
  namespaced: boolean;
  /** The kind's name validator, from names.ts. */
  nameCheck: (value: string) => string[];
  /** Default: `metadata`. */
  path?: string;
  /** Accepts finalizers without a slash, which many operators use. */
  anyFinalizers?: boolean;
}

const invalidValue = (field: string, value: unknown, detail: string): FieldError => ({ type: 'Invalid', field, value, detail });

function problems(field: string, value: string, details: string[]): FieldError[] {
  return details.map((detail) => invalidValue(field, value, detail));
}

/** Checks the key and value of every label. `path` is that of the map, for example `metadata.labels`. */
export function validateLabels(labels: Record<string, string> | null | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const [key, value] of Object.entries(labels ?? {})) {
    errors.push(...problems(path, key, isQualifiedName(key)));
    errors.push(...problems(path, value, isLabelValue(value)));
  }
  return errors;
}

export function validateAnnotations(annotations: Record<string, string> | null | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  let bytes = 0;
  for (const [key, value] of Object.entries(annotations ?? {})) {
    // Annotations may have upper-case keys, for tools older than the rule.
    errors.push(...problems(path, key, isQualifiedName(key.toLowerCase())));
    bytes += Buffer.byteLength(key) + Buffer.byteLength(value);
  }
  if (bytes > annotationsBytesMax) {
    errors.push({ type: 'TooLong', field: path, detail: `may not be more than ${annotationsBytesMax} bytes` });
  }
  return errors;
}

/** The metadata of a template for claims: only labels and annotations. `path` is that of the metadata. */
export function validateTemplateMetadata(
  { labels, annotations, ...others }: Partial<ObjectMeta> = {},
  path: string,
): FieldError[] {
  const forbidden = Object.keys(others).map(
    (name): FieldError => ({ type: 'Forbidden', field: `${path}.${name}`, detail: 'cannot be set', externalOnly: true }),
  );
  return [...validateAnnotations(annotations, `${path}.annotations`), ...validateLabels(labels, `${path}.labels`), ...forbidden];
}

function validateOwner(owner: OwnerReference, path: string): FieldError[] {
  const errors = (['apiVersion', 'kind', 'name', 'uid'] as const)
    .filter((field) => !owner[field])
    .map((field): FieldError => ({ type: 'Required', field: `${path}.${field}`, detail: 'must not be empty' }));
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
  const errors = finalizers.flatMap((finalizer) => problems(path, finalizer, isQualifiedName(finalizer)));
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
  if (!namespaced) return meta.namespace ? [{ type: 'Forbidden', field: path, detail: 'not allowed on this type' }] : [];
  if (!meta.namespace) return [{ type: 'Required', field: path, detail: '' }];
  return problems(path, meta.namespace, isDns1123Label(meta.namespace));
}

/** Validates the metadata of an object with its final name. */
export function validateMetadata(
  meta: ObjectMeta,
  { namespaced, nameCheck, path = 'metadata', anyFinalizers = false }: MetadataRules,
): FieldError[] {
  const errors: FieldError[] = [];
  if (meta.generateName) {
    errors.push(...problems(`${path}.generateName`, meta.generateName, nameCheck(maskTrailingHyphen(meta.generateName))));
  }
  if (!meta.name) errors.push({ type: 'Required', field: `${path}.name`, detail: 'name or generateName is required' });
  else errors.push(...problems(`${path}.name`, meta.name, nameCheck(meta.name)));
  errors.push(...validateNamespace(meta, namespaced, `${path}.namespace`));
  if ((meta.generation ?? 0) < 0) {
    errors.push(invalidValue(`${path}.generation`, meta.generation, 'must be greater than or equal to 0'));
  }
  errors.push(...validateLabels(meta.labels, `${path}.labels`));
  errors.push(...validateAnnotations(meta.annotations, `${path}.annotations`));
  errors.push(...validateOwners(meta.ownerReferences, `${path}.ownerReferences`));
  errors.push(...validateFinalizers(meta.finalizers ?? [], anyFinalizers, `${path}.finalizers`));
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
      errors.push(invalidValue(`metadata.${field}`, next[field] ?? null, immutable));
    }
  }
  if ((next.generation ?? 0) < (previous.generation ?? 0)) {
    errors.push(invalidValue('metadata.generation', next.generation ?? 0, 'must not be decremented'));
  }
  if (previous.deletionTimestamp) {
    const added = (next.finalizers ?? []).filter((finalizer) => !previous.finalizers?.includes(finalizer));
    if (added.length > 0) {
      const list = added.map((finalizer) => JSON.stringify(finalizer)).join(', ');
      const detail = `no new finalizers can be added if the object is being deleted, found new finalizers []string{${list}}`;
      errors.push({ type: 'Forbidden', field: 'metadata.finalizers', detail });
    }
  }
  return errors;
}

/** Validates a selector inside an object, for example `spec.selector`. It may be missing; whether it is required is up to the kind. */
export function validateLabelSelector(selector: LabelSelector | null | undefined, path: string): FieldError[] {
  if (!selector) return [];
  const errors = validateLabels(selector.matchLabels, `${path}.matchLabels`);
  for (const [index, { key, operator, values }] of (selector.matchExpressions ?? []).entries()) {
    const at = `${path}.matchExpressions[${index}]`;
    const count = values?.length ?? 0;
    if (operator === 'In' || operator === 'NotIn') {
      if (count === 0) {
        const detail = "must be specified when `operator` is 'In' or 'NotIn'";
        errors.push({ type: 'Required', field: `${at}.values`, detail });
      }
    } else if (operator === 'Exists' || operator === 'DoesNotExist') {
      if (count > 0) {
        const detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
        errors.push({ type: 'Forbidden', field: `${at}.values`, detail });
      }
    } else {
      errors.push(invalidValue(`${at}.operator`, operator ?? '', 'not a valid selector operator'));
    }
    errors.push(...problems(`${at}.key`, key ?? '', isQualifiedName(key ?? '')));
    for (const [index, value] of (values ?? []).entries()) {
      errors.push(...problems(`${at}.values[${index}]`, value, isLabelValue(value)));
    }
  }
  return errors;
}

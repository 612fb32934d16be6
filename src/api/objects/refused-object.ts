/** Prepares field errors for the caller. */

import { listedLengthMax } from '../../machinery/bodies/listed-problems.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { isDns1123Subdomain, isPathSegment } from '../../machinery/values/names.ts';
import { type FieldError, invalid, type StatusError } from '../../machinery/values/status.ts';
import { invalidValue, invalidWhen, required, tooLong } from './field-errors.ts';
import { validateMetadata } from './metadata-validation.ts';

export function invalidObject(kind: KindDefinition, name: string, errors: readonly FieldError[]): StatusError {
  return invalid(kind.group, kind.kind, name, errors);
}

/** More would make responses too large for clients: each error may repeat a long value. */
const errorsMax = 1_000;

/** The errors without duplicates, since the registry and a kind may report the same error. */
export function uniqueErrors(...lists: (readonly FieldError[])[]): FieldError[] {
  if (lists.every((list) => list.length === 0)) return [];
  const seen = new Map<string, FieldError>();
  let length = 0;
  for (const error of lists.flat()) {
    const identity = JSON.stringify([error.type, error.field, error.detail, error.value]);
    seen.set(identity, error);
    length += identity.length;
    // An error that applies to every caller must not be crowded out.
    if (seen.size < errorsMax && length <= listedLengthMax) continue;
    const binding = lists.flat().find(({ externalOnly }) => !externalOnly);
    return [...new Set([...seen.values(), ...(binding ? [binding] : [])])];
  }
  return [...seen.values()];
}

/** `previous` is the object before an update. `found`: the result of the kind's `validatePausing`. */
export function objectErrors(
  kind: KindDefinition,
  object: KubeObject,
  previous?: KubeObject,
  found?: FieldError[],
): FieldError[] {
  const { namespaced, nameCheck = isDns1123Subdomain, anyFinalizers } = kind;
  const rules = { namespaced, anyFinalizers, nameCheck: (name: string) => nameCheck(name, object, previous) };
  return [...validateMetadata(object.metadata, rules), ...(found ?? kind.validate?.(object, previous) ?? [])];
}

/** The new errors of a changed object. Existing errors are ignored, since the object may predate the rule. */
export function errorsOfChange(kind: KindDefinition, next: KubeObject, previous: KubeObject, found?: FieldError[]): FieldError[] {
  const errors = objectErrors(kind, next, previous, found);
  // Custom resources have their own ratcheting rules.
  return kind.definitionKey === undefined ? withoutOld(errors, () => objectErrors(kind, previous, previous)) : errors;
}

/** The same for the status. Only rules that are newer than a stored status may find fault with it. */
export function errorsOfStatus(
  kind: KindDefinition,
  next: KubeObject,
  previous: KubeObject,
  subresource: string,
  found?: FieldError[],
): FieldError[] {
  const statusErrors = (object: KubeObject) => kind.validateStatusUpdate?.(object, previous, subresource) ?? [];
  return withoutOld(found ?? statusErrors(next), () => statusErrors(previous).filter((error) => error.externalOnly));
}

/** Forbidden changes. A stored object may lack a default that is newer than it, and getting that is no change. */
export function errorsOfUpdate(kind: KindDefinition, next: KubeObject, previous: KubeObject): FieldError[] {
  const errors = kind.validateUpdate?.(next, previous) ?? [];
  if (errors.length === 0 || kind.definitionKey !== undefined) return errors;
  const defaulted = copyJson(previous);
  kind.setDefaults?.(defaulted);
  return kind.validateUpdate?.(next, defaulted) ?? [];
}

/** A restore may write what a built-in CRD refuses, since a release before 1.2.0 has stored it. Forbidden changes stay forbidden. */
export function unlessRestored(
  kind: KindDefinition,
  object: KubeObject,
  { isRestore }: { isRestore?: boolean },
  errors: FieldError[],
): FieldError[] {
  return isRestore && kind.hasBuiltInDefinition ? withoutOld(errors, () => kind.validate?.(object) ?? []) : errors;
}

function withoutOld(errors: FieldError[], old: () => FieldError[]): FieldError[] {
  if (errors.length === 0) return errors;
  const problem = problemNamer();
  const known = new Set(old().map(problem));
  return errors.filter((error) => !known.has(problem(error)));
}

/** StatusError 422 if any of the errors applies to this caller. */
export function refuseInvalid(
  kind: KindDefinition,
  name: string,
  { external }: { external?: boolean },
  errors: FieldError[],
): void {
  const applying = external ? errors : errors.filter((error) => !error.externalOnly);
  if (applying.length > 0) throw invalidObject(kind, name, applying);
}

/** Names each error by its type, value and detail. Many errors may share one large value, which is read only once. */
function problemNamer(): (error: FieldError) => string {
  const byText = new Map<string, number>();
  const byValue = new Map<unknown, number>();
  const numberOf = (value: unknown) => {
    if (!byValue.has(value)) {
      const text = JSON.stringify(value);
      if (!byText.has(text)) byText.set(text, byText.size);
      byValue.set(value, byText.get(text)!);
    }
    return byValue.get(value);
  };
  // Ignores list indexes, since values may have moved.
  return ({ type, field, value, detail }) => `${type} ${numberOf(value ?? field.replace(/\[\d+\]/g, '[]'))} ${numberOf(detail)}`;
}

/** Drops further errors about fields that an earlier check has rejected. */
export function withEarlier(earlier: readonly FieldError[] = [], errors: readonly FieldError[]): readonly FieldError[] {
  if (earlier.length === 0) return errors;
  const reportedFields = new Set(earlier.map(({ field }) => field));
  return [...earlier, ...errors.filter(({ field }) => !reportedFields.has(field))];
}

/** Longer names are refused. With its prefix, such a name fits into a key of the store, and percent-encoded into a request. */
const nameBytesMax = 1_500;

/** Rejects names that cannot stand in URLs and keys. Each kind validates the rest. */
export function badName(name: string): FieldError | undefined {
  if (!name) return required('metadata.name', 'name or generateName is required');
  if (Buffer.byteLength(name) > nameBytesMax) return tooLong('metadata.name', nameBytesMax);
  if (!name.isWellFormed()) return invalidValue('metadata.name', name.toWellFormed(), 'must be valid Unicode');
  return invalidWhen('metadata.name', name, isPathSegment)[0];
}

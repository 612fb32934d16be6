/** Checks the defaults in a schema against the schema itself. */

import { type JsonSchema, parts } from '../../machinery/custom/json-schema.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { identicalJson } from '../../machinery/values/same-json.ts';
import { type FieldError, isReason } from '../../machinery/values/status.ts';
import { defaultCustom } from '../custom-schemas/defaulting.ts';
import { pruneCustom } from '../custom-schemas/pruning.ts';
import { invalidValue } from '../objects/field-errors.ts';
import { embeddedErrorsAt } from './embedded.ts';
import { addErrors } from './error-lists.ts';
import { compileValueRules } from './rules.ts';
import { validateCustom } from './value-validation.ts';

/** Defaults must be valid, and pruning must not change them. It leaves the metadata of a resource alone. */
export function defaultErrors(schema: JsonSchema, path: string, { isRoot = true, isMetadata = false } = {}): FieldError[] {
  const errors: FieldError[] = [];
  if (schema.default !== undefined) {
    const at = `${path}.default`;
    if (!isMetadata && !fitsWithoutPruning(schema.default, schema)) {
      errors.push(invalidValue(at, schema.default, 'must not have unknown fields'));
    }
    const check = (value: unknown) => [
      ...embeddedErrorsAt(value, isRoot ? { ...schema, 'x-kubernetes-embedded-resource': true } : schema, at),
      // Kubernetes checks the items of sets and maps only in objects.
      ...validateCustom(value, schema, undefined, at).filter(({ type }) => type !== 'Duplicate'),
    ];
    for (const error of inEitherForm(schema, check)) errors.push({ ...error, field: error.field === '<nil>' ? at : error.field });
  }
  for (const [step, part] of checkedParts(schema)) {
    const startsMetadata = schema['x-kubernetes-embedded-resource'] === true && step === 'properties[metadata]';
    addErrors(errors, defaultErrors(part, `${path}.${step}`, { isRoot: false, isMetadata: isMetadata || startsMetadata }));
  }
  return errors;
}

/** Defaults must satisfy the rules of their schema node, both as new values and, for transition rules, as unchanged ones. */
export function defaultRuleErrors(schema: JsonSchema, path: string, isResource: boolean): FieldError[] {
  const errors: FieldError[] = [];
  if (schema.default !== undefined) {
    const rules = compileValueRules(schema, isResource);
    const check = (value: unknown) => {
      const kept = rules(value, value);
      return kept.length > 0 ? kept : rules(value);
    };
    for (const error of inEitherForm(schema, check))
      errors.push({ ...error, field: fieldInDefault(error.field, `${path}.default`) });
  }
  for (const [step, part] of checkedParts(schema)) {
    addErrors(errors, defaultRuleErrors(part, `${path}.${step}`, part['x-kubernetes-embedded-resource'] === true));
  }
  return errors;
}

/** A default may be valid as it is written, which is what Kubernetes checks, or with the defaults of its fields. */
function inEitherForm(schema: JsonSchema, check: (value: unknown) => FieldError[]): FieldError[] {
  const value = copyJson(schema.default);
  if (check(value).length === 0) return [];
  try {
    defaultCustom(value, schema);
  } catch (error) {
    if (!isReason(error, 'RequestEntityTooLarge')) throw error;
    return [{ type: 'TooLong', field: '<nil>', detail: error.message }];
  }
  return check(value);
}

/** Kubernetes does not check the defaults within a map's members, so published CRDs may have wrong ones there. */
const checkedParts = (schema: JsonSchema) => parts(schema).filter(([step]) => step !== 'additionalProperties');

function fieldInDefault(field: string, at: string): string {
  return (field === '<nil>' ? at : `${at}.${field}`).replace('.[', '[');
}

function fitsWithoutPruning(value: unknown, schema: JsonSchema): boolean {
  const copy = copyJson(value);
  const wrapped = { value: copy };
  pruneCustom(wrapped, { type: 'object', properties: { value: schema } });
  return identicalJson(wrapped.value, value);
}

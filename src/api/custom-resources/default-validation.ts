/** Checks the defaults in a schema against the schema itself. */

import { isObject, type JsonObject } from '../../lib/json.ts';
import { copyJson } from '../../machinery/copy.ts';
import { type JsonSchema, parts } from '../../machinery/custom/json-schema.ts';
import { identicalJson } from '../../machinery/same-json.ts';
import type { FieldError } from '../../machinery/status.ts';
import { defaultCustom } from '../custom-schemas/defaulting.ts';
import { pruneCustom } from '../custom-schemas/pruning.ts';
import { invalidValue } from '../objects/field-errors.ts';
import { embeddedErrorsAt } from './embedded.ts';
import { compileValueRules } from './rules.ts';
import { validateCustom } from './value-validation.ts';

/** Defaults must be valid, and pruning must not change them. */
export function defaultErrors(schema: JsonSchema, path: string, isRoot = true): FieldError[] {
  const errors: FieldError[] = [];
  if (schema.default !== undefined) {
    const at = `${path}.default`;
    const value = copyJson(schema.default);
    if (isObject(value) && !fitsWithoutPruning(value, schema)) {
      errors.push(invalidValue(at, schema.default, 'must not have unknown fields'));
    }
    defaultCustom(value, schema);
    errors.push(...embeddedErrorsAt(value, isRoot ? { ...schema, 'x-kubernetes-embedded-resource': true } : schema, at));
    for (const error of validateCustom(value, schema, undefined, at)) {
      errors.push({ ...error, field: error.field === '<nil>' ? at : error.field });
    }
  }
  for (const [step, part] of parts(schema)) errors.push(...defaultErrors(part, `${path}.${step}`, false));
  return errors;
}

/** Defaults must satisfy the rules of their schema node, both as new values and, for transition rules, as unchanged ones. */
export function defaultRuleErrors(schema: JsonSchema, path: string, isResource: boolean): FieldError[] {
  const errors: FieldError[] = [];
  if (schema.default !== undefined) {
    const at = `${path}.default`;
    const value = copyJson(schema.default);
    defaultCustom(value, schema);
    const check = compileValueRules(schema, isResource);
    const kept = check(value, value);
    for (const error of kept.length > 0 ? kept : check(value)) errors.push({ ...error, field: fieldInDefault(error.field, at) });
  }
  for (const [step, part] of parts(schema)) {
    errors.push(...defaultRuleErrors(part, `${path}.${step}`, part['x-kubernetes-embedded-resource'] === true));
  }
  return errors;
}

function fieldInDefault(field: string, at: string): string {
  return (field === '<nil>' ? at : `${at}.${field}`).replace('.[', '[');
}

function fitsWithoutPruning(value: JsonObject, schema: JsonSchema): boolean {
  const copy = copyJson(value);
  const wrapped = { value: copy };
  pruneCustom(wrapped, { type: 'object', properties: { value: schema } });
  return identicalJson(wrapped.value, value);
}

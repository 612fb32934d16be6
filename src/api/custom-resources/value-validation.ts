/**
 * Validates a custom resource against its schema, with Kubernetes' messages. Values that an update leaves unchanged are not reported
 * ("ratcheting"), so a stricter schema does not block other changes to old objects.
 */

import { stringSize } from '../../cel/index.ts';
import { matches } from '../../cel/regex/index.ts';
import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { ownProperty } from '../../lib/collections/own-property.ts';
import { countSteps, withStepLimit } from '../../lib/step-limit.ts';
import { itemSchema, type JsonSchema, memberSchema, propertyOf } from '../../machinery/custom/json-schema.ts';
import { sortedJson } from '../../machinery/values/same-json.ts';
import type { FieldError } from '../../machinery/values/status.ts';
import { duplicate, duplicateDetector, invalidValue } from '../objects/field-errors.ts';
import { addErrors, errorsMax, firstErrors } from './error-lists.ts';
import { fitsFormat, fitsNumberFormat } from './formats.ts';
import { type IsUnchanged, unchangedDetector } from './unchanged.ts';

/** Validation fails beyond this many steps. They depend on the product of the object and the schema. */
const stepsMax = 30_000_000;
/** The path of a failed anyOf, oneOf or not, for which the reference implementation has none. */
const nowhere = '<nil>';

/** `previous` is the object before the update. Returns at most 100 errors. */
export function validateCustom(object: unknown, schema: JsonSchema, previous?: unknown, path = ''): FieldError[] {
  const detail = `validation against the schema takes more than ${stepsMax} steps; make the object smaller or the schema simpler`;
  const before = previous === undefined ? undefined : { value: previous, isUnchanged: unchangedDetector() };
  return withStepLimit(
    stepsMax,
    () => firstErrors(check(object, schema, path, before)),
    () => [{ type: 'TooLong', field: path || nowhere, detail }],
  );
}

/** A part of the object before the update. */
interface Previous {
  value: unknown;
  isUnchanged: IsUnchanged;
}

const child = (path: string, name: string) => (path === '' ? name : `${path}.${name}`);

function check(value: unknown, schema: JsonSchema, path: string, previous: Previous | undefined): FieldError[] {
  if (previous?.isUnchanged(value, previous.value)) return [];
  countSteps(15);
  const errors = checkType(value, schema, path);
  // For null only `nullable` applies, not allOf, anyOf, oneOf or not.
  if (value !== null && (schema.anyOf || schema.oneOf || schema.allOf || schema.not))
    errors.push(...checkCombinations(value, schema, path));
  if (typeof value === 'string') errors.push(...checkText(value, schema, path));
  else if (typeof value === 'number' || typeof value === 'bigint') errors.push(...checkNumber(value, schema, path));
  else if (Array.isArray(value)) errors.push(...checkItems(value, schema, path, previous));
  if (schema.enum && !(value === null && schema.nullable)) errors.push(...checkEnum(value, schema.enum, path));
  if (isObject(value)) errors.push(...checkMembers(value, schema, path, previous));
  countSteps(20 * errors.length);
  return errors;
}

function typeOf(value: unknown): string {
  if (value === null) return 'null';
  if (Array.isArray(value)) return 'array';
  if (typeof value === 'number') return Number.isInteger(value) ? 'integer' : 'number';
  return typeof value === 'bigint' ? 'integer' : typeof value;
}

function checkType(value: unknown, schema: JsonSchema, path: string): FieldError[] {
  const wanted = schema['x-kubernetes-int-or-string'] ? ['integer', 'string'] : schema.type ? [schema.type] : [];
  const actual = typeOf(value);
  if (wanted.length === 0 || wanted.includes(actual)) return [];
  if (actual === 'null' && schema.nullable) return [];
  if (actual === 'integer' && wanted.includes('number')) return [];
  return [typeError(path, wanted.join(','), actual)];
}

function typeError(path: string, wanted: string, given: string): FieldError {
  countSteps(given.length);
  const detail = `${path} in body must be of type ${wanted}: ${JSON.stringify(given)}`;
  return { type: 'TypeInvalid', field: path || nowhere, value: given, detail };
}

function wrong(path: string, value: unknown, words: string): FieldError {
  return { type: 'Invalid', field: path || nowhere, value, detail: `${path} in body ${words}` };
}

function tooMany(path: string, value: number, most: number): FieldError {
  return { type: 'TooMany', field: path || nowhere, value, detail: `must have at most ${most} ${most === 1 ? 'item' : 'items'}` };
}

/** Equal values have the same text. */
function canonicalText(value: unknown): string {
  const isScalar = typeof value !== 'object';
  const text = JSON.stringify(isScalar ? value : sortedJson(value)) ?? '';
  countSteps(20 + text.length * (isScalar ? 0.5 : 10));
  return text;
}

const enums = new WeakMap<readonly unknown[], { texts: ReadonlySet<string>; detail?: string }>();

function checkEnum(value: unknown, allowed: readonly unknown[], path: string): FieldError[] {
  const known = enums.getOrInsertComputed(allowed, () => ({ texts: new Set(allowed.map(canonicalText)) }));
  if (known.texts.has(canonicalText(value))) return [];
  known.detail ??= `supported values: ${allowed.map((one) => JSON.stringify(typeof one === 'string' ? one : JSON.stringify(one))).join(', ')}`;
  return [{ type: 'NotSupported', field: path || nowhere, value, detail: known.detail }];
}

function checkText(value: string, schema: JsonSchema, path: string): FieldError[] {
  const errors = checkLetters(value, schema, path);
  const { format } = schema;
  if (format !== undefined) countSteps(50 + value.length + format.length);
  return format === undefined || fitsFormat(value, format) ? errors : [...errors, typeError(path, format, value)];
}

/** Reports only the first error. */
function checkLetters(value: string, { maxLength, minLength, pattern }: JsonSchema, path: string): FieldError[] {
  const length = maxLength !== undefined || minLength !== undefined ? stringSize(value) : 0;
  if (maxLength !== undefined && length > maxLength) {
    const detail = `may not be more than ${maxLength} ${maxLength === 1 ? 'byte' : 'bytes'}`;
    return [{ type: 'TooLong', field: path || nowhere, detail }];
  }
  if (minLength !== undefined && length < minLength) return [wrong(path, value, `should be at least ${minLength} chars long`)];
  return pattern === undefined || matches(value, pattern) ? [] : [wrong(path, value, `should match '${pattern}'`)];
}

function checkNumber(value: number | bigint, schema: JsonSchema, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const { maximum, exclusiveMaximum, minimum, exclusiveMinimum, multipleOf, type, format } = schema;
  if (type !== undefined && format !== undefined && !fitsNumberFormat(value, format)) {
    const detail = `Checked value must be of type ${type} with format ${format} in ${path}`;
    errors.push({ type: 'Invalid', field: nowhere, value: '', detail });
  }
  if (multipleOf !== undefined && !isMultiple(value, multipleOf)) {
    errors.push(wrong(path, value, `should be a multiple of ${multipleOf}`));
  }
  if (maximum !== undefined && (exclusiveMaximum ? value >= maximum : value > maximum)) {
    errors.push(wrong(path, value, `should be less than ${exclusiveMaximum ? '' : 'or equal to '}${maximum}`));
  }
  if (minimum !== undefined && (exclusiveMinimum ? value <= minimum : value < minimum)) {
    errors.push(wrong(path, value, `should be greater than ${exclusiveMinimum ? '' : 'or equal to '}${minimum}`));
  }
  return errors;
}

/** Floating-point division is not exact: 0.3 must count as a multiple of 0.1. */
function isMultiple(value: number | bigint, divisor: number): boolean {
  if (typeof value === 'bigint' && Number.isInteger(divisor)) return value % BigInt(divisor) === 0n;
  const quotient = Number(value) / divisor;
  return Math.abs(quotient - Math.round(quotient)) <= Number.EPSILON * Math.max(1, Math.abs(quotient)) * 4;
}

function checkItems(value: unknown[], schema: JsonSchema, path: string, previous: Previous | undefined): FieldError[] {
  const errors: FieldError[] = [];
  const { maxItems, minItems, uniqueItems } = schema;
  const item = itemSchema(schema);
  const before = item && earlierItems(previous, schema);
  if (item) {
    for (const [index, member] of value.entries()) {
      errors.push(...check(member, item, `${path}[${index}]`, before?.(member)));
      if (errors.length >= errorsMax) return errors;
    }
  }
  if (minItems !== undefined && value.length < minItems) {
    errors.push(wrong(path, value.length, `should have at least ${minItems} items`));
  }
  if (maxItems !== undefined && value.length > maxItems) errors.push(tooMany(path, value.length, maxItems));
  if (uniqueItems && repeated(value, canonicalText).length > 0) errors.push(wrong(path, '', "shouldn't contain duplicates"));
  errors.push(...checkListType(value, schema, path));
  return errors;
}

/** Only items with keys can be matched with their old values. */
function earlierItems(previous: Previous | undefined, schema: JsonSchema): ((item: unknown) => Previous | undefined) | undefined {
  const keys = schema['x-kubernetes-list-map-keys'];
  if (!Array.isArray(previous?.value) || schema['x-kubernetes-list-type'] !== 'map' || !keys) return undefined;
  const known = new Map(previous.value.map((item) => [keyText(item, keys), item]));
  return (item) => partOf(previous, known.get(keyText(item, keys)));
}

const partOf = ({ isUnchanged }: Previous, value: unknown) => (value === undefined ? undefined : { value, isUnchanged });

function keyText(item: unknown, keys: readonly string[]): string {
  countSteps(20 + 10 * keys.length);
  return JSON.stringify(keyOf(item, keys));
}

function keyOf(item: unknown, keys: readonly string[]): JsonObject {
  const key: JsonObject = {};
  if (isObject(item)) for (const name of keys) if (item[name] !== undefined) key[name] = item[name];
  return key;
}

/** Lists of type set or map must not contain duplicates. */
function checkListType(value: unknown[], schema: JsonSchema, path: string): FieldError[] {
  const type = schema['x-kubernetes-list-type'];
  if (type !== 'set' && type !== 'map') return [];
  const keys = schema['x-kubernetes-list-map-keys'] ?? [];
  const indexes = repeated(value, type === 'set' ? canonicalText : (item) => keyText(item, keys));
  return indexes.map((index) => duplicate(`${path}[${index}]`, type === 'set' ? value[index] : keyOf(value[index], keys)));
}

/** Indexes of the first duplicate items. */
function repeated(items: readonly unknown[], textOf: (item: unknown) => string): number[] {
  const isRepeated = duplicateDetector<string>();
  const indexes: number[] = [];
  for (let index = 0; index < items.length && indexes.length < errorsMax; index++) {
    countSteps(20);
    if (isRepeated(textOf(items[index]))) indexes.push(index);
  }
  return indexes;
}

function checkMembers(value: JsonObject, schema: JsonSchema, path: string, previous: Previous | undefined): FieldError[] {
  const errors: FieldError[] = [];
  const { maxProperties, minProperties, required } = schema;
  const before = isObject(previous?.value) ? previous.value : {};
  const names = Object.keys(value);
  const count = names.length;
  countSteps(count * (count > 100 ? 40 : 5) + 5 * (required?.length ?? 0));
  if (minProperties !== undefined && count < minProperties) {
    errors.push(wrong(path, count, `should have at least ${minProperties} properties`));
  }
  if (maxProperties !== undefined && count > maxProperties) errors.push(tooMany(path, count, maxProperties));
  for (const name of required ?? []) {
    if (!Object.hasOwn(value, name)) errors.push({ type: 'Required', field: child(path, name), detail: '' });
    if (errors.length >= errorsMax) return errors;
  }
  for (const name of names) {
    const at = child(path, name);
    const known = propertyOf(schema, name) ?? memberSchema(schema);
    if (known) errors.push(...check(value[name], known, at, previous && partOf(previous, ownProperty(before, name))));
    else if (schema.additionalProperties === false)
      errors.push(invalidValue(path || nowhere, '', `${at} in body is a forbidden property`));
    if (errors.length >= errorsMax) return errors;
  }
  return errors;
}

function checkCombinations(value: unknown, schema: JsonSchema, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const { anyOf, oneOf, allOf, not } = schema;
  const tryAll = (schemas: readonly JsonSchema[]) => schemas.map((one) => check(value, one, path, undefined));
  const failed = (words: string) => {
    countSteps(20 + path.length);
    return invalidValue(nowhere, '', `${JSON.stringify(path)} must ${words}`);
  };
  if (anyOf && anyOf.length > 0) {
    const results = tryAll(anyOf);
    if (!results.some(({ length }) => length === 0)) {
      errors.push(failed('validate at least one schema (anyOf)'), ...nearest(results));
    }
  }
  if (oneOf && oneOf.length > 0) {
    const results = tryAll(oneOf);
    const fits = results.filter(({ length }) => length === 0).length;
    if (fits === 0) errors.push(failed('validate one and only one schema (oneOf). Found none valid'), ...nearest(results));
    else if (fits > 1) errors.push(failed(`validate one and only one schema (oneOf). Found ${fits} valid alternatives`));
  }
  if (allOf && allOf.length > 0) {
    const results = tryAll(allOf);
    const fits = results.filter(({ length }) => length === 0).length;
    for (const result of results) addErrors(errors, result);
    if (fits < allOf.length) errors.push(failed(`validate all the schemas (allOf)${fits === 0 ? '. None validated' : ''}`));
  }
  if (not && check(value, not, path, undefined).length === 0) errors.push(failed('not validate the schema (not)'));
  return errors;
}

/** The errors of the alternative that matched best. */
function nearest(results: readonly FieldError[][]): FieldError[] {
  return results.reduce((best, result) => (result.length < best.length ? result : best));
}

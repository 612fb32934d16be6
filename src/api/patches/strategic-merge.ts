/**
 * Strategic merge patch: a merge patch that merges lists by key where the schema says so. Directives in the patch (`$patch`, `$retainKeys`,
 * `$deleteFromPrimitiveList/f`, `$setElementOrder/f`) express what plain JSON cannot. Source: the Kubernetes document "Strategic Merge
 * Patch" and KEP "apply: preserve order". Limitation: only a list's merge key counts, so service ports with the same number but different
 * protocols are one element.
 */

import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { checkDepth } from '../../machinery/bodies/depth.ts';
import { countValues, objectValuesMax, overLimit, type ValueCount } from '../../machinery/bodies/value-count.ts';
import { type FieldSchema, fieldOf, type Schema, schema } from '../../machinery/schemas/schemas.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { goShape } from '../../machinery/values/go-format.ts';
import { badRequest, failure, unexpected } from '../../machinery/values/status.ts';
import { duplicateDetector } from '../objects/field-errors.ts';

const deleteFromPrefix = '$deleteFromPrimitiveList/';
const orderPrefix = '$setElementOrder/';
const retainKeys = '$retainKeys';
const directive = '$patch';

const unprocessable = (message: string) => failure(422, 'Invalid', message);

/** How list members are merged: by key, as a set of plain values, or not at all. */
interface ListRule {
  merges: boolean;
  key: string | undefined;
  of: Schema | undefined;
}

function listRule(field: FieldSchema | undefined): ListRule {
  const merges = field?.strategy?.includes('merge') ?? false;
  return { merges, key: field?.mergeKey, of: field?.type === 'object' ? schema(field.ref!) : undefined };
}

function listOf(value: unknown, name: string): unknown[] {
  if (!Array.isArray(value)) throw badRequest(`invalid patch format: ${name} must be a list`);
  return value;
}

/** Removes the fields that `$retainKeys` does not name. */
function retain(target: JsonObject, patch: JsonObject): JsonObject {
  if (patch[retainKeys] === undefined) return target;
  const kept = new Set(listOf(patch[retainKeys], retainKeys));
  for (const [name, value] of Object.entries(patch)) {
    const plain = name.startsWith(deleteFromPrefix) || name.startsWith(orderPrefix) ? name.slice(name.indexOf('/') + 1) : name;
    if (name === retainKeys || name === directive || value === null || kept.has(plain)) continue;
    throw badRequest(`invalid patch format of retainKeys: ${name} is in the patch but not in the list`);
  }
  return Object.fromEntries(Object.entries(target).filter(([name]) => kept.has(name)));
}

function directiveOf(patch: JsonObject): unknown {
  const what = patch[directive];
  if (what === undefined || what === 'delete' || what === 'replace' || what === 'merge') return what;
  throw unexpected(`unknown patch type: ${String(what)} in map: ${goShape(patch)}`);
}

function mergeMap(target: JsonObject, patch: JsonObject, objectSchema: Schema | undefined, repeats: ValueCount): JsonObject {
  const what = directiveOf(patch);
  if (what === 'delete') return {};
  if (what === 'replace') return Object.fromEntries(Object.entries(patch).filter(([name]) => name !== directive));

  const merged = new Map(Object.entries(retain(target, patch)));
  const ordered = new Map<string, unknown[]>();
  for (const [name, value] of Object.entries(patch)) {
    if (name === directive || name === retainKeys) continue;
    if (name.startsWith(orderPrefix)) {
      ordered.set(name.slice(orderPrefix.length), listOf(value, name));
    } else if (name.startsWith(deleteFromPrefix)) {
      const list = name.slice(deleteFromPrefix.length);
      const kept = without(merged.get(list), listOf(value, name));
      if (kept) merged.set(list, kept);
    } else if (value === null) {
      merged.delete(name);
    } else {
      merged.set(name, mergeValue(merged.get(name), value, fieldOf(objectSchema, name), repeats));
    }
  }
  for (const [name, order] of ordered) {
    const list = merged.get(name);
    if (!Array.isArray(list)) continue;
    const { key } = listRule(fieldOf(objectSchema, name));
    checkOrder(patch[name], order, key, name);
    const before = Array.isArray(target[name]) ? target[name] : [];
    merged.set(name, arrange(list, order, before, key));
  }
  return Object.fromEntries(merged);
}

function without(list: unknown, dropped: unknown[]): unknown[] | undefined {
  const unwanted = new Set(dropped);
  return Array.isArray(list) ? list.filter((value) => !unwanted.has(value)) : undefined;
}

function mergeValue(target: unknown, patch: unknown, field: FieldSchema | undefined, repeats: ValueCount): unknown {
  if (isObject(patch)) {
    // The members of a map have the field's type, like those of a list.
    if (field?.container === 'map') return mergeMembers(target, patch, field, repeats);
    // A replacement is a value, not a patch: its nulls delete nothing.
    if (field?.strategy?.includes('replace') && isObject(target) && directiveOf(patch) === undefined) return patch;
    const replaces = field?.strategy?.includes('replace') || !isObject(target);
    return mergeMap(replaces ? {} : target, patch, field?.type === 'object' ? schema(field.ref!) : undefined, repeats);
  }
  if (!Array.isArray(patch)) return patch;
  const rule = listRule(field);
  if (Array.isArray(target)) return mergeList(target, patch, rule, repeats);
  // A new list is taken as it is, also with repeated or missing keys.
  return patch.filter((item) => !isObject(item) || directiveOf(item) === undefined).map((item) => plain(item, rule.of, repeats));
}

function mergeMembers(target: unknown, patch: JsonObject, field: FieldSchema, repeats: ValueCount): JsonObject {
  const objectSchema = field.type === 'object' ? schema(field.ref!) : undefined;
  if (!objectSchema) return mergeMap(isObject(target) ? target : {}, patch, undefined, repeats);
  const fields = Object.fromEntries(Object.keys(patch).map((key) => [key, { type: 'object' as const, ref: objectSchema.name }]));
  return mergeMap(isObject(target) ? target : {}, patch, { name: objectSchema.name, fields }, repeats);
}

/** `repeats` counts what is merged again, in the whole patch, because a list names one key several times. */
function mergeList(target: unknown[], patch: unknown[], rule: ListRule, repeats: ValueCount): unknown[] {
  if (!rule.merges) return patch;
  if (!patch.some(isObject) && !target.some(isObject)) {
    const union = [...new Set([...target, ...patch])];
    return arrange(union, patch, target, undefined);
  }
  const { key } = rule;
  if (key === undefined) throw unprocessable('cannot merge a list of objects that has no merge key');
  const items = patch.map((item) => keyed(item, key));
  // Replacing and added items are values, not patches: their nulls delete nothing.
  if (items.some((item) => item[directive] === 'replace')) return items.filter((item) => item[directive] === undefined);

  const dropped = new Set(items.filter((item) => item[directive] === 'delete').map((item) => identity(item, key)));
  const merged = target.filter((item) => !dropped.has(identity(item, key)));
  const indexes = positions(merged, key);
  const isRepeated = duplicateDetector<unknown>();
  for (const item of items) {
    if (item[directive] === 'delete') continue;
    const id = identity(item, key);
    const at = indexes.get(id);
    if (isRepeated(id) && countValues(merged[at!], repeats).values > objectValuesMax) {
      throw overLimit('the patch', objectValuesMax, 'values in list items that it names repeatedly');
    }
    if (at === undefined) indexes.set(id, merged.push(item) - 1);
    else merged[at] = mergeMap(merged[at] as JsonObject, item, rule.of, repeats);
  }
  return arrange(merged, items, target, key);
}

/** Deletions in a member of a new list have no effect, so only its values remain. */
function plain(item: unknown, objectSchema: Schema | undefined, repeats: ValueCount): unknown {
  return isObject(item) ? mergeMap({}, item, objectSchema, repeats) : item;
}

function keyed(item: unknown, key: string): JsonObject {
  if (!isObject(item)) throw unprocessable('cannot merge a plain value into a list of objects');
  if (directiveOf(item) !== 'replace' && item[key] === undefined) {
    throw unexpected(`map: ${goShape(item)} does not contain declared merge key: ${key}`);
  }
  return item;
}

/** What identifies a list member: the value of the key, or the whole value. */
function identity(item: unknown, key: string | undefined): unknown {
  const value = key === undefined ? item : isObject(item) ? item[key] : undefined;
  return typeof value === 'object' && value !== null ? JSON.stringify(value) : value;
}

/** The first position of each identity. */
function positions(list: unknown[], key: string | undefined): Map<unknown, number> {
  const indexes = new Map<unknown, number>();
  for (const [index, item] of list.entries()) {
    const id = identity(item, key);
    if (!indexes.has(id)) indexes.set(id, index);
  }
  return indexes;
}

/** The patch's members must be in the order that it requests. Both may name a member twice, as kubectl does for a debug container's old name. */
function checkOrder(patch: unknown, order: unknown[], key: string | undefined, name: string): void {
  if (!Array.isArray(patch)) return;
  const wanted = order.map((item) => identity(item, key));
  let from = 0;
  for (const item of patch) {
    if (isObject(item) && item[directive] !== undefined) continue;
    const at = wanted.indexOf(identity(item, key), from);
    if (at < 0)
      throw badRequest(`invalid patch format of setElementOrder: the list ${name} is not in the order of ${orderPrefix}${name}`);
    from = at + 1;
  }
}

/**
 * Sorts a merged list. Members in `order` follow it; the others keep their previous order. Between the two groups the previous order
 * decides if it contains both members, otherwise the patch's members come first.
 */
function arrange(list: unknown[], order: unknown[], before: unknown[], key: string | undefined): unknown[] {
  const [wantedAt, formerAt] = [positions(order, key), positions(before, key)];
  const ranked = list.map((item) => {
    const id = identity(item, key);
    return { item, wanted: wantedAt.get(id) ?? -1, former: formerAt.get(id) ?? -1 };
  });
  const named = ranked.filter(({ wanted }) => wanted >= 0).sort((a, b) => a.wanted - b.wanted);
  const rest = ranked.filter(({ wanted }) => wanted < 0).sort((a, b) => a.former - b.former);
  const arranged: unknown[] = [];
  let next = 0;
  for (const { item, former } of rest) {
    while (next < named.length && !(former >= 0 && named[next]!.former >= 0 && former < named[next]!.former)) {
      arranged.push(named[next++]!.item);
    }
    arranged.push(item);
  }
  return [...arranged, ...named.slice(next).map(({ item }) => item)];
}

/**
 * Returns a patched copy that shares nothing with its inputs. `schemaName` is the object's type, for example `apps.v1.Deployment`. Throws
 * StatusError 400 (malformed directive, or nested too deeply), 413 (too many repetitions) or 422 (cannot be merged).
 */
export function applyStrategicMerge(target: object, patch: unknown, schemaName: string): object {
  if (!isObject(patch)) throw badRequest('a strategic merge patch is a JSON object');
  checkDepth(patch);
  return copyJson(mergeMap(target as JsonObject, patch, schema(schemaName), { values: 0, listItems: 0 }));
}

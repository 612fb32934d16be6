/**
 * Several JSON texts decode to the same Go value: `1000m` and `1`, a time in two zones, `"value": ""` and no such key. A client that writes
 * back what it has read may switch between them. That must not count as a change, or it would start a rollout.
 */
import { isObject, type JsonObject } from '../../lib/collections/json.ts';
import { type FieldSchema, fieldOf, type Schema, schema, type ValueType, zero } from '../../machinery/schemas/schemas.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import { goDuration, parseGoDuration } from '../../machinery/values/duration.ts';
import { canonicalQuantity, isQuantity } from '../../machinery/values/quantity.ts';
import { canonicalTime } from '../../machinery/values/timestamps.ts';

/** Values that do not parse stay as they are. */
const canonical: Partial<Record<ValueType, (value: unknown) => unknown>> = {
  time: (value) => timeOf(value, false),
  microtime: (value) => timeOf(value, true),
  quantity: (value) => (isQuantity(String(value)) ? canonicalQuantity(String(value)) : value),
  bytes: (value) => String(value).replace(/[\r\n]/g, ''),
  duration(value) {
    const nanos = parseGoDuration(String(value));
    return nanos === undefined ? value : goDuration(nanos);
  },
};

function timeOf(value: unknown, micro: boolean): unknown {
  const time = canonicalTime(String(value), micro);
  return time === undefined ? value : time;
}

/** Mutates `next`, which fits the schema: values equivalent to those in `stored` get the stored spelling, others Go's. */
export function respell(next: object, stored: object | undefined, schemaName: string): void {
  const objectSchema = schema(schemaName);
  if (objectSchema) respellMembers(next as JsonObject, stored as JsonObject | undefined, objectSchema);
}

function respellMembers(next: JsonObject, stored: JsonObject | undefined, objectSchema: Schema): void {
  for (const name in next) {
    const field = fieldOf(objectSchema, name);
    if (!field || next[name] == null || name === 'managedFields') continue;
    const before = stored?.[name];
    const value = respellField(next[name], before, field);
    if (value === null || (stored && before === undefined && isUnset(value, field))) delete next[name];
    else next[name] = value;
  }
  for (const name in stored) {
    const field = next[name] === undefined ? fieldOf(objectSchema, name) : undefined;
    if (field && isUnset(stored[name], field)) next[name] = copyJson(stored[name]);
  }
}

function respellField(value: unknown, before: unknown, field: FieldSchema): unknown {
  if (field.type !== 'object' && !canonical[field.type]) return value;
  if (!field.container) return respellValue(value, before, field);
  const [members, former] = [value as JsonObject, before as JsonObject | undefined];
  for (const key of Object.keys(members)) members[key] = respellValue(members[key], former?.[key], field);
  return value;
}

function respellValue(value: unknown, before: unknown, { type, ref }: FieldSchema): unknown {
  const spell = canonical[type];
  if (!spell) {
    if (isObject(value)) respell(value, isObject(before) ? before : undefined, ref!);
    return value;
  }
  if (value === before || value === null) return value;
  const spelled = spell(value);
  return before != null && spell(before) === spelled ? before : spelled;
}

/** Whether the value is what Go writes anyway when the field is not set. */
function isUnset(value: unknown, field: FieldSchema): boolean {
  if (value === null) return true;
  if (field.container) return field.unset !== undefined && Object.keys(value as object).length === 0;
  if (field.unset !== 'zero') return false;
  if (!isObject(value)) return value === zero(field.type);
  const objectSchema = schema(field.ref!);
  return Object.entries(value).every(([name, member]) => {
    const inner = fieldOf(objectSchema, name);
    return inner !== undefined && isUnset(member, inner);
  });
}

/**
 * Stored records in the form that is served. For most kinds both are the same. A custom resource may be stored in another version or under
 * an older schema, so it is converted, pruned and defaulted when read, once for each record.
 */

import { assert } from '../../lib/assert.ts';
import type { KubeObject } from '../../machinery/kinds/types.ts';
import type { KindDefinition } from '../../machinery/resources/kind.ts';
import { copyJson } from '../../machinery/values/copy.ts';
import type { StoreRecord } from '../../store/types.ts';
import { encodeObject, objectOf } from './stored-objects.ts';

type Served = WeakMap<StoreRecord, StoreRecord>;

const served = new WeakMap<KindDefinition, Served>();
/** The most objects in one webhook call. */
const batchMax = 500;

function servedBy(kind: KindDefinition): Served {
  return served.getOrInsertComputed(kind, () => new WeakMap());
}

/** The record in its served form. Records that a webhook must convert need `prepareRecords` first. */
export function servedRecord(kind: KindDefinition, record: StoreRecord): StoreRecord {
  const form = kind.storedForm;
  if (!form) return record;
  const records = servedBy(kind);
  const known = records.get(record);
  if (known) return known;
  const stored = objectOf(record);
  const foreign = stored.apiVersion !== form.servedAs;
  assert(!foreign || !form.convert, 'a record that a webhook must convert was not prepared');
  return remember(kind, record, foreign ? { ...stored, apiVersion: form.servedAs } : stored);
}

function remember(kind: KindDefinition, record: StoreRecord, object: KubeObject): StoreRecord {
  const complete = kind.storedForm?.complete(object) ?? object;
  const made = complete === objectOf(record) ? record : { ...record, value: encodeObject(complete) };
  servedBy(kind).set(record, made);
  return made;
}

/** True when records of this kind may need a webhook before they can be served. */
export function needsPreparation(kind: KindDefinition): boolean {
  return kind.storedForm?.convert !== undefined;
}

/** Lets the webhook convert records stored in other versions. Rejects with StatusError when it fails. */
export async function prepareRecords(kind: KindDefinition, records: readonly StoreRecord[], signal?: AbortSignal): Promise<void> {
  const form = kind.storedForm;
  if (!form?.convert) return;
  const versionOf = (record: StoreRecord) => objectOf(record).apiVersion;
  const waiting = records.filter((record) => versionOf(record) !== form.servedAs && !servedBy(kind).has(record));
  for (const group of Map.groupBy(waiting, versionOf).values()) {
    for (let start = 0; start < group.length; start += batchMax) {
      const batch = group.slice(start, start + batchMax);
      const objects = batch.map((record) => copyJson(objectOf(record)));
      const converted = await form.convert(objects, form.servedAs, signal);
      for (const [index, record] of batch.entries()) remember(kind, record, converted[index] as KubeObject);
    }
  }
}

/** Converts an object to the version in which its kind is stored. Does not change `object`. */
export async function storedObject(kind: KindDefinition, object: KubeObject, signal?: AbortSignal): Promise<KubeObject> {
  const form = kind.storedForm;
  if (!form || form.storedAs === form.servedAs) return object;
  if (!form.convert) return { ...object, apiVersion: form.storedAs };
  const [converted] = await form.convert([copyJson(object)], form.storedAs, signal);
  return converted ?? object;
}

/**
 * The entries of metadata.managedFields: who owns which fields, since when, at which version. There is an entry for each applier and
 * subresource, and for each updater, version and subresource.
 */

import { isObject } from '../../../lib/collections/json.ts';
import type { KubeObject } from '../../kinds/types.ts';
import type { FieldError } from '../../values/status.ts';
import { difference, type FieldSet, fieldSetProblem, isEmpty, sorted, unionOf } from './field-set.ts';
import { isAbsent } from './values.ts';

export interface Owner {
  manager: string;
  operation: 'Apply' | 'Update';
  apiVersion: string;
  subresource?: string | undefined;
}

/** The members are in Kubernetes' order. */
export interface ManagedEntry extends Owner {
  time?: string;
  fieldsType: 'FieldsV1';
  fieldsV1: FieldSet;
}

/** If there are more updaters, the oldest entries are merged. */
export const updatersMax = 10;
const oldUpdates = 'ancient-changes';

/** True when two owners share an entry. An applier has the same entry for all versions. */
export function sameOwner(a: Owner, b: Owner): boolean {
  return a.manager === b.manager && identityOf(a) === identityOf(b);
}

const identityOf = ({ manager, operation, apiVersion, subresource }: Owner) =>
  JSON.stringify([manager, operation, subresource ?? '', operation === 'Apply' ? '' : apiVersion]);

export function makeEntry({ manager, operation, apiVersion, subresource }: Owner, fields: FieldSet, time?: string): ManagedEntry {
  return {
    manager,
    operation,
    apiVersion,
    ...(time === undefined ? {} : { time }),
    fieldsType: 'FieldsV1',
    fieldsV1: sorted(fields),
    ...(subresource ? { subresource } : {}),
  };
}

/** The entry with other fields; undefined when there are none. */
export function withFields(entry: ManagedEntry, fields: FieldSet): ManagedEntry | undefined {
  if (fields === entry.fieldsV1) return entry;
  return isEmpty(fields) ? undefined : { ...entry, fieldsV1: fields };
}

/** Removes the fields from every entry. Unaffected entries stay the same object. */
export function without(entries: readonly ManagedEntry[], lost: (entry: ManagedEntry) => FieldSet): ManagedEntry[] {
  return entries
    .map((entry) => withFields(entry, difference(entry.fieldsV1, lost(entry))))
    .filter((entry) => entry !== undefined);
}

/** The entries sorted by operation, time, manager, version and subresource. */
export function inOrder(entries: readonly ManagedEntry[]): ManagedEntry[] {
  const compare = (a = '', b = '') => (a < b ? -1 : a > b ? 1 : 0);
  return entries.toSorted(
    (a, b) =>
      compare(a.operation, b.operation) ||
      compare(a.time, b.time) ||
      compare(a.manager, b.manager) ||
      compare(a.apiVersion, b.apiVersion) ||
      compare(a.subresource, b.subresource),
  );
}

/** Merges the oldest updaters of each version until the limit is met. */
export function capped(entries: readonly ManagedEntry[]): readonly ManagedEntry[] {
  const updaters = entries.filter(({ operation }) => operation === 'Update');
  let excess = updaters.length - updatersMax;
  if (excess <= 0) return entries;
  const buckets = new Map<string, ManagedEntry[]>();
  for (const entry of inOrder(updaters)) {
    if (excess <= 0) break;
    const bucket = buckets.get(entry.apiVersion);
    if (bucket) {
      bucket.push(entry);
      excess--;
    } else buckets.set(entry.apiVersion, [entry]);
  }
  const kept = new Set(entries);
  for (const [apiVersion, bucket] of buckets) {
    if (bucket.length === 1) continue;
    for (const entry of bucket) kept.delete(entry);
    const fields = unionOf(bucket.map(({ fieldsV1 }) => fieldsV1));
    kept.add(makeEntry({ manager: oldUpdates, operation: 'Update', apiVersion }, fields, bucket.at(-1)?.time));
  }
  return [...kept];
}

/** Decodes managedFields from a caller. 'reset' means that the caller wants to clear them. */
export function decodeEntries(value: unknown): ManagedEntry[] | 'reset' | { complaint: string } {
  if (isAbsent(value)) return [];
  if (!Array.isArray(value)) return { complaint: 'managedFields is not a list' };
  if (value.length === 1 && isObject(value[0]) && Object.keys(value[0]).length === 0) return 'reset';
  const entries = new Map<string, ManagedEntry>();
  for (const raw of value as unknown[]) {
    const problem = entryProblem(raw);
    if (problem) return { complaint: problem };
    const { fieldsV1, time, ...owner } = raw as ManagedEntry;
    const entry = makeEntry({ ...owner, manager: owner.manager || 'unknown' }, fieldsV1 ?? {}, time);
    if (!isEmpty(entry.fieldsV1) && !entries.has(identityOf(entry))) entries.set(identityOf(entry), entry);
  }
  return [...entries.values()];
}

function entryProblem(raw: unknown): string | undefined {
  if (!isObject(raw)) return 'an entry of managedFields is not an object';
  const { manager, operation, apiVersion, fieldsType, fieldsV1, time, subresource } = raw;
  if (operation !== 'Apply' && operation !== 'Update') return 'operation must be `Apply` or `Update`';
  if (typeof apiVersion !== 'string' || apiVersion === '') return 'apiVersion must not be empty';
  if (fieldsType !== 'FieldsV1') return 'fieldsType must be `FieldsV1`';
  for (const text of [manager, time, subresource]) {
    if (!isAbsent(text) && typeof text !== 'string') return 'manager, time and subresource must be strings';
  }
  return isAbsent(fieldsV1) ? undefined : fieldSetProblem(fieldsV1);
}

const managerBytesMax = 128;
const printableAscii = /^[ -~]+$/;
const printable = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]*$/u;

/** The validation error for a field manager name, if any. */
export function managerProblem(manager: string): Pick<FieldError, 'type' | 'detail'> | undefined {
  if (Buffer.byteLength(manager) > managerBytesMax) {
    return { type: 'TooLong', detail: `may not be more than ${managerBytesMax} bytes` };
  }
  const characters = [...manager];
  const badIndex = characters.findIndex((character) => !printable.test(character));
  if (badIndex < 0) return undefined;
  const code = characters[badIndex]!.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0');
  const position = Buffer.byteLength(characters.slice(0, badIndex).join(''));
  return { type: 'Invalid', detail: `invalid character U+${code} (at position ${position})` };
}

/** The default field manager: the prefix of the User-Agent. */
export function managerOfAgent(userAgent: string): string {
  const prefix = userAgent.split('/', 1)[0] ?? '';
  if (prefix.length <= managerBytesMax && printableAscii.test(prefix)) return prefix;

  let name = '';
  let bytes = 0;
  for (const character of prefix) {
    if (!printable.test(character)) continue;
    bytes += Buffer.byteLength(character);
    if (bytes > managerBytesMax) break;
    name += character;
  }
  return name || 'unknown';
}

export function entriesOf(object: KubeObject): readonly ManagedEntry[] {
  return (object.metadata.managedFields ?? []) as readonly ManagedEntry[];
}

/** This field manager takes no fields: its writes keep the managedFields that they carry. Any update can set those anyway. */
export const restoreManager = 'kontiki-restore';

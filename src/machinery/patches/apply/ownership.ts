/**
 * Computes field ownership after a write. Updaters own what they change and take it from all others. Appliers own what their configuration
 * contains, and cannot change fields of others without `force`. Pure: the time comes from the caller.
 */

import { ByteCache } from '../../../lib/collections/byte-cache.ts';
import { isObject } from '../../../lib/collections/json.ts';
import { compare, type Difference, fieldsOf, isSame } from './compare.ts';
import {
  difference,
  emptySet,
  type FieldSet,
  intersection,
  isEmpty,
  pathsOf,
  sameSet,
  sorted,
  union,
  unionOf,
  withAncestors,
} from './field-set.ts';
import { capped, inOrder, type ManagedEntry, makeEntry, type Owner, sameOwner, without } from './managers.ts';
import { merge, prune, removeFields } from './merge.ts';
import type { StructShape } from './shapes.ts';
import { type Members, sameValue } from './values.ts';

/** The form of a kind's objects at a version. Versions that need no conversion share a form. */
export interface Form {
  shape: StructShape;
}

export interface Forms {
  /** The form of entries with this apiVersion. */
  of(apiVersion: string): Form;
  convert(object: object, from: Form, to: Form): object;
}

export interface WriteFacts {
  forms: Forms;
  /** The form of the given objects. */
  form: Form;
  owner: Owner;
  /** RFC 3339 in whole seconds. */
  now: string;
  /** Whether this endpoint can write a top-level field; others are not owned through it. */
  inScope(field: string): boolean;
  /** A field of the status that is written, but not owned. */
  unownedStatus?: string | undefined;
}

export interface Conflict {
  owner: Owner;
  path: string;
}

/** An apply that would change fields of other managers. */
export class ApplyConflict extends Error {
  readonly conflicts: readonly Conflict[];
  /** The same fields as a set. */
  readonly fields: FieldSet;

  constructor(conflicts: Conflict[], fields: FieldSet) {
    super('fields are owned by other field managers');
    this.name = 'ApplyConflict';
    this.conflicts = conflicts;
    this.fields = fields;
  }
}

const neverOwned = new Set(['apiVersion', 'kind']);
/** Fields that only the server writes. */
const serverMetadata = new Set([
  'name',
  'namespace',
  'creationTimestamp',
  'deletionTimestamp',
  'deletionGracePeriodSeconds',
  'selfLink',
  'uid',
  'clusterName',
  'generation',
  'managedFields',
  'resourceVersion',
]);

/** Only the fields that can be owned through this endpoint. */
export function ownable(object: object, inScope: WriteFacts['inScope']): Members {
  const result: Members = {};
  for (const [field, value] of Object.entries(object)) {
    if (neverOwned.has(field) || !inScope(field)) continue;
    const part = field === 'metadata' && isObject(value) ? ownMetadata(value) : value;
    if (part !== undefined) result[field] = part;
  }
  return result;
}

function withoutUnowned(part: Members, { unownedStatus }: WriteFacts): Members {
  if (!unownedStatus || !isObject(part.status) || !(unownedStatus in part.status)) return part;
  const { [unownedStatus]: _, ...status } = part.status;
  return { ...part, status: Object.keys(status).length > 0 ? status : undefined };
}

function ownMetadata(metadata: Members): Members | undefined {
  const kept = Object.keys(metadata).filter((name) => !serverMetadata.has(name));
  return kept.length > 0 ? Object.fromEntries(kept.map((name) => [name, metadata[name]])) : undefined;
}

interface Changes extends Difference {
  /** The fields that were added or modified. */
  written: FieldSet;
}

/** The differences between two states in each entry's form, computed once. */
class Differences {
  readonly #known = new Map<Form, Changes>();
  readonly #before: object | undefined;
  readonly #after: object;
  readonly #facts: WriteFacts;

  constructor(before: object | undefined, after: object, facts: WriteFacts) {
    this.#before = before;
    this.#after = after;
    this.#facts = facts;
  }

  in(form: Form): Changes {
    const known = this.#known.get(form);
    if (known) return known;
    const { forms, form: own, inScope } = this.#facts;
    const part = (object: object) =>
      withoutUnowned(ownable(form === own ? object : forms.convert(object, own, form), inScope), this.#facts);
    // For a new object the comparison starts with an empty object, not with none.
    const found = compare(this.#before ? part(this.#before) : {}, part(this.#after), form.shape);
    const changes = { ...found, written: union(found.added, found.modified) };
    this.#known.set(form, changes);
    return changes;
  }

  /** The entries without the fields that changed in any way. */
  untouched(entries: readonly ManagedEntry[]): ManagedEntry[] {
    const changesFor = ({ apiVersion }: ManagedEntry) => this.in(this.#facts.forms.of(apiVersion));
    const unwritten = without(entries, (entry) => changesFor(entry).written);
    return without(unwritten, (entry) => changesFor(entry).removed);
  }
}

/** The entries after an update; the same list when nothing relevant changed. `before` is undefined for a new object. */
export function trackUpdate(
  before: object | undefined,
  after: object,
  entries: readonly ManagedEntry[],
  facts: WriteFacts,
): readonly ManagedEntry[] {
  const { forms, owner, now } = facts;
  if (!before && entries.length === 0 && forms.of(owner.apiVersion) === facts.form) return trackCreation(after, facts);
  const differences = new Differences(before, after, facts);
  const own = differences.in(forms.of(owner.apiVersion));
  if (isSame(own)) return entries;
  const taken = own.written;
  const former = entries.find((entry) => sameOwner(entry, owner));
  const rest = differences.untouched(entries.filter((entry) => entry !== former));
  const kept = former ? difference(former.fieldsV1, own.removed) : {};
  const all = union(kept, taken);
  if (!isEmpty(taken)) rest.push(former && all === former.fieldsV1 ? { ...former, time: now } : makeEntry(owner, all, now));
  else if (former && !isEmpty(kept)) rest.push(kept === former.fieldsV1 ? former : { ...former, fieldsV1: kept });
  return inOrder(capped(rest));
}

/** The cache's size for all kinds, the overhead of an entry, and the maximum spec length. */
const cachedBytesMax = 2 * 1024 * 1024;
const entryBytes = 2_048;
const specLengthMax = 16_384;

/** Fields of specs, in order, by their text. Controllers create many objects from one template. */
const fieldsOfSpecs = new ByteCache<string, { shape: WeakRef<StructShape>; fields: FieldSet }>(cachedBytesMax);

function trackCreation(after: object, facts: WriteFacts): readonly ManagedEntry[] {
  const { owner, now, inScope } = facts;
  const { shape } = facts.form;
  const { spec, ...others } = withoutUnowned(ownable(after, inScope), facts);
  const fields = { ...fieldsOfNew(others, shape), ...(spec === undefined ? {} : fieldsOfSpec(spec, shape)) };
  if (isEmpty(fields)) return [];
  // Nested fields are already sorted.
  const fieldsV1 = Object.fromEntries(Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1)));
  return [{ ...makeEntry(owner, emptySet, now), fieldsV1 }];
}

/** The result is sorted. */
function fieldsOfNew(part: Members, shape: StructShape): FieldSet {
  const { added, modified } = compare({}, part, shape);
  return sorted(union(added, modified));
}

function fieldsOfSpec(spec: unknown, shape: StructShape): FieldSet {
  const text = JSON.stringify(spec);
  const known = fieldsOfSpecs.get(text);
  if (known?.shape.deref() === shape) return known.fields;

  const fields = fieldsOfNew({ spec }, shape);
  if (text.length <= specLengthMax) fieldsOfSpecs.set(text, { shape: new WeakRef(shape), fields }, text.length + entryBytes);
  return fields;
}

export interface Applied {
  object: object;
  entries: readonly ManagedEntry[];
}

/** The manager that owns all fields of objects from before ownership was recorded. */
const beforeApply = 'before-first-apply';

/**
 * Merges a configuration into the live object. Returns the same object and entries if nothing changes. Throws ApplyConflict when a field of
 * another manager would change and `force` is not set.
 */
export function applyConfiguration(
  live: object,
  config: object,
  recorded: readonly ManagedEntry[],
  facts: WriteFacts & { force: boolean },
): Applied {
  const { forms, form, owner, now } = facts;
  const entries = recorded.length > 0 ? recorded : firstEntries(live, facts);
  const declared = ownable(config, facts.inScope);
  const fields = fieldsOf(withoutUnowned(declared, facts), form.shape);
  const former = entries.find((entry) => sameOwner(entry, owner));
  const others = entries.filter((entry) => entry !== former);
  const merged = merge(live, declared, form.shape) as object;
  const object = former ? pruneReleasedFields(merged, former, fields, others, facts) : merged;

  const differences = new Differences(live, object, facts);
  if (!facts.force) refuseConflicts(others, (entry) => differences.in(forms.of(entry.apiVersion)).written);
  const rest = differences.untouched(others);
  const unchanged = sameValue(ownable(live, facts.inScope), ownable(object, facts.inScope));
  const sameClaim = former && former.apiVersion === owner.apiVersion && sameSet(former.fieldsV1, fields);
  if (unchanged && sameClaim && recorded.length > 0) return { object: live, entries: recorded };
  if (!isEmpty(fields)) rest.push(makeEntry(owner, fields, unchanged && sameClaim ? former.time : now));
  return { object, entries: inOrder(rest) };
}

function firstEntries(live: object, facts: WriteFacts): readonly ManagedEntry[] {
  return trackUpdate(undefined, live, [], { ...facts, owner: { ...facts.owner, manager: beforeApply, operation: 'Update' } });
}

function refuseConflicts(others: ManagedEntry[], changedFor: (entry: ManagedEntry) => FieldSet): void {
  const shared = others.map((entry) => intersection(entry.fieldsV1, changedFor(entry)));
  const conflicts = others.flatMap((owner, index) => pathsOf(shared[index]!).map((path) => ({ owner, path })));
  if (conflicts.length > 0) throw new ApplyConflict(conflicts, unionOf(shared));
}

/** Removes fields that the applier's previous configuration had, the new one lacks, and no other manager owns. */
function pruneReleasedFields(
  merged: object,
  former: ManagedEntry,
  fields: FieldSet,
  others: ManagedEntry[],
  facts: WriteFacts,
): object {
  const { forms, form } = facts;
  const there = forms.of(former.apiVersion);
  const asFormer = there === form ? merged : forms.convert(merged, form, there);
  const byForm = Map.groupBy(others, (entry) => forms.of(entry.apiVersion));
  const ownedIn = (one: Form) =>
    unionOf([one === form ? fields : emptySet, ...(byForm.get(one) ?? []).map(({ fieldsV1 }) => fieldsV1)]);
  let pruned = prune(asFormer, former.fieldsV1, ownedIn(there), there.shape) as object;
  if (pruned && !compareAny(asFormer, pruned, there)) return merged;
  for (const other of new Set([...byForm.keys(), form])) {
    if (other === there) continue;
    const theirs = ownedIn(other);
    const whole = forms.convert(asFormer, there, other);
    const { removed } = compare(whole, forms.convert(pruned, there, other), other.shape);
    if (isEmpty(intersection(removed, theirs))) continue;
    pruned = forms.convert(removeFields(whole, difference(removed, withAncestors(theirs)), other.shape) as object, other, there);
  }
  return there === form ? pruned : forms.convert(pruned, there, form);
}

const compareAny = (before: object, after: object, form: Form) => !isSame(compare(before, after, form.shape));

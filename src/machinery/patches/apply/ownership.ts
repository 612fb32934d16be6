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

/** The differences between two states in each entry's form, computed once. */
class Differences {
  readonly #known = new Map<Form, Difference>();
  readonly #before: object | undefined;
  readonly #after: object;
  readonly #facts: WriteFacts;

  constructor(before: object | undefined, after: object, facts: WriteFacts) {
    this.#before = before;
    this.#after = after;
    this.#facts = facts;
  }

  in(form: Form): Difference {
    const known = this.#known.get(form);
    if (known) return known;
    const { forms, form: own, inScope } = this.#facts;
    const part = (object: object) =>
      withoutUnowned(ownable(form === own ? object : forms.convert(object, own, form), inScope), this.#facts);
    // For a new object the comparison starts with an empty object, not with none.
    const found = compare(this.#before ? part(this.#before) : {}, part(this.#after), form.shape);
    this.#known.set(form, found);
    return found;
  }

  /** All fields that changed in any way. */
  touched(form: Form): FieldSet {
    const { added, modified, removed } = this.in(form);
    return union(union(added, modified), removed);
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
  const taken = union(own.added, own.modified);
  const former = entries.find((entry) => sameOwner(entry, owner));
  const rest = without(
    entries.filter((entry) => entry !== former),
    (entry) => differences.touched(forms.of(entry.apiVersion)),
  );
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
  const changedFor = (entry: ManagedEntry) => {
    const { added, modified } = differences.in(forms.of(entry.apiVersion));
    return union(added, modified);
  };
  if (!facts.force) refuseConflicts(others, changedFor);
  const rest = without(others, (entry) => differences.touched(forms.of(entry.apiVersion)));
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
  const conflicts: Conflict[] = [];
  let all: FieldSet = {};
  for (const entry of others) {
    const fields = intersection(entry.fieldsV1, changedFor(entry));
    all = union(all, fields);
    for (const path of pathsOf(fields)) conflicts.push({ owner: entry, path });
  }
  if (conflicts.length > 0) throw new ApplyConflict(conflicts, all);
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
  const alike = others.filter((entry) => forms.of(entry.apiVersion) === there);
  const owned = alike.reduce((all, entry) => union(all, entry.fieldsV1), there === form ? fields : {});
  let pruned = prune(asFormer, former.fieldsV1, owned, there.shape) as object;
  if (pruned && !compareAny(asFormer, pruned, there)) return merged;
  const elsewhere = others
    .filter((entry) => !alike.includes(entry))
    .map((entry) => ({
      form: forms.of(entry.apiVersion),
      fields: entry.fieldsV1,
    }));
  if (there !== form) elsewhere.push({ form, fields });
  for (const { form: other, fields: theirs } of elsewhere) {
    const whole = forms.convert(asFormer, there, other);
    const { removed } = compare(whole, forms.convert(pruned, there, other), other.shape);
    if (isEmpty(intersection(removed, theirs))) continue;
    pruned = forms.convert(removeFields(whole, difference(removed, withAncestors(theirs)), other.shape) as object, other, there);
  }
  return there === form ? pruned : forms.convert(pruned, there, form);
}

const compareAny = (before: object, after: object, form: Form) => !isSame(compare(before, after, form.shape));

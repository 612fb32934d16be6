/** Structured merge: merges an applied configuration into the live object, and removes fields. Inputs are not changed. */
import { type FieldSet, isEmpty, isMember } from './field-set.ts';
import { deduced, leaf, type Shape } from './shapes.ts';
import { isAbsent, type ListShape, type Members, memberShape, stepsOf, walkOf } from './values.ts';

/** The live object with the configuration applied. The result shares parts with both. */
export function merge(live: unknown, config: unknown, shape: Shape): unknown {
  if (config === undefined) return live;
  if (live === undefined || live === null) return config;
  const walk = walkOf(shape, live, config);
  if (walk === 'leaf') return config;
  // `annotations:` without a value is an empty map, which takes nothing from other managers.
  if (config === null) return live;
  if (walk === 'items') return mergeLists(live as unknown[], config as unknown[], shape as ListShape);
  const members = new Map(Object.entries(live as Members));
  for (const [name, value] of Object.entries(config as Members)) {
    members.set(name, merge(members.get(name), value, memberShape(shape, name)));
  }
  return Object.fromEntries(members);
}

/** The items in the configuration's order; items that only the live list has stay before the item that followed them. */
function mergeLists(live: unknown[], config: unknown[], shape: ListShape): unknown[] {
  const item = shape.form === 'keyed' ? shape.item : leaf;
  const liveSteps = stepsOf(live, shape)!;
  const steps = stepsOf(config, shape)!;
  const wanted = new Set(steps);
  const liveIndexes = new Map(liveSteps.map((step, index) => [step, index]));
  const repeated = new Set(liveSteps.filter((step, index) => liveIndexes.get(step) !== index));
  const result: unknown[] = [];
  let at = 0;
  const takeLiveUntil = (end?: string) => {
    for (; at < live.length && liveSteps[at] !== end; at++) if (!wanted.has(liveSteps[at]!)) result.push(live[at]);
  };

  const shared = steps.filter((step) => liveIndexes.has(step));
  let nextShared = 0;
  for (const [index, step] of steps.entries()) {
    takeLiveUntil(shared[nextShared]);
    if (liveIndexes.has(step)) nextShared++;
    // Several live items with one key are all replaced.
    const position = liveIndexes.get(step) ?? -1;
    result.push(merge(repeated.has(step) ? undefined : live[position], config[index], item));
  }
  takeLiveUntil();
  return result;
}

/** Removes the fields of the set, and whatever becomes empty by that. */
export function removeFields(value: unknown, fields: FieldSet, shape: Shape): unknown {
  if (isEmpty(fields)) return value;
  return rebuild(value, shape, (step, child, childShape) => {
    const at = fields[step];
    if (!at) return child;
    return isMember(at) ? undefined : removeFields(child, at, childShape);
  });
}

/** Keeps only the fields of the set, with the keys of the list items that contain them. */
export function extractFields(value: unknown, fields: FieldSet, shape: Shape): unknown {
  return rebuild(value, shape, (step, child, childShape) => {
    const at = fields[step];
    if (!at) return undefined;
    if (isAbsent(child) || walkOf(childShape, child) === 'leaf') return child;
    const inner = extractFields(child, at, childShape);
    if (!step.startsWith('k:')) return inner ?? (isMember(at) ? emptyOf(child) : undefined);
    const key = Object.keys(JSON.parse(step.slice(2)) as object).filter((name) => (child as Members)[name] !== undefined);
    return { ...Object.fromEntries(key.map((name) => [name, (child as Members)[name]])), ...(inner as object | undefined) };
  });
}

const emptyOf = (value: unknown) => (Array.isArray(value) ? [] : {});

/** Removes the fields in `last` that are not in `owned`, as a whole where possible. Metadata and fields not in `last` stay. */
export function prune(value: unknown, last: FieldSet, owned: FieldSet, shape: Shape): unknown {
  return pruneNode(value, last, owned, shape, true);
}

function pruneNode(value: unknown, last: FieldSet, owned: FieldSet, shape: Shape, root = false): unknown {
  return rebuild(value, shape, (step, child, childShape) => {
    const was = last[step];
    if (!was) return child;
    const now = owned[step];
    const named = shape.form === 'struct' && shape.field(step.slice(2)) !== undefined;
    const counts = (node: FieldSet | undefined) => node !== undefined && (named || isMember(node));
    if (!(root && step === 'f:metadata') && counts(was) && !counts(now)) return undefined;
    const kept = pruneNode(child, was, now ?? {}, childShape);
    return kept === undefined && now && isMember(now) ? emptyOf(child) : kept;
  });
}

/** A copy in which `change` replaces every member or item; undefined removes it. Undefined when nothing is left. */
function rebuild(value: unknown, shape: Shape, change: (step: string, child: unknown, shape: Shape) => unknown): unknown {
  const walk = walkOf(shape, value);
  if (walk === 'leaf' || value === null || value === undefined) return value;
  if (walk === 'members') {
    const before = Object.entries(value as Members);
    const after = before
      .map(([name, member]) => [name, change(`f:${name}`, member, memberShape(shape, name))] as const)
      .filter(([, member]) => member !== undefined);
    if (after.length === 0 && before.length > 0) return undefined;
    return Object.fromEntries(after);
  }
  const list = value as unknown[];
  const listShape = shape as ListShape;
  const item = listShape.form === 'keyed' ? (listShape.item ?? deduced) : leaf;
  const steps = stepsOf(list, listShape)!;
  // Items with duplicate keys cannot be distinguished, so they are owned as a whole.
  const [seen, repeated] = [new Set<string>(), new Set<string>()];
  for (const step of steps) (seen.has(step) ? repeated : seen).add(step);
  const after = steps
    .map((step, index) => change(step, list[index], repeated.has(step) ? leaf : item))
    .filter((kept) => kept !== undefined);
  return after.length === 0 && list.length > 0 ? undefined : after;
}

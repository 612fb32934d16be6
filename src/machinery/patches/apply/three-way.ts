/** Merges two concurrent changes of an object, by the fields and list keys of server-side apply. Pure. */
import { identicalJson } from '../../values/same-json.ts';
import { stepText } from './field-set.ts';
import { merge } from './merge.ts';
import { leaf, type Shape } from './shapes.ts';
import { isAbsent, type ListShape, type Members, memberShape, stepsOf, walkOf } from './values.ts';

/** Further conflicts are resolved in the same way, but not named. */
const conflictsMax = 100;

type Versions<T> = readonly [base: T, ours: T, theirs: T];

/** Where both have changed a field of `base` differently, it gets our value, and `conflicts` has its path. */
export function mergeChanges(base: object, ours: object, theirs: object, shape: Shape): { merged: unknown; conflicts: string[] } {
  const conflicts: string[] = [];
  const conflict = (path: string) => void (conflicts.length < conflictsMax && conflicts.push(path.slice(1)));
  return { merged: mergeValue([base, ours, theirs], shape, '', conflict), conflicts };
}

function mergeValue(versions: Versions<unknown>, shape: Shape, path: string, conflict: (path: string) => void): unknown {
  const [base, ours, theirs] = versions;
  if (identicalJson(base, ours)) return theirs;
  if (identicalJson(base, theirs) || identicalJson(ours, theirs)) return ours;

  // A missing map or list is an empty one. A removed struct, such as a container, cannot take the other side's change.
  const isRemoved = (isAbsent(ours) || isAbsent(theirs)) && (shape.form === 'struct' || shape.form === 'deduced');
  const [was, own, other] = versions.map((value) => partsOf(value, shape));
  if (isRemoved || !was || !own || !other) {
    conflict(path);
    return ours;
  }

  const isList = shape.form === 'keyed' || shape.form === 'set';
  const [isOursMoved, isTheirsMoved] = [own, other].map((parts) => isList && isReordered(was, parts));
  if (isOursMoved && isTheirsMoved) conflict(path);
  const [leading, following] = isTheirsMoved && !isOursMoved ? [other, own] : [own, other];
  const steps = merge([...following.keys()], [...leading.keys()], { form: 'set' }) as string[];

  const parts = steps.flatMap((step) => {
    const partShape = isList ? (shape.form === 'keyed' ? shape.item : leaf) : memberShape(shape, step.slice(2));
    const part = mergeValue([was.get(step), own.get(step), other.get(step)], partShape, path + stepText(step), conflict);
    return part === undefined ? [] : [[step.slice(2), part] as const];
  });
  return isList ? parts.map(([, item]) => item) : Object.fromEntries(parts);
}

/** The members or items by their steps. Undefined for a value that changes as a whole, such as a list with a repeated key. */
function partsOf(value: unknown, shape: Shape): Map<string, unknown> | undefined {
  const walk = walkOf(shape, value);
  if (walk === 'leaf') return undefined;
  if (walk === 'members') return new Map(Object.entries((value ?? {}) as Members).map(([name, member]) => [`f:${name}`, member]));

  const list = (value ?? []) as unknown[];
  const items = new Map(stepsOf(list, shape as ListShape)?.map((step, index) => [step, list[index]]));
  return items.size === list.length ? items : undefined;
}

function isReordered(before: Map<string, unknown>, after: Map<string, unknown>): boolean {
  const kept = [...before.keys()].filter((step) => after.has(step));
  return [...after.keys()].filter((step) => before.has(step)).some((step, index) => step !== kept[index]);
}

/**
 * Sets of fields in the format of managedFields: a tree whose keys are steps (`f:spec`, `k:{"name":"a"}`, `v:"x"`). A node without members
 * is in the set; one with members only if it has the key `.`. Source: the Kubernetes page "Server-Side Apply". Trees are immutable, so they
 * can share branches.
 */

import { countValuesInText } from '../../bodies/json-text.ts';

export interface FieldSet {
  readonly [step: string]: FieldSet;
}

export const emptySet: FieldSet = Object.freeze({});

/** Listing the steps of a node takes time in proportion to their number, even to see the first. So those of wide nodes are kept. */
const wideSteps = new WeakMap<FieldSet, readonly string[]>();
const wideMin = 64;

function stepsIn(set: FieldSet): readonly string[] {
  const known = wideSteps.get(set);
  if (known) return known;
  const steps = Object.keys(set);
  if (steps.length >= wideMin) wideSteps.set(set, steps);
  return steps;
}

/** Includes all steps that both nodes have. */
function stepsOfSmaller(a: FieldSet, b: FieldSet): readonly string[] {
  const steps = stepsIn(b);
  return steps.length >= wideMin && stepsIn(a).length < steps.length ? stepsIn(a) : steps;
}

export function isEmpty(set: FieldSet): boolean {
  return set === emptySet || stepsIn(set).length === 0;
}

/** Whether this node, which must not be the root, is itself in the set. */
export function isMember(node: FieldSet): boolean {
  return Object.hasOwn(node, '.') || isEmpty(node);
}

/** A node with the children of `from`: `from` itself if possible, since a wide node is costly to copy. */
function node(member: boolean, from: FieldSet): FieldSet | undefined {
  const hasDot = Object.hasOwn(from, '.');
  if (stepsIn(from).length === Number(hasDot)) return member ? emptySet : undefined;
  if (member === hasDot) return from;
  return member ? { '.': emptySet, ...from } : withoutDot(from);
}

function childrenOf(fieldSet: FieldSet): [string, FieldSet][] {
  return Object.entries(fieldSet).filter(([step]) => step !== '.');
}

// These three functions run for every write, mostly with empty or disjoint sets, so they allocate only when necessary.

export function intersection(a: FieldSet, b: FieldSet): FieldSet {
  const result: Record<string, FieldSet> = {};
  for (const step of stepsOfSmaller(b, a)) {
    const [child, other] = [a[step], b[step]];
    if (step === '.' || !child || !other) continue;
    const shared = node(isMember(child) && isMember(other), intersection(child, other));
    if (shared) result[step] = shared;
  }
  return result;
}

/** The fields in `a` but not in `b`. Returns `a` itself when the sets are disjoint. */
export function difference(a: FieldSet, b: FieldSet): FieldSet {
  let result: Record<string, FieldSet> | undefined;
  for (const step of stepsOfSmaller(a, b)) {
    const child = step === '.' || !Object.hasOwn(a, step) ? undefined : a[step];
    if (!child || !b[step]) continue;
    const kept = subtractNode(child, b[step]!);
    if (kept === child) continue;
    result ??= { ...a };
    if (kept) result[step] = kept;
    else delete result[step];
  }
  return result ?? a;
}

function subtractNode(a: FieldSet, b: FieldSet): FieldSet | undefined {
  const member = isMember(a);
  const keeps = member && !isMember(b);
  const left = difference(a, b);
  if (left === a && keeps === member) return a;
  return node(keeps, left);
}

/** The fields in either set. Returns `a` itself when `b` adds nothing. */
export function union(a: FieldSet, b: FieldSet): FieldSet {
  let result: Record<string, FieldSet> | undefined;
  for (const step in b) {
    if (step === '.') continue;
    const child = Object.hasOwn(a, step) ? a[step]! : undefined;
    const merged = child ? unionNodes(child, b[step]!) : b[step]!;
    if (merged === child) continue;
    result ??= withoutDot(a);
    result[step] = merged;
  }
  return result ?? a;
}

/** Merges halves: adding one set after another would copy the growing result each time. */
export function unionOf(sets: readonly FieldSet[]): FieldSet {
  if (sets.length <= 1) return sets[0] ?? emptySet;
  const half = sets.length >> 1;
  return union(unionOf(sets.slice(0, half)), unionOf(sets.slice(half)));
}

function withoutDot({ '.': _, ...children }: FieldSet): Record<string, FieldSet> {
  return children;
}

function unionNodes(a: FieldSet, b: FieldSet): FieldSet {
  const member = isMember(a) || isMember(b);
  const children = union(a, b);
  if (member === isMember(a) && (children === a || isEmpty(children))) return a;
  return node(member, children) ?? emptySet;
}

export function withAncestors(set: FieldSet): FieldSet {
  const children = childrenOf(set).map(([step, child]) => [step, node(true, withAncestors(child)) ?? emptySet] as const);
  return Object.fromEntries(children);
}

export function sameSet(a: FieldSet, b: FieldSet): boolean {
  return isEmpty(difference(a, b)) && isEmpty(difference(b, a));
}

/** Builds a new set. */
export class FieldSetBuilder {
  readonly #root: Record<string, FieldSet> = {};
  /** The nodes along the last path, which the next one mostly shares. */
  readonly #along: { step: string; node: Record<string, FieldSet> }[] = [];

  /** A leaf is always `emptySet`: checking for members would get slower with each member of its parent. */
  add(path: readonly string[]): void {
    const along = this.#along;
    const last = path.length - 1;
    let shared = 0;
    while (shared < last && along[shared]?.step === path[shared]) shared++;
    while (along.length > shared) along.pop();
    let at = along.at(-1)?.node ?? this.#root;
    for (let index = shared; index < last; index++) {
      const step = path[index]!;
      let child = at[step] as Record<string, FieldSet> | undefined;
      if (!child || child === emptySet) {
        child = child ? { '.': emptySet } : {};
        at[step] = child;
      }
      at = child;
      along.push({ step, node: at });
    }
    const step = path[last]!;
    const child = at[step] as Record<string, FieldSet> | undefined;
    if (!child) at[step] = emptySet;
    else if (child !== emptySet) child['.'] = emptySet;
  }

  get set(): FieldSet {
    return this.#root;
  }
}

/** The same set in Kubernetes' order. */
export function sorted(set: FieldSet): FieldSet {
  if (isEmpty(set)) return set;
  const result: Record<string, FieldSet> = {};
  for (const step of sortedSteps(set)) result[step] = sorted(set[step]!);
  return result;
}

/** `.`, then names, keys and values; keys by their members, numbers numerically. */
function sortedSteps(set: FieldSet): readonly string[] {
  const steps = stepsIn(set);
  if (steps.length < 2) return steps;
  if (steps.every(isName)) return steps.toSorted();
  const parsed = steps.map((step) => ({ step, parts: partsOf(step) }));
  parsed.sort((a, b) => compareScalars(a.step[0], b.step[0]) || compareParts(a.parts, b.parts));
  return parsed.map(({ step }) => step);
}

const isName = (step: string) => step[0] === 'f' || step === '.';

/** What decides the order of a step. For keys: their names and values, alternating. */
function partsOf(step: string): unknown[] {
  if (isName(step)) return [step];
  const value: unknown = step[0] === 'i' ? Number(step.slice(2)) : JSON.parse(step.slice(2));
  const parts = step[0] === 'k' ? Object.entries(value as object).flat() : [value];
  return parts.map((part) => (typeof part === 'object' ? null : part));
}

function compareParts(a: unknown[], b: unknown[]): number {
  for (let index = 0; index < a.length && index < b.length; index++) {
    const order = compareScalars(a[index], b[index]);
    if (order !== 0) return order;
  }
  return a.length - b.length;
}

const scalarRank = (value: unknown) => ['number', 'string', 'boolean'].indexOf(typeof value);

function compareScalars(a: unknown, b: unknown): number {
  if (typeof a !== typeof b) return scalarRank(a) - scalarRank(b);
  return (a as string) < (b as string) ? -1 : (a as string) > (b as string) ? 1 : 0;
}

/** The paths of all fields, such as `.spec.containers[name="a"].image`, parents first. */
export function pathsOf(set: FieldSet, prefix = '', paths: string[] = []): string[] {
  const steps = sortedSteps(set).filter((step) => step !== '.');
  for (const step of steps) if (isMember(set[step]!)) paths.push(prefix + stepText(step));
  for (const step of steps) if (!isEmpty(set[step]!)) pathsOf(set[step]!, prefix + stepText(step), paths);
  return paths;
}

export function stepText(step: string): string {
  const rest = step.slice(2);
  if (step.startsWith('f:')) return `.${rest}`;
  if (step.startsWith('i:')) return `[${rest}]`;
  if (step.startsWith('v:')) return `[=${rest}]`;
  const members = Object.entries(JSON.parse(rest) as object);
  return `[${members.map(([name, value]) => `${name}=${JSON.stringify(value)}`).join(',')}]`;
}

const depthMax = 256;
/** Keys have a few scalars. managedFields with larger ones are ignored, like all invalid ones. */
const stepValuesMax = 64;

/** Why a caller's value is not a valid set; undefined when it is. */
export function fieldSetProblem(value: unknown, depth = 0): string | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return 'fieldsV1 is not an object';
  if (depth > depthMax) return 'fieldsV1 is nested too deeply';
  for (const [step, child] of Object.entries(value)) {
    const problem = stepProblem(step) ?? fieldSetProblem(child, depth + 1);
    if (problem) return problem;
  }
  return undefined;
}

function stepProblem(step: string): string | undefined {
  if (step === '.' || step.startsWith('f:')) return undefined;
  const rest = step.slice(2);
  if (step.startsWith('i:') && /^\d+$/.test(rest)) return undefined;
  if (!/^[kv]:/.test(step)) return `${JSON.stringify(step)} is not a field`;
  if (countValuesInText(rest) > stepValuesMax) return 'a key in fieldsV1 has too many values';
  try {
    const parsed: unknown = JSON.parse(rest);
    if (step.startsWith('v:') || (typeof parsed === 'object' && parsed !== null && !Array.isArray(parsed))) return undefined;
  } catch {
    // Invalid JSON is reported below.
  }
  return `${JSON.stringify(step)} is not a field`;
}

/**
 * JSON paths for printer columns, scales and selectable fields: `.spec.replicas`, `.items[0].name`, `.a\.b`, `['x']`, `[*]`, and filters
 * such as `.conditions[?(@.type=="Ready")].status`. Parsed once; only comparisons are evaluated.
 */

import { isObject } from '../../lib/collections/json.ts';
import { countSteps, withStepLimit } from '../../lib/step-limit.ts';

type Step =
  | { type: 'member'; name: string }
  | { type: 'index'; at: number }
  | { type: 'slice'; from: number; to: number | undefined }
  | { type: 'all' }
  | { type: 'deep'; name: string }
  | { type: 'filter'; path: Step[]; operator: string | undefined; literal: unknown };

/** A table cell needs no more results. */
const resultsMax = 100;
/** A search that takes more steps finds nothing. Each `..name` can multiply the work. */
const stepsMax = 5_000_000;

/** Returns what the path finds in a value, in order, at most 100 results. */
export type JsonPath = (value: unknown) => unknown[];

export function parseJsonPath(text: string): JsonPath | undefined {
  const steps = stepsOf(text);
  return (
    steps &&
    ((value) =>
      withStepLimit(
        stepsMax,
        () => applySteps([value], steps),
        () => [],
      ))
  );
}

/** The names in a path that consists only of names, such as `.spec.replicas`. */
export function simplePath(text: string): string[] | undefined {
  const names = stepsOf(text)?.map((step) => (step.type === 'member' ? step.name : undefined));
  return names?.every((name) => name !== undefined) ? (names as string[]) : undefined;
}

const stepShapes: [RegExp, (found: RegExpExecArray) => Step | undefined][] = [
  [/^\.\.((?:\\.|[^.[\]\s])+)/, ([, name = '']) => ({ type: 'deep', name: unescaped(name) })],
  [/^\.?\*|^\.?\[\*\]/, () => ({ type: 'all' })],
  [/^\.((?:\\.|[^.[\]\s])+)/, ([, name = '']) => ({ type: 'member', name: unescaped(name) })],
  [/^\.?\[(-?\d+)\]/, ([, at]) => ({ type: 'index', at: Number(at) })],
  [/^\.?\[(-?\d*):(-?\d*)\]/, ([, from, to]) => ({ type: 'slice', from: Number(from || 0), to: to ? Number(to) : undefined })],
  [/^\.?\['((?:\\.|[^'\\])*)'\]/, ([, name = '']) => ({ type: 'member', name: unescaped(name) })],
  [/^\.?\["((?:\\.|[^"\\])*)"\]/, ([, name = '']) => ({ type: 'member', name: unescaped(name) })],
  [/^\.?\[\?\(\s*@((?:"[^"]*"|'[^']*'|[^"'])*?)\)\]/, ([, inside = '']) => filterOf(inside.trimEnd())],
];

function stepsOf(text: string): Step[] | undefined {
  const steps: Step[] = [];
  let rest = text.replace(/^\{(.*)\}$/s, '$1').replace(/^\$/, '');
  if (rest === '.') return steps;
  if (!/^[.[]/.test(rest)) return undefined;
  while (rest !== '') {
    let step: Step | undefined;
    for (const [shape, make] of stepShapes) {
      const found = shape.exec(rest);
      if (!found) continue;
      step = make(found);
      rest = rest.slice(found[0].length);
      break;
    }
    if (!step) return undefined;
    steps.push(step);
  }
  return steps;
}

function filterOf(inside: string): Step | undefined {
  const compared = /^(.*?)(==|!=|<=|>=|<|>)(.*)$/s.exec(inside);
  const path = stepsOf(compared ? compared[1]?.trimEnd() || '.' : inside);
  if (!path) return undefined;
  if (!compared) return { type: 'filter', path, operator: undefined, literal: undefined };
  const literal = literalOf(compared[3]?.trimStart() ?? '');
  return literal === undefined ? undefined : { type: 'filter', path, operator: compared[2], literal };
}

function literalOf(text: string): unknown {
  const quoted = /^(["'])(.*)\1$/s.exec(text);
  if (quoted) return quoted[2];
  if (text === 'true' || text === 'false') return text === 'true';
  return text !== '' && Number.isFinite(Number(text)) ? Number(text) : undefined;
}

const unescaped = (name: string) => name.replace(/\\(.)/g, '$1');

function applySteps(values: unknown[], steps: readonly Step[]): unknown[] {
  let found = values;
  for (const step of steps) {
    countSteps(10);
    const next: unknown[] = [];
    for (const value of found) if (next.length < resultsMax) stepInto(value, step, next);
    found = next;
  }
  return found;
}

/** Adds to `found`, up to the limit. */
function stepInto(value: unknown, step: Step, found: unknown[]): void {
  if (typeof value !== 'object' || value === null) return;
  const room = resultsMax - found.length;
  const items: unknown[] = Array.isArray(value) ? value : [];
  switch (step.type) {
    case 'member':
      if (isObject(value) && Object.hasOwn(value, step.name)) found.push(value[step.name]);
      return;
    case 'index':
      if (step.at < items.length && step.at >= -items.length) found.push(items.at(step.at));
      return;
    case 'slice':
      countSteps(items.length);
      found.push(...items.slice(step.from, step.to).slice(0, room));
      return;
    case 'all':
      found.push(...membersOf(value).slice(0, room));
      return;
    case 'deep':
      if (isObject(value) && Object.hasOwn(value, step.name)) found.push(value[step.name]);
      for (const member of membersOf(value)) if (found.length < resultsMax) stepInto(member, step, found);
      return;
    case 'filter':
      for (const item of items) if (found.length < resultsMax && passes(item, step)) found.push(item);
  }
}

function membersOf(value: object): unknown[] {
  const members = Array.isArray(value) ? value : Object.values(value);
  countSteps(10 + members.length * (members === value ? 2 : 30));
  return members;
}

function passes(item: unknown, { path, operator, literal }: Extract<Step, { type: 'filter' }>): boolean {
  countSteps(10);
  const [left] = applySteps([item], path);
  if (operator === undefined) return left !== undefined;
  if (left === undefined) return false;
  if (operator === '==') return left === literal;
  if (operator === '!=') return left !== literal;
  if (typeof left !== typeof literal || (typeof left !== 'number' && typeof left !== 'string')) return false;
  const [a, b] = [left, literal as typeof left];
  if (operator === '<') return a < b;
  if (operator === '<=') return a <= b;
  return operator === '>' ? a > b : a >= b;
}

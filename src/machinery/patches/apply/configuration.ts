/** Finds errors in a configuration for apply: unknown fields, and list items with equal keys. */

import { isObject } from '../../../lib/collections/json.ts';
import { firstProblems } from '../../bodies/listed-problems.ts';
import { stepText } from './field-set.ts';
import type { Shape } from './shapes.ts';
import { isAbsent, type ListShape, type Members, memberShape, stepOf } from './values.ts';

const problemsMax = 20;

/** At most 20 messages, each beginning with a path. */
export function problemsOf(value: unknown, shape: Shape): string[] {
  const problems: string[] = [];
  visit(value, shape, '', problems);
  return firstProblems(problems, problemsMax);
}

function visit(value: unknown, shape: Shape, path: string, problems: string[]): void {
  if (isAbsent(value) || problems.length >= problemsMax) return;
  if (shape.form === 'leaf') {
    if (shape.within) visit(value, shape.within, path, problems);
    if (!shape.item || !Array.isArray(value)) return;
    for (const [index, item] of value.entries()) visit(item, shape.item, `${path}[${index}]`, problems);
  } else if (shape.form === 'keyed' || shape.form === 'set') visitItems(value, shape, path, problems);
  else if (isObject(value)) visitMembers(value, shape, path, problems);
}

function visitMembers(value: Members, shape: Shape, path: string, problems: string[]): void {
  for (const [name, member] of Object.entries(value)) {
    if (problems.length >= problemsMax) return;
    const at = `${path}.${name}`;
    if (shape.form === 'struct' && !shape.field(name)) problems.push(`${at}: field not declared in schema`);
    else visit(member, memberShape(shape, name), at, problems);
  }
}

function visitItems(value: unknown, shape: ListShape, path: string, problems: string[]): void {
  if (!Array.isArray(value)) return;
  const seen = new Set<string>();
  for (const [index, item] of value.entries()) {
    if (problems.length >= problemsMax) return;
    const step = stepOf(item, shape);
    if (step === undefined) problems.push(`${path}: element ${index}: ${keyProblem(item, shape)}`);
    else if (seen.has(step)) problems.push(`${path}: duplicate entries for key ${stepText(step)}`);
    else if (shape.form === 'keyed') visit(item, shape.item, `${path}${stepText(step)}`, problems);
    if (step !== undefined) seen.add(step);
  }
}

function keyProblem(item: unknown, shape: ListShape): string {
  if (shape.form === 'set') return 'an item of a set must be a scalar';
  if (!isObject(item)) return 'associative list with keys may not have non-map elements';
  const keys = shape.keys.map((key) => JSON.stringify(key)).join(' ');
  return `associative list with keys has an element that omits all key fields [${keys}] (and doesn't have default values for any key fields)`;
}

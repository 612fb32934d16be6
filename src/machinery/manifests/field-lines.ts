/** The source line of each value in an object, in depth-first order. A syntax tree would take fifty times the memory. Pure. */
import type { YamlLocation } from '../bodies/yaml-text.ts';

function membersOf(value: unknown): Iterable<[string | number, unknown]> {
  if (Array.isArray(value)) return value.entries();
  return typeof value === 'object' && value !== null ? Object.entries(value) : [];
}

export function fieldLines(object: unknown, location: YamlLocation): Uint32Array {
  const lines: number[] = [];
  const visit = (value: unknown, at: YamlLocation): void => {
    lines.push(at.line);
    for (const [key, member] of membersOf(value)) visit(member, at.at(key));
  };
  visit(object, location);
  return new Uint32Array(lines);
}

function valueCount(value: unknown): number {
  let count = 1;
  for (const [, member] of membersOf(value)) count += valueCount(member);
  return count;
}

/** The line of a field such as `spec.containers[0].name`, or else of its parent. */
export function lineOfField(object: unknown, lines: Uint32Array, field: string): number {
  let [value, position] = [object, 0];
  for (const [, index, name] of field.matchAll(/\[([^[\]]*)\]|([^.[\]]+)/g)) {
    const members = [...membersOf(value)];
    const found = members.findIndex(([key]) => String(key) === (name ?? index));
    if (found < 0) break;
    position = members.slice(0, found).reduce((sum, [, member]) => sum + valueCount(member), position + 1);
    value = members[found]![1];
  }
  return lines[position]!;
}

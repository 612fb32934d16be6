/** The source line of each value in an object, in depth-first order. A syntax tree would take fifty times the memory. Pure. */

/** As `YamlLocation`, which the dashboard cannot import. */
interface Location {
  line: number;
  at(part: string | number): Location;
}

function membersOf(value: unknown): Iterable<[string | number, unknown]> {
  if (Array.isArray(value)) return value.entries();
  return typeof value === 'object' && value !== null ? Object.entries(value) : [];
}

export function fieldLines(object: unknown, location: Location): Uint32Array {
  const lines: number[] = [];
  const visit = (value: unknown, at: Location): void => {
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

/** The length of the step to `key` with which `path` begins; 0 if it has none. A key may contain dots. */
function stepLength(path: string, key: string | number): number {
  const step = [`.${key}`, `[${key}]`].find((one) => path.startsWith(one) && /^[.[]?$/.test(path.charAt(one.length)));
  return step?.length ?? 0;
}

/** The line of a field such as `spec.containers[0].name`, or else of its parent. */
export function lineOfField(object: unknown, lines: ArrayLike<number>, field: string): number {
  let [value, position, rest] = [object, 0, `.${field}`];
  for (;;) {
    const members = [...membersOf(value)];
    const lengths = members.map(([key]) => stepLength(rest, key));
    const longest = lengths.reduce((a, b) => Math.max(a, b), 0);
    if (longest === 0) return lines[position]!;

    const found = lengths.indexOf(longest);
    position = members.slice(0, found).reduce((sum, [, member]) => sum + valueCount(member), position + 1);
    [value, rest] = [members[found]![1], rest.slice(longest)];
  }
}

/** Copies only the named fields of a value, so that a field added later stays out of a support bundle until it is listed. Pure. */

type Fields = Record<string, unknown>;

const isFields = (value: unknown): value is Fields => typeof value === 'object' && value !== null;

/**
 * `paths` are separated by white space and look like `status.conditions.type`. Arrays are transparent, `*` matches any key, and `{a,b}` at the
 * end lists several keys. A path selects only scalars: one that ends at an object copies nothing of it.
 */
export function pick(value: unknown, paths: string): unknown {
  const expanded = paths
    .trim()
    .split(/\s+/)
    .flatMap((path) => {
      const [prefix = '', keys = ''] = path.split(/[{}]/);
      return keys.split(',').map((key) => `${prefix}${key}`.split('.'));
    });
  return select(value, expanded);
}

function select(value: unknown, paths: readonly string[][]): unknown {
  if (Array.isArray(value)) return value.map((item) => select(item, paths)).filter((item) => item !== undefined);
  if (!isFields(value)) return paths.some((path) => path.length === 0) ? value : undefined;
  const entries = Object.entries(value).flatMap(([key, field]) => {
    const below = paths.filter(([first]) => first === key || first === '*').map((path) => path.slice(1));
    const selected = below.length > 0 ? select(field, below) : undefined;
    return selected === undefined ? [] : [[key, selected]];
  });
  return entries.length > 0 ? Object.fromEntries(entries) : undefined;
}

/** Every string in a value, at any depth. */
export function stringsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return isFields(value) ? Object.values(value).flatMap(stringsIn) : [];
}

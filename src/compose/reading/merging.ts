/** What several files say of the same thing, and a service that extends another one. The later value counts. */
import { type Fields, isFields, isList, isText, pairsOf, stringOf, type Value, wordOf } from '../value.ts';

/** The lists of a service that are replaced; others are appended to. */
const replaced = new Set(['command', 'entrypoint', 'test']);
const pairs = new Set(['environment', 'labels', 'annotations', 'args', 'sysctls', 'extra_hosts']);
/** Lists of names, or names with more about each. */
const named = new Set(['depends_on', 'networks']);
/** Lists in which only one may have a key. */
const keyed: Record<string, (item: Value) => string> = {
  volumes: (item) => (isText(item) ? (stringOf(item).split(':')[1] ?? stringOf(item)) : partsOf(item, 'target')),
  devices: (item) => (isText(item) ? (stringOf(item).split(':')[1] ?? stringOf(item)) : partsOf(item, 'target')),
  ports: (item) =>
    isText(item) ? stringOf(item).replace(/\/tcp$/, '') : partsOf(item, 'host_ip', 'published', 'target', 'protocol'),
  secrets: (item) => (isText(item) ? stringOf(item) : partsOf(item, 'target') || partsOf(item, 'source')),
  configs: (item) => (isText(item) ? `/${stringOf(item)}` : partsOf(item, 'target') || `/${partsOf(item, 'source')}`),
};

const partsOf = (item: Value, ...names: string[]) =>
  names.map((name) => (isFields(item) ? (wordOf(item.fields.get(name)) ?? '') : '')).join(':');

/** Two whole files. The keys of their sections are names that people chose. */
export const mergedFiles = (before: Fields, after: Fields): Fields =>
  mergedFields(before, after, (section, one, other) =>
    isFields(one) && isFields(other)
      ? mergedFields(one, other, (_, earlier, later) =>
          isFields(earlier) && isFields(later) ? mergedServices(earlier, later) : merged('', earlier, later),
        )
      : merged(section, one, other),
  );

export const mergedServices = (before: Fields, after: Fields): Fields => mergedFields(before, after, merged);

function mergedFields(before: Fields, after: Fields, both: (key: string, before: Value, after: Value) => Value): Fields {
  const fields = new Map(before.fields);
  for (const [key, value] of after.fields) {
    const earlier = fields.get(key);
    if (value.instead === 'reset') fields.delete(key);
    else fields.set(key, earlier && value.instead !== 'override' ? both(key, earlier, value) : value);
  }
  return { ...after, fields };
}

function merged(key: string, before: Value, after: Value): Value {
  if (replaced.has(key)) return after;
  if (isText(after) && after.text === undefined && !isText(before)) return before;
  if (isFields(before) && isFields(after)) return mergedFields(before, after, merged);
  if ((pairs.has(key) || named.has(key)) && !isText(before) && !isText(after)) {
    const separator = key === 'extra_hosts' ? /[:=]/ : /=/;
    const [one, other] = [before, after].map((value): Fields => ({ place: value.place, fields: pairsOf(value, separator) }));
    return mergedFields(one!, other!, merged);
  }
  if (!isList(before) || !isList(after)) return after;
  const keyOf = Object.hasOwn(keyed, key) ? keyed[key]! : (item: Value) => (isText(item) ? stringOf(item) : item);
  return { ...after, items: [...new Map([...before.items, ...after.items].map((item) => [keyOf(item), item])).values()] };
}

/** Merge rules for multiple files and for `extends`. The later value wins. */
import { posix } from 'node:path';
import { type Fields, isFields, isList, isText, itemsOf, longFormOf, pairsOf, stringOf, type Value, wordOf } from '../value.ts';

const words = (text: string) => new Set(text.split(' '));

/** These sets hold paths below a service. Other lists are appended to. */
const replaced = words('command entrypoint healthcheck.test');
const pairs = words(
  'environment labels annotations sysctls deploy.labels build.args build.labels build.ssh build.additional_contexts',
);
/** Lists that may be written as one string. */
const sequences = words('env_file label_file dns dns_opt dns_search tmpfs');

const field = (item: Value, name: string) => (isFields(item) ? wordOf(item.fields.get(name)) : undefined);
const mountTarget = (item: Value) =>
  posix.resolve('/', (isText(item) ? stringOf(item).split(':').slice(0, 2).at(-1) : field(item, 'target')) ?? '');
const fileTarget = (directory: string) => (item: Value) =>
  posix.resolve(directory, isText(item) ? stringOf(item) : (field(item, 'target') ?? field(item, 'source') ?? ''));

/** Lists whose items are unique by key. */
const keyed = new Map<string, (item: Value) => string>([
  ['volumes', mountTarget],
  ['devices', (item) => (isFields(item) && !field(item, 'target') ? (field(item, 'source') ?? '') : mountTarget(item))],
  ['secrets', fileTarget('/run/secrets')],
  ['configs', fileTarget('/')],
  ['env_file', (item) => posix.resolve(item.location.dir, isText(item) ? stringOf(item) : (field(item, 'path') ?? ''))],
]);
const distinct = words('cap_add cap_drop dns dns_opt dns_search links tmpfs security_opt group_add profiles');

export function mergedFiles(files: readonly Value[]): Value {
  const merger = new Merger();
  return files.reduce((before, after) => merger.merged([], before, after));
}

export const mergedServices = (before: Fields, after: Fields): Fields =>
  new Merger().mergedFields(['services', ''], before, after);

/** Keeps the last of the items that have the same key, at the position of the first. */
export function withoutDuplicates(service: Fields): Fields {
  const fields = [...service.fields].map(([key, value]): [string, Value] => {
    const keyOf = keyed.get(key) ?? (distinct.has(key) ? stringOf : undefined);
    if (!keyOf || !isList(value)) return [key, value];
    return [key, { ...value, items: [...new Map(value.items.map((item) => [keyOf(item), item])).values()] }];
  });
  return { ...service, fields: new Map(fields) };
}

/**
 * A file that is included along several paths brings the very same items again, so lists would double at each level. Keeps the first
 * of them, which has the position, and the last, which wins.
 */
export function withoutRepeats(value: Value): Value {
  if (isText(value)) return value;
  if (isFields(value)) return { ...value, fields: new Map([...value.fields].map(([key, one]) => [key, withoutRepeats(one)])) };
  const positions = Map.groupBy(value.items.keys(), (index) => value.items[index]!);
  const isKept = (item: Value, index: number) => index === positions.get(item)![0] || index === positions.get(item)!.at(-1);
  return { ...value, items: value.items.filter(isKept) };
}

/** Removes values tagged `!reset`, after the last merge. A value without any keeps its identity. */
export function withoutResets(value: Value): Value {
  if (isText(value)) return value;
  const stays = ({ instead }: Value) => instead !== 'reset';
  if (isList(value)) {
    const items = value.items.filter(stays).map(withoutResets);
    return value.items.every((item, index) => item === items[index]) ? value : { ...value, items };
  }
  const fields = new Map([...value.fields].filter(([, one]) => stays(one)).map(([key, one]) => [key, withoutResets(one)]));
  return [...value.fields].every(([key, one]) => one === fields.get(key)) ? value : { ...value, fields };
}

/** Copies a mapping or list of its inputs once, and then adds to the copy. So merging many files takes linear time. */
class Merger {
  readonly #ownFields = new Map<Fields['fields'], Map<string, Value>>();
  readonly #ownLists = new Map<readonly Value[], Value[]>();

  merged(path: readonly string[], before: Value, after: Value): Value {
    const key = path[0] === 'services' ? path.slice(2).join('.') : '';
    const { location } = after;
    if (replaced.has(key)) return after;
    if (isText(after) && after.text === undefined) return before;
    if (pairs.has(key)) {
      const fields = this.#writable(pairsOf(before));
      for (const [name, value] of pairsOf(after)) fields.set(name, value);
      return { location, fields };
    }
    if (sequences.has(key)) return { location, items: this.#appended(itemsOf(before), itemsOf(after)) };
    if (key === 'extra_hosts' || key === 'build.extra_hosts')
      return { location, items: this.#appended(hostEntries(before), hostEntries(after)) };
    if (key === 'build') return this.mergedFields(path, longBuild(before), longBuild(after));
    if (key === 'networks') return this.mergedFields(path, named(before), named(after));
    if (key === 'depends_on') return this.mergedFields(path, dependencies(before), dependencies(after));
    if (isFields(before) && isFields(after)) return this.mergedFields(path, before, after);
    return isList(before) && isList(after) ? { location, items: this.#appended(before.items, after.items) } : after;
  }

  mergedFields(path: readonly string[], before: Fields, after: Fields): Fields {
    const fields = this.#writable(before.fields);
    for (const [key, value] of after.fields) {
      const earlier = fields.get(key);
      fields.set(
        key,
        earlier && earlier.instead !== 'reset' && !value.instead ? this.merged([...path, key], earlier, value) : value,
      );
    }
    return { location: after.location, fields };
  }

  #writable(fields: Fields['fields']): Map<string, Value> {
    const own = this.#ownFields.get(fields) ?? new Map(fields);
    this.#ownFields.set(own, own);
    return own;
  }

  #appended(before: readonly Value[], after: readonly Value[]): readonly Value[] {
    const own = this.#ownLists.get(before) ?? [...before];
    this.#ownLists.set(own, own);
    for (const item of after) own.push(item);
    return own;
  }
}

const longBuild = (value: Value): Fields => ({ location: value.location, fields: longFormOf(value, 'context') });
const named = (value: Value): Fields => ({ location: value.location, fields: pairsOf(value) });

/** A name in a list has the default condition, which overrides an earlier one. */
function dependencies(value: Value): Fields {
  if (!isList(value)) return named(value);
  const started = ({ location }: Value): Fields => ({
    location,
    fields: new Map([['condition', { location, text: 'service_started' }]]),
  });
  return { location: value.location, fields: new Map(value.items.map((item) => [stringOf(item), started(item)])) };
}

/** `extra_hosts` as a list of `HOST=ADDRESS` or `HOST:ADDRESS`. A host may have several addresses. */
export function hostEntries(value: Value | undefined): readonly Value[] {
  if (!value || !isFields(value)) return itemsOf(value);
  return [...value.fields].flatMap(([host, addresses]) =>
    itemsOf(addresses).map((item) => ({ location: item.location, text: `${host}=${stringOf(item)}` })),
  );
}

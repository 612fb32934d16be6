/**
 * Damages valid objects as typos, templates and hostile users do, for the property tests of what nodes read. The results need not
 * pass any schema: an earlier release, or a chart's own CRD, may have admitted them.
 */
import * as fc from 'fast-check';

/** For `fc.assert`. MALFORMED_SEED and MALFORMED_RUNS select the long form. */
export const malformedRuns = (quickRuns: number) => ({
  seed: Number(process.env.MALFORMED_SEED ?? 1),
  numRuns: Number(process.env.MALFORMED_RUNS ?? quickRuns),
});

/** Part of each text that tries to start a line or name a file, so that a test can look for it. */
export const marker = 'injected';

/** What has a meaning in paths, shells, haproxy, nftables, Lua, URLs, regular expressions and terminals. */
export const hostileTexts: readonly string[] = [
  ...['', ' ', '.', '..', '/', '*', '-', '--help', '\0', '\ud800', 'é', '\u202e', '\x1b[2J', '__proto__', 'constructor'],
  ...[`/../../${marker}`, `../${marker}`, `%2f..%2f..%2f${marker}`, `\\..\\${marker}`, `?${marker}`, `#${marker}`],
  ...[`\n# ${marker}\n#`, `\r\n${marker}`, `\n  http-request deny # ${marker}\n`, `; flush ruleset # ${marker}`],
  ...[' a b', '\t', '"', "'", '`', '\\', '{', '}', '(', ')', '[', ']', ',', ';', ':', '|', '_', '%', '%[src]', '$1', '$(id)'],
  ...['"]]--', '(a+)+$', '010.0.0.1', '::ffff:10.0.0.1', 'fe80::1%eth0', '0.0.0.0/33', '-1', '1e9', '9'.repeat(20), `\${PATH}`],
  ...[64, 254, 5_000, 70_000].map((length) => 'x'.repeat(length)),
];

const oddNumbers = [0, -1, 1, 1.5, 65_536, 2 ** 31, 2 ** 32, 2 ** 53, 1e21, 1e-7];

export interface DamageOptions {
  /** Keeps each field's JSON type, as the API's decoding does for built-in kinds. */
  keepsTypes?: boolean;
  /** More strings to try, such as the names of the objects themselves, which make cycles. */
  texts?: readonly string[];
  /** Selects fields by their path, such as `spec.rules.0.host`. Default: all. */
  mayDamage?: (path: string) => boolean;
}

type Path = (string | number)[];
export type Damage = (value: unknown) => unknown;

/** The API checks the rest of the metadata for every kind. */
const isOpen = ([first, second]: Path) =>
  first === 'metadata' ? second === 'annotations' : first !== 'apiVersion' && first !== 'kind';

function pathsIn(value: unknown, path: Path = []): Path[] {
  if (typeof value !== 'object' || value === null) return [];
  const keys = Array.isArray(value) ? value.map((_, index) => index) : Object.keys(value);
  return keys.flatMap((key) => [[...path, key], ...pathsIn((value as never)[key], [...path, key])]);
}

function ofSameType(texts: readonly string[]): fc.Arbitrary<Damage> {
  const text =
    texts.length > 0 ? fc.oneof(fc.constantFrom(...hostileTexts), fc.constantFrom(...texts)) : fc.constantFrom(...hostileTexts);
  const choices = fc.tuple(text, fc.constantFrom(...oddNumbers), fc.nat(2));

  return choices.map(([text, number, form]) => (value) => {
    if (typeof value === 'string') return [text, value + text, text + value][form];
    if (typeof value === 'number') return number;
    if (typeof value === 'boolean') return !value;
    if (Array.isArray(value)) return [[], [...value, ...value], Array.from({ length: 70 }, () => value.slice(0, 1)).flat()][form];
    return form === 0 ? {} : undefined;
  });
}

const ofOtherType = fc.constantFrom<Damage>(
  () => null,
  () => undefined,
  () => true,
  () => 7,
  () => 'text',
  () => [],
  () => [null],
  () => ({}),
  () => ({ length: 1, toString: 1 }),
  // A dash too many, and a forgotten one.
  (value) => [value],
  (value) => (Array.isArray(value) ? value[0] : JSON.stringify(value)),
);

/** A copy of `object` with one to three damaged fields. */
export function malformed<T extends object>(object: T, options: DamageOptions = {}): fc.Arbitrary<T> {
  const { keepsTypes = false, texts = [], mayDamage = () => true } = options;
  const damage = fc.record({
    path: fc.constantFrom(...fieldsOf(object).filter((path) => mayDamage(path.join('.')))),
    same: ofSameType(texts),
    other: keepsTypes ? fc.constant(undefined) : fc.option(ofOtherType, { nil: undefined, freq: 2 }),
  });

  return fc.array(damage, { minLength: 1, maxLength: 3 }).map((damages) =>
    // Annotations are strings in every kind.
    damages.reduce((copy, { path, same, other }) => damaged(copy, path, path[0] === 'metadata' ? same : (other ?? same)), object),
  );
}

/** The paths of the fields that can be damaged. */
export const fieldsOf = (object: object): Path[] => pathsIn(object).filter(isOpen);

/** A copy of `object`, which is equal to it if it lacks the field. */
export function damaged<T extends object>(object: T, path: Path, damage: Damage): T {
  const copy = structuredClone(object);
  const parent = path.slice(0, -1).reduce((value: unknown, key) => (value as never)?.[key], copy) as Record<string, unknown>;
  const key = path.at(-1) as string;
  if (typeof parent !== 'object' || parent === null || !(key in parent)) return copy;

  const next = damage(parent[key]);
  if (next === undefined && Array.isArray(parent)) parent.splice(Number(key), 1);
  else parent[key] = next;
  return JSON.parse(JSON.stringify(copy));
}

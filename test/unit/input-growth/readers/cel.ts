/** CEL expressions and regular expressions. */
import { validateDeviceClaim } from '../../../../src/api/kinds/devices/request-validation.ts';
import { CelBudget, CelEnvironment, CelError, celCosts, celTypes } from '../../../../src/cel/index.ts';
import { containsMatch } from '../../../../src/lib/regex/index.ts';
import { PatternError } from '../../../../src/lib/regex/syntax.ts';
import { depth, length, nested, type Reader, references, refused, repeated } from '../reader.ts';

/** Runs `test` n times, with a list and a text whose sizes also grow with n. */
const loop = (n: number, test: string) =>
  `cel.bind(list, lists.range(${n}), cel.bind(text, list.map(i, 'abcdefgh').join(), list.all(i, ${test})))`;

const environment = new CelEnvironment({ variables: { self: celTypes.dyn } });
const self = { name: 'a-b', items: [{ port: 80 }, { port: 1.5 }, null], labels: { app: 'web' } };

const expressions: Reader<string> = {
  name: 'CEL',
  read: (text) => environment.compile(text).evaluate({ self }, new CelBudget(celCosts.perCall)),
  isRefusal: (error) => error instanceof CelError,
  growths: [
    length('comparisons', 150, (n) => repeated(n, () => '1==1', '&&'), { sizeAtLimit: 10_000 }),
    length('list items', 1_000, (n) => `[${'1,'.repeat(n)}]`),
    length('unknown characters', 1_500, (n) => '#'.repeat(n), refused),
    length('unknown names', 300, (n) => `[${'a,\n'.repeat(n)}]`, refused),
    length('escapes', 2_000, (n) => `b'${'\\x00'.repeat(n)}'`),
    length('a loop', 2_000, (n) => `lists.range(${n}).all(i, i >= 0)`, { sizeAtLimit: 166_000 }),
    depth('parentheses', 2_000, (n) => '('.repeat(n), refused),
    depth('chains within chains', 12, (n) => `${'('.repeat(n)}1${`${'+1'.repeat(100)})`.repeat(n)}`, refused),
    references('the size of a text', 4_000, (n) => loop(n, 'size(text) > 0'), refused),
    references('a text as a key', 4_000, (n) => loop(n, `!(text in ['a'])`), refused),
    references('a list in a list', 4_000, (n) => loop(n, '[list].distinct().size() > 0'), refused),
    nested('types that double', 20, (n) => `[1]${'.map(x, {x: x})'.repeat(n)}`, refused),
    nested('values that double', 20, (n) => `[dyn(1)]${'.map(x, dyn([x, x]))'.repeat(n)}.distinct()`, refused),
  ],
  samples: [
    `self.items.exists(i, i.?port.orValue(0) > 1) && has(self.labels.app) ? {'a': [1u, 2u]}['a'][0] : uint(-1.5e1)`,
    `cel.bind(x, self.name.split('-'), '%s %.2f %x'.format([x.sort(), 1.5, b'\\xff']) + x.join(r"\\d")).findAll('[a-c]+|\\\\d{2}')`,
    `[dyn(1), dyn(self.items[1].port)].sum() + size(self.labels.transformMap(k, v, v.charAt(1))) // sum`,
    `cidr('10.0.0.0/8').containsIP(ip('::1')) || url('https://a:1/?b=c').getQuery().b[0] == string(quantity('1Ki').asInteger())`,
    `timestamp('2024-02-29T12:00:00Z').getHours('+01:00') < duration('1h').getMinutes() && semver('1.2.3').major() in [1, 2]`,
    `dyn([optional.of(self.items[2]), optional.none()]).unwrapOpt().flatten(1).distinct().slice(0, 1).sortBy(x, 1).reverse()`,
  ],
};

let reads = 0;

/** The input is a pattern, and in its second line the text. */
const patterns: Reader<string> = {
  name: 'regular expressions',
  read(input) {
    const [pattern = '', text = 'ab1 é😀'] = input.split('\n');
    // The group makes the pattern new to the cache.
    return containsMatch(text, `(?P<n${reads++}>)${pattern}`);
  },
  isRefusal: (error) => error instanceof PatternError,
  growths: [
    length('a text', 20_000, (n) => `^(a|aa)+$\n${'a'.repeat(n)}!`),
    length('a class and a text', 2_000, (n) => `[${repeated(n, (i) => String.fromCodePoint(0x100 + 2 * i))}]\n${'a'.repeat(n)}`),
    length('named classes and a text', 500, (n) => `[${'\\pN[:^alpha:]'.repeat(n)}]\n${'a'.repeat(n)}`),
    length('quotes', 2_000, (n) => '\\Q\\E'.repeat(n)),
    length('groups', 2_000, (n) => '()'.repeat(n), { sizeAtLimit: 49_000 }),
    depth('unclosed groups', 5_000, (n) => '('.repeat(n), refused),
    references('empty groups, repeated', 100, (n) => `(${'()'.repeat(20 * n)}a){${n}}`),
    nested('empty repetitions', 20, (n) => `${'('.repeat(n)}${'){1000}'.repeat(n)}`),
    nested('repetitions', 20, (n) => `${'('.repeat(n)}a${'){9}'.repeat(n)}`, refused),
  ],
  samples: ['(?i)^(?P<a>[^a-c\\d[:alpha:]]+?|\\pL{1,3})*\\b$', '(?s-m:.\\x{1F600}\\101\\Q.*\\E)|\\P{Greek}{2,}\\z'],
};

const claims: Reader<string> = {
  name: 'device selectors of a claim',
  read(expression) {
    const exactly = {
      deviceClassName: 'gpu',
      allocationMode: 'ExactCount',
      count: 1,
      selectors: Array(32).fill({ cel: { expression } }),
    };
    return validateDeviceClaim({ requests: Array.from({ length: 32 }, (_, index) => ({ name: `r${index}`, exactly })) }, 'spec');
  },
  isRefusal: () => false,
  growths: [nested('types that double', 2, (n) => `[1]${'.map(x, {x: x})'.repeat(n)} == []`, { sizeAtLimit: 20 })],
};

export const readers: Reader<string>[] = [expressions, patterns, claims];

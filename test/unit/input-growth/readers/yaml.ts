/** YAML, as requests, manifests and Compose files are read. */
import { readYaml, type YamlLocation, YamlProblem } from '../../../../src/machinery/bodies/yaml-text.ts';
import { type Growth, length, type Reader, refused, repeated } from '../reader.ts';

/** Kubernetes allows this indentation, and the library does not, so the text is read a second time. */
const loose = 'loose: [\nx]\n';

const aliases: Growth<string>[] = [
  {
    dimension: 'references',
    name: 'anchors that are used once',
    size: 100,
    input: (n) => repeated(n, (i) => `- &a${i} [x]\n- &b${i} [*a${i}]\n- *b${i}\n`),
  },
  { dimension: 'references', name: 'one anchor', size: 400, input: (n) => `- &a {b: c}\n${'- *a\n'.repeat(n)}` },
  {
    dimension: 'references',
    name: 'merge keys',
    size: 100,
    input: (n, random) => `- &m0 {a: b}\n${repeated(n, (i) => `- &m${i + 1} {<<: *m${random.int(i + 1)}, k${i}: v}\n`)}`,
  },
  {
    dimension: 'nested references',
    name: 'each anchor uses the last twice',
    size: 100,
    input: (n) => `- &a0 x\n${repeated(n, (i) => `- &a${i + 1} [*a${i}, *a${i}]\n`)}`,
    ...refused,
  },
  {
    dimension: 'nested references',
    name: 'a chain of merge keys',
    size: 1_000,
    input: (n) => `- &a0 {}\n${repeated(n, (i) => `- &a${i + 1} {<<: *a${i}, k${i}: v}\n`)}`,
    ...refused,
  },
];

const growths: Growth<string>[] = [
  length('keys', 300, (n) => repeated(n, (i) => `key${i}: value\n`), { sizeAtLimit: 140_000 }),
  length('duplicate keys', 300, (n) => 'key: value\n'.repeat(n)),
  length('items in one line', 500, (n) => `[${'1,'.repeat(n)}]`, { sizeAtLimit: 330_000 }),
  length('a plain scalar with blanks', 10_000, (n) => `a: b${' '.repeat(n)}c\n  d`),
  length('a quoted scalar with blanks', 10_000, (n) => `a: 'b${' '.repeat(n)}c\n  d'`),
  length('escapes', 10_000, (n) => `a: "${'\\\\\\"'.repeat(n)}"`),
  length('a block scalar', 3_000, (n) => `a: >\n${'  b\n\n'.repeat(n)}${'\n'.repeat(n)}`),
  length('digits', 10_000, (n) => `- ${'1'.repeat(n)}x\n- ${'0'.repeat(n)}9007199254740993\n- ${'1_'.repeat(n)}:x`),
  length('comments and empty lines', 1_000, (n) => `a:\n${'  # b\n\n'.repeat(n)}  c: d`),
  length('empty documents', 10_000, (n) => `a: b\n${'---\n# c\n'.repeat(n)}`),
  length('unknown tags', 300, (n) => '- !a b\n'.repeat(n)),
  length('loose flow collections', 100, (n) => repeated(n, (i) => `k${i}: [\nx]\n`)),
  length('quoted scalars in one line', 500, (n) => `${loose}a: ${'"b" '.repeat(n)}`, refused),
  length('unclosed quotes', 200, (n) => `${loose}${repeated(n, (i) => `k${i}: "b\n`)}`, refused),
  length('errors', 2_000, (n) => `a: [${','.repeat(n)}]`, { ...refused, sizeAtLimit: 990_000 }),
  length('errors between documents', 2_000, (n) => '] '.repeat(n), refused),
  { dimension: 'depth', name: 'flow sequences', size: 45, input: (n) => `${'['.repeat(n)}${']'.repeat(n)}` },
  { dimension: 'depth', name: 'unclosed brackets', size: 100_000, input: (n) => '['.repeat(n), ...refused },
  { dimension: 'depth', name: 'block sequences', size: 100_000, input: (n) => '- '.repeat(n), ...refused },
  {
    dimension: 'depth',
    name: 'keys in keys',
    size: 45,
    input: (n) => `${'{'.repeat(n)}[${'x,'.repeat(10 * n)}]${'}'.repeat(n)}`,
    ...refused,
  },
  ...aliases,
];

function visit(value: unknown, location: YamlLocation): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, member] of Object.entries(value)) visit(member, location.at(Array.isArray(value) ? Number(key) : key));
}

const isRefusal = (error: unknown) => error instanceof YamlProblem;

export const readers: Reader<string>[] = [
  {
    name: 'YAML',
    read: (text) => JSON.stringify(readYaml(text, { isRequest: true }).value),
    isRefusal,
    growths,
    samples: [
      `%YAML 1.1\n---\na: &a {b: [1, 0x1f, 1e3, .inf, ~]}\nc:\n  <<: *a\n  ? [d]\n  : !!binary aGk=\n${loose}`,
      "- |+\n  a\n- >-\n  b\n- \"c\\u00e9\n d\"\n- 'e'''\n- &f g: *f # h\n...\n",
    ],
  },
  {
    name: 'YAML with locations',
    read(text) {
      const { value, location } = readYaml(text, { locations: true });
      visit(value, location!);
    },
    isRefusal,
    growths: aliases,
  },
];

/** JSON and YAML text: syntax errors and their positions, duplicate keys, and YAML scalars. */
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { duplicateKeys, duplicatesMax, jsonProblem } from '../../../../src/machinery/bodies/json-text.ts';
import { readYaml, Unquoted, YamlProblem } from '../../../../src/machinery/bodies/yaml-text.ts';
import { test } from '../../../support/uvu.ts';

const parses = (text: string) => {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
};

test('JSON is complained about exactly when it does not parse', async () => {
  await fc.assert(
    fc.property(fc.json(), fc.nat(), fc.constantFrom(...'{}[],:"\\01-.etfn \n'), (text, position, character) => {
      const at = position % (text.length + 1);
      for (const changed of [
        text,
        text.slice(0, at),
        text.slice(0, at) + character + text.slice(at),
        text.slice(0, at) + text.slice(at + 1),
      ]) {
        assert.is(jsonProblem(changed) === undefined, parses(changed), changed);
      }
    }),
    { numRuns: 300, seed: 7 },
  );
});

test('what a text holds once is no duplicate', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      const text = JSON.stringify(value);
      assert.equal(duplicateKeys(text, JSON.parse(text)), []);
    }),
    { numRuns: 300, seed: 7 },
  );
});

test('duplicate keys are reported with their paths, each once', () => {
  const cases: [string, string[]][] = [
    ['{"a":1,"a":2,"a":3}', ['a']],
    ['{"a":{"b":1,"b":2},"c":[{"d":1},{"d":1,"d":2}]}', ['a.b', 'c[1].d']],
    ['{"a":"\\"a\\":1, {","b\\\\":1,"b\\\\":":"}', ['b\\']],
    ['{"a":1,"\\u0061":2}', ['a']],
    ['{"__proto__":1,"__proto__":2}', ['__proto__']],
    ['{"x.y":{"z":1,"z":1}}', ['x.y.z']],
  ];
  for (const [text, wanted] of cases) assert.equal(duplicateKeys(text, JSON.parse(text)), wanted, text);
  const many = `{${Array.from({ length: 500 }, (_, index) => `"k${index}":1,"k${index}":2`).join()}}`;
  assert.is(duplicateKeys(many, JSON.parse(many)).length, duplicatesMax);
});

test('YAML has the literals of version 1.1, and what looks like a time stays a string', () => {
  const { value } = readYaml(
    'a: yes\nb: Off\nc: n\nd: 0644\ne: 1_000\nf: 0x1f\ng: 1:30\nh: 2001-01-01\ni: "yes"\nj: ~\nk: .5\nl: 1e3\n12: x\non: y\n',
  );
  assert.equal(value, {
    a: true,
    b: false,
    c: false,
    d: 420,
    e: 1000,
    f: 31,
    g: '1:30',
    h: '2001-01-01',
    i: 'yes',
    j: null,
    k: 0.5,
    l: 1000,
    12: 'x',
    true: true,
  });
});

test('YAML merges maps, takes the first document and the last of two keys', () => {
  assert.equal(readYaml('a: &a {p: 1, q: 2}\nb:\n  <<: *a\n  q: 3\n').value, { a: { p: 1, q: 2 }, b: { p: 1, q: 3 } });
  assert.equal(readYaml('---\na: 1\n---\nb: 2\n').value, { a: 1 });
  assert.equal(readYaml('a: 1\nb:\n  c: 1\n  "c": 2\na: 2\n'), {
    value: { a: 2, b: { c: 2 } },
    duplicates: ['line 4: key "c" already set in map', 'line 5: key "a" already set in map'],
    more: false,
    aliasBytes: 0,
  });
  assert.equal(readYaml('').value, null);
  assert.equal(readYaml('{"a": "yes", "b": [1, "\\u0041"], "y": 1}').value, { a: 'yes', b: [1, 'A'], y: 1 });
  assert.equal(readYaml('{"a": 1, "a": 2}').duplicates, ['line 1: key "a" already set in map']);
  for (const [text, more] of [
    ['a: 1\n---\n', false],
    ['a: 1\n...\n---\n# the end\n', false],
    ['a: 1\n---\n# b\nb: 2', true],
  ] as const) {
    assert.is(readYaml(text).more, more, text);
  }
});

test('YAML has the numbers and tags that Go reads', () => {
  const { value } = readYaml(
    '%YAML 1.2\n---\na: 0o17\nb: -0X1f\nc: 0B11\nd: 1E999\ne: !!binary aGk=\nf: !!set {g}\nh: 0400\ni: no\nj: !!omap [k: 1]\n',
  );
  assert.equal(value, { a: 15, b: -31, c: 3, d: '1E999', e: 'hi', f: { g: null }, h: 256, i: false, j: [{ k: 1 }] });
  assert.throws(() => readYaml('a: 1\nb:\u00a02\nc: 3\n'), /yaml: line 2: found a no-break space/);
  assert.throws(
    () => readYaml('a: 1\nb: .inf'),
    /^yaml: line 2: \.inf cannot be represented in JSON$|line 2: \.inf cannot be represented in JSON/,
  );
});

test('a lone dot is a string in YAML, such as a build directory', () => {
  assert.equal(readYaml('a: .\nb: [., x]').value, { a: '.', b: ['.', 'x'] });
});

test('YAML reports source positions on request', () => {
  const { location } = readYaml('a: &x\n  b: 1\nc: *x\nd:\n  - !reset []\n  - <<: *x\n', { locations: true });
  assert.is(location?.at('a').at('b').line, 2);
  assert.is(location?.at('c').line, 3);
  assert.is(location?.at('c').at('b').line, 2);
  assert.is(location?.at('d').at(0).tag, '!reset');
  assert.is(location?.at('d').at(1).at('b').line, 6);
});

test('YAML reports on request how plain values were written', () => {
  const { value } = readYaml('a: yes\noff: [1.10, x, "2"]\n<<: {b: 0x10}\n', { unquoted: true });
  assert.equal(value, {
    a: new Unquoted(true, 'yes'),
    off: [new Unquoted(1.1, '1.10'), 'x', '2'],
    b: new Unquoted(16, '0x10'),
  });
});

test('YAML is read in every encoding that it may have, with all line ends', () => {
  const text = 'a: é\r\nb: |\r\n  x\r\n  y\r\n';
  const wanted = { a: 'é', b: 'x\ny\n' };
  for (const form of [text, text.replaceAll('\r\n', '\r')]) {
    assert.equal(readYaml(Buffer.from(form)).value, wanted);
    assert.equal(readYaml(Buffer.from(`\ufeff${form}`)).value, wanted);
    assert.equal(readYaml(Buffer.from(`\ufeff${form}`, 'utf16le')).value, wanted);
    assert.equal(readYaml(Buffer.from(`\ufeff${form}`, 'utf16le').swap16()).value, wanted);
  }
  assert.throws(() => readYaml(Buffer.from('a: 1\nb: \xe9\n', 'latin1')), /yaml: not UTF-8/);
  assert.throws(() => readYaml(Buffer.from('a: 1', 'utf16le')), /yaml: not UTF-8/);
});

test('YAML takes lines in brackets and quotes at any indentation, as Kubernetes does', () => {
  for (const [text, value] of [
    [
      'a:\n  b: [x, # "it\n# [\n1\n]\n  c:\n    d: {e: "f\ng",\nh: \'\n\ni\'}\n  j: k\n   l\n',
      { a: { b: ['x', 1], c: { d: { e: 'f g', h: '\ni' } }, j: 'k l' } },
    ],
    [
      '- - &a "b\\\r\n  c" # d\r\n  - e: |\r\n      "f\r\n      [\r\n    g: [\r\n\t1]\r\n- *a\r\n',
      [['bc', { e: '"f\n[\n', g: [1] }], 'bc'],
    ],
    ['a: "b\nc"\n---\n[', { a: 'b c' }],
  ] as const) {
    assert.equal(readYaml(text).value, value, text);
  }
  assert.equal(readYaml('a: [1,\n2]\nb: 1\nb: 2\n').duplicates, ['line 4: key "b" already set in map']);
  for (const [text, problem] of [
    ['a: "b\n---\nc"\n', /line 1: Missing closing/],
    ['a: [b,\nc]\nd: e: f\n', /line 3: mapping values are not allowed/],
    ['a: [b,\nc\nd: 1\n', /did not find expected ',' or ']'/],
  ] as const) {
    assert.throws(() => readYaml(text), problem, text);
  }
  // Each of them is re-read, but only once.
  assert.is((readYaml('- "a\nb"\n'.repeat(2_000)).value as string[]).length, 2_000);
});

test('YAML that is nested too deeply, or grows without bound, is refused', () => {
  for (const text of ['['.repeat(5_000), '- '.repeat(2_000), `${'{a: '.repeat(600)}1${'}'.repeat(600)}`]) {
    assert.throws(
      () => readYaml(text),
      (error: unknown) => error instanceof YamlProblem && /max depth/.test(error.message),
    );
  }
  const list = Array.from({ length: 200 }, () => '*a').join();
  assert.throws(
    () => readYaml(`a: &a [${'x,'.repeat(200)}]\nb: &b [${list}]\nc: [${list.replaceAll('*a', '*b')}]\n`),
    /excessive aliasing/,
  );
});

test('an anchor may be used often, and each use is a copy of the anchor before it', () => {
  const { value, aliasBytes } = readYaml(`- &a {b: c}\n${'- *a\n'.repeat(500)}- &a 1\n- *a\n- *a : *a\n`, { isRequest: true });
  const items = value as unknown[];
  assert.equal(items, [...Array(501).fill({ b: 'c' }), 1, 1, { 1: 1 }]);
  assert.is.not(items[1], items[2]);
  assert.ok(aliasBytes > 500 * '{"b":"c"}'.length);
});

test('aliases cannot make a value circular or deep, and keys cannot nest', () => {
  const nested = (inner: string) => `${'['.repeat(300)}${inner}${']'.repeat(300)}`;
  for (const text of ['&a [*a]', 'a: &a {<<: *a}', `- &a ${nested('')}\n- ${nested('*a')}`, '{{{a}}}', '- &a [b]\n- *a : c']) {
    assert.throws(
      () => readYaml(text),
      (error: unknown) => error instanceof YamlProblem,
      text,
    );
  }
  assert.equal(readYaml('a: {{ b }}').value, { a: { '{ b }': null } });
});

test('an alias in a list has its own line, and its members those of the anchor', () => {
  const { location } = readYaml('- &a\n  b: !reset c\n- *a\n', { locations: true });
  assert.equal([location!.at(1).line, location!.at(1).at('b').line, location!.at(1).at('b').tag], [3, 2, '!reset']);
});

test('a long decimal number may begin with a zero', () => {
  assert.equal(readYaml('[09007199254740993, 0777777777777777777]').value, [9007199254740993n, 0o777777777777777777n]);
});

test('a YAML key that only looks like a number keeps its text', () => {
  assert.equal(readYaml('e1: a\nE2: b\n12e4567: c\n.: d\n').value, { e1: 'a', E2: 'b', '12e4567': 'c', '.': 'd' });
});

test.run();

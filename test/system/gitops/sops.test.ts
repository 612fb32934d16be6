/** Compares our decryption with `sops decrypt`. SOPS_SEED and SOPS_FILES select the generated files. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import * as assert from 'uvu/assert';
import { parseAllDocuments } from 'yaml';
import { newRecoveryKey } from '../../../src/backup/encryption.ts';
import { Sops } from '../../../src/cluster/gitops/manifests/sops/index.ts';
import { ifManifestError } from '../../../src/cluster/gitops/manifests/source-tree.ts';
import { inlinePacer } from '../../support/inline-pacer.ts';
import { test } from '../../support/uvu.ts';
import { encrypted, installPrograms, writeTree } from './programs.ts';

const seed = Number(process.env.SOPS_SEED ?? 1);
const numRuns = Number(process.env.SOPS_FILES ?? 15);
const scratch = mkdtempSync(join(tmpdir(), 'kontiki-sops-'));
const key = await newRecoveryKey();
const ours = new Sops({ ageKeys: async () => [key.secret], pacer: inlinePacer });
await installPrograms();
test.after(() => rmSync(scratch, { recursive: true }));

const valuesOf = (content: Uint8Array) =>
  parseAllDocuments(Buffer.from(content).toString()).map((one) => one.errors[0] ?? one.toJS());
const partly = '--encrypted-regex=^k1$';

/** Fails unless we return the output of sops, or YAML with the values of `plain` and everything in quotes. */
async function compare(
  name: string,
  type: string,
  plain: string | Buffer,
  ...options: string[]
): Promise<'same' | 'values' | 'refused'> {
  const types = [`--input-type=${type}`, `--output-type=${type}`];
  const file = Buffer.from(encrypted(scratch, key.recipient, name, plain, ...types, ...options));
  writeTree(scratch, { [name]: file });
  const env = { PATH: process.env.PATH, SOPS_AGE_KEY: key.secret };
  const { stdout } = spawnSync('sops', ['--config=/dev/null', 'decrypt', ...types, name], { cwd: scratch, env });

  const output = await ours.decrypted(file, name, 'data').catch(ifManifestError);
  if (output instanceof Error) return 'refused';
  if (type === 'yaml' && !stdout.equals(output) && /^(#.*\n)*(\? )?"/.test(Buffer.from(output).toString())) {
    assert.equal(valuesOf(output), valuesOf(Buffer.from(plain)), `seed ${seed}: ${plain}`);
    return 'values';
  }

  assert.fixture(Buffer.from(output).toString('latin1'), stdout.toString('latin1'), `seed ${seed}, ${name} ${options}`);
  if (type === 'yaml' || type === 'json') assert.equal(valuesOf(await ours.decrypted(file, name, 'text')), valuesOf(stdout));
  return 'same';
}

const numbers = '0, -1, 1.0, 0.25, 1e3, 123456.5, 1234567.5, 1e21, 0.0001, 0.00001, 1e-7, 9007199254740993';
const forms: [name: string, type: string, plain: string | Buffer][] = [
  ['config.json.encrypted', 'json', '{"user":"<ann>","2":[],"1":{},"__proto__":[null,true,{"a":1}]}'],
  ['numbers.json', 'json', `{"a":[${numbers}]}`],
  ['data.json', 'json', '{"data":"text"}'],
  ['nested.json', 'json', '{"data":"{}"}'],
  ['broken.json.enc', 'binary', 'text'],
  ['infinite.yaml', 'yaml', 'a: [.inf, -.inf]\n'],
  ['data.conf', 'yaml', 'data: text\n'],
  ['config.yaml', 'binary', 'user:   ann'],
  ['config.json.enc', 'binary', '{"user":"ann"}'],
  ['empty', 'binary', ''],
  [
    'user-data.yaml',
    'yaml',
    '#cloud-config\n#\nport: 22 # inline\nusers:\n# first\n- ann\n- name: bo\n  # inner\n  uid: 1\n# end\n',
  ],
  ['space.yaml', 'yaml', 'a: "a first line of more than forty characters in all\\n \\nthe last line\\n"\n'],
  ['indented.yaml', 'yaml', 'a: "  b\\nc"\nkept: "a\\n\\n"\n---\nb: "a\\n\\n"\n'],
  ['types.yaml', 'yaml', `a: [${numbers}, 0644, 0x1f, yes, ~, 2020-01-02, 2020-01-02T03:04:05.60+01:00]\n`],
  ['anchors.yaml', 'yaml', 'a: &a {b: 1}\nc: *a\nd: {<<: *a, e: 2}\n'],
  ['documents.yaml', 'yaml', '# one\n---\na: 1\n# two\n---\n# three\nb: 2\n---\n'],
  ['settings', 'dotenv', '# comment\n#\nA=b=c ü\n\nexport B="x\\ny" # z\nEMPTY=\nA=again\n'],
];

for (const [name, type, plain] of forms) {
  test(`${name}, encrypted as ${type}`, async () => {
    for (const options of type === 'binary' ? [[]] : [[], [partly]])
      assert.is(await compare(name, type, plain, ...options), 'same');
  });
}

test('bytes that are not UTF-8 are kept', async () => {
  for (const type of ['binary', 'dotenv']) assert.is(await compare('a', type, Buffer.from('A=\xff\r\n', 'latin1')), 'same');
});

test('a YAML value that is not UTF-8 is refused', async () => {
  assert.is(await compare('a.yaml', 'yaml', 'a: !!binary /w=='), 'refused');
});

const irregular = 'mqtt:\n  auth:\n    password: example\n    # user: ann\n\n  # tls: true\n\nport: 80\n';
const decrypt = async (file: string, use?: 'text' | 'data') =>
  Buffer.from(await ours.decrypted(Buffer.from(file), 'a.yaml', use));

test('YAML that sops writes irregularly keeps its values', async () => {
  for (const plain of [
    irregular,
    'receivers:\n  # by mail\n  - name: mail # the default\n    password: example\n',
    'password: example\nlabels: {}\n  # team: shop\n\nhosts: [] # none\n',
    `a:\n- ? ${'k'.repeat(1_100)}\n  : {b: 1}`,
    'a:\n  b:\n  - c\n  # d\n  - e: 1\n    f: [[g]]\n    # h\n',
    'a: "\\tb\\nc"',
    'a: [" b\\nc"]',
    'a: "b\\Lc"',
    `${'k'.repeat(129)}: 1`,
  ])
    assert.is(await compare('a.yaml', 'yaml', plain), 'values', plain);
});

test('an irregular file keeps its header, and its MAC is checked', async () => {
  const file = encrypted(scratch, key.recipient, 'a.yaml', `#cloud-config\n${irregular}`);
  assert.match((await decrypt(file)).toString(), /^#cloud-config\n"mqtt":/);
  assert.instance(await decrypt(file.replace(/^port:.*\n/m, '')).catch(ifManifestError), Error);
});

test('a file whose entries are all commented out is an empty map', async () => {
  assert.equal(valuesOf(await decrypt(encrypted(scratch, key.recipient, 'a.yaml', '# user: ann\n{}\n'))), [{}]);
});

test('unencrypted parts may be edited by hand', async () => {
  const file = encrypted(scratch, key.recipient, 'a.yaml', 'k1: secret\nmode: 420\n"2": a\n"1": a\nport: "80"\n', partly);
  const edited = file.replace('mode: 420', 'mode: 0644').replace('a\n"1": a', '&a a\n"1": *a').replace('"80"', '!!str 80');
  for (const use of ['text', 'data'] as const) {
    assert.equal(valuesOf(await decrypt(edited, use)), [{ k1: 'secret', mode: 420, 2: 'a', 1: 'a', port: '80' }]);
    for (const mode of ['0600', '&b [*b]', '['])
      assert.instance(await decrypt(edited.replace('mode: 0644', `mode: ${mode}`), use).catch(ifManifestError), Error);
  }
});

test('an editor may change line endings, and the space around comments', async () => {
  const yaml = encrypted(scratch, key.recipient, 'a.yaml', '# one\na: b\n# two\nc: d\n');
  for (const edited of [
    yaml.replaceAll('\n', '\r\n'),
    yaml.replaceAll('comment]', 'comment] '),
    yaml.replaceAll('#ENC', '# ENC'),
  ]) {
    assert.equal(valuesOf(await decrypt(edited)), [{ a: 'b', c: 'd' }]);
    assert.not.match((await decrypt(edited)).toString(), 'ENC[');
  }

  const dotenv = encrypted(scratch, key.recipient, 'a.env', 'A=b\n');
  for (const edited of [dotenv.replaceAll('\n', '\r\n'), `  # note\n${dotenv}`])
    assert.is((await decrypt(edited)).toString(), 'A=b\n');
});

test('manifests may be concatenated, and may have any string', async () => {
  const parts = ['a: [" b\\nc", "\\tb\\nc", "\\nb", "b\\Lc"]\n', 'plain: &a yes\nb: *a\n', 'c: 1\n'];
  const file = parts.map((part, index) => (index === 1 ? part : encrypted(scratch, key.recipient, 'a.yaml', part)));
  for (const use of ['text', 'data'] as const)
    assert.equal(valuesOf(await decrypt(file.join('---\n'), use)), valuesOf(Buffer.from(parts.join('---\n'))));
});

const pieces = [
  ...' \n\t\r\0\x1b\xa0#:-?,[]{}&*!|>\'"%@`\\=~._+0179exyü€😀',
  ...[
    '\n',
    '\n',
    ' ',
    '---',
    'null',
    'True',
    'off',
    '0x',
    '0o',
    '0b',
    '.inf',
    '2020-02-',
    '30',
    '2021-1-1',
    '3:04:05',
    'word '.repeat(30),
  ],
];
const strings = fc
  .string({ unit: fc.constantFrom(...pieces), maxLength: 4 })
  .filter((text) => !/^\s/.test(text) || !text.includes('\n'));

test('generated strings are quoted as by sops', async () => {
  const all = await fc.sample(strings, { seed, numRuns: 100 * numRuns });
  // An encrypted file must fit the buffer for the output of sops.
  const textsPerFile = 2_000;
  for (let at = 0; at < all.length; at += textsPerFile) await compareQuoting(all.slice(at, at + textsPerFile));
});

test('a sign after the prefix of a number is quoted as by sops', () =>
  compareQuoting(['0o+7', '0o-7', '0b+1', '0b-1', '0o_+7', '0O+7', '0x+1', '-0o+7', '0o+8', '0o+']));

async function compareQuoting(texts: string[]): Promise<void> {
  const keys = texts.filter((text) => text.length < 100 && !/[\r\n]/.test(text));
  const plain = JSON.stringify({ texts, keys: Object.fromEntries(keys.map((text) => [text, null])) }, undefined, 1);
  for (const type of ['yaml', 'json']) {
    for (const options of [[], [partly]]) assert.is(await compare('strings', type, plain, ...options), 'same');
  }
}

/** The lines of a map or list. */
function collections(depth: number, isList: boolean): fc.Arbitrary<string[]> {
  const comments = fc.constantFrom(...Array<string[]>(9).fill([]), ['# a'], ['#b', '# c '], ['', '# d', '']);
  const leaves = fc.constantFrom(
    ['a'],
    ['1 # inline'],
    ['""'],
    ['null'],
    ['[]'],
    ['{}'],
    ['|', 'a', '# b'],
    ['|- # inline', 'a', 'b'],
  );
  const nested =
    depth === 0 ? [] : [true, false].map((is) => collections(depth - 1, is).map((lines) => (isList ? lines : ['', ...lines])));
  const entries = fc.array(fc.tuple(comments, fc.oneof(leaves, leaves, ...nested)), { minLength: 1, maxLength: 3 });
  return fc
    .tuple(entries, comments)
    .map(([all, foot]) => [
      ...all.flatMap(([head, [first, ...rest]], index) => [
        ...head,
        `${isList ? '-' : `k${index}:`} ${first}`,
        ...rest.map((line) => `  ${line}`),
      ]),
      ...foot,
    ]);
}

test('generated YAML with comments is written as by sops, or keeps its values', async () => {
  const options = fc.constantFrom([], [partly]);
  let same = 0;
  for (const [lines, chosen] of await fc.sample(fc.tuple(collections(3, false), options), { seed, numRuns })) {
    const result = await compare('a.yaml', 'yaml', `${lines.join('\n')}\n`, ...chosen);
    assert.is.not(result, 'refused', lines.join('\n'));
    if (result === 'same') same++;
  }
  assert.ok(same >= numRuns / 2, `only ${same} of ${numRuns} files have the bytes of sops`);
});

test('the indentation of the encrypted file does not matter', async () => {
  writeTree(scratch, { '.sops.yaml': 'stores: {yaml: {indent: 2}}\n' });
  const plain = '# a\nk0:\n  # b\n  c: "  d\\ne"\n  # f\nk1:\n- g:\n    h: 1 # i\n    # j\n- k\n';
  for (const options of [[], [partly]]) assert.is(await compare('a.yaml', 'yaml', plain, ...options), 'same');
});

test.run();

/** `.env` and `env_file`. The expected values are those of `docker compose config`; `§` stands for a dollar sign. */

import * as assert from 'uvu/assert';
import type { Converted } from '../../../../src/compose/convert.ts';
import { test } from '../../../support/uvu.ts';
import { converted, variablesOf as variablesOfWorkload } from '../project-of.ts';

const dollars = (text: string) => text.replaceAll('§', '$');
const file = (bytes: Buffer) => ({ kind: 'file' as const, bytes });
const variablesOf = (found: Converted) => variablesOfWorkload(found, 'Deployment/app');
const withEnv = (bytes: Buffer | string) =>
  converted('services: {app: {image: a, env_file: .env}}', { files: { '.env': file(Buffer.from(bytes)) } });

test('comments, backslashes, quotes, colons and references are read as Compose reads them', () => {
  const lines = [
    '\ufeffFIRST=1',
    'PW=#s3cret',
    'DIR="C:\\Users\\Kim"',
    'RULE="^\\d+§"',
    "QUOTE='it\\'s'",
    'COLON: two',
    'HASH=§2b§12§Pg8A.R220',
  ];
  const compose = 'services: {app: {image: a, env_file: [.env, one.env, two.env], environment: {FALLBACK: "§{PW:-changeme}"}}}';
  const found = converted(dollars(compose), {
    files: { '.env': dollars(lines.join('\n')), 'one.env': 'WHO=ann', 'two.env': dollars('URL=pg://§{WHO}@db') },
  });
  assert.equal(variablesOf(found), {
    ...{ FIRST: '1', PW: '#s3cret', DIR: 'C:\\Users\\Kim', RULE: '^\\d+$', QUOTE: "it's", COLON: 'two', HASH: '$2b$12.R220' },
    ...{ WHO: 'ann', URL: 'pg://ann@db', FALLBACK: '#s3cret' },
  });
  assert.equal(
    found.notes.map(({ location, of }) => `${location.file}:${location.line} ${of}`),
    ['.env:7 Pg8A'],
  );
});

test('dollar signs reach the container', () => {
  for (const value of ['a$$b', '$$$', '$(A)', '$$(A)', '$', '$$$(A)$'])
    assert.equal(variablesOf(withEnv(`V='${value}'`)), { V: value });
});

test('unquoted numbers get the spelling that Compose gives them, with a note', () => {
  const found = converted(
    'services:\n  app:\n    image: a\n    environment: {A: 010, B: 1.10, C: True, D: yes, E: "010", F: 80}',
  );
  assert.equal(variablesOf(found), { A: '8', B: '1.1', C: 'true', D: 'yes', E: '010', F: '80' });
  assert.equal(
    found.notes.map(({ of }) => of),
    ['services.app.environment.A', 'services.app.environment.B'],
  );
});

const savedAs: Record<string, (text: string) => Buffer> = {
  BOM: (text) => Buffer.from(`\ufeff${text}`),
  CRLF: (text) => Buffer.from(text.replaceAll('\n', '\r\n')),
  'UTF-16LE': (text) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
  'UTF-16BE': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};

test('a Compose file and a .env mean the same however they are saved', () => {
  const compose = dollars(
    '# shop\nservices:\n  app:\n    image: a\n    env_file: .env\n---\nservices:\n  app:\n    environment:\n      C: §A\n',
  );
  for (const [name, save] of Object.entries(savedAs)) {
    const files = { 'compose.yaml': file(save(compose)), '.env': file(save('A=grün\n# note\nB="2"\n')) };
    assert.equal(variablesOf(converted('', { files })), { A: 'grün', B: '2', C: 'grün' }, name);
  }
});

test('a file in another encoding, or with CR alone, is refused with its name', () => {
  for (const bytes of [Buffer.from('# grün\nA=1', 'latin1'), Buffer.from('A=1', 'utf16le'), Buffer.from('A=1\rB=2\r')])
    assert.throws(() => withEnv(bytes), /^\.env: /);
});

test('what cannot be read is an error with its line', () => {
  assert.throws(() => withEnv('A=1\n\nB="open\nC=3'), /^\.env:3: /);
  assert.throws(() => withEnv('A="1\n2"\nset B=2'), /^\.env:3: /);
});

test.run();

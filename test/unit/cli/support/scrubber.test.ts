import * as assert from 'uvu/assert';
import { Scrubber } from '../../../../src/cli/support/scrubber.ts';
import { formatToken } from '../../../../src/records/join-token.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('scrubber');
const plain = new Scrubber();

test('credentials are recognized by their shape, in text and in JSON lines', () => {
  const hex = 'ab'.repeat(16);
  const cases = [
    'via http://user:MARK@proxy:3128 failed',
    'via http://user:a@b/MARK@proxy:3128',
    'via user:MARK@proxy:3128',
    'clone ssh://MARK@host/repository',
    'post https://hooks.example/services/MARK',
    'GET /login?code=MARK HTTP/1.1',
    'Authorization: Custom MARK',
    'sent Bearer abcdefghijklMARK',
    'AWS_SECRET_ACCESS_KEY=MARK',
    'password: "two MARK"',
    'body {"clientSecret":"MARK"}',
    'got eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJ4In0.MARK',
    'AGE-SECRET-KEY-1MARK',
    'AGE-SECRET-KEY-PQ-1MARK',
    'id AKIAMARK000000000000',
    '-----BEGIN PRIVATE KEY-----\nMARK\n-----END PRIVATE KEY-----',
    `${'A'.repeat(60)}MARK`,
    `join with ${formatToken({ caHash: hex, id: '01234567', secret: hex })}`,
  ];
  for (const text of cases) {
    for (const log of [text, JSON.stringify({ error: { message: text } })])
      assert.not.match(plain.log(log), /MARK|abababab/, log);
  }
});

test('what a reader needs stays', () => {
  const digest = `sha256:${'0f'.repeat(32)}`;
  for (const id of ['0f'.repeat(32), `12D3KooW${'Ab'.repeat(22)}`]) assert.is(plain.text(id), id);
  for (const text of [
    `pull nginx:1.27@${digest}`,
    'dial https://10.0.0.1:6443 failed',
    'secret "db" not found',
    'at f (src/a.ts:1:2)',
  ]) {
    assert.is(plain.text(text), text);
  }
});

test('sensitive fields of a log line go, at any depth, and the line stays JSON', () => {
  const line = JSON.stringify({ pod: 'web', token: 'a', error: { code: 'ENOENT', spawnargs: ['b'] } });
  assert.equal(JSON.parse(plain.log(line)), {
    pod: 'web',
    token: '[redacted]',
    error: { code: 'ENOENT', spawnargs: '[redacted]' },
  });
});

test('known values go in each encoding, also where they overlap', () => {
  const value = 'p w"d/12';
  const scrubber = new Scrubber([value, 'abcdefgh', 'efghijkl', 'sh']);
  for (const form of [value, 'cCB3ImQvMTI', 'p%20w%22d%2F12', 'p w\\"d/12', 'abcdefghijkl']) {
    assert.is(scrubber.text(`sh <${form}>`), 'sh <[redacted]>');
  }
});

test.run();

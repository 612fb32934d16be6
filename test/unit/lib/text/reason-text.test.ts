import * as assert from 'uvu/assert';
import { bothEnds, reasonText } from '../../../../src/lib/text/reason-text.ts';
import { test } from '../../../support/uvu.ts';

test('a reason is one printable line, which a URL can carry', () => {
  assert.is(reasonText(' a\r\n\tb \u001b[2J\u202e \ud800', 100), 'a b \\u001b[2J\\u202e \ufffd');
});

test('URLs lose their logins and queries, and keep what follows them', () => {
  for (const [text, expected] of [
    ['Get "https://ann:p@ss@host/a?sig=x&b=y": EOF', 'Get "https://***@host/a?***": EOF'],
    ["unable to access 'https://token@host/a?b=c/': 403", "unable to access 'https://***@host/a?***': 403"],
    ['oci://host/chart@sha256:12 not found?', 'oci://host/chart@sha256:12 not found?'],
  ] as const)
    assert.is(reasonText(text, 100), expected);
});

test('secrets are removed before the text is folded or cut', () => {
  const secret = 'two  spaces\nand a line';
  assert.is(reasonText(`bad ${secret} or ${btoa(secret)}`, 20, [secret]), 'bad *** or ***');
});

test('a long text keeps whole words of its start and its end', () => {
  const text = `first ${'x'.repeat(500)} last`;
  assert.is(bothEnds(text, 100), 'first ... last');
  const streamed = Array.from({ length: 100 }, (_, index) => `line ${index}\n`).reduce((kept, line) => bothEnds(kept + line, 60));
  assert.match(streamed, /^line 0\n.*line 99\n$/s);
  assert.ok(streamed.length <= 60);
});

test.run();

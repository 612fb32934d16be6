/** The manual stays short. CONTRIBUTING.md says where a fact goes that does not fit. */
import { globSync, readFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { pageCommands, pageText } from '../../long/ordinary/page.ts';
import { test } from '../../support/uvu.ts';

const wordsMax = 23_900;
const pageWordsMax = 1_000;
const referenceWordsMax = 83_500;
const knownIssuesMax = 30;

/** Lists for look-up, which nobody reads through. */
const lists = ['known-issues', 'tested-platforms'].map((name) => `docs/user/${name}.md`);

/** Counts as `wc -w` does. */
const wordsOf = (file: string) => readFileSync(file, 'utf8').trim().split(/\s+/).length;

/** The start pages, guides and emergencies. */
const pages = globSync('docs/user/*.md')
  .filter((file) => !lists.includes(file))
  .map((file) => ({ file, words: wordsOf(file) }));

test(`no guide has more than ${pageWordsMax} words`, () => {
  assert.ok(pages.some(({ file }) => file === 'docs/user/install.md'));
  assert.equal(
    pages.filter(({ words }) => words > pageWordsMax),
    [],
  );
});

test(`the guides together have at most ${wordsMax} words`, () => {
  const total = pages.reduce((sum, { words }) => sum + words, 0);
  assert.ok(total <= wordsMax, `they have ${total}; move rules to docs/reference/behavior`);
});

test(`the reference has at most ${referenceWordsMax} words`, () => {
  const files = globSync('docs/reference/**/*.md');
  const total = files.reduce((sum, file) => sum + wordsOf(file), 0);
  assert.ok(files.includes('docs/reference/behavior/failover.md'));
  assert.ok(total <= referenceWordsMax, `it has ${total}; remove what it says twice, or what only repeats Kubernetes`);
});

test(`known-issues.md has at most ${knownIssuesMax} rows`, () => {
  const rows = readFileSync('docs/user/known-issues.md', 'utf8').match(/^\| (?!condition \|)/gm) ?? [];
  assert.ok(
    rows.length > 0 && rows.length <= knownIssuesMax,
    `it has ${rows.length}; fix a fault, or move a trade-off to docs/reference/behavior`,
  );
});

test('the README has at most 700 words', () => {
  assert.ok(wordsOf('README.md') <= 700);
});

test('three-servers.md has at most 900 words and twelve commands', () => {
  assert.ok(pageText.trim().split(/\s+/).length <= 900);
  assert.ok(pageCommands.length > 0 && pageCommands.length <= 12);
  assert.not.match(pageCommands.join('\n'), /[;&|]/, 'one command a line');
});

test('rented-servers.md has at most 700 words', () => {
  assert.ok(wordsOf('docs/user/rented-servers.md') <= 700);
});

test.run();

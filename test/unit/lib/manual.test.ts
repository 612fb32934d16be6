import { existsSync, globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import * as assert from 'uvu/assert';
import { copyDocs } from '../../../scripts/package/docs.ts';
import { guidePath } from '../../../src/lib/manual.ts';
import { test } from '../../support/uvu.ts';

const tree = mkdtempSync(join(tmpdir(), 'kontiki manual-'));
test.before(() => copyDocs(tree));
test.after(() => rmSync(tree, { recursive: true }));

test('the sources name the page in the checkout', () => {
  assert.is(guidePath('recovery.md'), resolve('docs/user/recovery.md'));
});

test('a package has each page that a message names, beside its bundles', () => {
  const bundle = pathToFileURL(join(tree, 'dist/main.js')).href;
  const sources = globSync('src/**/*.ts').map((file) => readFileSync(file, 'utf8'));
  const pages = [...sources.join('').matchAll(/guidePath\('(.+?)\.md'\)/g)].map(([, name]) => `${name}.md` as const);

  assert.ok(pages.includes('recovery.md'));
  for (const page of pages) {
    assert.is(guidePath(page, bundle), join(tree, 'docs/user', page));
    assert.ok(existsSync(guidePath(page, bundle)), page);
  }
});

test('a package has the index, the reference and the changelog, but no pictures or pages for contributors', () => {
  assert.equal(globSync('*', { cwd: join(tree, 'docs') }).sort(), ['README.md', 'reference', 'user']);
  assert.ok(existsSync(join(tree, 'docs/reference/behavior/upgrades.md')));
  assert.ok(existsSync(join(tree, 'CHANGELOG.md')));
  assert.not.ok(existsSync(join(tree, 'docs/user/pictures')));
});

test.run();

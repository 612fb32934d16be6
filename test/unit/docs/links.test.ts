import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { test } from '../../support/uvu.ts';
import { anchors, markdownFiles, relativeLinks } from './markdown.ts';

const read = (file: string): string => readFileSync(file, 'utf8');
const linksOf = (file: string): { path: string; anchor: string | undefined }[] =>
  relativeLinks(read(file)).map((link) => {
    const [path, anchor] = link.split('#');
    return { path: path ? join(dirname(file), path) : file, anchor };
  });

test('links and anchors are read as GitHub reads them', () => {
  const text = '## `why` (dry-run), 2\n[a](b.md#c) [d](https://example.com) `[e](f)`\n```\n# comment [g](h)\n```\n';
  assert.equal(anchors(text), ['why-dry-run-2']);
  assert.equal(relativeLinks(text), ['b.md#c']);
});

test('every relative link and anchor resolves', () => {
  const broken = markdownFiles().flatMap((file) =>
    linksOf(file)
      .filter(({ path, anchor }) => !existsSync(path) || (anchor !== undefined && !anchors(read(path)).includes(anchor)))
      .map(({ path, anchor }) => `${file}: ${path}#${anchor ?? ''}`),
  );
  assert.equal(broken, []);
});

test('the indexes list every page', () => {
  const listed = ['docs/README.md', 'docs/adr/README.md'].flatMap(linksOf).map(({ path }) => path);
  const pages = markdownFiles().filter((file) => /^docs\/.+\//.test(file));
  assert.ok(pages.includes('docs/user/install.md'));
  assert.equal(
    pages.filter((page) => !listed.includes(page)),
    [],
  );
});

test('test/README.md names every directory of the system tests and the long tests', () => {
  const [, system = '', long = ''] = read('test/README.md').split(/^## /m);
  const missing = (parent: string, section: string) =>
    readdirSync(parent, { withFileTypes: true })
      .filter((entry) => entry.isDirectory() && !section.split(/[^\w-]+/).includes(entry.name))
      .map(({ name }) => join(parent, name));
  assert.equal([...missing('test/system', system), ...missing('test/long', long)], []);
});

test.run();

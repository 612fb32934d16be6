/** Packaging with a mirror of conda-forge that has kustomize, but no Helm. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { addGitOpsPrograms } from '../../../../scripts/package/gitops-programs.ts';
import type { CondaProgram } from '../../../../scripts/package/lock-file.ts';
import type { Architecture } from '../../../../scripts/package/tree.ts';
import { installPages, notInstalled } from '../../../../src/cluster/gitops/linux/find-program.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('GitOps programs in packages');
const originalPath = process.env.PATH;
let tree = '';

const micromamba = `#!/bin/sh -e
while [ "$1" != --prefix ]; do shift; done
case $3 in kustomize==*) ;; *) exit 1 ;; esac
mkdir -p "$2/conda-meta" "$2/bin" "$2/info/licenses"
cp "$(dirname "$0")/binary" "$2/bin/kustomize"
printf '{"version": "5.0.0", "sha256": "aa", "extracted_package_dir": "%s"}' "$2" >"$2/conda-meta/kustomize-5.0.0-0.json"
`;

/** As Go's linker writes it. The second string is longer than one byte of a varint counts. */
function goBinary(): Buffer {
  const modules = `mod\ta.test/main\t(devel)\t\ndep\ta.test/api\t(devel)\t\ndep\tb.test/old\tv1.0.0\n=>\tb.test/fork\tv1.0.1\th1:x\n`;
  const header = '\xff Go buildinf:\x08\x02'.padEnd(32, '\0');
  return Buffer.from(`code${header}\x08go1.25.1\x82\x01${modules.padStart(130, '\n')}dep\tafter\tv1`, 'latin1');
}

const build = { build: '0', sha256: 'aa' };
const warnings: string[] = [];

function add(architecture: Architecture, builds: CondaProgram['builds'] = { amd64: build }, isLocked = false) {
  const programs = {
    kustomize: { package: 'kustomize', version: '5.0.0', builds },
    helm: { package: 'helm', version: '4.0.0', builds },
  };
  return addGitOpsPrograms(tree, architecture, programs, { isLocked, warn: (line) => warnings.push(line) });
}

test.before.each(() => {
  warnings.length = 0;
  tree = mkdtempSync(join(tmpdir(), 'kontiki-programs-'));
  writeFileSync(join(tree, 'micromamba'), micromamba, { mode: 0o755 });
  writeFileSync(join(tree, 'binary'), goBinary());
  process.env.PATH = `${tree}:${originalPath}`;
});

test.after.each(() => {
  process.env.PATH = originalPath;
  rmSync(tree, { recursive: true });
});

test('arm64 gets what is available; the build, the package and the node say how to get the rest', () => {
  assert.is(add('arm64').length, 1);
  assert.equal(readdirSync(join(tree, 'programs')).sort(), ['helm.missing', 'kustomize', 'licenses']);

  const notice = readFileSync(join(tree, 'programs/helm.missing'), 'utf8');
  for (const text of [warnings.join(), notice, notInstalled('helm')]) assert.match(text, installPages.helm!);
});

test('a program lists its Go modules', () => {
  const modules = add('arm64')[0]!.modules.map(({ name, version }) => `${name}@${version}`);
  assert.equal(modules, ['stdlib@v1.25.1', 'a.test/main@v5.0.0', 'b.test/fork@v1.0.1']);
});

test('a locked build has neither more nor fewer programs than the lock', () => {
  assert.equal(add('arm64', { amd64: build }, true), []);
  assert.throws(() => add('arm64', { arm64: build }, true), /helm/);
});

test('no build takes a program with another hash', () => {
  assert.throws(() => add('arm64', { arm64: { ...build, sha256: 'bb' } }), /kustomize==5.0.0=0/);
});

test('amd64 is not built without a program', () => {
  assert.throws(() => add('amd64'), /helm/);
});

test('a host without micromamba builds no incomplete package', () => {
  process.env.PATH = join(tree, 'empty');
  assert.throws(() => add('arm64'), /micromamba/);
});

test.run();

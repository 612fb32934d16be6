/** Builds are reproducible, so anyone can verify that a release's packages come from its commit. */
import { createHash } from 'node:crypto';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { archive } from '../../../scripts/package/archive.ts';
import { makeDebianPackage } from '../../../scripts/package/debian.ts';
import { makeExecutable } from '../../../scripts/package/executable.ts';
import { test } from '../../support/uvu.ts';

const files = ['kontiki', 'dist/b.js', 'dist/B.js', 'dist/ä.js', 'node_modules/one/index.js'];
const time = 1_700_000_000;

/** The digests of all archives, built with this umask, environment and file order. */
function madeBy(umask: number, environment: Record<string, string>, order: readonly string[]): Record<string, string> {
  const [umaskBefore, before] = [process.umask(umask), { ...process.env }];
  Object.assign(process.env, environment);
  const dir = mkdtempSync(join(tmpdir(), 'kontiki-repeatable-'));
  try {
    const tree = join(dir, 'tree');
    for (const [index, name] of order.entries()) {
      mkdirSync(join(tree, name, '..'), { recursive: true });
      writeFileSync(join(tree, name), name.repeat(1_000));
      utimesSync(join(tree, name), index, index);
    }
    chmodSync(join(tree, 'kontiki'), 0o777 & ~umask);
    makeExecutable(join(dir, 'executable'), tree, 'amd64', '1.0.0');
    writeFileSync(join(dir, 'npm'), archive(tree, { time, prefix: 'package' }));
    makeDebianPackage(join(dir, 'debian'), tree, { architecture: 'amd64', version: '1.0.0', time });
    const digest = (name: string) =>
      createHash('sha256')
        .update(readFileSync(join(dir, name)))
        .digest('hex');
    return Object.fromEntries(['executable', 'npm', 'debian'].map((name) => [name, digest(name)]));
  } finally {
    process.umask(umaskBefore);
    for (const name of Object.keys(environment)) delete process.env[name];
    Object.assign(process.env, before);
    rmSync(dir, { recursive: true });
  }
}

test("a package's bytes do not depend on who builds it, when, or where", () => {
  const one = madeBy(0o022, { TZ: 'America/New_York', LC_ALL: 'C' }, files);
  const other = madeBy(0o077, { TZ: 'Asia/Tokyo', LC_ALL: 'C.UTF-8', GZIP: '-1', TAR_OPTIONS: '--owner=7' }, files.toReversed());
  assert.equal(one, other);
});

test.run();

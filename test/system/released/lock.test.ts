/** The real apt, with a small Debian archive in a directory that moves on as Debian's does. */

import { execFileSync, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { debianVersion } from '../../../scripts/package/debian.ts';
import { type ArchiveOptions, DebianArchive, debianRelease } from '../../../scripts/package/debian-archive.ts';
import { choosePackages, unpack } from '../../../scripts/package/debian-files.ts';
import { type LockedPackages, lockChanges } from '../../../scripts/package/lock-file.ts';
import { sourcesArchive } from '../../../scripts/package/sources.ts';
import { newestDebian } from '../../../scripts/package/updates.ts';
import { suite } from '../../support/uvu.ts';
import { writeTree } from '../gitops/programs.ts';

const test = suite('the lock of bundled programs');
let mirror = '';
const scratch = () => mkdtempSync(join(mirror, 'scratch-'));
const checksum = (name: string, content: string) => ` ${hash('sha256', content)} ${content.length} ${name}\n`;

/** Returns its record for the index. Its only file holds `content`. */
function addPackage(name: string, version: string, fields: string, content: string): string {
  const control = `Package: ${name}\nVersion: ${version}\nArchitecture: amd64\nMaintainer: test\nDescription: test\n${fields}\n`;
  const root = scratch();
  const file = `${name}_${version}_amd64.deb`;
  writeTree(root, { 'DEBIAN/control': control, [name]: content });
  execFileSync('dpkg-deb', ['--nocheck', '-Znone', '--build', root, join(mirror, file)], { stdio: 'pipe' });

  const bytes = readFileSync(join(mirror, file));
  return `${control}Filename: ${file}\nSize: ${bytes.length}\nSHA256: ${hash('sha256', bytes)}\n\n`;
}

/** Replaces the suite's content with this version of a proxy, its library and their source. */
function publish(suffix: string, version: string, { content = version, expires = '2200' } = {}): void {
  const dsc = `proxy_${version}.dsc`;
  const indexes = {
    'main/binary-amd64/Packages':
      addPackage('proxy', version, 'Depends: libproxy', content) +
      addPackage('libproxy', `${version}+b1`, `Source: proxy (${version})`, content),
    'main/source/Sources': `Package: proxy\nBinary: proxy\nVersion: ${version}\nDirectory: .\nChecksums-Sha256:\n${checksum(dsc, content)}\n`,
  };
  writeTree(mirror, { [dsc]: content });
  writeSuite(debianRelease.codename + suffix, indexes, expires);
}

function writeSuite(name: string, indexes: Record<string, string>, expires = '2200'): void {
  const dates = `Date: ${new Date('2020').toUTCString()}\nValid-Until: ${new Date(expires).toUTCString()}`;
  const sums = Object.entries(indexes).map(([path, text]) => checksum(path, text));
  writeTree(join(mirror, 'dists', name), { ...indexes, Release: `Codename: ${name}\n${dates}\nSHA256:\n${sums.join('')}` });
}

const mirrors = () => ({ main: `copy:${mirror}`, security: `copy:${mirror}`, options: 'trusted=yes check-date=yes' });
const open = (options: ArchiveOptions = {}) =>
  new DebianArchive(scratch(), 'amd64', { mirrors: mirrors(), only: ['proxy'], ...options });
const update = (locked: LockedPackages = {}) => newestDebian(open({ mustBeCurrent: true }), ['proxy'], locked);
const lockOf = (amd64: LockedPackages) => ({ conda: {}, debian: { amd64, arm64: {} }, sources: {} });
const pending = (locked: LockedPackages) => lockChanges(lockOf(locked), lockOf(update(locked))).length;

function build(locked: LockedPackages, isLocked: boolean) {
  let warnings = 0;
  const archive = open();
  const { root, packages } = unpack(
    scratch(),
    archive,
    choosePackages(archive, ['proxy'], locked, { isLocked, warn: () => warnings++ }),
  );

  const version = readFileSync(join(root, 'proxy'), 'utf8');
  assert.is(packages.proxy?.version, version, 'the SBOM gets what was unpacked');
  return { version, warnings };
}

test.before.each(() => {
  mirror = mkdtempSync(join(tmpdir(), 'kontiki-mirror-'));
  publish('-updates', '0');
  publish('', '1');
  publish('-security', '2');
});
test.after.each(() => rmSync(mirror, { recursive: true }));

test("the lock and the build have the security archive's versions", () => {
  const locked = update();
  assert.equal([locked.libproxy?.version, locked.libproxy?.sources], ['2+b1', ['proxy=2']]);
  assert.equal(build(locked, true), { version: '2', warnings: 0 });
  assert.is(pending(locked), 0);
});

test('a newer version makes the lock outdated, and changes no build', () => {
  const locked = update();
  publish('', '3');
  assert.is(pending(locked), 2);
  for (const isLocked of [true, false]) assert.equal(build(locked, isLocked), { version: '2', warnings: 0 });
});

test('when a locked version is gone, a locked build fails, and any other warns and continues', () => {
  const locked = update();
  publish('-security', '3');
  assert.throws(() => build(locked, true), /proxy=2/);
  assert.equal(build(locked, false), { version: '3', warnings: 1 });
});

test('other bytes under a locked version are always refused', () => {
  const locked = update();
  publish('-security', '2', { content: 'other' });
  for (const isLocked of [true, false]) assert.throws(() => build(locked, isLocked), /libproxy_2\+b1_amd64.deb/);
  assert.throws(() => update(locked), /libproxy 2\+b1/);
});

test('a stale, expired or missing security archive stops an update of the lock, but no ordinary build', () => {
  const locked = update();
  publish('-security', '1.5');
  assert.throws(() => update(locked), /1\.5/);

  publish('-security', '3', { expires: '2021' });
  assert.throws(() => update(locked), /apt-get/);
  assert.equal(build(locked, false), { version: '3', warnings: 1 });

  rmSync(join(mirror, `dists/${debianRelease.codename}-security`), { recursive: true });
  assert.throws(() => update(), /apt-get/);
  assert.equal(build(locked, false), { version: '1', warnings: 1 });
  assert.throws(() => build(locked, true), /proxy=2/);
  assert.throws(
    () => open({ mustBeCurrent: true, mirrors: { ...mirrors(), security: undefined } }),
    /KONTIKI_DEBIAN_SECURITY_MIRROR/,
  );
});

test("a package of another release comes from there, and its libraries only if the bundled release's are too old", () => {
  const noFields = 'Section: misc';
  const versionsWith = (depends: string) => {
    const suiteOf = (name: string, version: string, packages: Record<string, string>) => {
      const records = Object.entries(packages).map(([one, fields]) => addPackage(one, version, fields, ''));
      writeSuite(name, { 'main/binary-amd64/Packages': records.join('') });
    };
    const plain = { nftables: 'Depends: libc6', haproxy: noFields, libssl: noFields, libc6: noFields };
    suiteOf('bookworm', '12', plain);
    suiteOf('trixie', '13', plain);
    suiteOf('forky', '14', { ...plain, haproxy: `Depends: ${depends}`, libssl: 'Depends: libc6 (>= 14)', libnew: noFields });
    const packages = open({ only: ['haproxy', 'nftables'] }).newest(['haproxy', 'nftables']);
    return Object.entries(packages).map(([name, { version, release = '13' }]) => {
      assert.is(release, version, name);
      return `${name}=${version}`;
    });
  };

  assert.equal(versionsWith('libssl (>= 13), adduser'), ['haproxy=14', 'libc6=13', 'libssl=13', 'nftables=12']);
  assert.equal(versionsWith('libssl (>= 14), libnew'), ['haproxy=14', 'libc6=14', 'libnew=14', 'libssl=14', 'nftables=12']);
});

test('the archive of sources has exactly the locked ones', () => {
  const archive = open({ withSources: true });
  const input = sourcesArchive(scratch(), archive, archive.sourceHashes(['proxy=1']), 0);
  assert.is(execFileSync('tar', ['-xO', '--wildcards', '*.dsc'], { input, encoding: 'utf8' }), '1');

  for (const id of ['proxy=1', 'proxy=9'])
    assert.throws(() => sourcesArchive(scratch(), archive, { [id]: 'other' }, 0), new RegExp(id));
});

test('dpkg upgrades earlier builds to a development build, and that to its release', () => {
  const isOlder = (a: string, b: string) => spawnSync('dpkg', ['--compare-versions', a, 'lt', b]).status === 0;
  const build = debianVersion('1.1.0-20270101000000.g1a2b3c4d');
  assert.ok(isOlder('1.0.0-20261230000000.g0f24e4e4', build));
  assert.ok(isOlder(build, debianVersion('1.1.0')));
});

test.run();

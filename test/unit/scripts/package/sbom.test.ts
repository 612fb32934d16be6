/** What a package says about its third-party content. */
import * as assert from 'uvu/assert';
import { bundledPackages } from '../../../../scripts/package/bundled.ts';
import { readLock } from '../../../../scripts/package/lock-file.ts';
import { noticesText } from '../../../../scripts/package/notices.ts';
import { librariesIn } from '../../../../scripts/package/npm-libraries.ts';
import { sbomOf } from '../../../../scripts/package/sbom.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('SBOM and notices');
const dirs = ['ws', 'classic-level', `node-linux-${process.arch}`, '@libp2p/tcp'].map((name) => `node_modules/${name}`);
const debian = { 'busybox-static': { version: '1:1.35.0-4+b1', sha256: 'aa', sources: ['busybox=1:1.35.0-4', 'glibc=2.36-9'] } };
const modules = [{ name: 'stdlib', version: 'v1.25.1' }];
const programs = ['helm', 'kustomize'].map((name) => ({
  name,
  version: '1',
  license: 'MIT',
  sha256: 'bb',
  purl: `pkg:conda/${name}@1`,
  modules,
}));
const sbom = (order = dirs) => sbomOf({ version: '1.0.0', time: 0, libraries: librariesIn(order), debian, programs });

test('a Debian package has its distribution, its source package and what is linked into it', () => {
  const { components, dependencies } = sbom();
  const system = components.find(({ type }) => type === 'operating-system');
  const purl = 'pkg:deb/debian/busybox-static@1%3A1.35.0-4%2Bb1?distro=debian-13&upstream=busybox%401%3A1.35.0-4';
  const linked = 'pkg:deb/debian/glibc@2.36-9?distro=debian-13&upstream=glibc%402.36-9';

  assert.equal([system?.name, system?.version], ['debian', '13']);
  assert.equal(dependencies.find(({ ref }) => ref === system?.['bom-ref'])?.dependsOn, [purl, linked]);
  assert.equal(
    components.find((one) => one.purl === purl)?.properties?.map(({ value }) => value),
    ['busybox', '1:1.35.0-4'],
  );
});

test('a package of another Debian release names that', () => {
  const nftables = readLock().debian.amd64.nftables!;
  const { components } = sbomOf({ version: '1.0.0', time: 0, libraries: [], debian: { nftables }, programs: [] });
  assert.match(components.find(({ name }) => name === 'nftables')?.purl ?? '', /@1\.0\.6.*distro=debian-12&/);
});

test('the SBOM has what is compiled into others, and does not depend on the order', () => {
  const text = JSON.stringify(sbom());
  assert.is(JSON.stringify(sbom([...dirs.toReversed(), ...dirs])), text);
  for (const part of [
    '"leveldb"',
    '"snappy"',
    '"openssl"',
    '"pkg:npm/%40libp2p/tcp@',
    '"pkg:golang/stdlib@v1.25.1"',
    'nodejs:node.js',
  ])
    assert.ok(text.includes(part), part);
});

test('each component is listed once, and belongs to another', () => {
  const { components, dependencies } = sbom();
  const referenced = new Set(dependencies.flatMap(({ dependsOn }) => dependsOn));
  assert.equal(components.map((one) => one['bom-ref']).sort(), [...referenced].sort());
});

test('the notices include compiled-in libraries, and a missing notice fails the build', () => {
  assert.match(noticesText(librariesIn(['node_modules/classic-level'])), 'The LevelDB Authors');
  assert.throws(() => noticesText([{ name: 'bare', version: '1', license: 'MIT', texts: [], parts: [] }]), /bare/);
});

test('the lock has each bundled package and its sources, for each architecture', () => {
  const lock = readLock();
  for (const packages of Object.values(lock.debian)) {
    assert.equal(
      bundledPackages.filter((name) => !packages[name]),
      [],
      'run npm run lock',
    );
    assert.equal(
      Object.values(packages).flatMap(({ sources }) => sources.filter((id) => !lock.sources[id])),
      [],
    );
  }
});

test.run();

/** What the Debian package does on a host besides installing files. */
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import schema from '../../../../cluster-config/schema.json' with { type: 'json' };
import { systemdUnit } from '../../../../src/cli/install/service-files.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import { parseConfig } from '../../../../src/config/linux/load.ts';
import { asRoot } from '../../../support/as-root.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('package files');
let root = '';
test.before.each(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'kontiki-package-')));
});
test.after.each(() => rmSync(root, { recursive: true }));

/** Runs a package script on a host whose files are below `root`. What `before` mounts is gone afterwards. */
function run(name: string, argument: string, before: string): void {
  const script = readFileSync(`scripts/package/${name}`, 'utf8').replaceAll(
    /(?<=[ =])\/(?=(var|etc|run|opt|usr\/(local|lib))\/)/g,
    `${root}/`,
  );
  const commands = `${before}\nset -- ${argument}\n${script}`;
  execFileSync('unshare', ['--mount', 'sh', '-ec', commands], { cwd: root, stdio: ['ignore', 'ignore', 'pipe'] });
}

const purge = (before = ':') => run('postrm', 'purge', before);

asRoot(test)('a mistake in the configuration does not keep the package from being removed', () => {
  run('prerm', 'remove', 'kontiki() { echo "$@" >> asked; [ "$*" = "reset --yes --keep-data --config /dev/null" ]; }');
  assert.match(readFileSync(join(root, 'asked'), 'utf8'), /^reset --yes --keep-data --config \/dev\/null$/m);
});

asRoot(test)('a removal uses a configuration that only config check refuses, as for a missing file', () => {
  run('prerm', 'remove', 'kontiki() { echo "$@" >> asked; [ "$2" != check ]; }');
  assert.match(readFileSync(join(root, 'asked'), 'utf8'), `reset --yes --keep-data --config ${root}/etc/kontiki/config.yaml`);
});

asRoot(test)('a purge takes the data also where a link leads to them, and the note of the cluster', () => {
  mkdirSync(join(root, 'disk/kontiki/raft'), { recursive: true });
  mkdirSync(join(root, 'var/lib'), { recursive: true });
  symlinkSync(join(root, 'disk/kontiki'), join(root, 'var/lib/kontiki'));
  writeFileSync(join(root, parseConfig('', 'test').noteFile), '');
  purge();
  assert.equal([readdirSync(join(root, 'disk')), readdirSync(join(root, 'var/lib'))], [[], []]);
});

asRoot(test)('a purge deletes nothing through the mounts of pods that still run', () => {
  for (const dir of ['var/lib/kontiki/volume', 'theirs']) mkdirSync(join(root, dir), { recursive: true });
  writeFileSync(join(root, 'theirs/file'), '');
  purge('mount --bind theirs var/lib/kontiki/volume');
  assert.ok(existsSync(join(root, 'theirs/file')));
});

function create(...files: string[]): void {
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true });
    writeFileSync(join(root, file), '');
  }
}

asRoot(test)("a purge deletes all of Kontiki's files in the data directory, and no others", () => {
  const own = Object.values(pathsOf('var/lib/kontiki')).filter((path, _, all) => !all.some((one) => one.startsWith(`${path}/`)));
  create(...own, 'var/lib/kontiki/replaced-20260101T000000000Z/raft', 'var/lib/kontiki/photos/1.jpg');
  purge();
  assert.equal(readdirSync(join(root, 'var/lib/kontiki'), { recursive: true }), ['photos', 'photos/1.jpg']);
});

asRoot(test)('a purge leaves the data of a node that the single binary has taken over', () => {
  const kept = ['usr/local/bin/kontiki', 'var/lib/kontiki/agent/volume', 'var/lib/kontiki.member.json', 'etc/default/kontiki'];
  create(...kept);
  purge();
  for (const file of kept) assert.ok(existsSync(join(root, file)), file);
});

const unit = systemdUnit('/usr/bin/kontiki');

test('the service has options of its own before anybody gives it some: systemd warns of a variable that is not set', () => {
  assert.match(unit, /^Environment=KONTIKI_OPTIONS=\nEnvironmentFile=.*\nExecStart=.* \$KONTIKI_OPTIONS$/m);
});

test('the service starts only when the disk with its data is mounted: without them it would found another cluster', () => {
  assert.match(unit, new RegExp(`^RequiresMountsFor=${schema.properties.dataDir.default}$`, 'm'));
});

test.run();

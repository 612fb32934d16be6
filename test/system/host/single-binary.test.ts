/** The single binary's script around a small payload, on real file systems, with GNU's tools and with busybox alone. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { staticBusybox } from '../../../scripts/image-archive.ts';
import { makeExecutable } from '../../../scripts/package/executable.ts';
import { busyboxPath } from '../../../scripts/package/tools.ts';
import { headOf } from '../../../src/cluster/upgrade/linux/binary-store.ts';
import { evictionSettings } from '../../../src/config/eviction-settings.ts';
import { parseConfig } from '../../../src/config/linux/load.ts';
import { pressureBytes } from '../../../src/machinery/nodes/upgrade-space.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('single binary');
let root = '';

test.before.each(() => {
  root = mkdtempSync(join(tmpdir(), 'kontiki-binary-'));
  for (const directory of ['tree/dist', 'busybox', 'disk']) mkdirSync(join(root, directory), { recursive: true });
  execFileSync(staticBusybox, ['--install', '-s', join(root, 'busybox')]);
  const write = (path: string, text: string) => writeFileSync(join(root, 'tree', path), text, { mode: 0o755 });
  write('LICENSE', 'license');
  write('kontiki', '#!/bin/sh\ncat "$(dirname "$0")/dist/version"\n');
  write('dist/empty', '');
  for (let index = 0; index < 20; index++) write(`dist/${index}.js`, 'x'.repeat(100_000));
  for (const version of ['1', '2']) {
    write('dist/version', `${version}\n`);
    makeExecutable(join(root, `v${version}`), join(root, 'tree'), 'amd64', version, 1);
  }
});
test.after.each(() => rmSync(root, { recursive: true }));

for (const [tools, start, mv] of [
  ['GNU', 'sh', '/bin/mv'],
  ['busybox', 'env PATH="$PWD/busybox" sh', 'busybox/mv'],
]) {
  /** The lines that `script` prints. In it `start FILE` runs a binary. Its mounts end with it. */
  const run = (script: string): string[] => {
    const all = `export KONTIKI_CACHE=$PWD/disk/cache; start() { ${start} "$@" 2>&1; }\n${script}`;
    const { status, stdout, stderr } = spawnSync('unshare', ['--mount', 'bash', '-ec', all], { cwd: root, encoding: 'utf8' });
    assert.is(status, 0, `${stdout}${stderr}`);
    return stdout.trimEnd().split('\n');
  };

  test(`${tools}: what was unpacked survives a power failure`, () => {
    // Another program's fsync commits names and times, but no content. The copy of the image is what the disk holds at that moment.
    const lines = run(`truncate -s 32M before; mkfs.ext4 -q before; mount -o loop before disk; start v1
      dd if=/dev/zero of=disk/log bs=1 count=1 conv=fsync status=none; cp --sparse=always before after
      umount disk; mount -o loop after disk; diff -r tree/dist disk/cache/1-*/dist --exclude version; start v1`);
    assert.equal(lines, ['1', '1']);
  });

  test(`${tools}: files that have lost their content and kept their times are unpacked again`, () => {
    for (const name of ['*', 'version']) {
      const lines = run(`start v1; find disk/cache -type f -name '${name}' -exec truncate -s 0 {} +
        find disk/cache -type f -exec touch -d @0 {} +; start v1; ls disk/cache | wc -l`);
      assert.equal(lines, ['1', '1', '1']);
    }
  });

  test(`${tools}: the loser of two first starts leaves the winner's files alone`, () => {
    // The other start wins right before the rename. A third start would take a build with extra files for damaged, and delete it.
    const racingMv = `#!/bin/sh
      exec >race; PATH=\${PATH#*:}; sh v1; before=$(find disk/cache/1-???????????? | wc -l)
      ${mv} "$@"; status=$?
      echo $(($(find disk/cache/1-???????????? | wc -l) - before)); exit $status`;
    mkdirSync(join(root, 'racing'));
    writeFileSync(join(root, 'racing/mv'), racingMv, { mode: 0o755 });

    const [loser, winner, extraFiles, builds] = run('PATH=$PWD/racing:$PATH sh v1; cat race; ls disk/cache | wc -l');
    assert.equal({ winner, extraFiles, loser, builds }, { winner: '1', extraFiles: '0', loser: '1', builds: '1' });
  });

  test(`${tools}: a full disk gets one line and is left as it was`, () => {
    for (const options of ['size=1m', 'nr_inodes=10']) {
      const [message, ...rest] = run(`mount -t tmpfs -o ${options} small disk; start v1 || echo $?; find disk`);
      assert.match(message ?? '', /^kontiki: .*disk\/cache/);
      assert.equal(rest, ['1', 'disk']);
    }
  });

  /** A disk of 100 MiB with the cache and a node's data. `daemon RELEASE` runs a process with a daemon's command line. */
  const onNode = (script: string) =>
    run(`mount -t tmpfs -o size=100m node disk; echo "dataDir: $PWD/disk/data" >config.yaml
      leave() { rm -f disk/other; fallocate -l $((102400 - $1))K disk/other; }
      daemon() {
        mkdir -p release; echo '{"name": "kontiki", "version": "'$1'"}' >release/package.json
        coproc sh -c 'echo; read -r _' $PWD/release/dist/main.js up --config config.yaml; read -r _ <&$COPROC
      }
      ${script}`);
  const refusal = /^kontiki: .* (\d+) MiB /;

  test(`${tools}: it stops before a running earlier release gets DiskPressure, and freeing what it says suffices`, () => {
    const [message, ...rest] = onNode('daemon 1.1.0; leave 16000; start v1 upgrade check || echo $?; ls disk');
    assert.equal(rest, ['1', 'other']);

    const missingMib = Number(refusal.exec(message ?? '')?.[1]);
    assert.equal(onNode(`daemon 1.1.0; leave ${16_000 + missingMib * 1_024}; start v1 upgrade check`), ['1']);
  });

  test(`${tools}: the daemon's own thresholds count, and only on the disk of its data`, () => {
    const withHard = (hard: string) => `echo 'agent: {eviction: {hard: {${hard}}}}' >>config.yaml; daemon 1.2.0`;
    assert.match(onNode(`${withHard('nodefs.available: 50Mi')}; leave 52000; start v1 || true`)[0] ?? '', refusal);
    assert.equal(onNode(`${withHard('nodefs.available: 1%, imagefs.available: "0%"')}; leave 16000; start v1`), ['1']);

    const apart = 'mkdir -p apart; mount -t tmpfs -o size=1g apart apart; KONTIKI_CACHE=$PWD/apart start v1';
    assert.equal(onNode(`daemon 1.2.0; leave 16000; ${apart}`), ['1']);
  });

  test(`${tools}: without a daemon, only the installation of a node is refused, also once the binary is unpacked`, () => {
    const [first, ...rest] = onNode(`export KONTIKI_CONFIG=config.yaml; leave 13500
      start v1 install || true; start v1 install --witness; start v1 version; start v1 install || true`);
    assert.match(first ?? '', refusal);
    assert.equal(
      rest.map((line) => line.replace(/^kontiki: .*/, 'refused')),
      ['1', '1', 'refused'],
    );
  });

  test(`${tools}: the script and the agent agree on the thresholds`, () => {
    const configs = [
      '',
      'agent:\n  eviction:\n    hard:\n      nodefs.available: "2.5%" # imagefs.available: 90%\n      imagefs.available: 20Gi',
      '{"agent":{"eviction":{"hard":{"nodefs.available":"100%","imagefs.available":"700M"}}}}',
      "agent: {eviction: {soft: {nodefs.available: '30%'}, softGracePeriodSeconds: {nodefs.available: 9}, minimumReclaim: {imagefs.available: 1Ti}}}",
    ];
    const [shared] = /^words_of\(\).*?^}/ms.exec(readFileSync('scripts/package/unpack.sh', 'utf8')) ?? [];

    for (const config of configs) {
      const { thresholds } = evictionSettings(parseConfig(config, 'test').agent.eviction);
      const cases = ['1.3.0-2027.g1', '1.10.0'].flatMap((release) =>
        [5, 15, 100, 8_000].flatMap((gib) => (['nodefs', 'imagefs'] as const).map((disk) => ({ release, gib, disk }))),
      );
      const calls = cases.map(({ release, gib, disk }) => `threshold config.yaml ${release} ${disk} ${gib * 2 ** 20}`);
      writeFileSync(join(root, 'config.yaml'), config);
      writeFileSync(join(root, 'thresholds'), [shared, ...calls].join('\n'));

      const lines = run('start thresholds');
      for (const [index, { gib, disk }] of cases.entries()) {
        const kib = pressureBytes(gib * 2 ** 30, thresholds, `${disk}.available`) / 1_024;
        assert.ok(Math.abs(Number(lines[index]) - kib) <= 1, `${calls[index]} with ${config}: ${lines[index]}, not ${kib}`);
      }
    }
  });

  test(`${tools}: an upgrade refuses a truncated copy of a build that is already unpacked`, () => {
    const [whole, message, code] = run(`cp v1 kontiki.next; start kontiki.next --version
      truncate -s -1 kontiki.next; start kontiki.next --version || echo $?`);
    assert.equal([whole, code], ['1', '1']);
    assert.match(message ?? '', 'checksum mismatch');
  });

  test(`${tools}: files that belong to a user are replaced by root's`, () => {
    const lines = run(`start v1; chown -R 1000:1000 disk/cache/*; start v1; chown 1000 disk/cache/*/dist; start v1
      find disk ! -user 0 -o ! -group 0`);
    assert.equal(lines, ['1', '1', '1']);
  });

  test(`${tools}: unused builds are deleted, and nothing else in the cache`, () => {
    const theirs = ['photos', 'new.99999999', '1.0-0123456789ab'];
    run(`start v1; cd disk/cache; cp -a 1-* new.99999998; mkdir 0-0123456789ab.new.99999997
      for name in ${theirs.join(' ')}; do mkdir $name; echo mine >$name/LICENSE; done; cd ../..; start v2`);
    const left = readdirSync(join(root, 'disk/cache')).filter((name) => !name.startsWith('2-'));
    assert.equal(left.sort(), theirs.sort());
  });

  test(`${tools}: a build in use stays, also when the cache is behind a link`, () => {
    const lines = run(`mkdir real; ln -s ../real disk/cache; start v1; build=$(echo real/1-*); cp /bin/sh $build/daemon
      coproc $build/daemon -c 'echo; read -r _'; read -r _ <&$COPROC; start v2; ls real | wc -l`);
    assert.equal(lines, ['1', '2', '2']);
  });
}

/** Starts v1 with all programs of this host but `missing`. */
function startWithout(missing: string) {
  const script = 'mkdir "no-$1"; ln -s /usr/bin/* "no-$1"; rm "no-$1/$1"; KONTIKI_CACHE=disk/cache PATH=$PWD/no-$1 sh v1';
  return spawnSync('sh', ['-ec', script, 'sh', missing], { cwd: root, encoding: 'utf8' });
}

test('a host without tar unpacks with the bundled busybox', () => {
  cpSync(staticBusybox, join(root, 'tree', busyboxPath));
  writeFileSync(join(root, 'tree/tools/settle'), 'true');
  makeExecutable(join(root, 'v1'), join(root, 'tree'), 'amd64', '2', 1);

  const { stdout, stderr } = startWithout('tar');
  assert.equal({ stdout, stderr }, { stdout: '2\n', stderr: '' });
  assert.is(readdirSync(join(root, 'disk/cache')).length, 1);
});

test('a host without find or gzip is told the package', () => {
  for (const [program, itsPackage] of Object.entries({ find: 'findutils', gzip: 'gzip' })) {
    const { status, stderr } = startWithout(program);
    assert.is(status, 1);
    assert.ok(stderr.endsWith(` ${itsPackage}\n`), stderr);
  }
});

test('daemons find version and build within the first 8 KiB, where earlier releases expect them', () => {
  assert.is(headOf(readFileSync(join(root, 'v1')).toString('latin1', 0, 8_192))?.version, '1');
});

test.run();

/**
 * Packages work outside the checkout. Needs the npm registry, or npm's cache. `npm run test:long -- package` has more, with a
 * real systemd.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { buildVersion } from '../../../scripts/build-version.ts';
import { busyboxImage, writeImageArchive } from '../../../scripts/image-archive.ts';
import { bundledFiles } from '../../../scripts/package/bundled.ts';
import type { DebianFiles } from '../../../scripts/package/debian-files.ts';
import { makeExecutable } from '../../../scripts/package/executable.ts';
import { makeImage } from '../../../scripts/package/image.ts';
import { preferLock } from '../../../scripts/package/lock-file.ts';
import { bashCompletion, manualPage } from '../../../scripts/package/manual.ts';
import { noticesFile } from '../../../scripts/package/notices.ts';
import { makeTools } from '../../../scripts/package/tools.ts';
import { removeNeedless } from '../../../scripts/package/tree.ts';
import { kontikiProgram } from '../../../src/cli/program.ts';
import { makeBusyboxRoot } from '../../long/anywhere/busybox-root.ts';
import { SingleBinaryCluster } from '../../long/anywhere/cluster.ts';
import { PodmanHosts } from '../../long/anywhere/containers.ts';
import { test } from '../../support/uvu.ts';
import { checkFallbackPrograms } from './fallback-programs.ts';

interface Packed {
  filename: string;
  files: { path: string }[];
}

/** npm uses maximum compression, which takes ten seconds for Node.js alone. */
const compressLightly = `import zlib from 'node:zlib';
  const { Gzip } = zlib;
  zlib.Gzip = class extends Gzip { constructor(options) { super({ ...options, level: 1 }); } };`;

const dir = mkdtempSync(join(tmpdir(), 'kontiki-package-'));
/** The tree as every package has it. */
const tree = join(dir, 'prefix/lib/node_modules/kontiki');
const version = (command: string) => execFileSync(command, ['--version'], { cwd: '/', encoding: 'utf8' }).trim();
let debian: DebianFiles;
test.after(() => rmSync(dir, { recursive: true }));

test('the package for npm holds what runs and nothing else', () => {
  const env = { ...process.env, NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(compressLightly)}` };
  const npm = (...words: string[]) => execFileSync('npm', words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'], env });
  const packOutput = npm('pack', '--json', '--pack-destination', dir);
  const [packed] = JSON.parse(packOutput.slice(packOutput.search(/^\[$/m))) as [Packed];
  const tops = new Set(packed.files.map(({ path }) => path.split('/')[0]));
  assert.equal([...tops].sort(), [
    'CHANGELOG.md',
    'LICENSE',
    'README.md',
    'cluster-config',
    'dist',
    'docs',
    'kontiki',
    'node_modules',
    'package.json',
    'programs',
  ]);
  npm('install', '--global', '--prefix', join(dir, 'prefix'), '--prefer-offline', join(dir, packed.filename));
  assert.is(version(join(dir, 'prefix/bin/kontiki')), buildVersion());
  execFileSync(join(tree, 'programs/haproxy'), ['-cc', 'version_atleast(3.2)']);
  removeNeedless(join(tree, 'node_modules'), 'amd64');
});

test('the tree has the license notices of its libraries and programs', () => {
  // Not a locked build: the tests must pass when Debian's archive has moved on.
  debian = bundledFiles(join(dir, 'debian'), 'amd64', preferLock);
  const used = makeTools(tree, 'amd64', debian);
  const read = (path: string) => readFileSync(join(tree, path), 'utf8');

  for (const name of ['ws', 'yaml', 'msgpackr', 'preact', '@xterm/xterm'])
    assert.ok(read(`dist/${noticesFile}`).includes(readFileSync(`node_modules/${name}/LICENSE`, 'utf8').trim()), name);
  assert.match(read('node_modules/maybe-combine-errors/LICENSE.md'), 'Copyright');

  for (const name of used) assert.match(read(`tools/licenses/${name}`), /copyright/i);
  for (const name of ['GPL-2', 'GPL-3', 'LGPL-2.1'])
    assert.match(read(`tools/licenses/common-licenses/${name}`), 'GENERAL PUBLIC LICENSE');
  assert.match(read('tools/licenses/SOURCES'), /^libssl3t64: openssl=3/m);
});

test('a patched program has its GNU properties where its header says, as Linux demands on arm64', () => {
  const layout = execFileSync('readelf', ['--wide', '--segments', '--sections', join(tree, 'tools/bin/crun')], {
    encoding: 'utf8',
  });
  const [, segment] = /GNU_PROPERTY +0x(\w+)/.exec(layout) ?? [];
  assert.match(layout, new RegExp(`note.gnu.property +NOTE +\\w+ ${segment} `));
});

test('hosts that have only a shell form a cluster from the single binary', async () => {
  const file = join(dir, 'kontiki');
  makeExecutable(file, tree, 'amd64', buildVersion(), 1);
  const root = join(dir, 'root');
  makeBusyboxRoot(root);
  const cluster = new SingleBinaryCluster(file);
  try {
    for (const name of ['one', 'two']) await cluster.add(name, root);
    await cluster.runsPods();
  } finally {
    await cluster.close();
  }
});

test('the single binary brings git, ssh and iptables', async () => {
  const cache = join(dir, 'fallback-cache');
  execFileSync(join(dir, 'kontiki'), ['--version'], { env: { ...process.env, KONTIKI_CACHE: cache } });
  await checkFallbackPrograms(join(cache, readdirSync(cache)[0] ?? ''), join(dir, 'fallback-root'));
  rmSync(cache, { recursive: true });
});

test('the single binary repairs what it has unpacked, and reports when it is damaged itself', () => {
  const [file, cache] = [join(dir, 'kontiki'), join(dir, 'cache')];
  process.env.KONTIKI_CACHE = cache;
  try {
    assert.is(version(file), buildVersion());
    const [unpacked] = readdirSync(cache).filter((name) => name.startsWith(buildVersion()));
    writeFileSync(join(cache, unpacked as string, 'dist/main.js'), '');
    assert.is(version(file), buildVersion(), 'what was damaged is unpacked anew');
    const content = readFileSync(file);
    writeFileSync(file, content.subarray(0, content.length - 1));
    rmSync(cache, { recursive: true });
    const { status, stderr } = spawnSync(file, ['--version'], { encoding: 'utf8' });
    assert.equal([status, stderr], [1, `kontiki: ${file} is corrupt (checksum mismatch); download it again\n`]);
  } finally {
    delete process.env.KONTIKI_CACHE;
  }
});

test('containers of the image become a cluster, which goes on without one of them', async () => {
  const image = join(dir, 'kontiki-image.tar');
  makeImage(image, tree, debian, { architecture: 'amd64', version: buildVersion(), time: 0, level: 1 });
  const apps = join(dir, 'image.tar');
  writeImageArchive(apps, busyboxImage('test:1'));
  const podmanHosts = new PodmanHosts();
  try {
    await podmanHosts.podman('load', '--input', image);
    await podmanHosts.start('one', 'kontiki');
    const kubeconfig = join(dir, 'kubeconfig');
    // As an external user gets it: the container publishes this port at the same address.
    writeFileSync(kubeconfig, await podmanHosts.inside('one', 'kontiki', 'kubeconfig'));
    const token = (await podmanHosts.inside('one', 'kontiki', 'token', 'create')).trim();
    for (const name of ['two', 'three'])
      await podmanHosts.start(name, '--env', `KONTIKI_TOKEN=${token}`, 'kontiki', '--join', '10.0.0.1:7420');
    for (const name of ['one', 'two', 'three']) {
      await podmanHosts.podman('cp', apps, `${name}:/tmp/image.tar`);
      await podmanHosts.inside(name, 'kontiki', 'image', 'import', '/tmp/image.tar');
    }
    const kubectl = (...words: string[]) => podmanHosts.kubectl('one', kubeconfig, ...words);
    await kubectl('create', 'deployment', 'web', '--image=test:1', '--replicas=3', '--', 'httpd', '-f');
    await kubectl('rollout', 'status', 'deployment/web', '--timeout=240s');
    await podmanHosts.podman('kill', 'three');
    await kubectl('wait', '--for=condition=Ready=Unknown', 'node/three', '--timeout=240s');
    await kubectl('rollout', 'status', 'deployment/web', '--timeout=240s');
  } finally {
    await podmanHosts.close();
  }
});

test('the manual page and the completion know every command and option', () => {
  const program = kontikiProgram();
  const page = manualPage(program, buildVersion()).replaceAll('\\-', '-');
  for (const part of ['.SS kontiki image import', '.B --join <address>', '.SS kontiki dev up'])
    assert.ok(page.includes(part), part);
  const script = `${bashCompletion(program)}
    complete_() { COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _kontiki; echo "\${COMPREPLY[*]}"; }
    complete_ kontiki im; complete_ kontiki image im; complete_ kontiki up --config x --j`;
  assert.is(execFileSync('bash', ['-c', script], { encoding: 'utf8' }), 'image\nimport\n--join\n');
});

test.run();

/** Real-world image archives: all compressions, multiple architectures, partial names. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { zstdCompressSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { readArchive } from '../../../src/images/archive.ts';
import { ImageError } from '../../../src/images/errors.ts';
import { createImageStore } from '../../../src/images/image-store.ts';
import { configBytesMax } from '../../../src/images/manifest.ts';
import { platformOf, platformsFor } from '../../../src/images/platform.ts';
import type { ImageStore } from '../../../src/images/types.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import { test } from '../../support/uvu.ts';
import { type BuiltImage, dockerArchive, entry, image, layer, ociFiles, pack, sha256 } from './image-fixtures.ts';

const never = new AbortController().signal;
const built = image([layer(entry('app', 'a'))]);
const other = image([layer(entry('app', 'b'))]);
/** A zstd skippable frame with four bytes of user data. */
const skippable = Buffer.from([0x5a, 0x2a, 0x4d, 0x18, 4, 0, 0, 0, 1, 2, 3, 4]);
let executor: Executor;
let dir: string;
let store: ImageStore;

test.before(async () => {
  executor = await createExecutor({ logger: silentLogger });
});
test.after(() => executor.close());
test.before.each(async () => {
  dir = mkdtempSync(join(tmpdir(), 'kontiki-archives-'));
  store = await createImageStore({ dataDir: dir, executor, insecureRegistries: [], logger: silentLogger, clock: systemClock });
});
test.after.each(() => void execFileSync('rm', ['-rf', dir]));

const archive = () => join(dir, 'archive.tar');
const refusal = async (name?: string) => {
  const error = await store.importArchive(archive(), never, name).catch((thrown: unknown) => thrown);
  assert.instance(error, ImageError);
  return (error as ImageError).message;
};

type Entry = { mediaType: string; digest: string; size: number; platform?: object; annotations?: Record<string, string> };

/** An OCI archive whose index has the entries that `list` returns, for images and nested indexes. */
function ociArchive(list: (add: { image(built: BuiltImage): Entry; index(entries: Entry[]): Entry }) => Entry[]): void {
  const files: Record<string, Uint8Array | string> = {};
  const index = (manifests: Entry[]) => Buffer.from(JSON.stringify({ schemaVersion: 2, manifests }));
  const entries = list({
    image(built) {
      const parts = ociFiles(built, 'unused:1');
      Object.assign(files, parts.files);
      const size = (parts.files[`blobs/sha256/${parts.manifestDigest.slice(7)}`] as Buffer).length;
      return { mediaType: 'application/vnd.oci.image.manifest.v1+json', digest: parts.manifestDigest, size };
    },
    index(entries) {
      const bytes = index(entries);
      files[`blobs/sha256/${sha256(bytes)}`] = bytes;
      return { mediaType: 'application/vnd.oci.image.index.v1+json', digest: `sha256:${sha256(bytes)}`, size: bytes.length };
    },
  });
  pack(archive(), { ...files, 'index.json': index(entries) });
}

const amd64 = { os: 'linux', architecture: 'amd64' };
const named = (name: string) => ({ annotations: { 'org.opencontainers.image.ref.name': name } });

test('archives of every compression that docker load reads', async () => {
  for (const options of [['--xz'], ['--bzip2'], ['--gzip'], ['--zstd'], []]) {
    dockerArchive(archive(), [{ image: built, tags: ['app:1'] }], options);
    const [found] = await store.importArchive(archive(), never);
    assert.is(found?.id, built.id, options.join());
    await store.remove('app:1');
  }
  const plain = readFileSync(archive());
  writeFileSync(archive(), Buffer.concat([skippable, zstdCompressSync(plain)]));
  assert.is((await store.importArchive(archive(), never))[0]?.id, built.id);
  dockerArchive(archive(), [{ image: other, tags: ['app:1'] }], ['--xz']);
  writeFileSync(archive(), readFileSync(archive()).subarray(0, -40));
  assert.match(await refusal(), /^invalid image archive: decompression failed: xz: .*Unexpected end of input/);
});

test("the index decides the platform, and corrects a cross-compiled image's config", async () => {
  const crossed = image(built.layers, {}, { architecture: 'arm', variant: 'v7' });
  const platformIn = async () => {
    const [found] = await readArchive(archive(), undefined, ['linux/amd64']);
    return platformOf(JSON.parse(Buffer.from(found!.document).toString()));
  };

  ociArchive((add) => [{ ...add.image(crossed), platform: amd64, ...named('app:1') }]);
  assert.is(await platformIn(), 'linux/amd64');
  ociArchive((add) => [{ ...add.index([{ ...add.image(crossed), platform: amd64 }]), ...named('app:1') }]);
  assert.is(await platformIn(), 'linux/amd64');
  ociArchive((add) => [{ ...add.image(crossed), ...named('app:1') }]);
  assert.match(await platformIn().then(String, String), 'no match for platform');
});

test('layers whose zstd begins with a frame to skip, and images without a layer', async () => {
  const { files } = ociFiles(built, 'app:1', (content) => Buffer.concat([skippable, zstdCompressSync(content)]));
  assert.is((await store.importArchive(pack(archive(), files), never))[0]?.id, built.id);
  const config = Buffer.from(JSON.stringify({ ...amd64, config: { Env: ['A=b'] }, rootfs: { type: 'layers', diff_ids: null } }));
  const bare = { config, layers: [], id: `sha256:${sha256(config)}` };
  const manifest = JSON.stringify([{ Config: 'config.json', RepoTags: ['bare:1'], Layers: null }]);
  const [found] = await store.importArchive(pack(archive(), { 'config.json': config, 'manifest.json': manifest }), never);
  assert.equal([found?.id, found?.config.env, found?.layers], [bare.id, ['A=b'], []]);
});

test('every image of a large archive is imported, and too many are refused', async () => {
  const tags = Array.from({ length: 101 }, (_, index) => `app:${index}`);
  const imported = async () => new Set((await store.importArchive(archive(), never)).flatMap(({ references }) => references));

  dockerArchive(
    archive(),
    tags.map((tag) => ({ image: built, tags: [tag] })),
  );
  assert.is((await imported()).size, 101);

  ociArchive((add) => tags.map((tag) => ({ ...add.image(other), ...named(`other-${tag}`) })));
  assert.is((await imported()).size, 101);

  const entry = { Config: 'config', RepoTags: [], Layers: [] };
  pack(archive(), { 'manifest.json': JSON.stringify(Array(1_001).fill(entry)), config: built.config });
  assert.match(await refusal(), /more than 1000 images/);
  ociArchive((add) => Array(1_001).fill(add.image(built)));
  assert.match(await refusal(), /more than 1000 images/);
});

test('an archive whose configs together exceed the memory limit is refused', async () => {
  const rootfs = { type: 'layers', diff_ids: [] };
  const config = JSON.stringify({ ...amd64, rootfs }).padEnd(configBytesMax);
  const write = (images: number) => {
    const entries = Array.from({ length: images }, (_, index) => ({ Config: 'config', RepoTags: [`app:${index}`], Layers: [] }));
    return pack(archive(), { 'manifest.json': JSON.stringify(entries), config });
  };

  assert.is((await readArchive(write(31))).length, 31);

  write(32);
  assert.match(await refusal(), /manifests and configs are too large/);
  assert.equal(await store.list(), []);
});

test('a layer in a directory whose name is cut after its slash, and an error that names the file', async () => {
  const [content] = built.layers as [Buffer];
  const layerPath = `${'n'.repeat(97)}/layer.tar`;
  const manifest = JSON.stringify([{ Config: 'config', RepoTags: ['long:1'], Layers: [layerPath] }]);
  pack(archive(), { 'manifest.json': manifest, config: built.config, [layerPath]: content });
  const [imported] = await store.importArchive(archive(), never);
  assert.is(imported?.id, built.id);
  const whole = layer(entry('first', 'x'), entry('second', 'y'));
  whole.fill(7, 1024, 1536);
  dockerArchive(archive(), [{ image: image([whole]), tags: ['broken:1'] }]);
  assert.match(await refusal(), /failed to unpack layer \S+: after first: a header has a malformed number/);
});

test('an image for another architecture is reported, with the available ones', async () => {
  // An architecture that no emulator supports, wherever this runs.
  const foreign = image([layer(entry('app', 'a'))], {}, { architecture: 'wasm', variant: 'v8' });
  dockerArchive(archive(), [{ image: foreign, tags: ['app:1'] }]);
  assert.match(await refusal(), /no match for platform linux\/amd64; available: linux\/wasm\/v8$/);
  ociArchive((add) => [
    { ...add.image(foreign), ...named('app:1'), platform: { os: 'windows', architecture: 'amd64' } },
    { ...add.image(foreign), ...named('app:1'), platform: { os: 'linux', architecture: 'wasm' } },
    { ...add.image(built), ...named('fine:1'), platform: amd64 },
  ]);
  assert.match(await refusal(), /app:1: no match for platform linux\/amd64; available: windows\/amd64, linux\/wasm$/);
  assert.equal(await store.list(), [], 'nothing is half done');
});

test('the image for this host is found by its variant, in nested indexes, beside digests of other kinds', async () => {
  const newest = { ...amd64, variant: 'v4' };
  ociArchive((add) => {
    const sha512 = { mediaType: 'm', digest: `sha512:${'0'.repeat(128)}`, size: 1, platform: amd64 };
    const attestation = { ...add.image(other), platform: { os: 'unknown', architecture: 'unknown' } };
    const inner = add.index([sha512, { ...add.image(other), platform: newest }, { ...add.image(built), platform: amd64 }]);
    return [sha512, attestation, { ...add.index([inner, attestation]), ...named('app:1') }];
  });
  const found = await store.importArchive(archive(), never);
  assert.equal(
    found.map(({ id, references }) => [id, references]),
    [[built.id, ['docker.io/library/app:1']]],
  );
  ociArchive((add) => [add.index([add.index([add.index([add.index([add.index([add.image(built)])])])])])]);
  assert.match(await refusal(), /more than 4 levels deep/);
});

test('platforms by their names, and what hosts can run, best first', () => {
  const of = (architecture: string, variant?: string) => platformOf({ os: 'linux', architecture, variant });
  assert.equal(
    [
      of('x86_64'),
      of('amd64', 'v1'),
      of('amd64', 'v3'),
      of('aarch64'),
      of('arm64', '8'),
      of('arm'),
      of('arm', '6'),
      platformOf({}),
    ],
    ['linux/amd64', 'linux/amd64', 'linux/amd64/v3', 'linux/arm64', 'linux/arm64', 'linux/arm/v7', 'linux/arm/v6', undefined],
  );
  const second = 'cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3'.split(' ');
  assert.equal(platformsFor('x64', [...second, 'avx2'], []), ['linux/amd64', 'linux/amd64/v2', 'linux/386']);
  assert.equal(platformsFor('x64', [], ['aarch64', 's390x']), ['linux/amd64', 'linux/386', 'linux/arm64', 'linux/s390x']);
  assert.equal(platformsFor('arm64', [], ['arm']), [
    'linux/arm64',
    'linux/arm/v8',
    'linux/arm/v7',
    'linux/arm/v6',
    'linux/arm/v5',
  ]);
  assert.ok(platformsFor('arm64', [], []).includes('linux/arm/v7'));
});

test('an archive that gives only a tag wants a name; a name that is given counts', async () => {
  const write = (...tags: string[]) =>
    ociArchive((add) => tags.map((tag, at) => ({ ...add.image([built, other][at]!), ...named(tag) })));
  const names = async (name?: string) =>
    (await store.importArchive(archive(), never, name)).flatMap(({ references }) => references);
  write('1.0');
  assert.match(await refusal(), /an image has the tag 1\.0 but no repository: add --name REPOSITORY$/);
  assert.equal(await names('registry.example:5000/app'), ['registry.example:5000/app:1.0']);
  assert.equal(await names('app:2'), ['registry.example:5000/app:1.0', 'docker.io/library/app:2']);
  assert.match(await refusal(`app@sha256:${'0'.repeat(64)}`), 'contains a digest');
  write('1.0', 'team/web:2.0');
  assert.match(await refusal('app:2'), 'it contains 2 images, and more than one would be named docker.io/library/app:2');
  assert.ok((await names('both')).includes('docker.io/library/both:2.0'));
});

test.run();

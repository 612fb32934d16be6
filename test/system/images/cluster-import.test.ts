/** Imports through the API: what is sent, who may do what, and how replicas are kept and deleted. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import * as assert from 'uvu/assert';
import type { Api } from '../../../src/cli/client/api-access.ts';
import { importToCluster, resolveImported } from '../../../src/cli/images/cluster-import.ts';
import { requestImages, statusOf } from '../../../src/cli/images/images-api.ts';
import { LoopbackRegistry, parseReference } from '../../../src/images/index.ts';
import { succeeds } from '../../../src/lib/async/promises.ts';
import { socketGet } from '../../../src/machinery/client/socket-get.ts';
import {
  chunkBytesMax,
  type ImageVersion,
  imageQuotaAnnotation,
  importPaths,
} from '../../../src/machinery/pods/imported-images.ts';
import { prefetchPatch } from '../../../src/machinery/pods/standby-images.ts';
import { namespaces, nodes, replicaSets } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { type BuiltImage, dockerArchive, entry, image, layer, ociFiles, pack, sha256 } from './image-fixtures.ts';
import { type ImportingCluster, importingCluster } from './importing-cluster.ts';

const base = layer(entry('base', randomBytes(50_000).toString('hex')));
const version = (text: string, platform = {}) => image([base, layer(entry('version', text))], {}, platform);

let cluster: ImportingCluster;
let api: Api;

const archiveOf = (built: BuiltImage) =>
  dockerArchive(join(cluster.dir, `${sha256(built.config)}.tar`), [{ image: built, tags: ['web:latest'] }]);
const sendFiles = (files: string[], as = api) =>
  importToCluster(as, { sources: files.map((archive) => ({ archive })), namespace: as.namespace });
const send = (built: BuiltImage, as = api) => sendFiles([archiveOf(built)], as);
const post = (path: string, parameters = {}, body = {}, as = api) =>
  requestImages({ api: as, namespace: 'shop' }, path, parameters, body);
const list = () => requestImages<ImageVersion[]>({ api, namespace: 'shop' }, importPaths.list);
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 200,
    (error) => statusOf(error)?.code ?? error.code,
  );
const described = (blob: Buffer) => ({ digest: `sha256:${sha256(blob)}`, sizeBytes: blob.length });
const announce = (...blobs: Buffer[]) => post(importPaths.begin, {}, { blobs: blobs.map(described) });
const sendChunk = (blob: Buffer, chunk = blob, offset = 0) =>
  post(importPaths.chunk, { digest: described(blob).digest, offset }, gzipSync(chunk));

test.before.each(async () => {
  cluster = await importingCluster();
  api = await cluster.userOf('shop', 'edit');
});
test.after.each(() => cluster.close());

test('a second version sends only its new layer, and takes the tag', async () => {
  assert.is(await resolveImported(api, 'shop', 'web'), undefined);
  const first = await send(version('1'));
  const second = await send(version('2'));

  assert.ok(first.sentBytes > 50_000 && second.sentBytes < 1_000);
  assert.equal([second.tagged, second.nodes], ['kontiki.internal/shop/web:latest', ['a', 'b']]);
  assert.is(await resolveImported(api, 'shop', 'web'), second.reference);
  assert.is(await resolveImported(api, 'shop', first.reference), first.reference);
});

test('the digest depends neither on the format nor on compression', async () => {
  const first = await send(version('1'));
  const { files } = ociFiles(version('1'), 'web:latest', (content) => gzipSync(content));
  const again = await sendFiles([pack(join(cluster.dir, 'oci.tgz'), files, ['-z'])]);
  assert.equal([again.reference, again.sentBytes], [first.reference, 0]);
});

/** As `docker save` writes it on an arm64 computer with the containerd image store. */
function multiPlatformFiles() {
  const [amd64, arm64] = [version('1'), version('2', { architecture: 'arm64' })];
  const parts = [amd64, arm64].map((built) => ociFiles(built, 'web'));
  const absent = `sha256:${'0'.repeat(64)}`;
  const listed = (digest: string, architecture: string, os = 'linux') => ({ digest, size: 1, platform: { os, architecture } });
  const manifests = [listed(parts[0]!.manifestDigest, 'amd64'), listed(parts[1]!.manifestDigest, 'arm64')];
  const index = Buffer.from(
    JSON.stringify({ manifests: [...manifests, listed(absent, '386'), listed(absent, 'unknown', 'unknown')] }),
  );

  const pathOf = (blob: Buffer) => `blobs/sha256/${sha256(blob)}`;
  const named = { digest: described(index).digest, size: index.length, annotations: { 'io.containerd.image.name': 'web:1' } };
  const signature = { digest: absent, size: 1, annotations: { 'io.containerd.manifest.subject': named.digest } };
  const files: Record<string, Uint8Array | string> = {
    ...parts[0]!.files,
    ...parts[1]!.files,
    [pathOf(index)]: index,
    'index.json': JSON.stringify({ manifests: [named, signature] }),
    'manifest.json': JSON.stringify([{ Config: pathOf(arm64.config), RepoTags: ['web:1'], Layers: arm64.layers.map(pathOf) }]),
  };
  return { files, ofAmd64: [pathOf(amd64.layers[1]!), `blobs/${parts[0]!.manifestDigest.replace(':', '/')}`] };
}

test('a multi-platform docker save gives the platforms that it contains', async () => {
  const { files, ofAmd64 } = multiPlatformFiles();
  const platforms = async () => (await sendFiles([pack(join(cluster.dir, 'saved.tar'), files)])).platforms.sort();
  assert.equal(await platforms(), ['linux/amd64', 'linux/arm64']);

  for (const path of ofAmd64) {
    delete files[path];
    assert.equal(await platforms(), ['linux/arm64']);
  }
});

test('an OCI directory gives what its archive gives, and another directory is refused', async () => {
  const archive = pack(join(cluster.dir, 'saved.tar'), multiPlatformFiles().files);
  const dir = join(cluster.dir, 'layout');
  mkdirSync(dir);
  assert.is(await codeOf(sendFiles([dir])), 'Usage');

  execFileSync('tar', ['-xf', archive, '-C', dir]);
  assert.is((await sendFiles([dir])).reference, (await sendFiles([archive])).reference);
});

test('architectures share one digest, and one that no node has is refused', async () => {
  const both = await sendFiles([version('1'), version('2', { architecture: 'arm64' })].map(archiveOf));
  assert.equal(both.platforms.sort(), ['linux/amd64', 'linux/arm64']);
  assert.is(await codeOf(send(version('3', { architecture: 's390x' }))), 'CommandFailed');
});

test('an interrupted upload continues where it stopped', async () => {
  const large = layer(entry('random', randomBytes(50_000).toString('hex')), entry('text', 'a'.repeat(2 * chunkBytesMax)));
  await announce(large);
  await sendChunk(large, large.subarray(0, 200_000));
  assert.equal(await list(), []);

  assert.ok((await send(image([large]))).sentBytes < 50_000);
});

test('wrong content, gaps and excess bytes are refused', async () => {
  assert.is(await codeOf(sendChunk(base)), 409);
  await announce(base);

  assert.is(await codeOf(sendChunk(base, base.subarray(10), 10)), 409);
  assert.is(await codeOf(sendChunk(base, base, -1)), 400);
  for (const size of [base.length, base.length + 1, chunkBytesMax + 1])
    assert.is(await codeOf(sendChunk(base, Buffer.alloc(size))), 400);
});

test("viewers and other namespaces' users change nothing", async () => {
  const { reference } = await send(version('1'));
  const stranger = await cluster.userOf('other', 'admin');
  const { begin, chunk, commit, remove, prune } = importPaths;
  for (const user of [stranger, await cluster.userOf('shop', 'view')]) {
    for (const path of [begin, chunk, commit, remove, prune]) assert.is(await codeOf(post(path, {}, {}, user)), 403, path);
  }
  for (const namespace of ['shop', undefined]) {
    for (const path of [importPaths.list, importPaths.content])
      assert.is(await codeOf(requestImages({ api: stranger, namespace }, path)), 403);
  }

  await send(version('2'), stranger);
  assert.is(await resolveImported(api, 'shop', 'web'), reference);
});

test("the digest of another namespace's layer does not give that layer", async () => {
  await send(version('1'), await cluster.userOf('other', 'edit'));
  const { config, id } = image([base]);
  assert.equal(await announce(base), [{ digest: described(base).digest, offsetBytes: 0 }]);
  await announce(config);
  await sendChunk(config);

  assert.is(await codeOf(post(importPaths.commit, {}, { repository: 'web', tag: '1', configs: [id] })), 409);
});

test('a node gets layers only for its pods, and relays them only with its password', async () => {
  const { reference } = await send(version('1'));
  const socket = join(cluster.dir, 'api.sock');
  await cluster.listenForAgent(socket);
  const endpoint = await new LoopbackRegistry(socket).endpointFor(parseReference(reference));
  const get = (password = endpoint.credentials?.password) =>
    fetch(`${endpoint.api}/shop/web/blobs/${described(base).digest}`, {
      headers: { authorization: `Basic ${btoa(`kontiki:${password}`)}` },
    });

  assert.is((await get()).status, 403);
  await cluster.addPod('shop', reference);
  assert.is((await get('wrong')).status, 401);
  assert.ok(base.equals(await (await get()).bytes()));
});

test('a standby gets the layers of a pod on another node, but cannot ask for them itself', async () => {
  const { reference } = await send(version('1'));
  const socket = join(cluster.dir, 'api.sock');
  await cluster.listenForAgent(socket);
  const query = new URLSearchParams({ namespace: 'shop', repository: 'web', type: 'blobs', version: described(base).digest });
  const never = new AbortController().signal;
  const mayRead = () => succeeds(socketGet(socket, `${importPaths.content}?${query}`, 'the API', never).then(buffer));
  const request = prefetchPatch([{ pod: await cluster.addPod('shop', reference, 'b'), node: 'a' }]);

  await cluster.client.patch(nodes, 'a', 'merge', request);
  assert.not(await mayRead());
  await cluster.client.patch(nodes, 'b', 'merge', request);
  assert.ok(await mayRead());
});

test('the quota counts unfinished imports until they expire', async () => {
  await cluster.client.patch(namespaces, 'shop', 'merge', { metadata: { annotations: { [imageQuotaAnnotation]: '150Ki' } } });
  await announce(Buffer.alloc(100_000));
  assert.is(await codeOf(send(version('1'))), 403);

  await cluster.reconcile('shop', 25 * 3_600_000);
  await send(version('1'));
});

test('a node that is low on disk space stores nothing', async () => {
  cluster.full.add('a');
  assert.equal((await send(version('1'))).nodes, ['b', 'c']);

  cluster.full.add('b').add('c');
  assert.is(await codeOf(announce(Buffer.from('more'))), 503);
});

test("a lost node's replicas are replaced", async () => {
  await send(version('1'));
  await cluster.client.delete(nodes, 'a');
  await cluster.reconcile('shop');

  assert.equal(
    (await list()).map(({ nodes, replicas }) => [nodes, replicas]),
    [[['b', 'c'], 2]],
  );
});

test('a corrupt replica is replaced once it has been read', async () => {
  const { id, config } = version('1');
  await send(version('1'));
  const file = cluster.blobFiles('a').find((path) => path.includes(sha256(config)))!;
  writeFileSync(file, Buffer.alloc(config.length + 1));

  assert.is.not(await codeOf(post(importPaths.commit, {}, { repository: 'web', tag: '2', configs: [id] })), 200);
  await cluster.reconcile('shop');
  assert.ok(config.equals(readFileSync(file)));
});

test('what a rollback needs is neither pruned nor removed, and unknown blobs stay', async () => {
  const previous = await send(version('1'));
  const unused = await send(version('2'));
  await send(version('3'));
  const labels = { app: 'web' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'web', image: previous.reference }] } };
  const spec = { replicas: 0, selector: { matchLabels: labels }, template };
  await cluster.client.create(replicaSets, { metadata: { name: 'old' }, spec }, { namespace: 'shop' });
  const unknown = join(cluster.dir, 'a/image-blobs', `${'0'.repeat(64)}-${'0'.repeat(16)}`);
  writeFileSync(unknown, '');

  assert.equal(((await post(importPaths.prune)) as { deleted: string[] }).deleted, [unused.reference]);
  const named = { repository: 'web', version: previous.reference.split('@')[1] };
  assert.is(await codeOf(post(importPaths.remove, named)), 409);
  await cluster.reconcile('shop', 400 * 24 * 3_600_000);
  assert.equal(
    (await list()).map(({ replicas }) => replicas),
    [2, 2],
  );

  await post(importPaths.remove, { ...named, force: true });
  await post(importPaths.remove, { repository: 'web', version: 'latest' });
  await cluster.reconcile('shop');
  assert.equal(['a', 'b', 'c'].flatMap(cluster.blobFiles), [unknown]);
});

test.run();

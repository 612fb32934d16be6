/** Peer-to-peer image sharing: what nodes request from the registry, whom they trust, and who gets what. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { linuxHost } from '../../../src/host/linux/index.ts';
import type { PullCredentials } from '../../../src/images/types.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { hasImage } from '../../../src/peer/images/image-streams.ts';
import { test } from '../../support/uvu.ts';
import { dockerArchive, entry, image, layer } from './image-fixtures.ts';
import { SharingNodes, type TestNode } from './sharing-nodes.ts';
import { TestRegistry } from './test-registry.ts';

const never = new AbortController().signal;
/** Larger than one stream chunk, and incompressible. */
const large = randomBytes(3_000_000).toString('latin1');
const built = image([layer(entry('base', 'b'.repeat(10_000))), layer(entry('large', large))]);
const newer = image([layer(entry('base', 'newer'))]);
const ann: PullCredentials = { username: 'ann', password: 'a', secret: 'uid-a' };
const bob: PullCredentials = { username: 'bob', password: 'b', secret: 'uid-b' };

let executor: Executor;
let registry: TestRegistry;
let cluster: SharingNodes;
let one: TestNode;
let two: TestNode;

const add = (name: string, speaksForCluster = true) =>
  cluster.add(name, { speaksForCluster, insecureRegistries: [registry.host] });
const nameOf = (tag = ':1') => `${registry.host}/team/app${tag}`;
const pull = (node: TestNode, tag?: string, ...credentials: PullCredentials[]) =>
  node.store.pull(nameOf(tag), new Map([[registry.host, credentials]]), never);
const fails = (promise: Promise<unknown>) =>
  promise.then(
    () => 'it has not failed',
    (error: Error) => error.message,
  );
/** From now on the registry responds only with this status. */
const respondsOnly = (status: number) => {
  registry.before = (_request, response) => {
    response.writeHead(status, { 'retry-after': '60' }).end();
    return true;
  };
};

test.before(async () => {
  executor = await createExecutor({ logger: silentLogger });
});
test.after(() => executor.close());
test.before.each(async () => {
  registry = new TestRegistry();
  await registry.start();
  cluster = new SharingNodes(executor);
  one = await add('one');
  two = await add('two');
});
test.after.each(async () => {
  await cluster.close();
  await registry.stop();
  execFileSync('rm', ['-rf', cluster.dir]);
});

test('the second node asks the registry only to resolve the tag', async () => {
  registry.add('1', built);
  assert.is((await pull(one)).origin, undefined);
  registry.requests.length = 0;
  const pulled = await pull(two);
  assert.equal(registry.requests, ['HEAD /v2/team/app/manifests/1']);
  assert.equal(pulled.origin, { nodes: ['one'], fromRegistry: false });
  assert.equal([pulled.id, pulled.digests], [built.id, (await one.store.find(nameOf()))?.digests]);
  // The tag has moved: the other nodes' image is stale, but its layers can be reused.
  registry.add('1', newer);
  assert.is((await pull(two)).id, newer.id);
  assert.is((await pull(one)).id, newer.id);
  assert.equal(registry.count('blobs'), 2, 'the new config and layer, once');
});

test('an unreachable or rate-limiting registry blocks no pull, whatever the pull policy', async () => {
  const digest = registry.add('1', built);
  await pull(one);
  respondsOnly(429);
  const pulled = await pull(two);
  assert.equal([pulled.id, pulled.origin?.nodes], [built.id, ['one']]);
  assert.match(pulled.origin?.away ?? '', 'status 429');
  const three = await add('three');
  registry.requests.length = 0;
  assert.is((await pull(three, `@${digest}`)).origin?.fromRegistry, false);
  assert.equal(registry.requests, [], 'a digest needs no registry');
  const again = await pull(two);
  assert.equal([again.id, again.origin?.nodes], [built.id, []]);
});

test('who knows that a tag has moved takes no older image', async () => {
  registry.add('1', built);
  await pull(one);
  await pull(two);
  registry.add('1', newer);
  registry.before = ({ method }, response) => {
    if (method === 'HEAD') return false;
    response.writeHead(429, { 'retry-after': '60' }).end();
    return true;
  };
  assert.match(await fails(pull(two)), 'status 429');
  registry.before = () => false;
  await pull(one);
  respondsOnly(429);
  assert.is((await pull(two)).id, newer.id, 'of two nodes that vote the newer one counts');
});

test("the digest that a pod requires moves no tag for other pods, and cannot be another repository's", async () => {
  registry.add('1', built);
  const digest = registry.add('2', newer);
  await pull(two);
  await pull(one, ':2');
  respondsOnly(429);
  const pointsTo = nameOf(`@${digest}`);
  const require = (name: string) => two.store.pull(name, new Map(), never, { pointsTo });

  const foreign = `${registry.host}/other/app:1`;
  assert.match(await fails(require(foreign)), 'status 429');
  assert.is(await two.store.find(foreign), undefined);

  assert.is((await require(nameOf())).id, newer.id);
  assert.is((await two.store.find(nameOf()))?.id, built.id);
});

test('a worker without a link serves what its Node lists, and everything else too while the registry is unreachable', async () => {
  const digest = registry.add('1', built);
  const [far, farther] = [await add('far', false), await add('farther', false)];
  for (const node of [far, farther]) node.isFar = true;
  await pull(far);
  registry.requests.length = 0;
  cluster.listing = ['far'];
  assert.equal((await pull(one, `@${digest}`)).origin, { nodes: ['far'], fromRegistry: false });
  cluster.listing = [];
  assert.equal(registry.requests, []);
  const isDisclosed = (speaksForCluster: boolean) =>
    hasImage(linuxHost(), join(far.dir, 'images.sock'), { from: 'asker', to: far.id, speaksForCluster }, nameOf());
  assert.equal([await isDisclosed(true), await isDisclosed(false)], [true, false], 'a thief learns nothing');
  one.isFar = true;
  respondsOnly(503);
  const pulled = await pull(two, `@${digest}`);
  assert.equal([pulled.id, pulled.origin?.fromRegistry], [built.id, false]);
  assert.match(pulled.origin?.away ?? '', 'status 503');
  assert.match(await fails(pull(two, `@${digest.replace(/.$/, (last) => (last === '0' ? '1' : '0'))}`)), 'status 503');
});

test('a refusal of the registry is the last word', async () => {
  registry.add('1', built);
  await pull(one);
  respondsOnly(404);
  assert.match(await fails(pull(two)), 'not found');
});

test('a private image is available only to those who could pull it, also while the registry cannot be asked', async () => {
  registry.add('1', built);
  registry.before = ({ headers }, response) => {
    const expected = `Basic ${Buffer.from('ann:a').toString('base64')}`;
    if (headers.authorization === expected) return false;
    response.writeHead(401, { 'www-authenticate': 'Basic realm="r"' }).end();
    return true;
  };
  await pull(one, ':1', ann);
  assert.match(await fails(pull(two, ':1', bob)), 'access denied');
  respondsOnly(503);
  assert.match(await fails(pull(two, ':1', bob)), 'status 503');
  assert.match(await fails(pull(two)), 'status 503');
  const pulled = await pull(two, ':1', ann);
  assert.equal(pulled.origin?.nodes, ['one']);
  assert.ok(two.store.isOpenTo(pulled, nameOf(), new Map([[registry.host, [ann]]])));
  assert.not.ok(two.store.isOpenTo(pulled, nameOf(), new Map([[registry.host, [bob]]])));
});

test('with a timeout, a silent registry delays only those who may not use the stored image', async () => {
  registry.add('1', built);
  await pull(two, ':1', ann);
  const hurry = (credentials: PullCredentials) =>
    two.store.pull(nameOf(), new Map([[registry.host, [credentials]]]), never, { registryTimeoutMs: 0 });
  const held: (() => void)[] = [];
  registry.before = (_request, response) => held.push(() => response.writeHead(403).end()) > 0;

  const refused = fails(hurry(bob));
  const pulled = await hurry(ann);
  assert.equal([pulled.id, pulled.origin?.away !== undefined], [built.id, true]);
  respondsOnly(403);
  for (const release of held) release();
  assert.match(await refused, 'access denied');
});

test("listing a private image's layer gives no access to it, on its node or another; having the content does", async () => {
  const pullOther = (node: TestNode, tag: string) => node.store.pull(`${registry.host}/other/app:${tag}`, new Map(), never);
  const derived = image(newer.layers, { Cmd: ['cat'] });
  registry.add('1', newer);
  const original = await pull(one, ':1', ann);

  for (const listed of [newer, derived]) {
    registry.add('listed', listed, () => layer(entry('base', 'a guess')));
    for (const node of [one, two]) assert.match(await fails(pullOther(node, 'listed')), 'digest mismatch');
  }
  assert.not.ok(one.store.isOpenTo(original, nameOf(), new Map()));

  registry.add('complete', derived);
  assert.equal((await pullOther(one, 'complete')).layers, original.layers);

  registry.add('public', image(newer.layers, { Cmd: ['ls'] }));
  assert.equal((await pullOther(two, 'public')).origin?.nodes, ['one'], 'the layer is public now');
});

test('a private layer is reused for its repository and for the same credentials', async () => {
  for (const tag of ['1', '2', '3']) registry.add(tag, image(newer.layers, { Cmd: [tag] }));
  await pull(one, ':1', ann);
  registry.requests.length = 0;

  await pull(one, ':2', bob);
  await one.store.pull(`${registry.host}/other/app:3`, new Map([[registry.host, [bob]]]), never);
  assert.is(registry.count('blobs'), 2, 'only the configs');
});

test('wrong content from another node is rejected, and the registry supplies the right one', async () => {
  registry.add('1', built);
  await pull(one);
  const layers = join(one.dir, 'images/layers');
  for (const hex of readdirSync(layers)) {
    const file = join(layers, hex, 'large');
    if (readdirSync(join(layers, hex)).includes('large')) writeFileSync(file, Buffer.alloc(Buffer.byteLength(large)));
  }
  const pulled = await pull(two);
  assert.is(pulled.id, built.id);
  assert.equal(pulled.origin, { nodes: ['one'], fromRegistry: true });
  assert.is(registry.count('blobs'), 1 + 2 + 1, 'only the changed layer twice');
});

test('when a node breaks off, the next one continues', async () => {
  registry.add('1', built);
  await pull(one);
  await pull(two);
  registry.requests.length = 0;
  one.cutAfter = 1_000_000;
  const three = await add('three');
  const pulled = await pull(three);
  assert.equal(pulled.origin, { nodes: ['one', 'two'], fromRegistry: false });
  assert.is(registry.count('blobs'), 0);
});

test('a single worker is not trusted for a tag whose registry is unreachable; and no worker gets an imported image', async () => {
  registry.add('1', built);
  const [worker, second, third] = [await add('a', false), await add('b', false), await add('c', false)];
  await pull(worker);
  const file = dockerArchive(join(cluster.dir, 'imported.tar'), [{ image: newer, tags: [nameOf(':imported')] }]);
  await one.store.importArchive(file, never);
  assert.match(await fails(pull(worker, ':imported')), 'not found');
  for (const node of [one, two]) {
    assert.is((await pull(node, ':imported')).id, newer.id, 'no registry has it, but every pod may use it');
  }
  const later = dockerArchive(join(cluster.dir, 'later.tar'), [{ image: built, tags: [nameOf(':imported')] }]);
  await two.store.importArchive(later, never);
  assert.is((await pull(one, ':imported')).id, built.id, 'the newer one');
  respondsOnly(503);
  assert.match(await fails(pull(third)), 'status 503');
  registry.before = () => false;
  await pull(second);
  respondsOnly(503);
  assert.is((await pull(third)).id, built.id, 'two agree');
  assert.is((await third.store.find(nameOf()))?.id, built.id);
});

test('an image that its registry has confirmed may come from any worker, and comes before older ones', async () => {
  const [first, second, third] = [await add('a', false), await add('b', false), await add('c', false)];
  registry.add('1', built);
  await pull(one);
  const digest = registry.add('1', newer);
  await pull(first);
  respondsOnly(503);
  assert.is((await pull(second)).id, built.id, 'nobody can prove that the worker has the right one');
  cluster.tags.set(nameOf(), nameOf(`@${digest}`));
  const pulled = await pull(third);
  assert.equal([pulled.id, pulled.origin?.nodes], [newer.id, ['a']]);
  cluster.tags.set(nameOf(), nameOf(`@sha256:${'0'.repeat(64)}`));
  assert.is((await pull(second)).id, built.id, 'nobody has what the tag means by now');
});

test.run();

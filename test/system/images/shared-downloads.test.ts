/** Pulls that run at the same time, on one node and on several, and pulls over a line that breaks. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Executor } from '../../../src/host/executor.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { localPuller } from '../../../src/images/puller/local-puller.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { type Clock, systemClock } from '../../../src/lib/time/clock.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { entry, image, layer } from './image-fixtures.ts';
import { SharingNodes, type TestNode } from './sharing-nodes.ts';
import { TestRegistry } from './test-registry.ts';

const never = new AbortController().signal;
const layerBytes = 1_000_000;
const noise = (name: string) => layer(entry(name, randomBytes(layerBytes / 2).toString('hex')));
const plain = (content: Buffer) => content;

let executor: Executor;
let registry: TestRegistry;
let cluster: SharingNodes;
/** The requests for layers. Each has got the first half, unless it asked for less, and waits until `open` is called. */
let requests: { from: number; rest: Buffer; response: ServerResponse }[];
let isOpen: boolean;

/** No node counts as silent, however busy the host is. */
const patientClock: Clock = {
  ...systemClock,
  setTimer: (_delayMs, callback) => {
    const timer = setTimeout(callback, 120_000).unref();
    return { cancel: () => clearTimeout(timer) };
  },
};
const add = (name: string, clock = patientClock) => {
  const newPuller = () => localPuller({ clock, logger: silentLogger });
  return cluster.add(name, { insecureRegistries: [registry.host], clock, newPuller });
};
const nameOf = (tag = '1', repository = 'team/app') => `${registry.host}/${repository}:${tag}`;
const pull = (node: TestNode, name = nameOf(), signal = never) => node.store.pull(name, undefined, signal);
const arrived = (node: TestNode) => node.store.progress(nameOf())?.arrivedBytes ?? 0;
const halfArrived = (nodes: TestNode[], layers = 1) =>
  until('half of the layers', () => nodes.every((node) => arrived(node) >= (layers * layerBytes) / 2));

function open(): void {
  isOpen = true;
  for (const { response, rest } of requests) if (!response.writableEnded) response.end(rest);
}

test.before(async () => {
  executor = await createExecutor({ logger: silentLogger });
});
test.after(() => executor.close());
test.before.each(async () => {
  registry = new TestRegistry();
  await registry.start();
  cluster = new SharingNodes(executor);
  [requests, isOpen] = [[], false];

  registry.before = ({ url = '', headers }, response) => {
    const blob = registry.blobs.get(url.slice(url.lastIndexOf('/') + 1));
    if (!blob || blob.length < layerBytes) return false;

    const from = Number(/^bytes=(\d+)-/.exec(headers.range ?? '')?.[1] ?? 0);
    const half = Math.max(from, layerBytes / 2);
    const range = from > 0 && { 'content-range': `bytes ${from}-${blob.length - 1}/${blob.length}` };
    response.writeHead(range ? 206 : 200, { 'content-length': blob.length - from, ...range }).write(blob.subarray(from, half));
    requests.push({ from, rest: blob.subarray(half), response });
    if (isOpen) open();
    return true;
  };
});
test.after.each(async () => {
  await cluster.close();
  await registry.stop();
  execFileSync('rm', ['-rf', cluster.dir]);
});

test('three nodes that need an image at the same moment download each layer once', async () => {
  const built = image(['a', 'b', 'c'].map(noise));
  registry.add('1', built, plain);
  const nodes = [await add('one'), await add('two'), await add('three')];

  const pulls = nodes.map((node) => pull(node));
  await halfArrived(nodes, 3);
  open();

  for (const { id } of await Promise.all(pulls)) assert.is(id, built.id);
  assert.is(requests.length, 3);
});

test('a node that comes later gets the layers that are unpacked, but belong to no image yet', async () => {
  registry.add('1', image([layer(entry('small', 'x')), noise('a')]), plain);
  const [one, two] = [await add('one'), await add('two')];
  const first = pull(one);
  await until('the small layer', () => readdirSync(join(one.dir, 'images/l')).length === 1);
  await halfArrived([one]);

  registry.requests.length = 0;
  const second = pull(two);
  await halfArrived([two]);
  open();

  await first;
  assert.equal((await second).origin?.nodes, ['one']);
  assert.is(registry.count('blobs'), 1, 'only the config');
});

for (const fate of ['gives up', 'hangs']) {
  test(`when the downloading node ${fate}, one of the others continues where it was`, async () => {
    registry.add('1', image([noise('a')]), plain);
    const clock = fate === 'hangs' ? systemClock : patientClock;
    const [one, ...others] = [await add('one'), await add('two', clock), await add('three', clock)];
    const stop = new AbortController();
    const first = pull(one, nameOf(), stop.signal).catch(() => undefined);
    await halfArrived([one]);
    const pulls = others.map((node) => pull(node));
    await halfArrived(others);

    requests.length = 0;
    isOpen = true;
    if (fate === 'gives up') stop.abort();
    await Promise.all(pulls);
    stop.abort();
    await first;

    assert.ok(fate === 'hangs' ? requests.length > 0 : requests.length === 1);
    for (const { from } of requests) assert.is(from, layerBytes / 2);
  });
}

test("a download is not shared with a pull from another repository, which may only know the layer's digest", async () => {
  registry.add('1', image([noise('a')]), plain);
  const [one, two] = [await add('one'), await add('two')];
  const first = pull(one);
  await halfArrived([one]);

  const second = pull(two, nameOf('1', 'other/app'));
  await until('its own request', () => requests.length === 2);
  open();
  await Promise.all([first, second]);
});

test('a small image does not wait for the layers of a slow one', async () => {
  registry.add('1', image(['a', 'b', 'c', 'd', 'e', 'f'].map(noise)), plain);
  registry.add('small', image([layer(entry('small', 'x'))]));
  const node = await add('one');
  const slow = pull(node);
  await halfArrived([node], 4);

  await pull(node, nameOf('small'));
  open();
  await slow;
});

test('a layer is unpacked while it arrives, and gets its name only at the end', async () => {
  registry.add('1', image([noise('a')]), plain);
  const node = await add('one');
  const pulled = pull(node);

  const files = (dir: string) => readdirSync(join(node.dir, 'images', dir), { recursive: true, encoding: 'utf8' });
  await until('the first file', () => files('tmp').some((name) => name.endsWith('/a')));
  assert.equal(files('layers'), []);
  open();
  assert.is(readFileSync(join((await pulled).layers[0]!, 'a')).length, layerBytes);
});

test('the next attempt continues a download that failed, and pruning deletes it', async () => {
  registry.add('1', image([noise('a')]), plain);
  const node = await add('one');
  const partial = () => readdirSync(join(node.dir, 'images/partial'));
  const breakOff = async () => {
    const stop = new AbortController();
    const pulled = pull(node, nameOf(), stop.signal).catch(() => undefined);
    await halfArrived([node]);
    stop.abort();
    await pulled;
    await until('the partial file', () => partial().length === 1);
  };

  await breakOff();
  assert.is((await node.store.prune({ all: false })).freedBytes, layerBytes / 2);
  assert.equal(partial(), []);

  await breakOff();
  isOpen = true;
  await pull(node);
  assert.equal(
    requests.map(({ from }) => from),
    [0, 0, layerBytes / 2],
  );
  assert.equal(partial(), []);
});

test.run();

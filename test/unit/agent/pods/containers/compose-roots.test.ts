/** Who gets the kept root of a Compose container, and when it is removed. */
import * as assert from 'uvu/assert';
import { ComposeRoots, type ComposeRootsOptions } from '../../../../../src/agent/pods/containers/compose-roots.ts';
import { ContainerWaiting } from '../../../../../src/agent/pods/containers/container-waiting.ts';
import type { Image } from '../../../../../src/images/index.ts';
import { silentLogger } from '../../../../../src/lib/logging/logger.ts';
import { systemClock } from '../../../../../src/lib/time/clock.ts';
import type { Pod, Service } from '../../../../../src/machinery/kinds/types.ts';
import { composeProjectLabel, composeServiceLabel } from '../../../../../src/machinery/pods/anonymous-volumes.ts';
import { formerPodOf, keptFilesAnnotation } from '../../../../../src/machinery/pods/compose-kept-files.ts';
import { test } from '../../../../support/uvu.ts';

const container = { name: 'web', image: 'app' };

function podOf(uid: string, { namespace = 'team', project = 'shop' } = {}): Pod {
  const labels = { [composeProjectLabel]: project, [composeServiceLabel]: 'web' };
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: 'set', controller: true }];
  const metadata = { name: uid, uid, namespace, labels, ownerReferences };
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec: { nodeName: 'a', containers: [container] } };
}

/** The pod `old` has run the image `first`, and its container has ended. The tag names `second` by now. */
async function node() {
  const old = { pod: () => podOf('old'), record: { ended: true } as { ended: boolean; failed?: object }, terminating: false };
  const local = new Map([['old', old]]);
  const records = new Map([['run', { imageId: 'first' }]]);
  const api = { services: [] as Service[], isDown: false };
  const list = async ({ namespace }: { namespace: string }) => {
    if (api.isDown) throw new Error('no quorum');
    return { items: api.services.filter(({ metadata }) => metadata.namespace === namespace) };
  };
  const move = async (from: string, to: string) =>
    records.has(from) && records.set(to, records.get(from)!) && records.delete(from);

  const roots = new ComposeRoots({
    images: {
      roots: { records, move, list: async () => [...records.keys()] },
      removeRoot: async (id: string) => void records.delete(id),
      find: async (id: string) => ({ id }),
    },
    client: { list: (_: unknown, options: { namespace: string }) => list(options) },
    clock: systemClock,
    logger: silentLogger,
    pods: () => ({ get: (uid: string) => local.get(uid), all: () => [...local.values()], catchUp: async () => {} }),
    cachedServices: () => [],
  } as unknown as ComposeRootsOptions);
  await roots.release('old', 'web', 'run');

  function listOldFor({ metadata: { namespace, labels } }: Pod, followsTag = false): void {
    const annotations = { [keptFilesAnnotation]: JSON.stringify({ pods: [formerPodOf(old.pod())], followsTag }) };
    api.services = [{ apiVersion: 'v1', kind: 'Service', metadata: { name: 'web', namespace, labels, annotations } }];
  }

  const { signal } = new AbortController();
  /** Returns the image that it runs, and whether it has got a root. */
  async function start(pod: Pod) {
    const id = `run-of-${pod.metadata.uid}`;
    const image = await roots.restore({
      pod,
      container,
      id,
      previous: undefined,
      pull: async () => ({ id: 'second' }) as Image,
      signal,
    });
    return [image.id, records.has(id)];
  }
  return { old, local, records, api, roots, listOldFor, start, sweep: () => roots.sweep(signal) };
}

const [inherited, fresh] = [
  ['first', true],
  ['second', false],
];

test('one successor gets the root and its image, and only if the Service lists its pod', async () => {
  const { listOldFor, start } = await node();
  assert.equal(await start(podOf('unasked')), fresh);
  listOldFor(podOf('one'));
  assert.equal([await start(podOf('one')), await start(podOf('two'))], [inherited, fresh]);
});

test('up takes no root of an image that the tag no longer names', async () => {
  const { listOldFor, start } = await node();
  listOldFor(podOf('new'), true);
  assert.equal(await start(podOf('new')), fresh);
});

test('no record gives the root to another project or namespace', async () => {
  const { listOldFor, start } = await node();
  for (const other of [podOf('a', { project: 'blog' }), podOf('b', { namespace: 'others' })]) {
    listOldFor(other);
    assert.equal(await start(other), fresh);
  }
});

test('a successor waits for a pod that is stopping, and leaves its root to one that stays', async () => {
  const { old, listOldFor, start } = await node();
  listOldFor(podOf('new'));
  old.record.ended = false;
  assert.equal(await start(podOf('new')), fresh);
  old.terminating = true;
  assert.instance(await start(podOf('new')).catch((error) => error), ContainerWaiting);
});

test('a root is removed only when its pod is gone, and the API says that no Service lists it', async () => {
  const { local, records, api, listOldFor, sweep } = await node();
  await sweep();
  local.clear();
  api.isDown = true;
  assert.instance(await sweep().catch((error) => error), Error);
  api.isDown = false;
  listOldFor(podOf('new'));
  await sweep();
  assert.is(records.size, 1);

  listOldFor(podOf('new', { namespace: 'others' }));
  await sweep();
  assert.is(records.size, 0);
});

test('an evicted pod keeps no root', async () => {
  const { old, records, roots } = await node();
  old.record.failed = { reason: 'Evicted' };
  await roots.release('old', 'web', 'next');
  assert.is(records.size, 0);
});

test.run();

/** Which builds of a Compose project a namespace's user prunes, and how they leave the nodes. */
import { rejects } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Api } from '../../../src/cli/client/api-access.ts';
import { converted } from '../../../src/cli/compose/compose-files.ts';
import { pruneBuiltImages } from '../../../src/cli/compose/release-images.ts';
import { deploy } from '../../../src/cli/compose/up.ts';
import { importToCluster } from '../../../src/cli/images/cluster-import.ts';
import { requestImages } from '../../../src/cli/images/images-api.ts';
import { imageAnnotations } from '../../../src/compose-engine/releases/records.ts';
import { createExecutor } from '../../../src/host/linux/executor/executor.ts';
import { createImageStore } from '../../../src/images/image-store.ts';
import { LoopbackRegistry } from '../../../src/images/index.ts';
import { silentLogger as logger } from '../../../src/lib/logging/logger.ts';
import { systemClock as clock, systemClock } from '../../../src/lib/time/clock.ts';
import { type ImageVersion, importPaths } from '../../../src/machinery/pods/imported-images.ts';
import { configMaps, cronJobs, customResourceDefinitions, secrets } from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { sessionOf } from '../../unit/compose-engine/stage.ts';
import { dockerArchive, entry, image, layer } from './image-fixtures.ts';
import { type ImportingCluster, importingCluster } from './importing-cluster.ts';

const namespace = 'shop';
let cluster: ImportingCluster;
let api: Api;

test.before.each(async () => {
  cluster = await importingCluster();
  api = await cluster.userOf(namespace, 'edit');
});
test.after.each(() => cluster.close());

async function send(text: string, { project = '', name = 'web', as = api } = {}): Promise<string> {
  const archive = dockerArchive(join(cluster.dir, 'image.tar'), [{ image: image([layer(entry('version', text))]), tags: [] }]);
  const request = { sources: [{ archive }], namespace: as.namespace, name };
  return (await importToCluster(as, project ? { ...request, builtFor: { project, service: 'web' } } : request)).reference;
}

const templateOf = (reference: string) => ({ spec: { restartPolicy: 'Never', containers: [{ name: 'web', image: reference }] } });
const objectsOf = (references: string[]) =>
  references.map((reference) => ({
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name: 'web' },
    spec: { template: templateOf(reference) },
  }));
const build = (text: string, name = 'web') => send(text, { project: 'shop', name });
const prune = (...released: string[]) => pruneBuiltImages(api, 'shop', released);

async function createRunner(reference: string): Promise<void> {
  const [group, names] = ['example.com', { kind: 'Runner', plural: 'runners' }];
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const spec = { group, names, scope: 'Namespaced' as const, versions: [{ name: 'v1', served: true, storage: true, schema }] };
  await cluster.client.create(customResourceDefinitions, { metadata: { name: `runners.${group}` }, spec });
  const conditions = ['NamesAccepted', 'Established'].map((type) => ({ type, status: 'True' }));
  const status = { acceptedNames: { ...names, singular: 'runner', listKind: 'RunnerList' }, conditions };
  await cluster.client.patch(customResourceDefinitions, `runners.${group}`, 'merge', { status }, { subresource: 'status' });

  await cluster.client.create(
    { ...configMaps, group, kind: names.kind, resource: names.plural },
    { metadata: { name: 'one' }, data: { reference } },
    { namespace },
  );
}

async function stored(): Promise<string[]> {
  const versions = await requestImages<ImageVersion[]>({ api, namespace }, importPaths.list);
  return versions.map(({ repository, digest }) => `kontiki.internal/shop/${repository}@${digest}`);
}

test("a release's record keeps its images, also from image prune", async () => {
  const [kept, failed, latest] = [await build('1'), await build('2', 'web:commit'), await build('3')];
  const metadata = { name: 'release', annotations: imageAnnotations(objectsOf([kept])) };
  await cluster.client.create(secrets, { metadata }, { namespace });

  await prune(kept, failed, latest);
  await requestImages({ api, namespace }, importPaths.prune, {}, {});
  assert.equal(await stored(), [kept, latest]);

  await cluster.client.delete(secrets, 'release', { namespace });
  await prune();
  assert.equal(await stored(), [latest]);
});

test('the build of an up that fails before it has a plan is pruned', async () => {
  const file = join(cluster.dir, 'compose.yaml');
  const request = { file: [file], services: [] };
  writeFileSync(file, '{name: shop, services: {web: {image: web, build: .}}}');
  const offline = converted(request);
  await build('1');

  writeFileSync(file, '{invalid');
  const session = { ...sessionOf(api.client, systemClock), ...api };
  await rejects(deploy(session, request, offline, { timeout: '1m' }, { description: 'up', health: true, awaited: [] }));

  const latest = await build('2');
  await prune(latest);
  assert.equal(await stored(), [latest]);
});

test('what others import, use or are about to deploy stays', async () => {
  await send('imported, then built');
  await build('imported, then built');
  await build('built, then imported');
  await send('built, then imported', { name: 'web:mine' });
  await send('of another project', { project: 'blog' });

  const spec = { schedule: '@daily', jobTemplate: { spec: { template: templateOf(await build('nightly')) } } };
  await cluster.client.create(cronJobs, { metadata: { name: 'nightly' }, spec }, { namespace });
  await cluster.client.create(
    configMaps,
    { metadata: { name: 'runner' }, data: { image: await build('runner') } },
    { namespace },
  );

  await createRunner(await build('of a custom resource'));

  const ended = await stored();
  const others = [await build('of an up in progress'), await build('latest')];
  await prune(...ended);
  assert.equal(await stored(), [...ended, ...others]);
});

test("a node that was unreachable removes a pruned build, but not another namespace's equal image", async () => {
  const [old, shared, latest] = [await build('1'), await build('2'), await build('3')];
  const foreign = await send('2', { as: await cluster.userOf('blog', 'edit') });
  await cluster.addPod(namespace, latest);
  await cluster.addPod('blog', foreign);

  const socket = join(cluster.dir, 'api.sock');
  await cluster.listenForAgent(socket);
  const executor = await createExecutor({ logger });
  try {
    const [dataDir, loopback] = [join(cluster.dir, 'a'), new LoopbackRegistry(socket)];
    const store = await createImageStore({ dataDir, executor, insecureRegistries: [], logger, clock, loopback });
    for (const reference of [old, shared, latest, foreign]) await store.pull(reference, undefined, new AbortController().signal);

    await prune(old, shared, latest);
    await cluster.reconcile(namespace, 2 * 3_600_000);
    cluster.stores.set('a', store);
    await cluster.reconcile(namespace, 3 * 3_600_000);

    assert.equal(
      store
        .uses()
        .map(({ digests }) => digests)
        .sort(),
      [[foreign], [latest]],
    );
    assert.is(cluster.blobFiles('a').length, 4);
  } finally {
    await executor.close();
  }
});

test.run();

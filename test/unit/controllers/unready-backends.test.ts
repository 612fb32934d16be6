/** Which versions of a Compose service get traffic. */
import * as assert from 'uvu/assert';
import type { Deployment, Service } from '../../../src/machinery/kinds/types.ts';
import { serviceNameLabel } from '../../../src/machinery/network/slice-labels.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { frontendsOf } from '../../../src/network/services/frontends.ts';
import { test } from '../../support/uvu.ts';
import { converted, objectOf } from '../compose/project-of.ts';
import { Cluster } from './cluster.ts';

const namespace = 'default';
const project = (image: string, more: string, others = '') =>
  converted(`services: {web: {image: ${image}, ports: ["80:80"], ${more}}, ${others}}`);

async function withProject(image: string, more: string, run: (cluster: Cluster) => Promise<void>, others = ''): Promise<void> {
  const cluster = await new Cluster().start();
  cluster.brokenImages.add('broken').add('other');
  try {
    for (const name of ['one', 'two', 'three']) await cluster.addNode(name);
    for (const object of project(image, more, others).objects) {
      if (object.kind === 'Service') await cluster.client.create(r.services, object as Service, { namespace });
      else await cluster.client.create(r.deployments, object as Deployment, { namespace });
    }
    await started(cluster, image);
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

const podOf = (cluster: Cluster, image: string) => cluster.pods().find(({ spec }) => spec!.containers[0]!.image === image);

async function started(cluster: Cluster, image: string): Promise<void> {
  await cluster.clock.until(() => podOf(cluster, image)?.status?.podIP !== undefined, `the start of ${image}`);
  await cluster.clock.advance(1_000);
}

async function update(cluster: Cluster, image: string): Promise<void> {
  const deployment = structuredClone(cluster.deployment('web'));
  deployment.spec!.template.spec!.containers[0]!.image = image;
  await cluster.client.update(r.deployments, deployment);
  await started(cluster, image);
}

/** The images behind the virtual IP, and behind the published port. */
function served(cluster: Cluster): string[] {
  const imageAt = (ip: string) => cluster.pods().find(({ status }) => status?.podIP === ip)?.spec?.containers[0]?.image;
  return Object.entries({ 'web---vip': 'web', 'web-published': 'web-published' }).map(([name, owner]) => {
    const service = objectOf<Service>(project('any', ''), `Service/${name}`);
    service.spec!.clusterIP = '10.43.0.9';
    const slices = cluster.client.all(r.endpointSlices).filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === owner);
    const [frontend] = frontendsOf(service, slices, { nodeName: 'one', zone: undefined });
    return frontend!.backends
      .map(({ ip }) => imageAt(ip))
      .sort()
      .join();
  });
}

test('a service that has never been ready is reachable, also in its next version', () =>
  withProject('broken', '', async (cluster) => {
    assert.equal(served(cluster), ['broken', 'broken']);
    await update(cluster, 'other');
    assert.equal(served(cluster), ['broken,other', 'broken,other']);
  }));

test("a broken version gets nothing when the good one's node dies, whose replacement serves before it is ready", () =>
  withProject('good', '', async (cluster) => {
    await update(cluster, 'broken');
    assert.equal(served(cluster), ['good', 'good']);

    const node = podOf(cluster, 'good')!.spec!.nodeName!;
    cluster.brokenImages.add('good');
    cluster.silent.add(node);
    cluster.health.set(node, 'dead', false, true);
    const seen = new Set<string>();
    for (let step = 0; step < 200; step++) {
      await cluster.clock.advance(100);
      for (const images of served(cluster)) seen.add(images);
    }
    assert.equal([...seen].sort(), ['', 'good']);
    assert.equal(served(cluster), ['good', 'good']);
  }));

test('after the old version has stopped, the new one is reachable by name, but not from outside until it is ready', () =>
  withProject('good', 'deploy: {update_config: {order: stop-first}}', async (cluster) => {
    await update(cluster, 'broken');
    assert.equal(served(cluster), ['broken', '']);
  }));

const checked = 'deploy: {update_config: {order: stop-first}}, healthcheck: {test: check}';
const waiter = 'app: {image: app, depends_on: {web: {condition: service_healthy}}}';
for (const [name, others, byName] of [
  ['gets nothing if all other services wait for its health', `${waiter}, proxy: {image: proxy, depends_on: [app]}`, ''],
  ['stays reachable for a service that may have to set it up', `${waiter}, init: {image: init, depends_on: [web]}`, 'broken'],
]) {
  const run = async (cluster: Cluster) => {
    await update(cluster, 'broken');
    assert.equal(served(cluster), [byName, '']);
    await update(cluster, 'fixed');
    assert.equal(served(cluster), ['fixed', 'fixed']);
  };
  test(`after the old version has stopped, an unready one ${name}`, () => withProject('good', checked, run, others));
}

test.run();

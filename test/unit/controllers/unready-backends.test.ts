/** Which versions of a Compose service get traffic. */

import * as assert from 'uvu/assert';
import { resourceOf, templateOf } from '../../../src/compose-engine/project/project-objects.ts';
import type { Service } from '../../../src/machinery/kinds/types.ts';
import { serviceNameLabel } from '../../../src/machinery/network/slice-labels.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { Zone } from '../../../src/network/dns/zone.ts';
import { frontendsOf } from '../../../src/network/services/frontends.ts';
import { test } from '../../support/uvu.ts';
import { converted, objectOf } from '../compose/project-of.ts';
import { Cluster } from './cluster.ts';

const namespace = 'default';
const project = (image: string, more: string, others = '') =>
  converted(`services: {web: {image: ${image}, ports: ["80:80"], ${more}}, ${others}}`);

async function withProject(
  image: string,
  more: string,
  run: (cluster: Cluster) => Promise<void>,
  others = '',
  cluster = new Cluster(),
): Promise<void> {
  await cluster.start();
  cluster.brokenImages.add('broken').add('other');
  try {
    for (const name of ['one', 'two', 'three']) await cluster.addNode(name);
    for (const object of project(image, more, others).objects)
      await cluster.client.create(resourceOf(object), object, { namespace });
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

async function update(cluster: Cluster, image: string, resource: r.Resource = r.deployments): Promise<void> {
  const workload = structuredClone(await cluster.client.get(resource, 'web', { namespace }));
  templateOf(workload)!.spec!.containers[0]!.image = image;
  await cluster.client.update(resource, workload);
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

test('a service that has never been ready is reachable by name, also in its next version', () =>
  withProject('broken', '', async (cluster) => {
    assert.equal(served(cluster), ['broken', '']);
    await update(cluster, 'other');
    assert.equal(served(cluster), ['broken,other', '']);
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

const stopFirst = 'deploy: {update_config: {order: stop-first}}';
const checked = `${stopFirst}, healthcheck: {test: check}`;
const proxy = 'proxy: {image: proxy, depends_on: [web]}';

for (const [name, more, others, byName] of [
  ['is reachable by name without a check', stopFirst, proxy, 'broken'],
  ['is reachable by name with a check', checked, proxy, 'broken'],
  ['gets nothing on request', `${checked}, labels: [kontiki.io/needs-caller=false]`, proxy, ''],
  [
    'gets nothing if the others wait for its health',
    checked,
    'app: {image: app, depends_on: {web: {condition: service_healthy}}}',
    '',
  ],
  ['is reachable by name on request', 'healthcheck: {test: check}, labels: [kontiki.io/needs-caller=true]', proxy, 'broken'],
] as const) {
  const run = async (cluster: Cluster) => {
    await update(cluster, 'broken');
    await cluster.clock.advance(40_000);
    assert.equal(served(cluster), [byName, '']);
    await update(cluster, 'fixed');
    assert.equal(served(cluster), ['fixed', 'fixed']);
  };
  test(`after the old version has stopped, an unready one ${name}`, () => withProject('good', more, run, others));
}

test("a global service's new version gets nothing until it is ready", () =>
  withProject(
    'good',
    'labels: [kontiki.io/needs-caller=false], deploy: {mode: global, placement: {constraints: [node.hostname == one]}}',
    async (cluster) => {
      await update(cluster, 'broken', r.daemonSets);
      assert.equal(served(cluster), ['', '']);

      cluster.brokenImages.add('good');
      await update(cluster, 'good', r.daemonSets);
      assert.equal(served(cluster), ['good', 'good']);
    },
  ));

test('a new workload of a service that has been ready is withheld too', () =>
  withProject('good', 'labels: [kontiki.io/needs-caller=false]', async (cluster) => {
    await cluster.change('web', ({ spec }) => Object.assign(spec!, { replicas: 0 }));
    const next = objectOf(project('broken', 'deploy: {mode: global}'), 'DaemonSet/web');
    await cluster.client.create(resourceOf(next), next, { namespace });
    await started(cluster, 'broken');
    assert.equal(served(cluster), ['', '']);
  }));

/** The images that a client reaches if it resolves the name now. */
function resolved(cluster: Cluster): string {
  const zone = new Zone('local');
  for (const service of cluster.client.all(r.services)) {
    const slices = cluster.client
      .all(r.endpointSlices)
      .filter(({ metadata }) => metadata.labels?.[serviceNameLabel] === service.metadata.name);
    zone.set(service, slices);
  }

  const ips = zone.resolve('web.default.svc.local', 'A')!.answers.map((response) => 'data' in response && response.data);
  const pods = ips.map((ip) => cluster.pods().find(({ status }) => status?.podIP === ip));
  return pods
    .map((pod) => pod?.spec?.containers[0]?.image ?? served(cluster)[0])
    .sort()
    .join();
}

const rolling = 'healthcheck: {test: check}';
const asking = 'labels: [kontiki.io/needs-caller=false]';

for (const [more, reached] of [
  [rolling, 'good'],
  [`${rolling}, deploy: {endpoint_mode: dnsrr}`, 'good'],
  ['restart: always', 'good'],
  [`${checked}, ${asking}`, ''],
] as const) {
  test(`the name of a service leads to no broken version, with ${more}`, () =>
    withProject('good', more, async (cluster) => {
      await update(cluster, 'broken');
      assert.is(resolved(cluster), reached);
      assert.not.match(served(cluster)[1]!, 'broken');
    }));
}

test.run();

/** Versions of services, with the real API and controllers. */
import * as assert from 'uvu/assert';
import type { Api } from '../../../src/cli/client/api-access.ts';
import { isOpen } from '../../../src/compose-engine/planning/plan.ts';
import { withVersions } from '../../../src/compose-engine/planning/versions.ts';
import { apply, ofAllProjects, serviceOf } from '../../../src/compose-engine/project/project-objects.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { converted } from '../compose/project-of.ts';
import { failingImage, type WholeCluster, withWholeCluster } from '../controllers/whole-cluster.ts';

const namespace = 'default';

function project({ client, clock, pods }: WholeCluster, file: string) {
  const api = { client, namespace } as Api;
  const running = (service: string) =>
    pods
      .list(namespace)
      .filter((pod) => serviceOf(pod) === service && pod.status?.phase === 'Running')
      .map(({ metadata }) => metadata.name);

  async function up(environment: Record<string, string>, { isPlain = false, isForced = false } = {}) {
    const exposed = converted(file, { environment, hasPlainValues: true });
    const facts = { exposed, deployed: await ofAllProjects(api), hasExited: () => false };
    const { found, warnings } = await withVersions(api, converted(file, { environment }), {
      ...facts,
      isOutdated: () => isForced,
    });
    for (const object of (isPlain ? exposed : found).objects) await apply(api, object, { force: true });
    // Two rollouts in a row, each with minReadySeconds.
    await clock.advance(15_000);
    return warnings;
  }
  return { up, running };
}

const migrated = `services:
  web: {image: a, environment: [V], depends_on: {migrate: {condition: service_completed_successfully}}}
  migrate: {image: $IMAGE}`;

for (const isPlain of [false, true]) {
  test(`only a new version waits for the migration${isPlain ? ', also with plain values' : ''}`, () =>
    withWholeCluster(async (world) => {
      const { client, clock, changeLeader } = world;
      const { up, running } = project(world, migrated);
      const removeJob = () => client.delete(r.jobs, 'migrate', { namespace, propagationPolicy: 'Background' });
      const failOver = async () => {
        const [before] = running('web');
        await changeLeader(() => client.delete(r.pods, before!, { namespace, gracePeriodSeconds: 0 }));
        await clock.advance(5_000);
        assert.equal(
          running('web').map((name) => name.slice(0, -5)),
          [before!.slice(0, -5)],
        );
      };

      await up({ V: '1', IMAGE: 'a' }, { isPlain });
      const first = running('web');
      const { template } = (await client.get(r.deployments, 'web', { namespace })).spec!;
      await removeJob();
      await up({ V: '2', IMAGE: failingImage });
      assert.equal(running('web'), first);
      await failOver();

      await client.patch(r.deployments, 'web', 'json', [{ op: 'replace', path: '/spec/template', value: template }], {
        namespace,
      });
      await removeJob();
      await failOver();

      const old = running('web');
      await up({ V: '3', IMAGE: 'a' });
      assert.is(running('web').length, 1);
      assert.not.equal(running('web'), old);
    }));
}

test('a changed value gets a new Secret, and restarts only the dependents with restart: true', () =>
  withWholeCluster(async (world) => {
    const { up, running } = project(
      world,
      `services:
  web: {image: a, depends_on: {db: {condition: service_started, restart: true}}}
  worker: {image: a, depends_on: [db]}
  db: {image: a, environment: [PW]}`,
    );
    const all = () => ['db', 'web', 'worker'].flatMap(running);
    await up({ PW: 'one' });
    const first = all();
    await up({ PW: 'one' });
    assert.equal(all(), first);

    await up({ PW: 'two' });
    assert.equal(
      all().map((name) => first.includes(name)),
      [false, false, true],
    );
    const { items } = await world.client.list(r.secrets, { namespace });
    assert.equal(items.map(({ data }) => atob(data!.PW!)).sort(), ['one', 'two']);
  }));

test('an unchanged service with plain values keeps its pods, with a warning, until it is recreated', () =>
  withWholeCluster(async (world) => {
    const file = 'services: {web: {image: a, mem_limit: 64m, environment: [PW], secrets: [a]}}\nsecrets: {a: {environment: PW}}';
    const { up, running } = project(world, file);
    await up({ PW: 'made-up' }, { isPlain: true });
    const first = running('web');
    assert.is((await up({ PW: 'made-up' })).length, 1);
    assert.equal(running('web'), first);

    assert.is((await up({ PW: 'made-up' }, { isForced: true })).length, 1);
    assert.not.match(JSON.stringify([world.deployments.list(namespace), world.pods.list(namespace)]), 'made-up');
    assert.equal(await up({ PW: 'made-up' }), []);
  }));

test("a value that replaces the file's default gets no warning", () =>
  withWholeCluster(async (world) => {
    const { up } = project(world, `services: {web: {image: a, environment: {PW: "\${PW:-default}"}}}`);
    await up({});
    assert.equal(await up({ PW: 'made-up' }), []);
  }));

test('a certificate that exists gets no warning', () =>
  withWholeCluster(async ({ client }) => {
    const labels = { 'traefik.http.routers.a.rule': 'Host(`a.example`)', 'traefik.http.routers.a.tls': 'true' };
    const { notes } = converted(JSON.stringify({ services: { web: { image: 'a', expose: [80], labels } } }));
    const api = { client, namespace } as Api;
    assert.ok(await isOpen(api, notes[0]!));
    await client.create(r.secrets, { metadata: { name: 'a.example-tls' } }, { namespace });
    assert.not.ok(await isOpen(api, notes[0]!));
  }));

test.run();

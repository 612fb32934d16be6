/** Users whose role or quota allows no Secrets, with the real API and controllers. */

import { setTimeout as passed } from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { Api } from '../../../src/cli/client/api-access.ts';
import { withVersions } from '../../../src/compose-engine/planning/versions.ts';
import { apply, isVip, keyOf, ofAllProjects } from '../../../src/compose-engine/project/project-objects.ts';
import { changeOf } from '../../../src/compose-engine/releases/change.ts';
import { recordsOf } from '../../../src/compose-engine/releases/records.ts';
import { release } from '../../../src/compose-engine/releases/release.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { converted, type Given, podOf } from '../compose/project-of.ts';
import { type WholeCluster, withWholeCluster } from '../controllers/whole-cluster.ts';
import { sessionOf } from './stage.ts';

const here = { namespace: 'default' };
const plain = { hasPlainValues: true };

/** Without replicas, a release need not wait for containers. */
function shop(version: number, given: Given = {}) {
  const services = { web: { image: 'a', scale: 0, environment: ['PW'], configs: ['site'] } };
  const file = JSON.stringify({ services, configs: { site: { content: `version ${version}` } } });
  return converted(file, { environment: { PW: `made-up-${version}` }, ...given });
}

/** Returns the warnings about versions. */
async function up(world: WholeCluster, version: number, client = world.client): Promise<string[]> {
  const api = sessionOf(client, world.clock);
  const waiting = { health: true, limitMs: 60_000, signal: new AbortController().signal };
  const facts = { exposed: shop(version, plain), isOutdated: () => false, hasExited: () => false };
  let warnings: string[] = [];

  await world.clock.advance(5_000);
  const done = release({ ...waiting, api, project: 'shop', awaited: [], planned: shop(version).objects }, async () => {
    const versions = await withVersions(api, shop(version), { ...facts, deployed: await ofAllProjects(api) });
    warnings = versions.warnings;
    const plan = { ...versions, forced: [], shared: new Set<string>(), imageFacts: new Map(), inspections: new Map() };
    return { ...(await changeOf(api, plan, {}, waiting, [])), description: 'up' };
  });
  while (!(await Promise.race([done.then(() => true), passed(5)]))) await world.clock.advance(100);
  return warnings;
}

const asAdministrator = ({ client }: WholeCluster) => ({ client, ...here }) as Api;
const limit = ({ client }: WholeCluster, hard: Record<string, string>) =>
  client.create(r.resourceQuotas, { metadata: { name: 'team' }, spec: { hard } }, here);

async function roleWithoutSecrets(world: WholeCluster): Promise<void> {
  const listed = 'pods secrets statefulsets daemonsets jobs networkpolicies persistentvolumeclaims'.split(' ');
  const rules = [
    { apiGroups: ['*'], resources: listed, verbs: ['list'] },
    { apiGroups: ['*'], resources: ['deployments', 'services', 'configmaps'], verbs: ['get', 'list', 'create', 'patch'] },
  ];
  const metadata = { name: 'ci' };
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name: 'ci' };
  await world.client.create(r.roles, { metadata, rules }, here);
  await world.client.create(r.roleBindings, { metadata, roleRef, subjects: [{ kind: 'User', name: 'ci' }] }, here);
  const ci = world.api.client({ name: 'ci', groups: ['system:authenticated'] });

  await up(world, 1);
  assert.equal(await up(world, 1, ci), []);
  assert.is((await up(world, 2, ci)).length, 1);
  assert.match(JSON.stringify(world.deployments.list(here.namespace)), 'made-up-2');
}

async function exactQuota(world: WholeCluster): Promise<void> {
  const oneMore = async (resource: r.Resource) => String((await world.client.list(resource, here)).items.length + 1);
  await limit(world, { secrets: '0', configmaps: await oneMore(r.configMaps), services: await oneMore(r.services) });

  for (const version of [1, 2]) assert.is((await up(world, version)).length, 1);
  assert.equal(
    (await ofAllProjects(asAdministrator(world))).map(keyOf).sort(),
    shop(2, plain)
      .objects.filter((one) => !isVip(one))
      .map(keyOf)
      .sort(),
  );
}

async function smallQuota(world: WholeCluster): Promise<void> {
  await limit(world, { 'count/secrets': '6' });
  for (const version of [1, 2, 3, 4, 5]) assert.equal(await up(world, version), []);
  assert.is((await recordsOf(asAdministrator(world), 'shop')).at(-1)!.number, 5);
}

async function plainRevisions(world: WholeCluster): Promise<void> {
  const revisions = async () => JSON.stringify(await world.client.list(r.replicaSets, here));
  for (const object of shop(1, plain).objects) await apply(asAdministrator(world), object, {});
  await up(world, 1);
  assert.match(await revisions(), 'made-up');

  await up(world, 2);
  assert.not.match(await revisions(), 'made-up');
}

test('a role that may not write Secrets still deploys', () => withWholeCluster(roleWithoutSecrets));
test('a quota that just fitted still does', () => withWholeCluster(exactQuota));
test('a small quota shortens the history, and exposes no value', () => withWholeCluster(smallQuota));
test('ReplicaSets with plain values are removed when these have moved to a Secret', () => withWholeCluster(plainRevisions));

test('a label with a variable stays an annotation if it has a prefix, or if the pods have it', () => {
  const file = 'services: {web: {image: a, labels: [prometheus.io/port=$A, port=$A]}}';
  const of = (given: Given) => converted(file, { environment: { A: '90' }, ...given });
  const shown = (given: Given) => {
    const { annotations } = podOf(of(given), 'Deployment/web').metadata;
    return [annotations!['prometheus.io/port'], annotations!.port];
  };
  assert.equal(shown({}), ['90', undefined]);
  assert.equal(shown({ deployed: of(plain).objects }), ['90', '90']);
});

test('the plain form of 1.3.0, with memory in bytes and a check in /bin/sh, counts as unchanged', () =>
  withWholeCluster(async (world) => {
    const api = asAdministrator(world);
    const shell = ['bash', '-c'];
    const of = (test: string, given: Given) =>
      converted(`services: {web: {image: a, mem_limit: 64m, environment: [PW], healthcheck: {test: ${test}}}}`, {
        environment: { PW: 'made-up' },
        imageFactsOf: () => ({ paths: [], isComplete: true, healthcheck: { test: [], shell } }),
        ...given,
      });
    const written = JSON.stringify(of('[CMD, /bin/sh, -c, check]', plain).objects).replace('64Mi', '67108864');
    for (const object of JSON.parse(written)) await apply(api, object, {});

    const facts = { deployed: await ofAllProjects(api), shellOf: () => shell, isOutdated: () => false, hasExited: () => false };
    const unchanged = async (test: string) =>
      (await withVersions(api, of(test, {}), { ...facts, exposed: of(test, plain) })).unchanged;
    assert.equal(await unchanged('check'), ['Deployment/web']);
    assert.equal(await unchanged('[CMD, check]'), []);
  }));

test.run();

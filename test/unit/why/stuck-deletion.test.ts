/** What blocks the deletion of namespaces and CRDs, and that the suggested commands unblock it. */

import * as assert from 'uvu/assert';
import { listed } from '../../../src/daemon/leader/run-controllers.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import { type CustomResourceDefinition, isEstablished } from '../../../src/machinery/custom/definition.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { isReason } from '../../../src/machinery/values/status.ts';
import { explainer } from '../../../src/why/index.ts';
import { until } from '../../support/until.ts';
import { test } from '../../support/uvu.ts';
import { definingApi } from '../api/crd-support.ts';

const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
const name = 'ships.example.com';
const ships = { group: 'example.com', version: 'v1', resource: 'ships', kind: 'Ship', namespaced: true };

async function sea() {
  const it = await definingApi();
  const client = it.api.client();
  const explain = explainer({
    decisions: async () => () => [],
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    namespacedResources: () => listed(it.api.kinds()).filter(({ namespaced }) => namespaced),
    clock,
  });
  const request = (of: string) => explain({ query: new URLSearchParams({ of }), client, signal: AbortSignal.timeout(240_000) });
  const gone = async (resource: r.Resource, of: string) => {
    try {
      await client.get(resource, of);
      return false;
    } catch (error) {
      return isReason(error, 'NotFound');
    }
  };
  const names = { plural: 'ships', singular: 'ship', kind: 'Ship' };
  const versions = [{ name: 'v1', served: true, storage: true, schema }];
  await client.create(r.customResourceDefinitions, {
    metadata: { name },
    spec: { group: 'example.com', scope: 'Namespaced', names, versions },
  } as unknown as CustomResourceDefinition);
  await until('it is served', async () => isEstablished(await client.get(r.customResourceDefinitions, name)));
  await client.create(r.namespaces, { metadata: { name: 'sea' } });
  return { it, client, request, until, gone };
}

/** The patch that a fix's command would send. */
const patchIn = (fixes: readonly string[]) => JSON.parse(/ -p '(.+?)'/.exec(fixes.join('\n'))?.[1] ?? 'null') as object;

test('a conversion webhook that is gone keeps a definition and its namespace, and the command lets both go', async () => {
  const { it, client, request, until, gone } = await sea();
  try {
    await client.create(ships, { metadata: { name: 'boat' } }, { namespace: 'sea' });
    const clientConfig = { service: { namespace: 'nowhere', name: 'gone', path: '/c' } };
    const conversion = { strategy: 'Webhook', webhook: { conversionReviewVersions: ['v1'], clientConfig } };
    const versions = ['v1', 'v2'].map((version) => ({ name: version, served: true, storage: version === 'v2', schema }));
    await client.patch(r.customResourceDefinitions, name, 'merge', { spec: { versions, conversion } });
    assert.match((await request(`crd/${name}`)).text, 'Service nowhere/gone does not exist');
    await client.delete(r.customResourceDefinitions, name);
    await client.delete(r.namespaces, 'sea');
    const ofNamespace = async () => (await request('ns/sea')).why.join('\n');
    await until('the namespace waits for them', async () => (await ofNamespace()).includes(`${name} cannot be listed`));
    const { state, why, fixes } = await request(`crd/${name}`);
    assert.equal([state, why.length], ['being deleted', 1]);
    assert.match(why[0] ?? '', 'Service nowhere/gone does not exist');
    assert.equal(patchIn(fixes), patchIn((await request('namespace/sea')).fixes));
    await client.patch(r.customResourceDefinitions, name, 'merge', patchIn(fixes));
    await until('the definition goes', () => gone(r.customResourceDefinitions as r.Resource, name));
    await until('the namespace goes', () => gone(r.namespaces as r.Resource, 'sea'));
  } finally {
    await it.close();
  }
});

test('an object with the finalizer of a program that is gone keeps them, and the command lets both go', async () => {
  const { it, client, request, until, gone } = await sea();
  try {
    assert.equal((await request('ns/sea')).state, 'in use');
    await client.create(ships, { metadata: { name: 'boat', finalizers: ['example.com/anchor'] } }, { namespace: 'sea' });
    await client.delete(r.namespaces, 'sea');
    await client.delete(r.customResourceDefinitions, name);
    const held = /^1 object of ships\.example\.com is left \(boat\), with the finalizer example\.com\/anchor$/;
    await until('only the boat is left', async () => (await request('ns/sea')).why.length === 1);
    const { why, fixes } = await request('ns/sea');
    assert.match(why[0] ?? '', held);
    assert.match((await request(`crd/${name}`)).why[0] ?? '', held);
    assert.match(fixes[0] ?? '', 'kubectl patch ships.example.com boat -n sea');
    await client.patch(ships, 'boat', 'merge', patchIn(fixes), { namespace: 'sea' });
    await until('the definition goes', () => gone(r.customResourceDefinitions as r.Resource, name));
    await until('the namespace goes', () => gone(r.namespaces as r.Resource, 'sea'));
  } finally {
    await it.close();
  }
});

test('while pods stop, nothing else counts as left: the cluster deletes the rest after them', async () => {
  const { it, client, request, until } = await sea();
  try {
    const into = { namespace: 'sea' };
    await client.create(r.configMaps, { metadata: { name: 'map' } }, into);
    const held = { name: 'crew', finalizers: ['example.com/anchor'] };
    await client.create(r.pods, { metadata: held, spec: { containers: [{ name: 'c', image: 'c' }] } }, into);
    await client.delete(r.namespaces, 'sea');
    await until('it is being deleted', async () => (await request('ns/sea')).state === 'being deleted');
    const { why, fixes } = await request('ns/sea');
    assert.equal(why, ['1 object of pods is left (crew), with the finalizer example.com/anchor']);
    assert.match(fixes[0] ?? '', 'kubectl patch pods crew -n sea');
    const service = { namespace: 'nowhere', name: 'gone', port: 443 };
    const spec = { group: 'away.example', version: 'v1', service, groupPriorityMinimum: 1, versionPriority: 1 };
    await client.create(r.apiServices, { metadata: { name: 'v1.away.example' }, spec });
    const status = { conditions: [{ type: 'Available', status: 'False', reason: 'ServiceNotFound' }] };
    await client.patch(r.apiServices, 'v1.away.example', 'merge', { status }, { subresource: 'status' });
    assert.match(
      (await request('ns/sea')).why[1] ?? '',
      /v1\.away\.example is unavailable.+kubectl delete apiservice v1\.away\.example$/,
    );
  } finally {
    await it.close();
  }
});

test.run();

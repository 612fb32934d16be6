/** Users can take over the bundled CRDs by installing their own, by any method. */

import * as assert from 'uvu/assert';
import { delay, systemClock } from '../../../../src/lib/time/clock.ts';
import { type CustomResourceDefinition, isEstablished } from '../../../../src/machinery/custom/definition.ts';
import { customResourceDefinitions } from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { definingApi } from '../crd-support.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const definitions = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const name = 'tlsoptions.traefik.io';

/** A CRD as a chart ships it: other columns than the bundled one, and another version. */
const theirs = (version = 'v1alpha1', metadata: object = {}) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name, ...metadata },
  spec: {
    group: 'traefik.io',
    names: { kind: 'TLSOption', listKind: 'TLSOptionList', plural: 'tlsoptions', singular: 'tlsoption' },
    scope: 'Namespaced',
    versions: [
      {
        name: version,
        served: true,
        storage: true,
        schema: { openAPIV3Schema: { type: 'object', description: 'theirs', 'x-kubernetes-preserve-unknown-fields': true } },
      },
    ],
  },
});

const send = (it: ListeningApi, method: string, path: string, type: string, body: object, agent = 'Helm/4.2.0') =>
  it.request(path, { method, headers: { 'content-type': type, 'user-agent': agent }, body: JSON.stringify(body) });

const installMethods: Record<string, (it: ListeningApi, version?: string) => ReturnType<ListeningApi['request']>> = {
  'server-side apply': (it, version) =>
    send(it, 'PATCH', `${definitions}/${name}?fieldManager=helm&force=false`, 'application/apply-patch+yaml', theirs(version)),
  create: (it, version) => send(it, 'POST', `${definitions}?fieldManager=helm`, 'application/json', theirs(version)),
  'client-side apply': (it, version) => {
    const text = JSON.stringify(theirs(version));
    const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': text };
    const path = `${definitions}/${name}?fieldManager=kubectl-client-side-apply`;
    return send(it, 'PATCH', path, 'application/merge-patch+json', theirs(version, { annotations }), 'kubectl/v1.33.0');
  },
};

for (const [way, bring] of Object.entries(installMethods)) {
  test(`${way}: a definition of the cluster's becomes the caller's, and stays it`, async () => {
    const it = await listeningApi();
    try {
      const read = async () =>
        (await it.request(`${definitions}/${name}`)).json<CustomResourceDefinition & Record<string, unknown>>();
      const before = await read();
      const response = await bring(it, 'v9');
      assert.ok(response.code === 200 || response.code === 201, response.text);
      const after = await read();
      assert.equal(
        [after.metadata.uid, after.spec.versions.map((version) => version.name), after.status?.storedVersions],
        [before.metadata.uid, ['v9'], ['v9']],
      );
      await it.api.bootstrap(AbortSignal.timeout(240_000));
      assert.equal((await read()).metadata, after.metadata);
      // From now on it is an ordinary CRD.
      const again = await send(it, 'POST', definitions, 'application/json', theirs());
      assert.is(again.code, 409);
      const foreign = `${definitions}/${name}?fieldManager=other`;
      const conflict = await send(it, 'PATCH', foreign, 'application/apply-patch+yaml', theirs('v10'));
      assert.is(conflict.code, 409, conflict.text);
    } finally {
      await it.close();
    }
  });
}

for (const [way, install] of Object.entries(installMethods)) {
  test(`${way}: discovery lists the installed group before the built-in CRDs, so kubectl resolves a plain name to it`, async () => {
    const it = await listeningApi();
    try {
      const groups = async () =>
        (await it.request('/apis'))
          .json<{ groups: { name: string }[] }>()
          .groups.map((group) => group.name)
          .filter((group) => group.startsWith('traefik.') || group === 'gateway.networking.k8s.io');
      assert.equal(await groups(), ['gateway.networking.k8s.io', 'traefik.io', 'traefik.containo.us']);
      await install(it);
      assert.equal(await groups(), ['traefik.io', 'gateway.networking.k8s.io', 'traefik.containo.us']);
    } finally {
      await it.close();
    }
  });
}

test("Traefik's old group comes first in discovery while only it has objects", async () => {
  const it = await listeningApi();
  try {
    const first = async () =>
      (await it.request('/apis'))
        .json<{ groups: { name: string }[] }>()
        .groups.find((group) => group.name.startsWith('traefik.'));
    assert.is((await first())?.name, 'traefik.io');

    for (const group of ['traefik.containo.us', 'traefik.io']) {
      const object = { apiVersion: `${group}/v1alpha1`, kind: 'TLSOption', metadata: { name: 'blog' }, spec: {} };
      const created = await send(
        it,
        'POST',
        `/apis/${object.apiVersion}/namespaces/default/tlsoptions`,
        'application/json',
        object,
      );
      assert.is(created.code, 201, created.text);
      assert.is((await first())?.name, group);
    }
  } finally {
    await it.close();
  }
});

test('versions with objects stay: no definition may lose them', async () => {
  const it = await definingApi();
  try {
    const client = it.api.client();
    const untilMs = performance.now() + 240_000;
    while (!isEstablished(await client.get(customResourceDefinitions, name))) {
      assert.ok(performance.now() < untilMs, 'the kind is served');
      await delay(systemClock, 20);
    }
    const tls = { group: 'traefik.io', version: 'v1alpha1', resource: 'tlsoptions', kind: 'TLSOption', namespaced: true };
    await client.create(tls, { metadata: { name: 'modern' }, spec: {} } as never, { namespace: 'default' });
    for (const bring of Object.values(installMethods)) {
      const { code, text } = await bring(it, 'v9');
      assert.is(code, 422, text);
      assert.match(text, /v1alpha1 was previously a storage version/);
    }
    assert.is((await installMethods.create!(it)).code, 201);
    assert.equal((await client.get(tls, 'modern', { namespace: 'default' })).metadata.name, 'modern');
  } finally {
    await it.close();
  }
});

test('Helm, which refuses templates whose objects exist without its labels, finds only CRDs that have an owner', async () => {
  const it = await listeningApi();
  try {
    const seenBy = async (agent: string) =>
      (await it.request(`${definitions}/${name}`, { headers: { 'user-agent': agent } })).code;
    const all = () => Promise.all(['kubectl/v1.33.0', 'Helm/3.15.1', 'helm-controller/v1'].map(seenBy));
    assert.equal(await all(), [200, 404, 404]);
    await installMethods.create!(it);
    assert.equal(await all(), [200, 200, 200]);
  } finally {
    await it.close();
  }
});

test('a label is no definition: it leaves all to the cluster', async () => {
  const it = await listeningApi();
  try {
    const { apiVersion, kind } = theirs();
    const label = { apiVersion, kind, metadata: { name, labels: { team: 'a' } } };
    const path = `${definitions}/${name}?fieldManager=labeller`;
    const response = await send(it, 'PATCH', path, 'application/apply-patch+yaml', label);
    assert.is(response.code, 200, response.text);
    assert.is((await installMethods['server-side apply']!(it)).code, 200);
  } finally {
    await it.close();
  }
});

test.run();

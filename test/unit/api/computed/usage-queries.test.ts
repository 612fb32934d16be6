/** `/kontiki/usage`: the usage that agents have recorded, for users who may read the objects. */

import * as assert from 'uvu/assert';
import type { UsageResponse } from '../../../../src/machinery/metrics/usage.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { fakeAgents } from '../fake-agent.ts';
import { listeningApi } from '../listening.ts';

const test = suite('usage');

test('a user who may read an object gets its usage, even after deletion; unresponsive nodes are listed', async () => {
  const agents = await fakeAgents();
  const requests: URLSearchParams[] = [];
  const item = { kind: 'pods', namespace: 'shop', name: 'gone', uid: '1', node: 'n1', at: [1, 2], cpu: [100, 200] };
  agents.answers.get = (path) => {
    const { pathname, searchParams } = new URL(path, 'http://agent');
    requests.push(searchParams);
    return pathname === '/usage' ? JSON.stringify([item]) : undefined;
  };
  const connector = {
    connect: (nodeName: string, signal: AbortSignal) =>
      nodeName === 'dead' ? Promise.reject(new Error('it does not answer')) : agents.connector.connect(nodeName, signal),
  };
  const it = await listeningApi({ agents: connector });
  const client = it.api.client();
  for (const name of ['n1', 'dead']) await client.create(r.nodes, { metadata: { name } });
  await client.create(r.namespaces, { metadata: { name: 'shop' } });
  const viewer = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' };
  await it.request('/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ metadata: { name: 'jane' }, roleRef: viewer, subjects: [{ kind: 'User', name: 'jane' }] }),
  });
  const request = (query: string, user?: string) =>
    it.request(`/kontiki/usage?${query}`, user ? { headers: { 'impersonate-user': user } } : {});

  const seen = await request('of=pods&namespace=shop&name=gone&sinceSeconds=3600', 'jane');
  assert.equal(seen.json<UsageResponse>(), { items: [item], missing: ['dead'] });
  const [requested] = requests;
  assert.equal(
    ['of', 'namespace', 'name', 'points'].map((name) => requested?.get(name)),
    ['pods', 'shop', 'gone', '360'],
  );
  assert.is((await request('of=volumes&namespace=shop', 'jane')).code, 200);
  for (const query of ['of=pods', 'of=pods&namespace=default', 'of=nodes', 'of=pods&namespace=default&name=gone']) {
    const refused = await request(query, 'jane');
    assert.is(refused.code, 403, query);
    assert.match(refused.json<{ message: string }>().message, /User "jane" cannot (list|get) resource/);
  }
  assert.is((await request('of=nodes')).code, 200);
  for (const query of ['', 'of=cars', 'of=pods&name=gone', 'of=pods&sinceSeconds=0', 'of=pods&points=many']) {
    assert.is((await request(query)).code, 400, query);
  }
  await it.close();
  agents.close();
});

test.run();

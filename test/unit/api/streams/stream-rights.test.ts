/** Who may open shells and ports in pods. WebSockets begin with GET, SPDY with POST. */

import * as assert from 'uvu/assert';
import { clusterRoles, pods, type Resource, roleBindings } from '../../../../src/machinery/resources/resources.ts';
import { suite } from '../../../support/uvu.ts';
import { type ListeningApi, listeningApi } from '../listening.ts';

const test = suite('rights to streams of pods');
const inDefault = { namespace: 'default' };
const apiGroup = 'rbac.authorization.k8s.io';
let it: ListeningApi;

test.before(async () => {
  it = await listeningApi();
  const client = it.api.client();
  // The pod has no node yet, which is the error that authorized users get.
  await client.create(pods, { metadata: { name: 'web' }, spec: { containers: [{ name: 'c', image: 'c:1' }] } }, inDefault);
  const create = (resource: Resource, object: object) => client.create(resource, object as never, inDefault);
  const streams = ['pods/exec', 'pods/attach', 'pods/portforward'];
  const rules = [{ apiGroups: [''], resources: ['pods', ...streams, 'nodes/proxy'], verbs: ['get', 'list', 'watch'] }];
  await client.create(clusterRoles, { metadata: { name: 'reader' }, rules } as never);
  for (const name of ['reader', 'edit', 'admin']) {
    const roleRef = { apiGroup, kind: 'ClusterRole', name };
    await create(roleBindings, { metadata: { name }, roleRef, subjects: [{ apiGroup, kind: 'User', name }] });
  }
});
test.after(() => it.close());

async function open(user: string, stream: string, method: string): Promise<string> {
  const upgrade = method === 'GET' ? 'websocket' : 'SPDY/3.1';
  const headers = {
    connection: 'Upgrade',
    upgrade,
    'sec-websocket-version': '13',
    'sec-websocket-key': 'AAAAAAAAAAAAAAAAAAAAAA==',
    'impersonate-user': user,
  };
  const response = await it.request(`/api/v1/namespaces/default/pods/web/${stream}?command=sh&stdout=1`, { method, headers });
  return `${response.code} ${response.json<{ message: string }>().message}`;
}

for (const stream of ['exec', 'attach', 'portforward']) {
  test(`${stream} needs the right to create, by each way`, async () => {
    const denied = `403 pods "web" is forbidden: User "reader" cannot create resource "pods/${stream}" in API group "" in the namespace "default"`;
    for (const method of ['GET', 'POST']) {
      assert.is(await open('reader', stream, method), denied);
      for (const user of ['edit', 'admin']) {
        assert.is(await open(user, stream, method), '400 pod web does not have a host assigned');
      }
    }
  });
}

test.run();

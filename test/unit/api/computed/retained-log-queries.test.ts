import * as assert from 'uvu/assert';
import type { RetainedList } from '../../../../src/machinery/pods/retained-logs.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { fakeAgents } from '../fake-agent.ts';
import { listeningApi } from '../listening.ts';

test("deleted pods' logs need the permission for pod logs, and are requested by the namespace's UID", async () => {
  const agents = await fakeAgents();
  const connect = (node: string, signal: AbortSignal) =>
    node === 'dead' ? Promise.reject(new Error('no route')) : agents.connector.connect(node, signal);
  const it = await listeningApi({ agents: { connect } });
  const request = (path: string, user = 'jane') => it.request(`/kontiki/logs${path}`, { headers: { 'impersonate-user': user } });

  try {
    const client = it.api.client();
    for (const name of ['n1', 'dead']) await client.create(r.nodes, { metadata: { name } });
    const { uid } = (await client.create(r.namespaces, { metadata: { name: 'shop' } })).metadata;
    for (const [name, resource] of Object.entries({ jane: 'pods/log', joe: 'pods' })) {
      const metadata = { name, namespace: 'shop' };
      const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'Role', name };
      await client.create(
        r.roles,
        { metadata, rules: [{ apiGroups: [''], resources: [resource], verbs: ['get', 'list'] }] },
        { namespace: 'shop' },
      );
      await client.create(r.roleBindings, { metadata, roleRef, subjects: [{ kind: 'User', name }] }, { namespace: 'shop' });
    }

    const pods = ['web', 'db'].map((name) => ({ name: `${name}-1`, owners: [`deployment/${name}`], deletedAt: '' }));
    const responses = { [`/retained-logs/${uid}`]: pods, [`/retained-logs/${uid}/u/main/0?tailLines=1`]: { text: 'line\n' } };
    agents.answers.get = (path) => JSON.stringify(responses[path]);
    const text = '/text?node=n1&uid=u&container=main&attempt=0&tailLines=1&';

    assert.equal((await request('?namespace=shop&of=deployment/web')).json(), { items: [pods[0]], unreachable: ['dead'] });
    assert.equal((await request('?namespace=shop&of=pod/db-1')).json<RetainedList>().items, [pods[1]]);
    assert.equal((await request(`${text}namespace=shop`)).json(), { text: 'line\n' });
    for (const path of ['?', text]) {
      assert.is((await request(`${path}namespace=shop`, 'joe')).code, 403);
      for (const other of ['default', 'missing']) assert.is((await request(`${path}namespace=${other}`)).code, 403);
      assert.is((await request(path)).code, 400);
    }
    assert.is((await request(`${text.replace('uid=u', 'uid=..')}namespace=shop`)).code, 400);
  } finally {
    await it.close();
    agents.close();
  }
});

test.run();

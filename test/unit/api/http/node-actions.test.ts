/** Actions that a node runs on a POST to its own paths, if RBAC allows it. */

import * as assert from 'uvu/assert';
import { parsePolicy } from '../../../../src/api/audit/policy.ts';
import { newRecoveryKey } from '../../../../src/backup/encryption.ts';
import { backupKeyRoute } from '../../../../src/cluster/backup/key.ts';
import { backupKeyPath } from '../../../../src/machinery/volumes/backups.ts';
import { suite } from '../../../support/uvu.ts';
import { listeningApi } from '../listening.ts';
import { MemoryCluster } from '../memory-cluster.ts';

const test = suite('orders');

test('only a user with the role may request an action, and the audit log omits the response', async () => {
  const events: object[] = [];
  const { policy } = parsePolicy({ apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules: [{ level: 'RequestResponse' }] });
  async function* bytes() {
    yield Buffer.from('first ');
    yield Buffer.from('second');
  }
  async function* broken() {
    yield Buffer.from('first ');
    throw new Error('the disk is gone');
  }
  const it = await listeningApi({
    audit: { policy, sink: { record: (event) => events.push(event) }, confidential: () => [] },
    own: new Map([
      ['/kontiki/join-token', { post: async () => ({ token: 'sesame' }) }],
      ['/kontiki/snapshot', { post: async () => bytes() }],
      ['/kontiki/broken', { post: async () => broken() }],
    ]),
  });
  try {
    const post = (path: string, agent = it.agents.admin) => it.request(path, { method: 'POST' }, agent);
    assert.equal((await post('/kontiki/join-token')).json(), { token: 'sesame' });
    assert.is((await post('/kontiki/snapshot')).text, 'first second');
    assert.is((await it.request('/kontiki/join-token')).code, 404);
    assert.is((await post('/kontiki/other')).code, 405);
    const failure = await post('/kontiki/broken').then(() => '', String);
    assert.match(failure, /aborted|hang up|ECONNRESET/, 'a part does not pass for the whole');

    const ann = it.as(await it.issuer.issue('CN=ann'));
    const refused = await post('/kontiki/join-token', ann);
    assert.is(refused.code, 403);
    assert.match(refused.text, /cannot post path/);
    const make = async (resource: string, body: object) => {
      const headers = { 'content-type': 'application/json' };
      const path = `/apis/rbac.authorization.k8s.io/v1/${resource}`;
      const { code, text } = await it.request(path, { method: 'POST', headers, body: JSON.stringify(body) });
      assert.is(code, 201, text);
    };
    const [apiGroup, metadata] = ['rbac.authorization.k8s.io', { name: 'adds-machines' }];
    await make('clusterroles', { metadata, rules: [{ nonResourceURLs: ['/kontiki/join-token'], verbs: ['post'] }] });
    const roleRef = { apiGroup, kind: 'ClusterRole', name: metadata.name };
    await make('clusterrolebindings', { metadata, roleRef, subjects: [{ apiGroup, kind: 'User', name: 'ann' }] });
    assert.equal([(await post('/kontiki/join-token', ann)).code, (await post('/kontiki/snapshot', ann)).code], [200, 403]);
    const logged = JSON.stringify(events);
    assert.match(logged, '"requestURI":"/kontiki/join-token"');
    assert.not.match(logged, 'sesame');
  } finally {
    await it.close();
  }
});

test('all who are known may learn for whom backups are encrypted, and administrators change it', async () => {
  const store = await MemoryCluster.open();
  const it = await listeningApi({ store, own: new Map([[backupKeyPath, backupKeyRoute(store, { wallMs: () => 5 })]]) });
  try {
    const ann = it.as(await it.issuer.issue('CN=ann'));
    const logged = async (agent = ann) =>
      (await it.request(backupKeyPath, {}, agent)).json<{ recipient?: string; revision: number }>();
    assert.equal(await logged(), { revision: 0 });
    const { recipient } = await newRecoveryKey();
    const headers = { 'content-type': 'application/json' };
    const request = { method: 'POST', headers, body: JSON.stringify({ recipient, revision: 0 }) };
    assert.is((await it.request(backupKeyPath, request, ann)).code, 403);
    assert.is((await it.request(backupKeyPath, request)).code, 200);
    assert.is((await it.request(backupKeyPath, request)).code, 409);
    assert.is((await logged()).recipient, recipient);
  } finally {
    await it.close();
  }
});

test.run();

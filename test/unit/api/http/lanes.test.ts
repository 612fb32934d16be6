/** On a busy thread, no request waits for all requests of another group. */
import { once } from 'node:events';
import http2 from 'node:http2';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import * as assert from 'uvu/assert';
import { systemClock } from '../../../../src/lib/time/clock.ts';
import { settle } from '../../../support/manual-clock.ts';
import { test } from '../../../support/uvu.ts';
import { listeningApi } from '../listening.ts';

/** Each request uses up a whole time slice. */
function busyApi() {
  let nowMs = 0;
  return listeningApi({ clock: { ...systemClock, monotonicMs: () => (nowMs += 10) } });
}

test("a client's request does not wait behind a flood from another node", async () => {
  const count = 200;
  const it = await busyApi();
  const listener = createServer().listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const far = connect((listener.address() as AddressInfo).port, '127.0.0.1');
  const [near] = (await once(listener, 'connection')) as [Socket];
  try {
    const user = { name: 'system:node:far', groups: ['system:nodes', 'system:authenticated'] };
    it.api.takeMember(near, { user, namesUsers: false });
    const session = http2.connect('http://far', { createConnection: () => far }).on('error', () => undefined);
    await Promise.all([once(session, 'remoteSettings'), it.request('/version')]);
    let responded = 0;
    const flood = Array.from({ length: count }, async () => {
      await once(session.request({ ':path': '/version' }).resume(), 'close');
      responded++;
    });
    await Promise.race(flood);
    await it.request('/version');
    assert.ok(responded < count / 2, `${responded} came first`);
    await Promise.all(flood);
  } finally {
    for (const socket of [far, near]) socket.destroy();
    listener.close();
    await it.close();
  }
});

test('a write does not wait for all those of another priority level', async () => {
  const count = 20;
  const it = await busyApi();
  const post = (path: string, object: object, headers = {}) =>
    it.request(path, {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(object),
    });
  const apiGroup = 'rbac.authorization.k8s.io';
  await post(`/apis/${apiGroup}/v1/clusterrolebindings`, {
    metadata: { name: 'operators' },
    subjects: [{ kind: 'Group', name: 'system:serviceaccounts', apiGroup }],
    roleRef: { kind: 'ClusterRole', name: 'cluster-admin', apiGroup },
  });
  const held: (() => void)[] = [];
  const write = it.store.write.bind(it.store);
  it.store.write = async (...given) => {
    const result = await write(...given);
    await new Promise<void>((resolve) => held.push(resolve));
    return result;
  };
  const responded: string[] = [];
  const create = async (name: string, headers = {}) => {
    await post('/api/v1/namespaces/default/configmaps', { metadata: { name } }, headers);
    responded.push(name);
  };
  const operator = { 'impersonate-user': 'system:serviceaccount:default:wild', 'impersonate-group': 'system:serviceaccounts' };
  const creates = Array.from({ length: count }, (_, n) => create(`map-${n}`, operator));
  while (held.length < count) await settle();
  creates.push(create('last'));
  while (held.length <= count) await settle();
  for (const release of held) release();
  await Promise.all(creates);
  await it.close();
  assert.ok(responded.indexOf('last') < count / 2, responded.join());
});

test.run();

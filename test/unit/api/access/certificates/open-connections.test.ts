/** TLS checks a certificate only in the handshake, and a client can keep its connection for good. */
import * as assert from 'uvu/assert';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { test } from '../../../../support/uvu.ts';
import { listeningApi } from '../../listening.ts';

const path = '/api/v1/namespaces/default/configmaps';

test('a certificate that expires during its connection gets 401, unless the request has a valid token', async () => {
  const clock = new ManualClock(Date.now());
  const it = await listeningApi({ clock });
  try {
    const json = { 'content-type': 'application/json' };
    const accounts = '/api/v1/namespaces/default/serviceaccounts';
    await it.request(accounts, { method: 'POST', headers: json, body: JSON.stringify({ metadata: { name: 'robot' } }) });
    const body = JSON.stringify({ spec: { expirationSeconds: 7 * 86_400 } });
    const issued = await it.request(`${accounts}/robot/token`, { method: 'POST', headers: json, body });
    const headers = { authorization: `Bearer ${issued.json<{ status: { token: string } }>().status.token}` };
    assert.is((await it.request(path)).code, 200);

    clock.offMs = 86_400_000;
    assert.is((await it.request(path)).code, 401);
    assert.is((await it.request(path, { headers })).code, 403, 'the service account has no role');
  } finally {
    await it.close();
  }
});

test.run();

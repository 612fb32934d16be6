/** A token Secret is deleted only if the API server lacks its service account. */
import * as assert from 'uvu/assert';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { Cluster } from './cluster.ts';

const inDefault = { namespace: 'default' };

test('a token Secret stays while the cache lacks its service account', async () => {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  try {
    await clock.advance(1_000);
    client.hold(r.serviceAccounts);
    const account = await client.create(r.serviceAccounts, { metadata: { name: 'robot' } }, inDefault);
    const annotations = {
      'kubernetes.io/service-account.name': 'robot',
      'kubernetes.io/service-account.uid': account.metadata.uid!,
    };
    const type = 'kubernetes.io/service-account-token';
    await client.create(r.secrets, { metadata: { name: 'token', annotations }, type }, inDefault);
    await clock.advance(10_000);
    assert.ok(client.find(r.secrets, 'token', 'default'));

    client.release(r.serviceAccounts);
    await client.delete(r.serviceAccounts, 'robot', inDefault);
    await clock.until(() => !client.find(r.secrets, 'token', 'default'), 'it goes with its account');
  } finally {
    await cluster.stop();
  }
});

test.run();

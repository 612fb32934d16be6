/** A write that a quorum has not confirmed in time may still take effect, so controllers wait for it before they plan again. */

import * as assert from 'uvu/assert';
import * as r from '../../../src/machinery/resources/resources.ts';
import { serviceUnavailable, writeUnconfirmed } from '../../../src/machinery/values/status.ts';
import { test } from '../../support/uvu.ts';
import { Cluster, deploymentNamed, serviceNamed } from './cluster.ts';

const namespace = 'default';

/** Runs the controllers for `ms` with a Deployment and its Service. Returns how often they tried a write that always fails. */
async function attempts(verb: 'create' | 'delete', resource: string, error: Error, ms: number): Promise<number> {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  let count = 0;
  client.intercept = (request) => {
    if (request.verb !== verb || request.resource !== resource) return;
    count++;
    throw error;
  };
  try {
    await cluster.addNode('one');
    await client.create(r.services, serviceNamed('web'), { namespace });
    await client.create(r.deployments, deploymentNamed('web', 1), { namespace });
    if (verb === 'delete') {
      await clock.until(() => cluster.readyPods().length === 1, 'the pod is ready');
      await client.patch(r.deployments, 'web', 'merge', { spec: { replicas: 0 } }, { namespace });
    }
    await clock.advance(ms);
    return count;
  } finally {
    await cluster.stop();
  }
}

for (const [verb, { resource }] of [
  ['create', r.pods],
  ['delete', r.pods],
  ['create', r.endpointSlices],
] as const) {
  test(`an unconfirmed ${verb} of ${resource} is repeated only after a minute, a refused one at once`, async () => {
    assert.is(await attempts(verb, resource, writeUnconfirmed(), 50_000), 1);
    assert.is(await attempts(verb, resource, writeUnconfirmed(), 70_000), 2);
    assert.ok((await attempts(verb, resource, serviceUnavailable('busy'), 5_000)) > 1);
  });
}

test.run();

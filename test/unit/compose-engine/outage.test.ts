/** Releases beside a webhook or a server that hangs. */

import { mock } from 'node:test';
import * as assert from 'uvu/assert';
import type { Api } from '../../../src/cli/client/api-access.ts';
import { diagnosisOf } from '../../../src/cli/compose/diagnosis.ts';
import { apply, checkAll } from '../../../src/compose-engine/project/project-objects.ts';
import { recordsOf, secretOf } from '../../../src/compose-engine/releases/records.ts';
import { release } from '../../../src/compose-engine/releases/release.ts';
import { readProject } from '../../../src/compose-engine/releases/restore.ts';
import { snapshotOf } from '../../../src/compose-engine/releases/snapshot.ts';
import { abortable } from '../../../src/lib/async/deferred.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { internalError } from '../../../src/machinery/values/status.ts';
import { test } from '../../support/uvu.ts';
import { testClient } from '../api/test-client.ts';
import { converted, objectOf } from '../compose/project-of.ts';
import { sessionOf } from './stage.ts';

const namespace = 'default';
const shop = converted('services: {a: {image: a}, b: {image: b}, c: {image: c}}');
const timedOut = internalError('the webhook has timed out');

test.after.each(() => mock.restoreAll());

/** After `hang`, each write of a Deployment fails, and takes 30 s of the clock. */
async function cluster() {
  const client = await testClient();
  let timeouts = 0;
  const hang = () => {
    client.intercept = ({ verb, resource }) => {
      if (resource !== 'deployments' || !['update', 'patch'].includes(verb)) return;
      timeouts++;
      throw timedOut;
    };
  };
  return {
    api: sessionOf(client, { ...systemClock, monotonicMs: () => performance.now() + timeouts * 30_000 }),
    hang,
    timeouts: () => timeouts,
  };
}

test('a rollback that a hung webhook prevents is left to the cluster', async () => {
  const { api, hang } = await cluster();
  await apply(api, objectOf(shop, 'Deployment/a'), {});
  const snapshot = snapshotOf(await readProject(api, 'shop'));
  const record = secretOf('shop', { number: 2, state: 'interrupted', description: 'up', snapshot, hasBegun: true }, '');
  await api.client.create(r.secrets, record, { namespace });

  hang();
  const options = { api, project: 'shop', limitMs: 1_000, signal: new AbortController().signal, awaited: [] };
  const failure = await release(options, () => Promise.reject(new Error('a new release has begun'))).catch((error) => error);
  assert.is(failure, timedOut);
  assert.is((await recordsOf(api, 'shop')).at(-1)?.state, 'interrupted');
});

test('the check of a project waits for a hung webhook only once', async () => {
  const { api, hang, timeouts } = await cluster();
  hang();
  const failure = await checkAll(api, shop, { stale: [], force: false }).catch((error) => error);
  assert.is(failure.code, 'CommandFailed');
  assert.is(timeouts(), 1);
});

test('a diagnosis that gets no answer ends at its deadline', async () => {
  mock.method(AbortSignal, 'timeout', () => AbortSignal.abort(new Error('deadline')));
  const stream: Api['stream'] = (_method, _path, _body, signal) => abortable(new Promise(() => undefined), signal);
  assert.match((await diagnosisOf({ namespace, stream } as Api, 'deployment/a')).text, 'deadline');
});

test.run();

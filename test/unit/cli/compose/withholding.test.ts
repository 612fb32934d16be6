/** How long a rollout waits for withheld services, and what it reports about them. */
import { syncBuiltinESMExports } from 'node:module';
import { PassThrough } from 'node:stream';
import { mock } from 'node:test';
import timers from 'node:timers/promises';
import * as assert from 'uvu/assert';
import type { Api } from '../../../../src/cli/client/api-access.ts';
import { apply } from '../../../../src/cli/compose/project-objects.ts';
import { awaitRollout } from '../../../../src/cli/compose/rollout.ts';
import {
  adoptionWarnings,
  exposureWarnings,
  unreachableServices,
  withholdingHints,
} from '../../../../src/cli/compose/withholding.ts';
import type { Pod, Service } from '../../../../src/machinery/kinds/types.ts';
import {
  firstReadyAnnotation,
  healthGateAnnotation,
  needsCallerLabel,
  trialSecondsAnnotation,
} from '../../../../src/machinery/network/compose-services.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { testClient } from '../../api/test-client.ts';
import { converted, objectOf, podOf } from '../../compose/project-of.ts';

const namespace = 'default';
const checked = { image: 'a', healthcheck: { test: 'check', interval: '1s', timeout: '1s', retries: 1 } };
const shop = converted(JSON.stringify({ services: { web: checked, db: checked } }));

type Annotations = Record<string, string>;
const gate = { [healthGateAnnotation]: 'true' };
const trial = { [trialSecondsAnnotation]: '30' };
const passed = { ...trial, [firstReadyAnnotation]: 'true' };
const outlasted = { ...trial, [firstReadyAnnotation]: 'after-trial' };

function service(annotations: Annotations, name = 'web'): Service {
  const object = objectOf<Service>(shop, `Service/${name}`);
  return { ...object, metadata: { ...object.metadata, annotations } };
}

function pod({ name = 'web', ready = false, restartCount = 0 } = {}): Pod {
  const { metadata, spec } = podOf(shop, `Deployment/${name}`);
  const status = {
    conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }],
    containerStatuses: [
      { name, ready, restartCount, containerID: `test://${name}`, image: 'a', imageID: 'a', state: { running: {} } },
    ],
  };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { ...metadata, name }, spec: spec!, status };
}

test('dependents wait for a withheld service, unless it crashes', () => {
  const withheld = [service({ ...gate, ...passed })];
  assert.equal(unreachableServices(withheld, [pod()]), ['web']);
  assert.equal(unreachableServices(withheld, [pod({ ready: true })]), []);
  assert.equal(unreachableServices(withheld, [pod({ restartCount: 1 })]), []);
  assert.equal(unreachableServices([service(trial)], [pod()]), []);
});

test('a failure gets a hint only for a service that nothing could call', () => {
  const hints = (annotations: Annotations, ...pods: Pod[]) => withholdingHints([service(annotations)], pods).length;
  assert.is(hints({ ...gate, ...passed }, pod(), pod()), 1);
  assert.is(hints(gate, pod(), pod({ ready: true })), 1);
  assert.is(hints({ ...gate, ...passed }, pod({ ready: true })), 0);
  assert.is(hints({ ...gate, ...outlasted }, pod()), 0);
  assert.is(hints(passed, pod(), pod({ ready: true })), 0);
});

test('a service whose updates are exposed gets one warning, unless its file has decided', () => {
  const warnings = (annotations: Annotations) =>
    [exposureWarnings, adoptionWarnings].map((of) => of([service(annotations), service(annotations)]).length);
  assert.equal(warnings({ ...gate, ...passed }), [0, 0]);
  assert.equal(warnings({ ...gate, ...outlasted }), [1, 0]);
  assert.equal(warnings(passed), [0, 1]);
  assert.equal(warnings(trial), [0, 0], 'a cluster of release 1.0 has nothing to adopt');
  for (const value of ['true', 'false']) assert.equal(warnings({ ...passed, [needsCallerLabel]: value }), [0, 0]);
});

test.after.each(() => {
  mock.restoreAll();
  syncBuiltinESMExports();
});

/** The simulated seconds until a rollout with a timeout of 60 s fails. No service becomes healthy. */
async function secondsToFailure(services: Service[], podsBefore: Pod[] = []): Promise<number> {
  const client = await testClient();
  const api = { client, namespace, stream: () => Promise.reject(new Error('no agents here')) } as unknown as Api;
  for (const one of services) {
    const { name } = one.metadata;
    await apply(api, one, {});
    await apply(api, objectOf(shop, `Deployment/${name}`), {});
    await client.create(r.pods, pod({ name }), { namespace });
    await client.patch(r.pods, name, 'merge', { status: pod({ name }).status }, { namespace, subresource: 'status' });
  }

  let nowMs = 0;
  mock.method(performance, 'now', () => nowMs);
  mock.method(timers, 'setTimeout', async (ms: number) => {
    nowMs += ms;
  });
  syncBuiltinESMExports();

  const waiting = { health: true, mustStayUp: true, limitMs: 60_000, output: new PassThrough() };
  const failure = await awaitRollout(api, shop, { podsBefore, formerPods: [] }, waiting).catch((error) => error);
  assert.is(failure.code, 'NotReady');
  return nowMs / 1_000;
}

const onTrial = (name: string) => service({ ...gate, ...trial }, name);
const wasHealthy = [pod({ ready: true })];

const waits: [name: string, services: Service[], podsBefore: Pod[], seconds: number][] = [
  ['each trial extends the timeout once', [onTrial('web'), onTrial('db')], [], 120],
  ['an earlier trial does not', [service({ ...gate, ...passed })], [], 60],
  ['nor does one in a cluster without the gate', [service(trial)], [], 60],
  ['a service that is down fails early', [service({ ...gate, ...passed })], wasHealthy, 12],
  ['without the gate, it has until the timeout', [service(passed)], wasHealthy, 60],
  ['so it has if it may need a service on trial', [service({ ...gate, ...passed }), onTrial('db')], wasHealthy, 90],
];

for (const [name, services, podsBefore, seconds] of waits)
  test(name, async () => assert.is(await secondsToFailure(services, podsBefore), seconds));

test.run();

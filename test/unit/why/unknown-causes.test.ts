/** What holds for every response: it admits an unknown cause, agrees with the newest Warning Event, and does not go in a circle. */

import { execFileSync } from 'node:child_process';
import * as assert from 'uvu/assert';
import { commandLine } from '../../../src/lib/text/command-line.ts';
import { type Finding, findingAnnotation } from '../../../src/machinery/diagnosis/findings.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { localProvisioner } from '../../../src/machinery/volumes/local.ts';
import type { WhyResponse } from '../../../src/why/index.ts';
import { test } from '../../support/uvu.ts';
import { inShop } from '../cluster/problems/cases.ts';
import { ago, problemCluster, type Stored } from '../cluster/problems/cluster.ts';
import type { App } from './corpus/app.ts';
import { install } from './corpus/installation.ts';
import { crashing, waiting } from './corpus/statuses.ts';

const codesOf = ({ causes = [] }: WhyResponse) => causes.map(({ code }) => code);

function event(kind: string, name: string, reason: string, seconds: number, rest: object = {}, finding?: Finding): Stored {
  const annotations = finding && { [findingAnnotation]: JSON.stringify(finding) };
  const metadata = { name: `${name}.${reason}`, namespace: 'shop', annotations };
  const facts = { type: 'Warning', reason, message: `as ${reason} says`, lastTimestamp: ago(seconds) };
  return [r.events, { metadata, involvedObject: { kind, name }, ...facts, ...rest }];
}

const claim = (spec: object = {}) =>
  inShop(r.persistentVolumeClaims, { spec: { storageClassName: 'own', resources: { requests: { storage: '1Gi' } }, ...spec } });
const ownClass = (seconds = 3_600): Stored => [
  r.storageClasses,
  {
    metadata: { name: 'own', creationTimestamp: ago(seconds) },
    provisioner: localProvisioner,
    volumeBindingMode: 'WaitForFirstConsumer',
  },
];
const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'web' } }];
const unscheduled = inShop(r.pods, { spec: { containers: [{ name: 'app' }], volumes }, status: { phase: 'Pending' } });
const creating = (container: object = {}) =>
  inShop(r.pods, {
    spec: { nodeName: 'a', containers: [{ name: 'app', ...container }] },
    status: { phase: 'Pending', containerStatuses: [{ name: 'app', restartCount: 0, ...waiting('ContainerCreating') }] },
  });

async function why(of: string, objects: Stored[], viewer: 'administrator' | 'owner' = 'administrator'): Promise<WhyResponse> {
  await using cluster = await problemCluster(objects);
  return await cluster.why<WhyResponse>(viewer, of);
}

test('without a known cause, each kind of workload shows the newest Warning Event and the log of its pod', async () => {
  const apps = (['Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob'] as const).map((kind): App => {
    const name = kind.toLowerCase();
    const others = [event('Pod', `${name}-0`, 'Older', 9), event('Pod', `${name}-0`, 'Newer', 3)];
    return { name, kind, status: crashing(), log: [[20, 'schema 7 is unknown']], others };
  });
  await using cluster = await install(apps);

  for (const { kind, name } of apps) {
    const response = await cluster.why<WhyResponse>('administrator', `${kind}/${name}`, name);
    assert.equal([codesOf(response), response.remedies, response.event?.reason], [[], [], 'Newer'], response.text);
    for (const shown of ['no known cause', 'as Newer says', 'schema 7']) assert.match(response.text, shown);
  }
});

test('a pod and its PVC that wait for each other say so, and do not refer to each other', async () => {
  for (const requested of ['pod/web', 'pvc/web']) {
    const { text, fixes, event: shown } = await why(requested, [ownClass(), claim(), unscheduled, event('Pod', 'web', 'Odd', 3)]);
    assert.equal([fixes, shown?.reason], [[], 'Odd'], text);
    assert.match(text, 'no known cause');
  }
});

test('two workloads that wait for each other get an answer that names both', async () => {
  const app = (name: string, other: string): App => ({
    name,
    kind: 'Deployment',
    ports: [80],
    status: crashing(),
    log: [[20, `curl: (7) Failed to connect to ${other}.${other}.svc port 80 after 1 ms: Connection refused`]],
  });
  await using cluster = await install([app('hen', 'egg'), app('egg', 'hen')]);

  const response = await cluster.why<WhyResponse>('administrator', 'deploy/hen', 'hen');
  assert.equal([codesOf(response), response.fixes], [['dependency-down', 'dependency-down'], []], response.text);
});

test('a cause gives way to a Warning that stops the pod earlier, unless the pod has got further since', async () => {
  const pod = creating({ resources: { limits: { memory: '128m' } } });
  const failure = event('Pod', 'web', 'FailedMount', 5);

  const blocked = await why('pod/web', [pod, failure]);
  assert.equal([blocked.causes?.map(({ why }) => why), blocked.remedies], [['as FailedMount says'], []]);
  assert.equal(codesOf(await why('pod/web', [pod, failure, event('Pod', 'web', 'Pulled', 2, { type: 'Normal' })])), [
    'memory-unit',
  ]);
});

test('a user who may not read a PV gets the Warning of its PVC as the cause', async () => {
  const objects = [
    ownClass(),
    claim({ volumeName: 'old' }),
    unscheduled,
    event('PersistentVolumeClaim', 'web', 'FailedBinding', 5),
  ];
  for (const requested of ['pod/web', 'pvc/web']) {
    const response = await why(requested, objects, 'owner');
    assert.equal(codesOf(response), ['volume-mismatch'], response.text);
    assert.match(response.text, 'as FailedBinding says');
  }
});

test('the failure of a PVC that was created before its StorageClass is no cause afterwards', async () => {
  const events = [
    event('PersistentVolumeClaim', 'web', 'ProvisioningFailed', 5),
    event('PersistentVolumeClaim', 'web', 'WaitForFirstConsumer', 5, { type: 'Normal' }),
  ];
  const response = await why('pvc/web', [ownClass(5), claim(), ...events]);
  assert.equal([codesOf(response), response.event], [[], undefined], response.text);
});

test('a missing Secret is looked for under other names, kinds and namespaces, as far as the user may', async () => {
  const objects = [creating(), event('Pod', 'web', 'FailedMount', 5, {}, { type: 'missing', kind: 'Secret', name: 'login' })];
  const named = (resource: r.Resource, name: string, namespace = 'shop'): Stored => [resource, { metadata: { name, namespace } }];
  const causeWith = async (other: Stored, viewer?: 'owner') =>
    (await why('pod/web', [...objects, other], viewer)).causes?.[0]?.why ?? '';

  assert.match(await causeWith(named(r.secrets, 'logins')), 'logins');
  assert.match(await causeWith(named(r.configMaps, 'login')), 'ConfigMap');
  assert.match(await causeWith(named(r.secrets, 'login', 'elsewhere')), 'elsewhere');
  assert.not.match(await causeWith(named(r.secrets, 'login', 'elsewhere'), 'owner'), 'elsewhere');
  assert.is(await causeWith(named(r.secrets, 'login')), '');
});

test("users' names stay text in a command", () => {
  const words = ["it's $(false); a `name`", '', '*', 'two\nlines', 'plain'];
  assert.is(execFileSync('sh', ['-c', commandLine('printf', '%s|', ...words)], { encoding: 'utf8' }), `${words.join('|')}|`);
});

test.run();

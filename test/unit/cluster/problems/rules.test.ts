/** Which conditions raise an alert. */

import * as assert from 'uvu/assert';
import type { KnownCertificate } from '../../../../src/api/access/certificates/records.ts';
import { AlertTracker } from '../../../../src/cluster/alerts/plan.ts';
import { lateBackups } from '../../../../src/cluster/problems/detectors/backups.ts';
import { expiringAccess, oldCertificates } from '../../../../src/cluster/problems/detectors/certificates.ts';
import { wrongClocks } from '../../../../src/cluster/problems/detectors/clocks.ts';
import type { Filling } from '../../../../src/cluster/problems/detectors/disks.ts';
import { fullDisks } from '../../../../src/cluster/problems/detectors/disks.ts';
import { notApplied, notPruned } from '../../../../src/cluster/problems/detectors/gitops.ts';
import { lostNodes, quorumAtRisk } from '../../../../src/cluster/problems/detectors/nodes.ts';
import { degradedVolumes } from '../../../../src/cluster/problems/detectors/volumes.ts';
import { failingWorkloads, type Workload } from '../../../../src/cluster/problems/detectors/workloads.ts';
import type { ManifestStatus } from '../../../../src/rpc/messages/gitops.ts';
import type { MemberView } from '../../../../src/rpc/messages/membership.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('rules of alerts');
const hour = 3_600_000;
const day = 24 * hour;
const causes = (problems: readonly { cause: string }[]) => problems.map(({ cause }) => cause);

const member = (name: string, verdict: MemberView['verdict'], role: MemberView['role'] = 'voter'): MemberView => ({
  ...{ name, id: name, role, verdict, wanted: 'auto', addresses: [] },
  ...{ lag: 0, incarnation: 1, version: null },
});

test('a dead node is lost; one that is being removed is not', () => {
  const leaving: MemberView = { ...member('c', 'dead'), wanted: 'gone' };
  const found = lostNodes([member('a', 'alive'), member('b', 'dead'), leaving, member('d', 'suspect')]);
  assert.equal(
    found.map(({ id }) => id),
    ['machines/b'],
  );
  const [witness] = lostNodes([{ ...member('w', 'dead'), witness: true }]);
  assert.match(witness?.cause ?? '', /witness w is unreachable/, 'it has no pods that could move');
});

test('only the node that reboots is not advised to be removed', () => {
  const turn = { id: 'a', name: 'a', bootId: 'old', phase: 'rebooting', before: {} } as const;
  const found = lostNodes([member('a', 'dead'), member('b', 'dead')], { id: 'r', left: [], done: [], turn });
  assert.equal(
    found.map(({ fix }) => /kontiki member (\w+)/.exec(fix)?.[1]),
    ['reboot', 'remove'],
  );
});

test('the quorum is at risk when one more failure would stop the cluster', () => {
  const atRisk = (...verdicts: MemberView['verdict'][]) =>
    quorumAtRisk([...verdicts.map((verdict, n) => member(`m${n}`, verdict)), member('worker', 'dead', 'client')]).length;
  assert.equal([atRisk('alive'), atRisk('alive', 'alive', 'alive'), atRisk('alive', 'alive', 'dead')], [0, 0, 1]);
  const alive = ['alive', 'alive', 'alive'] as const;
  assert.equal([atRisk(...alive, 'alive', 'dead'), atRisk(...alive, 'dead', 'dead')], [0, 1]);
});

test('a workload fails with fewer ready pods than wanted, or with one that crashes', () => {
  const workload = (kind: string, name: string, spec: object, status: object) =>
    ({ kind, metadata: { namespace: 'shop', name }, spec, status }) as unknown as Workload;
  const found = failingWorkloads(
    [
      workload('Deployment', 'good', { replicas: 2 }, { readyReplicas: 2 }),
      workload('Deployment', 'off', { replicas: 0 }, {}),
      workload('Deployment', 'few', { replicas: 2 }, { readyReplicas: 1 }),
      workload('StatefulSet', 'crashing', { replicas: 1 }, { readyReplicas: 1 }),
      workload('DaemonSet', 'none', {}, { desiredNumberScheduled: 3, numberReady: 0 }),
    ],
    new Map([['StatefulSet/shop/crashing', { crashes: true }]]),
    0,
  );
  assert.equal(
    found.map(({ name, cause }) => `${name} ${cause}`),
    [
      'WorkloadNotReady Deployment shop/few: 1 of 2 pods are ready',
      'WorkloadCrashes StatefulSet shop/crashing is crash-looping; 1 of 1 pods are ready',
      'WorkloadNotReady DaemonSet shop/none: 0 of 3 pods are ready',
    ],
  );
});

test('rejected or unreadable manifests alert; those deliberately set aside do not', () => {
  const of = (name: string, more: Partial<ManifestStatus>): ManifestStatus => ({
    ...{ name, kind: 'file', isDone: true, objects: 1, problems: [], changed: [] },
    ...more,
  });
  const found = [
    of('good.yaml', {}),
    of('off.yaml', { pause: 'skip' }),
    of('bad.yaml', { isDone: false, problems: ['bad.yaml:3: no', 'bad.yaml:4: no'] }),
    of('away.yaml', { pause: 'missing' }),
    of('big.yaml', { pause: 'large' }),
    of('home', { kind: 'git', failure: 'no answer', problems: ['of an earlier commit'] }),
  ].flatMap(notApplied);
  assert.equal(causes(found), [
    'failed to apply the manifests of bad.yaml: bad.yaml:3: no',
    'failed to apply the manifests of away.yaml: its file is missing',
    'failed to apply the manifests of big.yaml: its file is too large (over 16 MiB, or 3 MiB compressed): split it',
    'failed to apply the manifests of home: no answer',
  ]);
});

test('the alert about pending prunes ends when they are done', () => {
  const source: ManifestStatus = { name: 'a.yaml', kind: 'file', isDone: true, objects: 1, problems: [], changed: [] };
  const waiting: ManifestStatus = { ...source, pending: [{ object: 'Namespace a', action: 'delete', reason: 'data', why: '' }] };
  const tracker = new AlertTracker();
  const hourMs = 3_600_000;

  let alerts: ReturnType<AlertTracker['after']> = [];
  for (const [hour, status] of [waiting, waiting, source, source].entries())
    alerts = tracker.after(
      alerts,
      { 'manifests-pruning': notPruned(status) },
      { wallMs: hour * hourMs, monotonicMs: hour * hourMs },
    );
  assert.equal(
    alerts.map(({ name, endedMs }) => [name, endedMs]),
    [['ManifestsNotPruned', 3 * hourMs]],
  );
});

test('a mirrored volume with a single usable replica', () => {
  const volume = (name: string, wanted: number, ...current: string[]) => ({
    claim: `shop/${name}`,
    record: { wanted, step: 1, term: 1, current, behind: {}, line: 1 },
    volume: { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name } },
  });
  const volumes = [volume('good', 3, 'a', 'b'), volume('one', 2, 'a'), volume('half', 2, 'a', 'dead'), volume('none', 2, 'dead')];
  const found = degradedVolumes([...volumes, volume('local', 1, 'a')], (name) => name !== 'dead');
  assert.equal(causes(found), [
    'replicated volume shop/one has only one usable replica, on a',
    'replicated volume shop/half has only one usable replica, on a',
    'replicated volume shop/none has no usable replica',
  ]);
  assert.is(found[0]?.fix, 'kontiki why pvc/one -n shop');
});

test('a disk that is full within a day', () => {
  const filling = [20 * hour, 40 * hour].map((inMs, n): Filling => ({ what: 'disk', name: `m${n}`, inMs }));
  const found = fullDisks([...filling, { what: 'volume', name: 'shop/db', inMs: hour }], ['m7']);
  const alerting = found.filter(({ afterMs }) => afterMs !== undefined);
  assert.is(found.length, 4);
  assert.equal(causes(alerting), [
    'the disk of m7 is nearly full',
    'the disk of m0 will be full in about 20 hours',
    'PVC shop/db: the volume will be full in about 60 minutes',
  ]);
});

test('a certificate is overdue when it should have been renewed long ago', () => {
  const certificate = (secret: string, lifeMs: number, leftMs: number) => ({ secret, fromMs: leftMs - lifeMs, toMs: leftMs });
  const found = oldCertificates(
    [
      certificate('a/year', 365 * day, 8 * day),
      certificate('a/late', 90 * day, 6 * day),
      certificate('a/short', day, 5 * hour),
      certificate('a/over', day, -hour),
    ],
    0,
  );
  assert.equal(
    found.map(({ id }) => id),
    ['certificates/a/late', 'certificates/a/over'],
  );
});

test('users of a certificate that expires within a month are reported; nodes and components renew their own', () => {
  const one = (name: string, life: number, left: number, more: Partial<KnownCertificate> = {}): KnownCertificate => ({
    ...{ id: name.padEnd(64, '0'), name, groups: [], purpose: 'access', knownMs: (left - life) * day, untilMs: left * day },
    ...{ usedMs: -hour, ...more },
  });
  const found = expiringAccess(
    [
      one('soon', 365, 29),
      one('later', 365, 31),
      one('unused', 365, 29, { usedMs: -8 * day }),
      one('machine', 365, 29, { purpose: 'machine' }),
      one('program', 10, 2, { purpose: 'request' }),
      one('earlier', 50, 29, { purpose: 'seen' }),
    ],
    0,
  );
  assert.equal(
    found.map(({ about, fix }) => [about, fix]),
    ['soon', 'earlier'].map((name) => [`access of ${name}`, `issue a new kubeconfig: kontiki access renew ${name}`]),
  );
});

test("the clock that differs from the majority is wrong, even the leader's", () => {
  const off = (...seconds: number[]) =>
    causes(wrongClocks(new Map(seconds.map((ahead, n) => [`m${n}`, ahead * 1_000])))).map((cause) => cause.slice(13));
  assert.equal(off(0, 1, -3), []);
  assert.equal(off(0, -60, 0), ['m1 is 60 s behind']);
  assert.equal(off(0, 90, 90), ['m0 is 90 s behind']);
});

test('an overdue backup reports why the last attempt failed', () => {
  const maker = { nodeName: 'a', to: '/nas', everyMs: hour, sinceMs: 0, problem: { message: '/nas is full', atMs: 5 } };
  const claim = { claim: 'shop/data', nodeName: 'b', isUnconfigured: true };
  const found = lateBackups({ makers: [maker], isOverdue: true, overdueVolumes: [claim] });
  assert.equal(causes(found), ['the cluster backup is overdue: /nas is full', 'the backup of volume shop/data on b is overdue']);
  assert.equal(lateBackups({ makers: [], isOverdue: false }), []);
});

test.run();

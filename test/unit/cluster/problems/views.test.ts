/** Every problem is in every view, for those who may see it. The dashboard shows `why cluster` and the API's alerts. */

import * as assert from 'uvu/assert';
import { readProblems } from '../../../../src/cli/client/problems.ts';
import { alertsText } from '../../../../src/cli/monitoring/alerts-command.ts';
import { statusText } from '../../../../src/cli/nodes/status-text.ts';
import { explained } from '../../../../src/cluster/alerts/explained.ts';
import { unaskedRecord } from '../../../../src/cluster/defaults/record.ts';
import { currentAlerts } from '../../../../src/cluster/migration/old-forms.ts';
import { detectors } from '../../../../src/cluster/problems/detector-list.ts';
import { defaultsDetector } from '../../../../src/cluster/problems/detectors/upgrades.ts';
import { examineProblems } from '../../../../src/doctor/cluster-problems.ts';
import { attempted } from '../../../../src/doctor/finding.ts';
import { areaOf } from '../../../../src/machinery/diagnosis/problems.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { clusterSettings } from '../../../../src/machinery/resources/resources.ts';
import type { AccessPathsResponse } from '../../../../src/why/index.ts';
import { test } from '../../../support/uvu.ts';
import {
  backups,
  cases,
  cronJob,
  deletedPod,
  deployment,
  expiredSecret,
  failedRun,
  ingressRoute,
  pendingClaim,
  rolledBack,
  service,
} from './cases.ts';
import { ago, nowMs, problemCluster } from './cluster.ts';

/** The areas that 1.3.0 checks. */
const releasedAreas = [
  ...'access backups certificates clocks copies disks machines manifests network pod-network quorum slow-disks'.split(' '),
  ...'volume-io workloads clones defaults helm-charts manifests-pruning mounts settings routes failing-requests'.split(' '),
];

test('every detector has a case', () => {
  assert.equal([...new Set(cases.map(({ detector }) => detector))].sort(), detectors.map(({ name }) => name).sort());
});

for (const { detector: name, problem, objects = [], state, counters, inShop = false, noAlert } of cases) {
  test(`${problem} is in every view (${[name, ...objects.map(([{ kind }]) => kind)].join(', ')})`, async () => {
    const detector = detectors.find((one) => one.name === name)!;
    await using cluster = await problemCluster(objects, [detector], counters);
    Object.assign(cluster.node, state?.(cluster.node));

    const problems = await cluster.problems();
    const found = problems.items.find((one) => one.name === problem);
    assert.ok(found, JSON.stringify(problems));
    assert.is(areaOf(found.id), detector.area);
    assert.not(noAlert && found.severity === 'critical', 'every critical problem fires an alert');
    assert.ok(noAlert || releasedAreas.includes(detector.area), 'the previous release can resolve its alert after a rollback');
    assert.match(statusText({ nodeName: 'a', problems }), found.cause);
    assert.match(alertsText(cluster.record, nowMs, problems), found.cause);
    assert.is(examineProblems(problems).find(({ message }) => message === found.cause)?.state, 'warning');

    await cluster.fireAlerts();
    const isIn = (list: readonly { id: string }[]) => list.some(({ id }) => id === found.id);
    for (const viewer of ['administrator', 'owner', 'stranger'] as const) {
      const maySee = viewer === 'administrator' || (viewer === 'owner' && inShop);
      const response = await cluster.why(viewer);
      assert.is(isIn(response.problems), maySee, `why cluster for ${viewer}`);
      assert.is.not(response.state, 'all is well');
      assert.is(isIn(await cluster.alerts(viewer)), maySee && !noAlert, `alerts for ${viewer}`);
    }

    cluster.loseQuorum();
    const local = await cluster.why();
    assert.ok(isIn(local.problems) && isIn((await cluster.problems()).items), local.text);
  });
}

test('an annotation ends the alert for adopted defaults', async () => {
  await using cluster = await problemCluster([], [defaultsDetector]);
  await unaskedRecord.write(cluster.store, ['no-swap']);
  assert.match((await cluster.problems()).items[0]?.cause ?? '', 'no-swap');

  await cluster.put(clusterSettings, { metadata: { name: 'cluster', annotations: { 'kontiki.io/defaults-reviewed': 'true' } } });
  assert.equal((await cluster.problems()).items, []);
});

test('a healthy cluster has no problem and no unknown check, also without a quorum', async () => {
  await using cluster = await problemCluster([deployment({ replicas: 1, readyReplicas: 1 })]);
  assert.is((await cluster.why()).state, 'all is well');

  cluster.loseQuorum();
  assert.equal(await cluster.problems(), { items: [], more: 0, unknown: [] });
});

test('a detector that fails is unknown in every view, keeps its alerts, and does not stop the others', async () => {
  await using cluster = await problemCluster();
  Object.assign(cluster.node, backups({ isOverdue: true })());
  await cluster.fireAlerts();
  cluster.node.backups = () => Promise.reject(new Error('private-error'));

  const problems = await cluster.problems();
  const { state, text } = await cluster.why();
  assert.is.not(state, 'all is well');
  for (const view of [text, statusText({ nodeName: 'a', problems }), alertsText(cluster.record, nowMs, problems)])
    assert.match(view, 'private-error');
  assert.equal(
    examineProblems(problems).map(({ about, state }) => [about, state]),
    [['backups', 'unknown']],
  );

  const ofOwner = await cluster.why('owner');
  assert.is(ofOwner.unknown[0]?.check, 'backups');
  assert.not.match(JSON.stringify(ofOwner), 'private-error');

  await cluster.put(...deployment({}));
  await cluster.fireAlerts();
  assert.equal(
    (await cluster.alerts()).map(({ name }) => name),
    ['BackupOverdue', 'WorkloadNotReady'],
  );
});

test('a failed call to the daemon makes its checks unknown', async () => {
  const failing = () => Promise.reject(new Error('no response'));
  const findings = [...examineProblems(await readProblems(undefined, failing)), ...(await attempted('settings', failing))];
  assert.equal(
    findings.map(({ state }) => state),
    ['unknown', 'unknown'],
  );
});

test('a workload whose pods are just starting is a problem only once its alert fires', async () => {
  await using cluster = await problemCluster([deployment({ replicas: 1 })]);
  assert.equal((await cluster.why()).problems, []);

  await cluster.fireAlerts();
  assert.is((await cluster.why()).problems[0]?.sinceMs, nowMs - 3_600_000);

  await cluster.put(...deployment({ replicas: 1, readyReplicas: 1 }));
  assert.equal((await cluster.why()).problems, []);
});

test('the alert of a CronJob ends with its next success, or when it is suspended', async () => {
  for (const changed of [cronJob({ lastSuccessfulTime: ago(10) }), cronJob({}, { suspend: true })]) {
    await using cluster = await problemCluster([cronJob(), failedRun]);
    await cluster.fireAlerts();
    assert.is((await cluster.alerts()).length, 1);

    await cluster.put(...changed);
    await cluster.fireAlerts();
    assert.equal([await cluster.alerts(), (await cluster.why()).problems], [[], []]);
  }
});

test("only administrators get an alert's diagnosis, also if an earlier release has recorded it", async () => {
  await using cluster = await problemCluster([deployment({})]);
  await cluster.fireAlerts();
  const causes = [{ why: 'ledger is in other-team', fix: 'connect to ledger.other-team' }];
  const alert = await explained(cluster.record.alerts[0]!, async () => ({ causes }));

  cluster.record.alerts = [{ ...alert, object: undefined, undiagnosed: undefined }];
  assert.equal(await cluster.alerts('owner'), [], 'before the migration');

  for (const recorded of [alert, ...currentAlerts(cluster.record)!.alerts]) {
    cluster.record.alerts = [recorded];
    const ofOwner = await cluster.alerts('owner');
    assert.is(ofOwner.length, 1);
    assert.not.match(JSON.stringify(ofOwner), 'other-team');
    assert.match(JSON.stringify(await cluster.alerts()), 'other-team');
  }
});

test('an IngressRoute is an entry point, and its certificate is checked', async () => {
  await using cluster = await problemCluster([ingressRoute, service, expiredSecret]);
  for (const viewer of ['administrator', 'owner'] as const) {
    const { entrances } = await cluster.why<AccessPathsResponse>(viewer, 'ways');
    assert.is(entrances[0]?.ways[0]?.address, 'https://shop.test/cart');

    const route = (await cluster.why(viewer)).problems.find(({ kind }) => kind === 'IngressRoute');
    assert.is(route?.causes?.[0]?.code, 'certificate-dates');
  }
});

test('an old rollback, and a skipped object that was deleted, are no problems', async () => {
  await using cluster = await problemCluster();
  const object = { resource: r.jobs, namespace: 'shop', name: 'web' };
  cluster.node.quarantinedKeys = () => [
    { loop: 'job-controller', key: 'shop/web', object, version: '1', untilMs: nowMs + 60_000 },
  ];
  Object.assign(cluster.node, rolledBack('unready', nowMs - 2 * 86_400_000)());

  assert.equal(await cluster.problems(), { items: [], more: 0, unknown: [] });
});

test('a PVC or a deleted pod is no problem while its wait is normal', async () => {
  const clone = pendingClaim({ dataSource: { kind: 'PersistentVolumeClaim', name: 'source' } });
  const fresh = [pendingClaim({}, { creationTimestamp: ago(10) }), deletedPod({ deletionTimestamp: ago(10) })];
  await using cluster = await problemCluster(fresh);
  const namesWith = async (...objects: typeof fresh) => {
    for (const object of objects) await cluster.put(...object);
    return (await cluster.problems()).items.map(({ name }) => name);
  };

  assert.equal(await namesWith(), []);
  assert.equal(await namesWith(pendingClaim({}, { annotations: {} }), deletedPod({ deletionGracePeriodSeconds: 0 })), []);
  assert.equal(await namesWith(clone), ['VolumePending']);
  assert.equal(await namesWith([r.csiNodes, { metadata: { name: 'a' }, spec: { drivers: [{ name: 'san.example.com' }] } }]), []);
});

test.run();

/** Black-box tests of Jobs: pods run to completion, each is counted once, and failures use Kubernetes' messages. */

import * as assert from 'uvu/assert';
import { validateJobStatus } from '../../../../src/api/kinds/workloads/job-status.ts';
import { planJob } from '../../../../src/controllers/job/plan.ts';
import { podOf } from '../../../../src/controllers/job/pods.ts';
import { earlySuccess } from '../../../../src/controllers/job/policies.ts';
import type { Job, JobSpec } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { conflict, serviceUnavailable } from '../../../../src/machinery/values/status.ts';
import { IndexSet } from '../../../../src/machinery/workloads/job-indexes.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster } from '../cluster.ts';

const namespace = 'default';

function jobNamed(name: string, spec: Partial<JobSpec> = {}): Job {
  const labels = { job: name };
  const template = { metadata: { labels }, spec: { restartPolicy: 'Never', containers: [{ name: 'work', image: 'work:1' }] } };
  const defaults = {
    parallelism: 1,
    completions: 1,
    backoffLimit: 6,
    completionMode: 'NonIndexed',
    manualSelector: true,
    selector: { matchLabels: labels },
  };
  return {
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name, namespace: 'default' },
    spec: { ...defaults, template, ...spec },
  };
}

async function withCluster(run: (cluster: Cluster) => Promise<void>, options = {}): Promise<void> {
  const cluster = await new Cluster(options).start();
  try {
    for (const name of ['one', 'two', 'three']) await cluster.addNode(name);
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

const job = ({ client }: Cluster, name = 'j') => client.find(r.jobs, name, 'default') as Job;
const condition = (cluster: Cluster, type: string) => {
  const found = job(cluster).status?.conditions?.find((each) => each.type === type);
  return found && `${found.status} ${found.reason} ${found.message}`;
};
const indexOf = ({ metadata }: Pod) => Number(metadata.annotations?.['batch.kubernetes.io/job-completion-index']);

test('sets of indexes are read and written as Kubernetes does it', () => {
  for (const text of ['', '0', '0,1', '1,3-5,7', '0-9']) assert.is(String(new IndexSet(text, 10)), text);
  assert.is(String(new IndexSet('1-9', 4)), '1-3');
});

test('a set of indexes joins what is added, and counts billions without listing them', () => {
  const set = new IndexSet('7,1-2,2-3,5', 10);
  for (const index of [4, 4, 0, 9, 8]) set.add(index);
  assert.equal([String(set), set.size, set.firstMissingFrom(2), set.has(6)], ['0-5,7-9', 9, 6, false]);

  const huge = new IndexSet('3-1999999999', 2e9);
  assert.equal([huge.size, huge.countShared(set), set.countShared(huge)], [2e9 - 3, 6, 6]);
});

test('a success policy may name billions of indexes', () => {
  const rules = [{ succeededIndexes: '5-1999999999', succeededCount: 2 }];
  const job = { spec: { completions: 2e9, successPolicy: { rules } } } as never;
  assert.equal(
    ['0-5', '0-6'].map((text) => earlySuccess(job, new IndexSet(text, 2e9)) !== undefined),
    [false, true],
  );
});

test('as many as wanted succeed, as many at a time as allowed, and every pod is counted once', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    cluster.exitCodeOf = () => 0;
    let most = 0;
    await client.create(r.jobs, jobNamed('j', { completions: 7, parallelism: 3 }), { namespace });
    await clock.until(() => {
      most = Math.max(most, cluster.pods().filter(({ status }) => status?.phase === 'Running').length);
      return condition(cluster, 'Complete') !== undefined;
    }, 'complete');
    assert.is(most, 3);
    assert.is(condition(cluster, 'SuccessCriteriaMet'), 'True CompletionsReached Reached expected number of succeeded pods');
    const { succeeded, failed, active, completionTime, uncountedTerminatedPods } = job(cluster).status ?? {};
    assert.equal([succeeded, failed ?? 0, active ?? 0, uncountedTerminatedPods], [7, 0, 0, {}]);
    assert.ok(completionTime);
    assert.is(cluster.pods().length, 7);
    assert.ok(cluster.pods().every(({ metadata }) => !metadata.finalizers?.length));
    assert.equal(cluster.events('Completed'), ['Job completed']);
  }));

test('failures are tried again later each time, until the limit ends the job', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    cluster.exitCodeOf = () => 3;
    await client.create(r.jobs, jobNamed('j', { backoffLimit: 2 }), { namespace });
    await clock.until(() => condition(cluster, 'Failed') !== undefined, 'failed', 300_000);
    assert.is(condition(cluster, 'Failed'), 'True BackoffLimitExceeded Job has reached the specified backoff limit');
    assert.is(job(cluster).status?.failed, 3);
    const created = cluster.pods().map(({ metadata }) => Date.parse(metadata.creationTimestamp ?? '') / 1000);
    assert.ok(created[1]! - created[0]! >= 10 && created[2]! - created[1]! >= 20, created.join());
    assert.equal(cluster.events('BackoffLimitExceeded'), ['Job has reached the specified backoff limit']);
  }));

test('an indexed job has one pod for each index, passes it the index, and may fail some of them', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    cluster.exitCodeOf = (pod) => (indexOf(pod) === 2 ? 1 : 0);
    const spec = {
      completionMode: 'Indexed',
      completions: 5,
      parallelism: 5,
      backoffLimitPerIndex: 1,
      backoffLimit: 2 ** 31 - 1,
    };
    await client.create(r.jobs, jobNamed('j', spec), { namespace });
    await clock.until(() => condition(cluster, 'Failed') !== undefined, 'ended', 300_000);
    const { completedIndexes, failedIndexes, succeeded, failed } = job(cluster).status ?? {};
    assert.equal([completedIndexes, failedIndexes, succeeded, failed], ['0,1,3,4', '2', 4, 2]);
    assert.is(condition(cluster, 'Failed'), 'True FailedIndexes Job has failed indexes');
    const pod = cluster.pods().find((each) => indexOf(each) === 3) as Pod;
    assert.match(pod.metadata.name, /^j-3-[a-z0-9]{5}$/);
    assert.is(pod.spec?.hostname, 'j-3');
    const fieldRef = { apiVersion: 'v1', fieldPath: "metadata.labels['batch.kubernetes.io/job-completion-index']" };
    assert.equal(pod.spec?.containers[0]?.env, [{ name: 'JOB_COMPLETION_INDEX', valueFrom: { fieldRef } }]);
  }));

test('the failure policy ends the job at once, or does not count what was no fault of the pod', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    let evicted = false;
    cluster.exitCodeOf = () => 42;
    const rules = [
      { action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] },
      { action: 'FailJob', onExitCodes: { operator: 'In', values: [42] } },
    ];
    client.intercept = ({ verb, resource, subresource, name }) => {
      if (evicted || verb !== 'patch' || resource !== 'pods' || subresource !== 'status' || !name) return;
      evicted = true;
      const conditions = [{ type: 'DisruptionTarget', status: 'True' }];
      return client
        .patch(
          r.pods,
          name,
          'merge',
          { status: { phase: 'Failed', conditions } },
          { namespace: 'default', subresource: 'status' },
        )
        .then(() => {
          throw conflict(r.pods, name, 'the pod was evicted meanwhile');
        });
    };
    await client.create(r.jobs, jobNamed('j', { podFailurePolicy: { rules }, podReplacementPolicy: 'Failed' }), { namespace });
    await clock.until(() => condition(cluster, 'Failed') !== undefined, 'failed', 120_000);
    const [, second] = cluster.pods();
    const message = `Container work for pod default/${second?.metadata.name} failed with exit code 42 matching FailJob rule at index 1`;
    assert.is(condition(cluster, 'Failed'), `True PodFailurePolicy ${message}`);
    assert.is(job(cluster).status?.failed, 1);
  }));

test('too many failed indexes end the job, and a rule can give an index up at once', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    cluster.exitCodeOf = (pod) => [42, 1, 0, 0][indexOf(pod)];
    const rules = [{ action: 'FailIndex', onExitCodes: { operator: 'In', values: [42] } }];
    const spec = { completionMode: 'Indexed', completions: 4, parallelism: 4, backoffLimitPerIndex: 1, maxFailedIndexes: 1 };
    const policy = { podFailurePolicy: { rules }, podReplacementPolicy: 'Failed', backoffLimit: 2 ** 31 - 1 };
    await client.create(r.jobs, jobNamed('j', { ...spec, ...policy }), { namespace });
    await clock.until(() => job(cluster).status?.failedIndexes === '0', 'the first index is given up');
    const ofFirst = () => cluster.pods().filter((pod) => indexOf(pod) === 0).length;
    assert.equal([ofFirst(), condition(cluster, 'FailureTarget')], [1, undefined]);
    await clock.until(() => condition(cluster, 'Failed') !== undefined, 'the second one is too much', 60_000);
    const message = 'Job has exceeded the specified maximal number of failed indexes';
    assert.is(condition(cluster, 'Failed'), `True MaxFailedIndexesExceeded ${message}`);
    assert.equal([job(cluster).status?.failedIndexes, ofFirst()], ['0,1', 1]);
  }));

test('a pod on its way out is replaced at once, or with podReplacementPolicy Failed when it has ended', () => {
  const podWith = (name: string, metadata: object, phase: string) =>
    ({
      metadata: { name, uid: name, finalizers: ['batch.kubernetes.io/job-tracking'], ...metadata },
      status: { phase },
    }) as unknown as Pod;
  const created = (podReplacementPolicy: string, phase: string) => {
    const wanted = jobNamed('j', { parallelism: 2, completions: 2, podReplacementPolicy });
    const leaving = { deletionTimestamp: '2030-01-01T01:00:00Z', deletionGracePeriodSeconds: 3_600 };
    const pods = [podWith('stays', {}, 'Running'), podWith('leaves', leaving, phase)];
    const { create, status } = planJob({ job: wanted, pods, nowMs: Date.parse('2030-01-01T00:00:30Z') });
    return [create.length, status.terminating];
  };
  assert.equal(created('TerminatingOrFailed', 'Running'), [1, 1]);
  assert.equal(created('Failed', 'Running'), [0, 1]);
  assert.equal(created('Failed', 'Failed'), [1, 0]);
});

test('a pod that was released but never deleted, because the leader died, is replaced: its end would not be counted', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.jobs, jobNamed('j'), { namespace });
    await clock.until(() => job(cluster).status?.ready === 1, 'it runs');
    const suspend = (is: boolean) => client.patch(r.jobs, 'j', 'merge', { spec: { suspend: is } }, { namespace });
    client.intercept = ({ verb, resource }) => {
      if (verb === 'delete' && resource === 'pods') throw serviceUnavailable('not now');
    };
    await suspend(true);
    await clock.until(() => cluster.pods()[0]!.metadata.finalizers === undefined, 'let go');
    await suspend(false);
    client.intercept = undefined;
    await clock.advance(5_000);
    assert.equal(
      cluster.pods().map(({ metadata }) => metadata.finalizers),
      [['batch.kubernetes.io/job-tracking']],
    );
  }));

test('more pods run as soon as the job may have more, and none of a job that another controller manages', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.jobs, jobNamed('other', { managedBy: 'example.com/queue' }), { namespace });
    await client.create(r.jobs, jobNamed('j', { parallelism: 1, completions: 4 }), { namespace });
    await clock.until(() => job(cluster).status?.ready === 1, 'one runs');
    await client.patch(r.jobs, 'j', 'merge', { spec: { parallelism: 3 } }, { namespace });
    await clock.until(() => job(cluster).status?.ready === 3, 'three run');
    assert.equal([cluster.pods().length, job(cluster, 'other').status], [3, {}]);
  }));

test('a job can be suspended and resumed, has a deadline, and goes when its time is over', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(
      r.jobs,
      jobNamed('j', { parallelism: 2, completions: 2, suspend: true, activeDeadlineSeconds: 60, ttlSecondsAfterFinished: 30 }),
      { namespace },
    );
    await clock.until(() => condition(cluster, 'Suspended') === 'True JobSuspended Job suspended', 'suspended');
    await clock.advance(120_000);
    assert.is(cluster.pods().length, 0);
    const change = async (suspend: boolean) => {
      const next = structuredClone(job(cluster));
      next.spec!.suspend = suspend;
      await client.update(r.jobs, next);
    };
    await change(false);
    await clock.until(() => job(cluster).status?.ready === 2, 'two run');
    await change(true);
    await clock.until(() => cluster.pods().length === 0, 'none');
    assert.is(job(cluster).status?.startTime, undefined);
    await change(false);
    await clock.until(() => condition(cluster, 'Failed') !== undefined, 'too late', 120_000);
    assert.is(condition(cluster, 'Failed'), 'True DeadlineExceeded Job was active longer than specified deadline');
    assert.is(cluster.pods().length, 0);
    await clock.until(() => job(cluster) === undefined, 'gone');
  }));

test('pods that are not wanted any more are no failures', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.jobs, jobNamed('j', { parallelism: 9, completions: 9, backoffLimit: 2 }), { namespace });
    await clock.until(() => job(cluster).status?.ready === 9, 'all run');
    const change = async (spec: Partial<JobSpec>) => {
      const next = structuredClone(job(cluster));
      Object.assign(next.spec as object, spec);
      await client.update(r.jobs, next);
    };
    await change({ parallelism: 5 });
    await clock.until(() => cluster.pods().length === 5, 'fewer');
    await change({ suspend: true });
    await clock.until(() => cluster.pods().length === 0, 'none');
    await change({ suspend: false });
    await clock.until(() => job(cluster).status?.ready === 5, 'five run');
    assert.equal([job(cluster).status?.failed ?? 0, condition(cluster, 'FailureTarget')], [0, undefined]);
  }));

test('more pods that end at once than a status may name bring no further ones', () => {
  const ended = Array.from({ length: 1_200 }, (_, index) => ({
    metadata: { name: `p${index}`, uid: `u${index}`, finalizers: ['batch.kubernetes.io/job-tracking'] },
    status: { phase: 'Succeeded' },
  })) as Pod[];
  const wanted = jobNamed('j', { parallelism: 1_200, completions: 1_200 });
  const released = new Set<string | undefined>();
  for (let syncIndex = 0; wanted.status?.completionTime === undefined; syncIndex++) {
    assert.ok(syncIndex < 20, 'it completes');
    const pods = ended.map((pod) =>
      released.has(pod.metadata.uid) ? { ...pod, metadata: { ...pod.metadata, finalizers: [] } } : pod,
    );
    const plan = planJob({ job: wanted, pods, nowMs: 0 });
    assert.equal([plan.create.length, plan.delete.length], [0, 0]);
    assert.equal(validateJobStatus({ ...wanted, status: plan.status }, wanted), []);
    wanted.status = plan.status;
    for (const { metadata } of plan.release) released.add(metadata.uid);
  }
  assert.is(wanted.status.succeeded, 1_200);
});

test('a job with many indexes does not go through all its pods for each of them', () => {
  const failed = Array.from({ length: 300 }, (_, index) => ({
    metadata: {
      ...{ name: `p${index}`, uid: `u${index}`, creationTimestamp: '2030-01-01T00:00:00Z' },
      annotations: { 'batch.kubernetes.io/job-completion-index': `${index}` },
      finalizers: ['batch.kubernetes.io/job-tracking'],
    },
    status: { phase: 'Failed' },
  })) as unknown as Pod[];
  let syncCount = 0;
  const [first] = failed as [Pod];
  const counted: Pod = {
    ...first,
    get metadata() {
      syncCount += 1;
      return first.metadata;
    },
  };
  for (const more of [{}, { backoffLimitPerIndex: 3 }]) {
    const spec = { completionMode: 'Indexed', parallelism: 300, completions: 300, backoffLimit: 1_000, ...more };
    const pods = [counted, ...failed.slice(1)];
    const plan = planJob({ job: jobNamed('j', spec), pods, nowMs: Date.parse('2030-01-01T00:00:01Z') });
    assert.equal([plan.create.length, plan.againMs !== undefined], [0, true]);
  }
  assert.ok(syncCount < 100, `${syncCount} syncs of one pod`);
});

test('the next pod of an index does not wait for the grace period of a deleted one', () => {
  const spec = { completionMode: 'Indexed', parallelism: 1, completions: 1, backoffLimitPerIndex: 3 };
  const deleted = {
    metadata: {
      ...{ name: 'p', uid: 'u', creationTimestamp: '2030-01-01T00:00:00Z' },
      ...{ deletionTimestamp: '2030-01-01T02:00:00Z', deletionGracePeriodSeconds: 3_600 },
      annotations: { 'batch.kubernetes.io/job-completion-index': '0' },
      finalizers: ['batch.kubernetes.io/job-tracking'],
    },
    status: { phase: 'Failed' },
  } as unknown as Pod;
  const planAt = (time: string) => planJob({ job: jobNamed('j', spec), pods: [deleted], nowMs: Date.parse(time) });
  assert.is(planAt('2030-01-01T01:00:02Z').againMs, 8_000);
  assert.is(planAt('2030-01-01T01:00:10Z').create.length, 1);
});

test('the API accepts the status of a job that fails while it is suspended', () => {
  const failed = Array.from({ length: 3 }, (_, index) => ({
    metadata: { name: `p${index}`, uid: `u${index}`, finalizers: ['batch.kubernetes.io/job-tracking'] },
    status: { phase: 'Failed' },
  })) as Pod[];
  const suspended = jobNamed('j', { backoffLimit: 2, suspend: true });
  for (let syncIndex = 0; syncIndex < 4; syncIndex++) {
    const pods = syncIndex < 2 ? failed : [];
    const { status } = planJob({ job: suspended, pods, nowMs: 0 });
    assert.equal(validateJobStatus({ ...suspended, status }, suspended), []);
    suspended.status = status;
  }
  assert.ok(suspended.status?.conditions?.some(({ type }) => type === 'Failed'));
});

test('the success policy ends the job before all indexes are done', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    cluster.exitCodeOf = (pod) => (indexOf(pod) === 0 ? 0 : undefined);
    const successPolicy = { rules: [{ succeededIndexes: '0' }] };
    await client.create(r.jobs, jobNamed('j', { completionMode: 'Indexed', completions: 3, parallelism: 3, successPolicy }), {
      namespace,
    });
    await clock.until(() => condition(cluster, 'Complete') !== undefined, 'complete');
    assert.is(condition(cluster, 'Complete'), 'True SuccessPolicy Matched rules at index 0');
    assert.is(cluster.pods().length, 1);
  }));

test('a leader that dies at any write leaves each pod counted once', async () => {
  for (let writes = 1; writes < 40; writes += 3) {
    const first = await new Cluster({ seed: writes }).start();
    first.exitCodeOf = (pod) => (Number(pod.metadata.name.charCodeAt(3)) % 4 === 0 ? 1 : 0);
    for (const name of ['one', 'two']) await first.addNode(name);
    await first.client.create(r.jobs, jobNamed('j', { completions: 5, parallelism: 3, backoffLimit: 100 }), { namespace });
    let left = writes;
    first.client.intercept = ({ resource, verb }) => {
      if ((resource === 'jobs' || resource === 'pods') && ['create', 'update', 'patch', 'delete'].includes(verb) && --left === 0)
        first.changeLeader();
    };
    await first.clock.until(() => condition(first, 'Complete') !== undefined, `complete after ${writes} writes`, 3_600_000);
    const ended = (phase: string) => first.pods().filter(({ status }) => status?.phase === phase).length;
    assert.equal([job(first).status?.succeeded, job(first).status?.failed ?? 0], [ended('Succeeded'), ended('Failed')]);
    assert.is(ended('Succeeded'), 5);
    await first.stop();
  }
});

test('pods of a deleted job do not wait to be counted for ever', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.jobs, jobNamed('j', { parallelism: 2, completions: 2 }), { namespace });
    await clock.until(() => job(cluster).status?.ready === 2, 'two run');
    await client.delete(r.jobs, 'j', { namespace: 'default', propagationPolicy: 'Background' });
    await clock.until(() => cluster.pods().length === 0, 'all gone');
  }));

test('a pod that a job takes in counts as its own', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    cluster.exitCodeOf = () => 0;
    const { template } = jobNamed('j').spec as JobSpec;
    await client.create(
      r.pods,
      { metadata: { name: 'orphan', ...template.metadata }, spec: template.spec as never },
      { namespace },
    );
    await client.create(r.jobs, jobNamed('j'), { namespace });
    await clock.until(() => condition(cluster, 'Complete') !== undefined, 'complete');
    assert.equal(
      cluster.pods().map(({ metadata }) => [metadata.name, metadata.finalizers]),
      [['orphan', undefined]],
    );
  }));

test('a Job that ended in the future is kept for its whole TTL', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const lastTransitionTime = new Date(clock.wallMs() + 365 * 86_400_000).toISOString();
    const conditions = ['SuccessCriteriaMet', 'Complete'].map((type) => ({ type, status: 'True', lastTransitionTime }));
    const status = { conditions, startTime: lastTransitionTime, completionTime: lastTransitionTime };
    await client.put(r.jobs, { ...jobNamed('j', { ttlSecondsAfterFinished: 100 }), status });
    await clock.advance(90_000);
    assert.ok(job(cluster));
    await clock.until(() => job(cluster) === undefined, 'gone', 20_000);
  }));

const perIndex = { completionMode: 'Indexed', completions: 2, parallelism: 2, backoffLimitPerIndex: 1 };

function podAt(owner: Job, index: number, phase: string): Pod {
  const { metadata, spec } = podOf(owner, { index, failures: 0 });
  const status = { phase, conditions: [{ type: 'DisruptionTarget', status: 'True' }] };
  return { metadata: { ...metadata, name: `p${index}`, uid: `p${index}` }, spec, status } as Pod;
}

/** The plan once the status has settled, while the pods stay as they are. */
function settledPlan(owner: Job, ...phases: string[]) {
  const input = { job: owner, pods: phases.map((phase, index) => podAt(owner, index, phase)), nowMs: 0 };
  for (let round = 0; round < 3; round++) owner.status = planJob(input).status;
  return planJob(input);
}

test('a Job that is being deleted releases the failed pods that wait for successors', () => {
  const owner = jobNamed('j', perIndex);
  assert.is(settledPlan(owner, 'Failed', 'Failed').release.length, 0);
  owner.metadata.deletionTimestamp = '2026-01-01T00:00:00Z';
  assert.is(settledPlan(owner, 'Failed', 'Failed').release.length, 2);
});

test('a Job does not fail because its pods are deleted with it', () => {
  const job = jobNamed('j', { ...perIndex, backoffLimit: 0 });
  const pod = podAt(job, 0, 'Running');
  for (const { metadata } of [job, pod]) metadata.deletionTimestamp = '2026-01-01T00:00:00Z';

  const { release, status } = planJob({ job, pods: [pod], nowMs: 0 });
  assert.equal([release, status.uncountedTerminatedPods, status.conditions], [[pod], {}, undefined]);
});

test('a later index does not overtake one that backs off', () => {
  const owner = jobNamed('j', { ...perIndex, parallelism: 1 });
  assert.equal(settledPlan(owner, 'Failed').create, []);
});

test("a pod whose failure is ignored also keeps its index's failure count for its successor", () => {
  const podFailurePolicy = { rules: [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }] };
  assert.equal(settledPlan(jobNamed('j', { ...perIndex, podFailurePolicy }), 'Failed').release, []);
});

test('a failing Job counts its remaining pods as failed at once', () => {
  const owner = jobNamed('j', { ...perIndex, backoffLimit: 0, podReplacementPolicy: 'Failed' });
  assert.equal(settledPlan(owner, 'Failed', 'Running').status.uncountedTerminatedPods, { failed: ['p0', 'p1'] });
});

test('a Job that succeeds early does not count its remaining pods', () => {
  const owner = jobNamed('j', { ...perIndex, successPolicy: { rules: [{ succeededCount: 1 }] } });
  const plan = settledPlan(owner, 'Succeeded', 'Running');
  assert.equal([plan.delete.length, plan.withdraw.length], [0, 1]);
});

test.run();

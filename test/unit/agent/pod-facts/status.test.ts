/** The pod status as a pure function of what is known. */

import * as assert from 'uvu/assert';
import type { ContainerRecord, PodRecord } from '../../../../src/agent/pod-facts/record.ts';
import { computePodStatus, isReplacing } from '../../../../src/agent/pod-facts/status.ts';
import type { Pod, PodSpec } from '../../../../src/machinery/kinds/types.ts';
import { test } from '../../../support/uvu.ts';

const base = {
  id: 'abc',
  attempt: 0,
  image: 'img:1',
  imageId: 'sha256:1',
  wantedImage: 'img',
  stopSignal: 'SIGTERM',
  startedAtMs: 1_000,
};
const running: ContainerRecord = { current: { ...base, state: 'running' } };
const exited = (code: number): ContainerRecord => ({
  current: { ...base, state: 'exited', exit: { code, reason: code ? 'Error' : 'Completed', finishedAtMs: 2_000 } },
});

function statusOf(
  spec: Partial<PodSpec>,
  record: Partial<PodRecord>,
  more: {
    ready?: boolean;
    sandboxReady?: boolean;
    waiting?: Record<string, { reason: string }>;
    blocked?: { reason: string; message: string };
    pod?: Partial<Pod>;
  } = {},
) {
  const pod = {
    metadata: { name: 'p', uid: 'u' },
    spec: { containers: [{ name: 'app', image: 'img' }], ...spec },
    ...more.pod,
  } as Pod;
  const full: PodRecord = {
    version: 1,
    pod,
    startTime: '1970-01-01T00:00:00Z',
    hadSandbox: true,
    ip: '10.0.0.2',
    containers: {},
    ended: false,
    ...record,
  };
  return computePodStatus({
    pod,
    record: full,
    hostIps: ['1.1.1.1'],
    nowMs: 60_000,
    sandboxReady: more.sandboxReady ?? true,
    waiting: more.waiting ?? {},
    blocked: more.blocked,
    ready: () => more.ready ?? true,
    started: () => true,
  });
}
const condition = (status: ReturnType<typeof statusOf>, type: string) => status.conditions?.find((one) => one.type === type);

test('a pod is Pending until each container has run once', () => {
  const two = { containers: [{ name: 'app' }, { name: 'b' }] };
  assert.is(statusOf({}, {}).phase, 'Pending');
  assert.is(statusOf({}, {}).containerStatuses?.[0]?.state?.waiting?.reason, 'ContainerCreating');
  assert.is(statusOf(two, { containers: { app: running } }).phase, 'Pending');
  assert.is(statusOf(two, { containers: { app: running, b: running } }).phase, 'Running');
});

test('a status and its conditions report the observed generation of the spec', () => {
  const status = statusOf({}, { containers: { app: running } }, { pod: { metadata: { name: 'p', generation: 3 } } });
  assert.is(status.observedGeneration, 3);
  assert.equal(new Set(status.conditions?.map(({ observedGeneration }) => observedGeneration)), new Set([3]));
  assert.not('observedGeneration' in statusOf({}, {}), 'a static pod has no version');
});

test("a pod's terminal phase is reported once none of its containers runs", () => {
  const failed = { reason: 'Evicted', message: 'no memory', disruption: true as const };
  const going = statusOf({}, { failed, containers: { app: running } });
  assert.equal([going.phase, going.reason, condition(going, 'DisruptionTarget')], ['Running', undefined, undefined]);
  const gone = statusOf({}, { failed, ended: true, containers: { app: exited(0) } });
  assert.equal([gone.phase, gone.reason, condition(gone, 'DisruptionTarget')?.status], ['Failed', 'Evicted', 'True']);
  const initContainers = [{ name: 'side', restartPolicy: 'Always' }];
  const served = { restartPolicy: 'Never', initContainers };
  assert.is(statusOf(served, { containers: { side: running, app: exited(0) } }).phase, 'Running');
});

test('containers are listed by name, and IP addresses in both forms', () => {
  const status = statusOf({ containers: [{ name: 'b' }, { name: 'a' }] }, { containers: { a: running, b: running } });
  assert.equal(
    status.containerStatuses?.map(({ name }) => name),
    ['a', 'b'],
  );
  assert.equal([status.podIP, status.podIPs, status.hostIPs], ['10.0.0.2', [{ ip: '10.0.0.2' }], [{ ip: '1.1.1.1' }]]);
});

test('without a sandbox no container can start, and the pod reports it', () => {
  const reported = (hadSandbox: boolean) => {
    const found = condition(statusOf({}, { hadSandbox }, { sandboxReady: false }), 'PodReadyToStartContainers');
    return [found?.status, found?.reason, found?.message];
  };
  assert.equal(reported(false), ['False', 'PodSandboxNotReady', 'no pod sandbox exists']);
  assert.equal(reported(true), ['False', 'PodSandboxNotReady', 'pod sandbox is not ready']);
});

test('with init containers the others wait for their end', () => {
  const status = statusOf({ initContainers: [{ name: 'init' }] }, { containers: { init: running } });
  assert.is(status.containerStatuses?.[0]?.state?.waiting?.reason, 'PodInitializing');
  assert.is(condition(status, 'Initialized')?.message, 'containers with incomplete status: [init]');
  assert.is(status.initContainerStatuses?.[0]?.ready, false, 'it is ready when it has done its work');
  const later = statusOf({ initContainers: [{ name: 'init' }] }, { containers: { init: exited(0), app: running } });
  assert.is(condition(later, 'Initialized')?.status, 'True');
  assert.is(later.initContainerStatuses?.[0]?.ready, true);
});

test('a failed init container fails a pod that is not restarted, and others wait for its next try', () => {
  const initContainers = [{ name: 'init' }];
  const containers = { init: exited(1) };
  assert.is(statusOf({ restartPolicy: 'Never', initContainers }, { containers, ended: true }).phase, 'Failed');
  assert.is(statusOf({ restartPolicy: 'OnFailure', initContainers }, { containers }).phase, 'Pending');
  const begun = statusOf({ initContainers }, { containers: { ...containers, app: running } });
  assert.is(condition(begun, 'Initialized')?.status, 'True', 'what runs has been prepared');
});

test('in a terminated pod, containers that never ran report that; after failed init containers they only wait', () => {
  const initContainers = [{ name: 'first' }, { name: 'second' }];
  const ended = { restartPolicy: 'Never', initContainers };
  const failed = statusOf(ended, { containers: { first: exited(1) }, ended: true });
  const states = [...failed.initContainerStatuses!, ...failed.containerStatuses!].map(({ state }) => state);
  assert.is(states[0]?.terminated?.exitCode, 1);
  assert.equal(states.slice(1), [{ waiting: { reason: 'PodInitializing' } }, { waiting: { reason: 'PodInitializing' } }]);
  const late = { reason: 'DeadlineExceeded', message: 'too long' };
  const waiting = { app: { reason: 'ImagePullBackOff' } };
  const never = statusOf({}, { failed: late, ended: true }, { waiting }).containerStatuses?.[0]?.state?.terminated;
  assert.equal([never?.exitCode, never?.reason], [137, 'ContainerStatusUnknown']);
});

test('a container that is replaced is on its way until it runs again, or its pod ends', () => {
  const replaced = { app: { current: { ...exited(0).current!, replaced: true } } };
  const of = (record: Partial<PodRecord>) => isReplacing({ containers: {}, ended: false, ...record } as PodRecord);
  assert.equal(
    [of({ containers: replaced }), of({ containers: { app: exited(0) } }), of({ containers: { app: running } })],
    [true, false, false],
  );
  assert.not.ok(of({ containers: replaced, ended: true }));
  const creating = { ...running.current!, state: 'creating' as const };
  assert.ok(of({ containers: { app: { current: creating, last: replaced.app.current } } }), 'the next run is being made');
  assert.not.ok(of({ containers: { app: { current: creating, last: exited(0).current! } } }));
});

test('a pod that the node holds back reports why', () => {
  const blocked = { reason: 'AppArmor', message: 'it is off' };
  const status = statusOf({}, {}, { blocked, waiting: { app: { reason: 'Blocked' } } });
  assert.equal([status.phase, status.reason, status.message], ['Pending', 'AppArmor', 'it is off']);
  assert.is(status.containerStatuses?.[0]?.state?.waiting?.reason, 'Blocked');
});

test('a finished pod has succeeded or failed by its exit codes', () => {
  const of = (code: number, ended: boolean) => statusOf({}, { containers: { app: exited(code) }, ended });
  assert.equal([of(0, true).phase, of(2, true).phase, of(0, false).phase], ['Succeeded', 'Failed', 'Running']);
  assert.is(condition(of(0, true), 'Ready')?.reason, 'PodCompleted');
});

test('a container that waits for its restart shows how it ended', () => {
  const status = statusOf({}, { containers: { app: exited(3) } }, { waiting: { app: { reason: 'CrashLoopBackOff' } } });
  const container = status.containerStatuses?.[0];
  assert.is(container?.state?.waiting?.reason, 'CrashLoopBackOff');
  assert.is(container?.lastState?.terminated?.exitCode, 3);
  assert.is(container?.lastState?.terminated?.startedAt, '1970-01-01T00:00:01Z');
  assert.is(container?.containerID, 'kontiki://abc');
});

test('an unready container makes the pod unready', () => {
  const status = statusOf({}, { containers: { app: running } }, { ready: false });
  assert.is(status.phase, 'Running');
  assert.is(condition(status, 'Ready')?.message, 'containers with unready status: [app]');
  assert.is(condition(status, 'PodReadyToStartContainers')?.status, 'True');
});

test('transition times stay while the status stays; conditions of others are kept', () => {
  const first = statusOf({}, { containers: { app: running } });
  assert.is(condition(first, 'Ready')?.lastTransitionTime, '1970-01-01T00:01:00Z');
  const old = { ...first, conditions: first.conditions?.map((one) => ({ ...one, lastTransitionTime: 'earlier' })) };
  const pod = { status: { conditions: [{ type: 'PodScheduled', status: 'True' }] } };
  const second = statusOf({}, { containers: { app: running }, status: old }, { pod });
  assert.is(condition(second, 'Ready')?.lastTransitionTime, 'earlier');
  assert.is(condition(second, 'PodScheduled')?.status, 'True');
  const third = statusOf({}, { containers: { app: running }, status: old }, { ready: false });
  assert.is(condition(third, 'Ready')?.lastTransitionTime, '1970-01-01T00:01:00Z');
});

test('a pod that was created with a nodeName is scheduled since its creation', () => {
  const creationTimestamp = '1970-01-01T00:00:05Z';
  const pod = { metadata: { name: 'p', uid: 'u', creationTimestamp } };
  const { status, reason, lastTransitionTime } = condition(statusOf({}, {}, { pod }), 'PodScheduled') ?? {};
  assert.equal([status, reason, lastTransitionTime], ['True', 'NodeNameSet', creationTimestamp]);
});

test('PodScheduled is about the current generation', () => {
  const status = { conditions: [{ type: 'PodScheduled', status: 'True', observedGeneration: 1 }] };
  const pod = { metadata: { name: 'p', uid: 'u', generation: 2 }, status };
  assert.is(condition(statusOf({}, { containers: { app: running } }, { pod }), 'PodScheduled')?.observedGeneration, 2);
});

test('a rejected pod reports why, without statuses for containers that never existed', () => {
  const status = statusOf({}, { failed: { reason: 'OutOfcpu', message: 'no' }, ended: true, hadSandbox: false });
  assert.is(status.phase, 'Failed');
  assert.is(status.reason, 'OutOfcpu');
  assert.equal([status.containerStatuses, status.conditions], [undefined, []]);
});

test('a readiness gate must be satisfied externally', () => {
  const status = statusOf({ readinessGates: [{ conditionType: 'x/ok' }] }, { containers: { app: running } });
  assert.is(condition(status, 'ContainersReady')?.status, 'True');
  assert.is(condition(status, 'Ready')?.reason, 'ReadinessGatesNotReady');
});

test('a pod that may restart all its containers reports whether it does, and is pending while init containers rerun', () => {
  const rule = { action: 'RestartAllContainers', exitCodes: { operator: 'In', values: [88] } };
  const spec = { initContainers: [{ name: 'init' }], containers: [{ name: 'app', image: 'img', restartPolicyRules: [rule] }] };
  const inPhases = (status: ReturnType<typeof statusOf>) => [status.phase, condition(status, 'AllContainersRestarting')?.status];
  const restarting = statusOf(spec, { containers: { init: exited(0), app: exited(88) }, restartsAll: 'app' });
  assert.equal(inPhases(restarting), ['Running', 'True']);
  assert.is(condition(restarting, 'AllContainersRestarting')?.message, 'Container app exited with code 88');
  const app: ContainerRecord = { current: { ...exited(88).current!, former: true } };
  assert.equal(inPhases(statusOf(spec, { containers: { init: running, app } })), ['Pending', 'False']);
  assert.equal(inPhases(statusOf(spec, { containers: { init: exited(0), app: running } })), ['Running', 'False']);
  assert.is(condition(statusOf({}, { containers: { app: running } }), 'AllContainersRestarting'), undefined);
});

test.run();

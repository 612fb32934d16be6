/** When `kontiki compose up` stops waiting. */

import * as assert from 'uvu/assert';
import { failuresOf, type Goal, isReady, isStuck, progressOf } from '../../../src/compose-engine/rollout/readiness.ts';
import type { KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import { test } from '../../support/uvu.ts';

const goal: Goal = { health: true, awaited: [] };
const progress = (kind: string, generation: number, spec: object, status: object, pods: Pod[], wanted = goal) =>
  progressOf({ apiVersion: 'v1', kind, metadata: { name: 'web', generation }, spec, status } as KubeObject, pods, wanted);
const podWith = (status: object, options: object = {}) =>
  ({
    metadata: {
      labels: { 'kontiki.io/compose-service': 'web' },
      annotations: { 'kontiki.io/compose-options': JSON.stringify({ web: options }) },
    },
    spec: { containers: [{ name: 'web' }] },
    status: { phase: 'Running', containerStatuses: [{ name: 'web', restartCount: 0, ...status }] },
  }) as unknown as Pod;
const [ready, unhealthy] = [true, false].map((ready) => podWith({ ready, state: { running: {} } })) as [Pod, Pod];
const one = { observedGeneration: 1, replicas: 1, updatedReplicas: 1 };

test('a status about an earlier version does not count', () => {
  const [status, pods] = [{ observedGeneration: 1, replicas: 2, updatedReplicas: 2 }, [ready, ready]];
  assert.ok(isReady(progress('Deployment', 1, { replicas: 2 }, status, pods)));
  assert.not.ok(isReady(progress('Deployment', 2, { replicas: 2 }, status, pods)));
  assert.not.ok(isReady(progress('StatefulSet', 1, { replicas: 2 }, { ...status, updatedReplicas: 1 }, pods)));
  assert.not.ok(isReady(progress('Deployment', 1, { replicas: 1 }, { ...status, updatedReplicas: 1 }, [ready, unhealthy])));
  assert.ok(isReady(progress('Deployment', 1, { replicas: 0 }, { observedGeneration: 1 }, [])));
  const scheduled = { observedGeneration: 1, currentNumberScheduled: 2, updatedNumberScheduled: 2, desiredNumberScheduled: 2 };
  assert.ok(isReady(progress('DaemonSet', 1, {}, scheduled, pods)));
});

test('a Job is ready when it runs, or when it has succeeded if others wait for that', () => {
  const awaited = { ...goal, awaited: ['web'] };
  assert.ok(isReady(progress('Job', 1, {}, { active: 1 }, [ready])));
  assert.not.ok(isReady(progress('Job', 1, {}, { active: 1 }, [ready], awaited)));
  assert.ok(isReady(progress('Job', 1, {}, { succeeded: 1 }, [], awaited)));
});

test('--detach does not wait for health', () => {
  assert.not.ok(isReady(progress('Deployment', 1, {}, one, [unhealthy])));
  assert.ok(isReady(progress('Deployment', 1, {}, one, [unhealthy], { ...goal, health: false })));
});

test('an exit is a success or a failure only if no restart follows', () => {
  const of = (exitCode: number, options: object) => {
    const found = progress('Deployment', 1, {}, one, [podWith({ state: { terminated: { exitCode } } }, options)]);
    return [isReady(found), failuresOf(found).length];
  };
  assert.equal(of(0, { restartsMax: 0 }), [true, 0]);
  assert.equal(of(1, { restartsMax: 0 }), [false, 1]);
  assert.equal(of(1, { restartsMax: 3 }), [false, 0]);
  assert.equal(of(0, {}), [false, 0]);
});

test('waiting does not help a pod whose image is missing, unless it is on its way out', () => {
  const pod = (reason: string, deletionTimestamp?: string) =>
    ({
      metadata: { name: 'web', ...(deletionTimestamp && { deletionTimestamp }) },
      status: { containerStatuses: [{ name: 'web', state: { waiting: { reason } } }] },
    }) as unknown as Pod;
  assert.ok(isStuck(pod('ImagePullBackOff')));
  assert.not.ok(isStuck(pod('ContainerCreating')));
  assert.not.ok(isStuck(pod('ImagePullBackOff', '2026-01-01T00:00:00Z')));
});

test.run();

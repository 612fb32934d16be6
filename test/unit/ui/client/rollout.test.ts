import * as assert from 'uvu/assert';
import { rolloutOf } from '../../../../src/ui/client/rollout.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('rollout');
const of = (resource: string, spec: object, status: object) =>
  rolloutOf(resource, {
    metadata: { name: 'x', generation: 2 },
    spec: { ...spec },
    status: { observedGeneration: 2, ...status },
  });

test('a Deployment is done when all pods are new and ready, and the old ones have ended', () => {
  const spec = { replicas: 3 };
  const done = { replicas: 3, updatedReplicas: 3, availableReplicas: 3 };
  assert.equal(of('deployments', spec, done), { isOver: true, text: 'Done: 3 pods are ready.' });
  assert.is(of('deployments', spec, { ...done, observedGeneration: 1 }).isOver, false);
  assert.equal(of('deployments', spec, { replicas: 4, updatedReplicas: 2, availableReplicas: 3 }), {
    isOver: false,
    text: '2 of 3 pods updated, 3 ready, 1 old pending termination.',
  });
  const conditions = [{ reason: 'ProgressDeadlineExceeded', message: 'It waits.' }];
  assert.match(
    of('deployments', spec, { ...done, updatedReplicas: 1, conditions }).text,
    /^The rollout is stuck: It waits\. 1 of 3/,
  );
  assert.is(of('deployments', { replicas: 0 }, { replicas: 0 }).text, 'Scaled to 0.');
  assert.is(of('deployments', { ...spec, paused: true }, { ...done, updatedReplicas: 0 }).isOver, true);
});

test('a StatefulSet counts the pods that it is configured to leave, and a DaemonSet those of the nodes', () => {
  const status = { replicas: 3, readyReplicas: 3, updatedReplicas: 1, currentRevision: 'a', updateRevision: 'b' };
  assert.is(of('statefulsets', { replicas: 3 }, status).isOver, false);
  assert.is(of('statefulsets', { replicas: 3, updateStrategy: { rollingUpdate: { partition: 2 } } }, status).isOver, true);
  const onNodes = { desiredNumberScheduled: 2, updatedNumberScheduled: 2, numberAvailable: 1 };
  assert.is(of('daemonsets', {}, onNodes).text, '2 of 2 pods updated, 1 ready.');
  assert.is(of('daemonsets', {}, { ...onNodes, numberAvailable: 2 }).isOver, true);
});

test.run();

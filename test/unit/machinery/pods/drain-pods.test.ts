import * as assert from 'uvu/assert';
import { podsLeft, podsToEvict } from '../../../../src/machinery/pods/drain-pods.ts';
import { guardPodOf } from '../../../../src/machinery/volumes/last-replica.ts';
import { suite } from '../../../support/uvu.ts';

const test = suite('leaving pods');
const pod = (name: string, owner?: string, more: object = {}) => ({
  metadata: { name, uid: name, namespace: 'shop', ...(owner && { ownerReferences: [{ kind: owner, controller: true }] }) },
  ...more,
});

test('a drained node keeps pods of DaemonSets, and finished ones', () => {
  const pods = [
    pod('web', 'ReplicaSet'),
    pod('alone'),
    pod('db-0', 'StatefulSet'),
    pod('logs', 'DaemonSet'),
    pod('done', 'Job', { status: { phase: 'Succeeded' } }),
  ];
  assert.equal(
    podsToEvict(pods).map(({ metadata }) => metadata.name),
    ['web', 'alone', 'db-0'],
  );
});

test('a drain waits for the placeholder of a last replica, also if it is new', () => {
  const guard = { metadata: { ...guardPodOf('m1'), uid: 'guard' }, status: { phase: 'Succeeded' } };
  const old = pod('old');
  assert.equal(podsLeft([guard, old, pod('new')], [old.metadata.uid]), [guard, old]);
});

test.run();

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { guardPodOf } from '../../../../src/machinery/volumes/last-replica.ts';
import { drainText, leavingPods } from '../../../../src/ui/client/leaving-pods.ts';

const test = suite('leaving pods');
const pod = (name: string, owner?: string, more: object = {}) => ({
  metadata: { name, namespace: 'shop', ...(owner && { ownerReferences: [{ kind: owner, controller: true }] }) },
  ...more,
});

test('a drained machine keeps pods of DaemonSets, and the question names what ends for good', () => {
  const pods = [
    pod('web', 'ReplicaSet', { spec: { volumes: [{ name: 'x', emptyDir: {} }] } }),
    pod('alone'),
    pod('db-0', 'StatefulSet', { spec: { volumes: [{ name: 'x', persistentVolumeClaim: { claimName: 'data-db-0' } }] } }),
    pod('logs', 'DaemonSet'),
    pod('done', 'Job', { status: { phase: 'Succeeded' } }),
  ];
  assert.equal(
    leavingPods(pods).map(({ metadata }) => metadata.name),
    ['web', 'alone', 'db-0'],
  );
  assert.equal(drainText('m1', pods, new Set(['shop/data-db-0', 'other/data-db-0'])).split(/(?<=[.?]) /), [
    'Move 3 pods of m1 to other machines, and give it no new ones?',
    'Nothing starts these again, so they end for good: alone.',
    'These wait until m1 takes pods again, or until you move their volumes: db-0.',
    'What these have in emptyDir volumes is lost: web.',
  ]);
  assert.not.match(drainText('m1', pods, new Set(['other/data-db-0'])), 'These wait');
  assert.match(drainText('m1', [], new Set()), /none that would have to move/);
});

test('a drain waits for the placeholder of a last replica, which the question does not name', () => {
  const guard = { metadata: guardPodOf('m1'), status: { phase: 'Succeeded' } };
  assert.equal(leavingPods([guard]), [guard]);
  assert.is(drainText('m1', [guard], new Set()), drainText('m1', [], new Set()));
});

test.run();

/** A pod preempts one of lower priority, for a resource that only one node has. */
import * as assert from 'uvu/assert';
import { nodes, pods } from '../../../src/machinery/resources/resources.ts';
import { create, endPods, isReady, podsReady, when } from '../../support/api-objects.ts';
import type { Lab } from '../../support/lab.ts';
import type { AddTest } from './lanes.ts';
import { getPod } from './pods.ts';

const seats = 'example.com/seats';

function seated(name: string, count: number, more: object = {}, metadata: object = {}) {
  const resources = { limits: { [seats]: count } };
  const containers = [{ name: 'c', image: 'busybox:1', command: ['sleep', '100000'], resources }];
  const spec = { terminationGracePeriodSeconds: 1, containers, ...more };
  return { apiVersion: 'v1', kind: 'Pod', metadata: { name, ...metadata }, spec };
}

export function addPreemptionTests(test: AddTest, lab: Lab): void {
  test('a critical pod preempts the least important one, whose status reports it', async () => {
    const capacity = [{ op: 'add', path: `/status/capacity/${seats.replace('/', '~1')}`, value: '5' }];
    await lab.request((client) => client.patch(nodes, 'peer-1', 'json', capacity, { subresource: 'status' }));
    const important = { apiVersion: 'scheduling.k8s.io/v1', kind: 'PriorityClass', metadata: { name: 'important' }, value: 1000 };
    await create(
      lab,
      important,
      // Its finalizer keeps the pod, so that its last status can be read.
      seated('least', 2, {}, { finalizers: ['example.com/read'] }),
      seated('important', 2, { priorityClassName: 'important' }),
    );
    await podsReady(lab, 'least', 'important');

    const namespace = 'kube-system';
    await create(lab, seated('critical', 3, { priorityClassName: 'system-cluster-critical' }, { namespace }));
    await when(lab, pods, 'critical', isReady, namespace);
    const [least, kept] = [await getPod(lab, 'least'), await getPod(lab, 'important')];
    assert.ok(least.metadata.deletionTimestamp);
    const condition = least.status?.conditions?.find(({ type }) => type === 'DisruptionTarget');
    assert.is(condition?.reason, 'PreemptionByScheduler');
    assert.not(kept.metadata.deletionTimestamp);
    await lab.request(async (client) => {
      await client.patch(pods, 'least', 'merge', { metadata: { finalizers: null } }, { namespace: 'default' });
      await client.delete(pods, 'critical', { namespace });
    });
    await endPods(lab, 'important');
  });
}

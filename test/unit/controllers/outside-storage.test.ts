/** When the controllers move a pod with a CSI disk off a lost node, and its disk. */
import * as assert from 'uvu/assert';
import { exemptionOf, leaseLossAnnotation } from '../../../src/machinery/pods/lease-loss.ts';
import { unreachableTaint } from '../../../src/machinery/pods/tolerations.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { detachFencesAnnotation } from '../../../src/machinery/volumes/outside-writers.ts';
import { test } from '../../support/uvu.ts';
import { name as driver, namespace, type Storage, withStorage } from './csi-storage.ts';

const minuteMs = 60_000;

interface Given {
  isOptedIn?: boolean;
  policy?: string;
  tolerationSeconds?: number;
}

/** Starts a StatefulSet with a disk on the node `one`. */
async function start(storage: Storage, given: Given) {
  const { isOptedIn = false, policy, tolerationSeconds } = given;
  const { client, clock, health } = storage;
  const optIn = () =>
    client.patch(r.csiDrivers, driver, 'merge', { metadata: { annotations: { [detachFencesAnnotation]: 'true' } } });
  await client.create(r.csiDrivers, { metadata: { name: driver }, spec: {} });
  if (isOptedIn) await optIn();
  for (const node of ['one', 'two']) await storage.addDriver(node);
  await storage.storageClass();
  await storage.claim('db');

  const cordon = (unschedulable: boolean) => client.patch(r.nodes, 'two', 'merge', { spec: { unschedulable } });
  const template = {
    metadata: { labels: { app: 'db' }, annotations: policy ? { [leaseLossAnnotation]: policy } : {} },
    spec: {
      containers: [{ name: 'db', image: 'db:1' }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }],
      tolerations: tolerationSeconds ? [{ ...unreachableTaint, operator: 'Exists', tolerationSeconds }] : [],
    },
  };
  await cordon(true);
  const spec = { selector: { matchLabels: { app: 'db' } }, template };
  await client.create(r.statefulSets, { metadata: { name: 'db', namespace }, spec } as never, { namespace });
  await storage.until(() => storage.attached().length === 1 && storage.readyPods().length === 1, 'it runs');
  await cordon(false);

  const pod = () => client.find(r.pods, 'db-0', namespace);
  /** The pod's node and state, and the disk's node. */
  const state = () => {
    const disk = storage.attached().map((attachment) => attachment.split('@id-')[1]);
    return `pod ${pod()?.metadata.deletionTimestamp ? 'terminating ' : ''}on ${pod()?.spec?.nodeName}, disk on ${disk}`;
  };

  return {
    storage,
    pod,
    optIn,
    fail() {
      storage.silent.add('one');
      storage.drivers.delete('one');
      health.set('one', 'dead', false, true);
    },
    forceDelete: () => client.delete(r.pods, 'db-0', { namespace, gracePeriodSeconds: 0 }),
    async after(ms: number, expected: string) {
      await clock.advance(ms);
      assert.is(state(), expected);
    },
  };
}

function story(name: string, given: Given, run: (steps: Awaited<ReturnType<typeof start>>) => Promise<void>): void {
  test(name, () => withStorage(async (storage) => run(await start(storage, given)), true));
}

const stays = 'pod on one, disk on one';
const evicted = 'pod terminating on one, disk on one';
const waitsForDisk = 'pod on two, disk on one';
const moved = 'pod on two, disk on two';

const waiting: Record<string, Given> = {
  'a disk': {},
  'the policy Stop': { policy: 'Stop' },
  'the opt-in and the policy Keep': { isOptedIn: true, policy: 'Keep' },
};
for (const [name, given] of Object.entries(waiting)) {
  story(`a pod with ${name} is evicted as in Kubernetes, and moves once its node is out of service`, given, async (steps) => {
    const { storage, pod, fail, after } = steps;
    assert.is(exemptionOf(pod()!), given.policy ? undefined : 'OutsideStorage');

    fail();
    await after(340_000, stays);
    await after(10_000, evicted);
    await after(7 * minuteMs, evicted);

    const value = { key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' };
    await storage.client.patch(r.nodes, 'one', 'json', [{ op: 'add', path: '/spec/taints/-', value }]);
    await after(5_000, moved);
  });
}

story('an own toleration counts from when Kubernetes would notice', { tolerationSeconds: 10 }, async ({ fail, after }) => {
  fail();
  await after(50_000, stays);
  await after(10_000, evicted);
});

story('the disk of a force-deleted pod is detached after six minutes', {}, async ({ fail, forceDelete, after }) => {
  fail();
  await after(minuteMs, stays);
  await forceDelete();
  await after(6 * minuteMs - 5_000, waitsForDisk);
  await after(10_000, moved);
});

story("a deleted Node keeps its pod and its disk for Kubernetes' time", {}, async ({ storage, fail, after }) => {
  fail();
  await storage.client.delete(r.nodes, 'one');
  await after(39_000, stays);
  await after(25_000, waitsForDisk);
  await after(5 * minuteMs, waitsForDisk);
  await after(minuteMs, moved);
});

story('a Ready node keeps a disk that it has mounted, or says nothing about', {}, async ({ storage, forceDelete, after }) => {
  storage.mounted.set('one', new Set(storage.state.volumes.keys()));
  await storage.client.patch(r.nodes, 'one', 'merge', { spec: { unschedulable: true } });
  await forceDelete();
  await after(7 * minuteMs, waitsForDisk);

  storage.silent.add('one');
  await after(5_000, waitsForDisk);

  storage.mounted.clear();
  storage.silent.clear();
  await after(5_000, moved);
});

story(
  'with the opt-in, a disk moves soon after its node is fenced',
  { isOptedIn: true },
  async ({ storage, pod, fail, after }) => {
    assert.is(exemptionOf(pod()!), undefined);
    storage.silent.add('one');
    storage.health.set('one', 'dead', false);
    await after(minuteMs, evicted);

    fail();
    await after(9_000, waitsForDisk);
    await after(5_000, moved);
  },
);

story('an opt-in that a lost node has not seen moves nothing', {}, async ({ pod, optIn, fail, after }) => {
  fail();
  await optIn();
  await after(minuteMs, stays);
  assert.is(exemptionOf(pod()!), 'Revoked');
});

test.run();

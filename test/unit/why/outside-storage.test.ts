/** What `why` and `what-if` say about the only writer of outside storage. */

import * as assert from 'uvu/assert';
import { kinds } from '../../../src/api/kinds/index.ts';
import { podDecisions } from '../../../src/controllers/decision-records/pods.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import { type Exemption, exemptionAnnotation, exemptionPatch } from '../../../src/machinery/pods/lease-loss.ts';
import { unreachableTaint } from '../../../src/machinery/pods/tolerations.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { failure } from '../../../src/machinery/values/status.ts';
import { timestamp } from '../../../src/machinery/values/timestamps.ts';
import { bindCompleted } from '../../../src/machinery/volumes/binding.ts';
import { detachFencesAnnotation } from '../../../src/machinery/volumes/outside-writers.ts';
import { VolumeObjects } from '../../../src/storage/csi/volume-objects.ts';
import { StorageError } from '../../../src/storage/errors.ts';
import { whatIf } from '../../../src/what-if/what-if.ts';
import { explainer } from '../../../src/why/index.ts';
import {
  forLaterOutages,
  hostPathText,
  optInFix,
  outOfServiceFix,
  outOfServiceKey,
  secondWriterFix,
  secondWriterText,
} from '../../../src/why/pods/outside-storage.ts';
import { test } from '../../support/uvu.ts';
import { type TestClient, testClient } from '../api/test-client.ts';
import { nodeNamed } from '../controllers/cluster.ts';
import { whatIfOptions } from '../what-if/options.ts';

const namespace = 'default';
const driver = 'san.example.com';
const { signal } = new AbortController();

/** The node `a` has the pod `disk` with an attached volume, and `share` with NFS. */
async function cluster(share: object = { nfs: { server: 'nas', path: '/' } }) {
  const client = await testClient();
  for (const name of ['a', 'b', 'c']) await client.put(r.nodes, nodeNamed(name));

  const addPod = (name: string, claimName: string, nodeName: string, phase: string) =>
    client.put(r.pods, {
      metadata: {
        name,
        namespace,
        labels: { app: name },
        ownerReferences: [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name, uid: name, controller: true }],
      },
      spec: {
        nodeName,
        tolerations: [{ ...unreachableTaint, operator: 'Exists', tolerationSeconds: 2 }],
        containers: [{ name: 'c', image: 'c:1' }],
        volumes: [{ name: 'data', persistentVolumeClaim: { claimName } }],
      },
      status: { phase, conditions: [{ type: 'Ready', status: phase === 'Running' ? 'True' : 'False' }] },
    } as never);

  const sources = {
    disk: { csi: { driver, volumeHandle: 'disk' } },
    share,
  };
  for (const [name, source] of Object.entries(sources)) {
    const [accessModes, status] = [['ReadWriteOnce'], { phase: 'Bound' }];
    const metadata = { name, namespace, annotations: { [bindCompleted]: 'yes' } };
    await client.put(r.persistentVolumeClaims, { metadata, spec: { accessModes, volumeName: name }, status } as never);
    const spec = { accessModes, claimRef: { name, namespace }, ...source };
    await client.put(r.persistentVolumes, { metadata: { name }, spec, status } as never);
    await addPod(name, name, 'a', 'Running');
  }
  return { client, addPod };
}

async function whyIn(client: Client, of: string) {
  const explain = explainer({
    storedNode: (name) => (client as TestClient).find(r.nodes, name),
    decisions: async () => () => [],
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    namespacedResources: () => [],
    clock,
  });
  return explain({ query: new URLSearchParams({ of }), client, signal });
}

async function whatIfIn(client: Client, change: string) {
  const respond = whatIf(whatIfOptions(client, clock, ['a', 'b', 'c']));
  const requester = { create: async () => ({ status: { allowed: true } }) } as unknown as Client;
  const { pods, ...rest } = await respond({ query: new URLSearchParams({ change, of: 'a' }), client: requester, signal });
  return { ...rest, fates: pods.map(({ pod, fate, afterSeconds }) => [pod, fate, afterSeconds].join()).sort() };
}

function cutOff(client: Client) {
  const status = { conditions: [{ type: 'Ready', status: 'Unknown' }] };
  return client.patch(r.nodes, 'a', 'merge', { status }, { subresource: 'status' });
}

const patchDisk = (client: Client, patch: object) =>
  client.patch(r.pods, 'disk', 'merge', patch, { namespace, subresource: 'status' });

const exempt = async (client: Client, exemption: Exemption) =>
  patchDisk(client, exemptionPatch(await client.get(r.pods, 'disk', { namespace }), exemption));

const nodeNotReady = { status: { conditions: [{ type: 'Ready', status: 'False', reason: 'NodeNotReady' }] } };

/** May read only namespaced objects. */
function tenantOf(client: Client): Client {
  return new Proxy(client, {
    get:
      (_, method: 'get' | 'list') =>
      (resource: r.Resource, ...rest: unknown[]) =>
        ['get', 'list'].includes(method) && !resource.namespaced
          ? Promise.reject(failure(403, 'Forbidden', 'forbidden'))
          : Reflect.apply(client[method], client, [resource, ...rest]),
  });
}

test('why names the volume that a pod on a lost node waits for, and how to release it', async () => {
  const { client, addPod } = await cluster();
  const request = (name: string) => whyIn(client, `pod/${name}`);
  assert.not.match((await request('disk')).why.join(), 'unmount');

  await cutOff(client);
  const share = await request('share');
  assert.match(share.why.join(), /only writer of its volume data, .* confirms the stop and the unmount, or until/);
  assert.match(share.why.join(), secondWriterText);
  assert.equal(share.fixes, [outOfServiceFix('a'), secondWriterFix]);

  await client.delete(r.pods, 'disk', { namespace });
  const spec = { attacher: driver, nodeName: 'a', source: { persistentVolumeName: 'disk' } };
  await client.create(r.volumeAttachments, { metadata: { name: 'disk' }, spec });
  await addPod('successor', 'disk', 'b', 'Pending');
  for (const name of ['disk', 'successor']) {
    const { why, fixes } = await request(name);
    assert.match(why.at(-1) ?? '', /the unmount$/);
    assert.equal(fixes, [outOfServiceFix('a'), optInFix(driver)]);
  }
});

test('an opt-in during the outage does not release an exempt pod', async () => {
  const { client } = await cluster();
  await exempt(client, 'OutsideStorage');
  await cutOff(client);
  assert.equal((await whyIn(client, 'pod/disk')).fixes, [outOfServiceFix('a'), forLaterOutages(optInFix(driver))]);

  await client.create(r.csiDrivers, { metadata: { name: driver, annotations: { [detachFencesAnnotation]: 'true' } }, spec: {} });
  const status = { nodeInfo: { kubeletVersion: 'v1.35.0+kontiki1.3.0' } };
  await client.patch(r.nodes, 'a', 'merge', { status }, { subresource: 'status' });
  await exempt(client, 'Revoked');
  const { why, fixes } = await whyIn(client, 'pod/disk');
  assert.match(why.join(), 'exemption is revoked');
  assert.equal(fixes, [outOfServiceFix('a')]);
});

test('an exempt pod that is deleted by force is not recorded as fenced', () => {
  const health = () => ({ verdict: 'dead', fenced: true, lastHeartbeatMs: 0 }) as never;
  const object = {
    metadata: { name: 'db-0', annotations: { [exemptionAnnotation]: 'OutsideStorage' } },
    spec: { nodeName: 'a' },
  };
  const decisions = podDecisions({ type: 'deleted', object, previous: object } as never, {
    health,
    node: () => undefined,
    nowMs: 7_000,
  });
  assert.equal(decisions, [{ type: 'failed-over', node: 'a', silentSeconds: 7, fenced: false }]);
});

test('a user of one namespace learns what the pod and its successor wait for', async () => {
  const { client, addPod } = await cluster();
  await exempt(client, 'OutsideStorage');
  await cutOff(client);
  await patchDisk(client, nodeNotReady);
  const old = await whyIn(tenantOf(client), 'pod/disk');
  assert.match(old.why.join(), 'it is the only writer of its volume data');
  assert.ok(old.fixes[0]?.endsWith(outOfServiceFix('a')));

  await addPod('successor', 'disk', 'b', 'Pending');
  const { uid } = (await client.get(r.pods, 'successor', { namespace })).metadata;
  const involvedObject = { kind: 'Pod', name: 'successor', namespace, uid };
  const messages = { FailedAttachVolume: 'Multi-Attach error', FailedMount: 'not mounted' };
  for (const [index, [reason, message]] of Object.entries(messages).entries()) {
    const event = { type: 'Warning', involvedObject, reason, message, lastTimestamp: timestamp(clock.wallMs() + index * 1_000) };
    await client.put(r.events, { metadata: { name: `event-${index}`, namespace }, ...event });
  }
  const { why, fixes } = await whyIn(tenantOf(client), 'pod/successor');
  assert.match(why.join(), messages.FailedAttachVolume);
  assert.match(fixes.join(), 'out-of-service');
});

test('that user also learns it of a pod that is not exempt, or is still marked as Ready', async () => {
  const { client } = await cluster();
  await cutOff(client);
  const { why, fixes } = await whyIn(tenantOf(client), 'pod/share');
  assert.match(why.join(), /its volume data .* the unmount/);
  assert.ok(fixes[0]?.endsWith(outOfServiceFix('a')));
});

test('a Ready pod of a removed node is not reported as running', async () => {
  const { client } = await cluster();
  await client.delete(r.nodes, 'a');
  assert.is((await whyIn(tenantOf(client), 'pod/share')).state, 'unknown');
});

test('the agent reports an attachment that it may not read as not attached yet', async () => {
  const objects = new VolumeObjects({ client: tenantOf(await testClient()), nodeName: 'b', clock });
  const error = await objects.attachment({ driver, handle: 'disk' }, signal).catch((error: unknown) => error);
  assert.instance(error, StorageError);
});

test('a StatefulSet whose pod is on a lost node is neither healthy nor starting', async () => {
  const { client } = await cluster();
  const labels = { app: 'disk' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'c:1' }] } };
  const spec = { replicas: 1, selector: { matchLabels: labels }, template };
  const report = (readyReplicas: number) =>
    client.put(r.statefulSets, {
      metadata: { name: 'db', namespace },
      spec,
      status: { replicas: 1, updatedReplicas: 1, readyReplicas },
    } as never);
  await report(1);
  await cutOff(client);
  const { label, why } = await whyIn(client, 'sts/db');
  assert.is(label, 'degraded, 0 of 1 ready');
  assert.match(why.join(), 'only writer of its volume data');

  await patchDisk(client, nodeNotReady);
  await report(0);
  for (const requester of [client, tenantOf(client)])
    assert.is((await whyIn(requester, 'sts/db')).label, 'degraded, 0 of 1 ready');
});

test('why shows a leftover out-of-service taint', async () => {
  const { client } = await cluster();
  await client.patch(r.nodes, 'b', 'merge', { spec: { taints: [{ key: outOfServiceKey, effect: 'NoExecute' }] } });
  const { why, fixes } = await whyIn(client, 'node/b');
  assert.match(why.join(), outOfServiceKey);
  assert.match(fixes.join(), `kubectl taint node b ${outOfServiceKey}-`);
});

test('what-if says which pods would wait, for how long, and how to release them', async () => {
  const { client } = await cluster();
  const { fates, fixes, effects } = await whatIfIn(client, 'fails');
  assert.equal(fates, ['default/disk,stays,', 'default/share,moves,348']);
  assert.equal(fixes, [outOfServiceFix('a'), optInFix(driver), secondWriterFix]);
  assert.match(effects.join('\n'), /^default\/disk .* out of service.*\ndefault\/share .* as late as in Kubernetes/);
  assert.match(effects.join(), secondWriterText);
  assert.equal((await whatIfIn(client, 'drain')).fates, ['default/disk,moves,0', 'default/share,moves,0']);
});

test('why and what-if name a host path as the reason to wait', async () => {
  const { client } = await cluster({ hostPath: { path: '/srv/data' } });
  const { fates, effects } = await whatIfIn(client, 'fails');
  assert.equal(fates, ['default/disk,stays,', 'default/share,moves,348']);
  assert.ok(effects.some((effect) => effect.startsWith('default/share') && effect.includes(hostPathText)));

  await cutOff(client);
  const { why, fixes } = await whyIn(client, 'pod/share');
  assert.match(why.join(), '/srv/data');
  assert.match(why.join(), hostPathText);
  assert.equal(fixes, [outOfServiceFix('a'), secondWriterFix]);
});

test('a drain does not move an attached disk off an unreachable node', async () => {
  const { client } = await cluster();
  await cutOff(client);
  const { fates, fixes, harm } = await whatIfIn(client, 'drain');
  assert.equal(fates, ['default/disk,stays,', 'default/share,moves,0']);
  assert.equal([harm, fixes[0]], ['some', outOfServiceFix('a')]);
});

test('a mistyped opt-in gets a warning from the API', () => {
  const driver = kinds.find(({ kind }) => kind === 'CSIDriver');
  const warningsOf = (key: string, value: string) =>
    driver?.warnings?.({ metadata: { name: 'disks', annotations: { [key]: value } }, spec: {} } as never, undefined).length;

  assert.equal([warningsOf('kontiki.io/detach-fence', 'true'), warningsOf('kontiki.io/detach-fences', 'True')], [1, 1]);
  assert.equal([warningsOf('kontiki.io/detach-fences', 'true'), warningsOf('example.com/owner', 'shop')], [0, 0]);
});

test.run();

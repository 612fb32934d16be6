/** What `why` and `what-if` say about the only writer of outside storage. */
import * as assert from 'uvu/assert';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { systemClock as clock } from '../../../src/lib/time/clock.ts';
import type { Client } from '../../../src/machinery/client/client.ts';
import { unreachableTaint } from '../../../src/machinery/pods/tolerations.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { bindCompleted } from '../../../src/machinery/volumes/binding.ts';
import { explainer } from '../../../src/why/index.ts';
import { optInFix, outOfServiceFix } from '../../../src/why/pods/outside-storage.ts';
import { whatIf } from '../../../src/why/what-if/what-if.ts';
import { test } from '../../support/uvu.ts';
import { testClient } from '../api/test-client.ts';
import { nodeNamed } from '../controllers/cluster.ts';

const namespace = 'default';
const { signal } = new AbortController();

/** The node `a` has the pod `disk` with an attached volume, and `share` with NFS. */
async function cluster() {
  const client = await testClient();
  for (const name of ['a', 'b', 'c']) await client.put(r.nodes, nodeNamed(name));

  const addPod = (name: string, claimName: string, nodeName: string, phase: string) =>
    client.put(r.pods, {
      metadata: {
        name,
        namespace,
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
    disk: { csi: { driver: 'san.example.com', volumeHandle: 'disk' } },
    share: { nfs: { server: 'nas', path: '/' } },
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

test('why names the volume that a pod on a lost node waits for, and how to release it', async () => {
  const { client, addPod } = await cluster();
  const explain = explainer({
    decisions: async () => () => [],
    probePort: async () => undefined,
    usage: async () => ({ items: [], missing: [] }),
    namespacedResources: () => [],
    clock,
  });
  const ask = (name: string) => explain({ query: new URLSearchParams({ of: `pod/${name}` }), client, signal });
  assert.not.match((await ask('disk')).why.join(), 'unmount');

  const status = { conditions: [{ type: 'Ready', status: 'Unknown' }] };
  await client.patch(r.nodes, 'a', 'merge', { status }, { subresource: 'status' });
  const share = await ask('share');
  assert.match(share.why.join(), /only writer of its volume data, .* confirms the stop and the unmount, or until/);
  assert.equal(share.fixes, [outOfServiceFix('a')]);

  await client.delete(r.pods, 'disk', { namespace });
  const spec = { attacher: 'san.example.com', nodeName: 'a', source: { persistentVolumeName: 'disk' } };
  await client.create(r.volumeAttachments, { metadata: { name: 'disk' }, spec });
  await addPod('successor', 'disk', 'b', 'Pending');
  for (const name of ['disk', 'successor']) {
    const { why, fixes } = await ask(name);
    assert.match(why.at(-1) ?? '', /the unmount$/);
    assert.equal(fixes, [outOfServiceFix('a'), optInFix]);
  }
});

test('what-if says which pods would wait, for how long, and how to release them', async () => {
  const { client } = await cluster();
  const answer = whatIf({
    ...{ clock, random: seededRandom(1), logger: silentLogger, defaultSpread: [], deadAfterMs: 2_500, fencedAfterMs: 4_000 },
    client: () => client,
    voters: async () => ['a', 'b', 'c'].map((name) => ({ name, lives: true })),
  });
  const asker = { create: async () => ({ status: { allowed: true } }) } as unknown as Client;
  const ask = async (change: string) => {
    const { pods, ...rest } = await answer({ query: new URLSearchParams({ change, of: 'a' }), client: asker, signal });
    return { ...rest, fates: pods.map(({ pod, fate, afterSeconds }) => [pod, fate, afterSeconds].join()).sort() };
  };

  const { fates, fixes, effects } = await ask('fails');
  assert.equal(fates, ['default/disk,stays,', 'default/share,moves,348']);
  assert.equal(fixes, [outOfServiceFix('a'), optInFix]);
  assert.match(effects.join('\n'), /^default\/disk .* out of service.*\ndefault\/share .* as late as in Kubernetes.*$/);
  assert.equal((await ask('drain')).fates, ['default/disk,moves,0', 'default/share,moves,0']);
});

test.run();

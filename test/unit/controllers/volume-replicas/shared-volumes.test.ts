/** The pods of a ReadWriteMany volume stay on one node: scheduler and controllers together. */

import * as assert from 'uvu/assert';
import type { Unplaced } from '../../../../src/machinery/diagnosis/decisions.ts';
import type { PersistentVolume } from '../../../../src/machinery/kinds/kind-types.ts';
import type { Pod, PodSpec } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { conflict } from '../../../../src/machinery/values/status.ts';
import { moveTarget } from '../../../../src/machinery/volumes/moving.ts';
import { placementMessage } from '../../../../src/scheduler/placement-messages.ts';
import { suite } from '../../../support/uvu.ts';
import { deploymentNamed } from '../cluster.ts';
import { copied, type Mirrored, namespace, withNodes } from './mirrored-cluster.ts';

const test = suite('shared volumes');
const accessModes = ['ReadWriteMany'];
const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
const memory = (amount: string) => ({ containers: [{ name: 'c', image: 'c', resources: { requests: { memory: amount } } }] });
const selector = { matchLabels: { app: 'web' } };

const withClaim = (run: (cluster: Mirrored) => Promise<void>) =>
  withNodes(['a', 'b', 'c'], async (cluster) => {
    await cluster.claim('data', { accessModes });
    await run(cluster);
  });

async function deploy(cluster: Mirrored, spec: Partial<PodSpec> = memory('2Gi')): Promise<void> {
  const deployment = deploymentNamed('web', 3);
  Object.assign(deployment.spec!.template.spec!, { volumes, ...spec });
  await cluster.client.create(r.deployments, deployment, { namespace });
}

/** The node of each ready pod of the application, such as `aab`. */
const placement = (cluster: Mirrored) =>
  cluster
    .readyPods()
    .flatMap(({ metadata, spec }) => (metadata.labels?.app ? [spec?.nodeName] : []))
    .join('');
const runOn = (cluster: Mirrored, nodes: string) => cluster.clock.until(() => placement(cluster) === nodes, `pods on ${nodes}`);
const occupy = (cluster: Mirrored, nodeName: string) =>
  cluster.client.create<Pod>(r.pods, { metadata: { name: nodeName }, spec: { nodeName, ...memory('5Gi') } }, { namespace });

test('the pods share a node when they start together, in a rolling update, and on an idle volume', () =>
  withClaim(async (cluster) => {
    await deploy(cluster);
    const [writer] = await copied(cluster);
    await runOn(cluster, writer.repeat(3));

    await cluster.change('web', ({ spec }) => Object.assign(spec!.template.spec!, memory('1Gi')));
    await cluster.clock.until(() => cluster.isRolledOut('web'), 'the rollout');
    assert.is(placement(cluster), writer.repeat(3));

    await cluster.change('web', ({ spec }) => Object.assign(spec!, { replicas: 0 }));
    await runOn(cluster, '');
    await cluster.endTerm();
    await cluster.change('web', ({ spec }) => Object.assign(spec!, { replicas: 4 }));
    await cluster.clock.advance(10_000);
    assert.match(placement(cluster), /^(.)\1{3}$/);
    assert.is(cluster.events('SharedOnOneNode').length, 1);
  }));

test('a PVC gets its events although the write of its volume’s phase conflicts', () =>
  withClaim(async (cluster) => {
    const { client, clock } = cluster;
    client.intercept = ({ verb, resource, subresource, name = '' }) => {
      const isPhase = verb === 'update' && resource === 'persistentvolumes' && subresource === 'status';
      if (isPhase) throw conflict(r.persistentVolumes, name);
    };

    await cluster.pod('db');
    await clock.advance(5_000);
    assert.equal([cluster.events('ProvisioningSucceeded').length, cluster.events('SharedOnOneNode').length], [1, 1]);
  }));

test('the first pod chooses a node with room for all, against its own preference', () =>
  withClaim(async (cluster) => {
    for (const node of 'ab') await occupy(cluster, node);
    await cluster.pod('later', 'data', { ...memory('2Gi'), schedulingGates: [{ name: 'wait' }] });
    const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: ['a'] }] };
    const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } };
    await cluster.pod('first', 'data', { ...memory('2Gi'), affinity });
    assert.is((await copied(cluster))[0], 'c');
  }));

/** The writer fails, and the other replica's node has room for one pod. Returns that node and the third. */
async function failOverToFullNode(cluster: Mirrored): Promise<[string, string]> {
  await deploy(cluster);
  const [writer, other] = await copied(cluster);
  await runOn(cluster, writer.repeat(3));
  await occupy(cluster, other);
  cluster.silent.add(writer);
  cluster.health.set(writer, 'dead', false, true, cluster.clock.wallMs());
  await runOn(cluster, other);
  await cluster.write({ type: 'begin', node: other, at: cluster.now() });
  return [other, 'abc'.replace(writer, '').replace(other, '')];
}

test('after a failover to a full node, the pods move to one with room for all', () =>
  withClaim(async (cluster) => {
    const [full, free] = await failOverToFullNode(cluster);
    await cluster.clock.until(() => cluster.copies()?.behind[free] !== undefined, 'a new replica');
    assert.is(placement(cluster), full);

    await cluster.write({ type: 'join', term: cluster.copies()!.term, node: free });
    await runOn(cluster, '');
    await cluster.endTerm();
    await runOn(cluster, free.repeat(3));
    assert.ok(cluster.copies()?.current.includes(full));
  }));

test('pods with a disruption budget are not moved for a pending one', () =>
  withClaim(async (cluster) => {
    const budget = { metadata: { name: 'web' }, spec: { selector, minAvailable: 1 } };
    await cluster.client.create(r.podDisruptionBudgets, budget, { namespace });
    const [full, free] = await failOverToFullNode(cluster);
    await cluster.clock.advance(60_000);
    assert.equal([placement(cluster), cluster.copies()?.behind[free]], [full, undefined]);
  }));

test('a later scale-up does not restart the running pods', () =>
  withClaim(async (cluster) => {
    await deploy(cluster, memory('1Gi'));
    const [writer] = await copied(cluster);
    await cluster.clock.advance(180_000);
    await occupy(cluster, writer);
    await cluster.change('web', ({ spec }) => Object.assign(spec!, { replicas: 4 }));
    await cluster.clock.advance(60_000);
    assert.equal([placement(cluster), cluster.volumeOf()?.metadata.annotations?.[moveTarget]], [writer.repeat(3), undefined]);
  }));

const term = { topologyKey: 'kubernetes.io/hostname', labelSelector: selector };
const conflicts: Record<string, (cluster: Mirrored) => Promise<unknown>> = {
  'anti-affinity': (cluster) =>
    deploy(cluster, { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } }),
  topologySpreadConstraints: (cluster) =>
    deploy(cluster, { topologySpreadConstraints: [{ ...term, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }] }),
  room: (cluster) => deploy(cluster, memory('5Gi')),
  DaemonSet: (cluster) => {
    const template = { metadata: { labels: selector.matchLabels }, spec: { volumes, ...memory('1Gi') } };
    return cluster.client.create(r.daemonSets, { metadata: { name: 'web' }, spec: { selector, template } }, { namespace });
  },
};

for (const [conflict, create] of Object.entries(conflicts)) {
  test(`a pod that cannot join the others is explained, and the volume is replicated: ${conflict}`, () =>
    withClaim(async (cluster) => {
      await create(cluster);
      const [writer] = await copied(cluster);
      await cluster.clock.advance(30_000);
      assert.is(placement(cluster), writer);

      const pending = cluster.pods().find(({ spec }) => !spec?.nodeName);
      const { why, fixes } = placementMessage(
        cluster.decisions.get(`pods/default/${pending?.metadata.name}`)?.at(-1) as Unplaced,
      );
      assert.match(why, `PVC data, whose pods must all run on one node (now ${writer})`);
      assert.match(fixes[0] ?? '', conflict);
    }));
}

const nfs: PersistentVolume = {
  apiVersion: 'v1',
  kind: 'PersistentVolume',
  metadata: { name: 'nas' },
  spec: { accessModes, storageClassName: 'mirrored', capacity: { storage: '1Gi' }, nfs: { server: 'nas.example', path: '/' } },
  status: { phase: 'Available' },
};

test('a matching NFS volume is preferred, and its pods spread', () =>
  withClaim(async (cluster) => {
    await cluster.client.createWithStatus(r.persistentVolumes, nfs);
    await deploy(cluster);
    await cluster.clock.advance(30_000);
    assert.equal([cluster.volumeOf()?.metadata.name, new Set(placement(cluster)).size], ['nas', 3]);
  }));

test.run();

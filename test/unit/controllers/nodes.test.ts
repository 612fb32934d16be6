/** What happens when nodes join, stop responding, return and leave. */

import * as assert from 'uvu/assert';
import { FailureDetector } from '../../../src/gossip/failure-detector.ts';
import { healthViews } from '../../../src/gossip/health-views.ts';
import type { Node } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { test } from '../../support/uvu.ts';
import { Cluster, deploymentNamed, isReady, nodeNamed, serviceNamed } from './cluster.ts';

const namespace = 'default';

async function withCluster(run: (cluster: Cluster) => Promise<void>): Promise<void> {
  const cluster = await new Cluster().start();
  try {
    for (const name of ['one', 'two', 'three']) await cluster.addNode(name);
    await cluster.clock.until(() => cluster.client.all(r.nodes).every(({ spec }) => spec?.podCIDR), 'nodes are set up');
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

const ready = (node: Node | undefined) => node?.status?.conditions?.find(({ type }) => type === 'Ready')?.status;
const taintsOf = (node: Node | undefined) =>
  (node?.spec?.taints ?? []).map(({ key, effect }) => `${key.split('/')[1]}:${effect}`).sort();

function postReady(cluster: Cluster, name: string): Promise<unknown> {
  const status = { conditions: [{ type: 'Ready', status: 'True', reason: 'KubeletReady' }] };
  return cluster.client.patch(r.nodes, name, 'merge', { status }, { subresource: 'status' });
}

/** Pods that tolerate an unready node for `seconds`, like those that admission has defaulted. */
function withTolerations(seconds: number) {
  const deployment = deploymentNamed('web', 3);
  const podSpec = deployment.spec?.template.spec;
  if (podSpec) {
    podSpec.tolerations = ['not-ready', 'unreachable'].map((name) => ({
      key: `node.kubernetes.io/${name}`,
      operator: 'Exists',
      effect: 'NoExecute',
      tolerationSeconds: seconds,
    }));
  }
  return deployment;
}

test('the pods of a dead node leave their service at once, and are replaced elsewhere when their toleration expires', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    await client.create(r.services, serviceNamed('web'), { namespace });
    await client.create(r.deployments, withTolerations(20), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    const lost = cluster.pods().find(({ spec }) => spec?.nodeName === 'two');
    cluster.silent.add('two');
    health.set('two', 'dead');
    await clock.advance(100);
    const node = client.find(r.nodes, 'two');
    assert.is(ready(node), 'Unknown');
    assert.equal(taintsOf(node), ['unreachable:NoExecute', 'unreachable:NoSchedule']);
    assert.equal(cluster.events('NodeNotReady').includes('Node two status is now: NodeNotReady'), true);
    const left = client.find(r.pods, lost?.metadata.name ?? '', 'default');
    assert.not(left && isReady(left));
    const addresses = client.find(r.endpoints, 'web', 'default')?.subsets?.[0]?.addresses ?? [];
    assert.is(addresses.length, 2);
    await clock.advance(15_000);
    assert.is(cluster.pods().length, 3, 'nobody is evicted before the time');
    await clock.until(() => cluster.readyPods().length === 3, 'a replacement');
    assert.not(cluster.readyPods().some(({ spec }) => spec?.nodeName === 'two'));
    assert.ok(
      cluster.events('TaintManagerEviction').some((message) => message.startsWith('Marking for deletion Pod default/web-')),
    );
  }));

/** Node two dies under a pod without an owner. `views`: whether it is ready by its condition, Endpoints, EndpointSlice and budget. */
function withLostPod(annotations: Record<string, string>, run: (cluster: Cluster, views: () => unknown[]) => Promise<void>) {
  return withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    const metadata = { name: 'web', namespace: 'default', labels: { app: 'web' }, annotations };
    await client.create(r.services, serviceNamed('web'), { namespace });
    await client.create(
      r.podDisruptionBudgets,
      {
        metadata,
        spec: { minAvailable: 1, selector: { matchLabels: metadata.labels } },
      } as never,
      { namespace },
    );
    await client.create(
      r.pods,
      { metadata, spec: { ...withTolerations(300).spec!.template.spec!, nodeName: 'two' } },
      { namespace },
    );
    await clock.advance(1_000);

    cluster.silent.add('two');
    health.set('two', 'dead');
    await clock.advance(200);
    await run(cluster, () => [
      isReady(client.find(r.pods, 'web', 'default')!),
      client.find(r.endpoints, 'web', 'default')?.subsets?.[0]?.addresses !== undefined,
      client.all(r.endpointSlices).some(({ endpoints }) => endpoints?.some(({ conditions }) => conditions?.serving)),
      client.find(r.podDisruptionBudgets, 'web', 'default')?.status?.currentHealthy === 1,
    ]);
  });
}

test('a pod that is not fenced stays Ready as long as in Kubernetes, but leaves its Service and its budget at once', () =>
  withLostPod({}, async ({ clock }, views) => {
    assert.equal(views(), [true, false, false, false]);
    await clock.advance(40_000);
    assert.equal(views(), [true, false, false, false]);
    await clock.advance(7_000);
    assert.equal(views(), [false, false, false, false]);
  }));

test('such a pod returns to its Service with its node, and has the whole time again at the next failure', () =>
  withLostPod({}, async (cluster, views) => {
    await cluster.clock.advance(30_000);
    cluster.health.set('two', 'alive');
    await postReady(cluster, 'two');
    await cluster.clock.advance(200);
    assert.equal(views(), [true, true, true, true]);
    cluster.health.set('two', 'dead');
    await cluster.clock.advance(40_000);
    assert.equal(views(), [true, false, false, false]);
  }));

test('such a pod does not return to its Service when its Node is deleted', () =>
  withLostPod({}, async ({ client, clock }, views) => {
    await client.delete(r.nodes, 'two');
    await clock.advance(200);
    assert.equal(views(), [false, false, false, false]);
  }));

test('a fenced pod is not Ready as soon as its node is dead', () =>
  withLostPod({ 'kontiki.io/on-lease-loss': 'Stop' }, async (_, views) => assert.equal(views(), [false, false, false, false])));

test('pods that are tied to a dead node stay Ready, whatever their controller', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    const deployment = withTolerations(2);
    deployment.spec!.template.spec!.nodeName = 'two';
    const labels = { app: 'db' };
    const template = { ...deployment.spec!.template, metadata: { labels } };
    const spec = { replicas: 1, serviceName: 'db', selector: { matchLabels: labels }, template };
    await client.create(r.deployments, deployment, { namespace });
    await client.create(r.statefulSets, { metadata: { name: 'db' }, spec }, { namespace });
    await clock.until(() => cluster.readyPods().length === 4, 'ready pods');

    cluster.silent.add('two');
    health.set('two', 'dead');
    await clock.advance(40_000);
    assert.is(cluster.readyPods().length, 4);
    await clock.advance(7_000);
    assert.is(cluster.readyPods().length, 0);
  }));

test('a leader that has just booted waits for a node that it has never heard', () =>
  withCluster(async ({ client, clock, health }) => {
    health.put({ nodeName: 'two', verdict: 'dead', agentReady: undefined, lastHeartbeatMs: 0 });
    await clock.advance(12_000);
    assert.is(ready(client.find(r.nodes, 'two')), 'True');
    await clock.advance(4_000);
    assert.is(ready(client.find(r.nodes, 'two')), 'Unknown');
  }));

test('each node that comes and goes is reported once', () =>
  withCluster(async (cluster) => {
    await cluster.clock.advance(60_000);
    const names = ['one', 'two', 'three'];
    assert.equal(
      cluster.events('RegisteredNode').sort(),
      names.map((name) => `Node ${name} event: Registered Node ${name} in Controller`).sort(),
    );
    await cluster.client.delete(r.nodes, 'two');
    await cluster.clock.advance(1_000);
    assert.equal(cluster.events('RemovingNode'), ['Node two event: Removing Node two from Controller']);
  }));

test('a node that returns in time keeps its pods and loses its taints', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    await client.create(r.deployments, withTolerations(20), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    const before = cluster.pods().map(({ metadata }) => metadata.name);
    health.set('two', 'dead');
    await clock.advance(5_000);
    health.set('two', 'alive');
    await postReady(cluster, 'two');
    await clock.advance(60_000);
    assert.equal(taintsOf(client.find(r.nodes, 'two')), []);
    assert.equal(
      cluster.pods().map(({ metadata }) => metadata.name),
      before,
    );
    assert.ok(
      cluster.events('TaintManagerEviction').some((message) => message.startsWith('Cancelling deletion of Pod default/web-')),
    );
  }));

test('a briefly unreachable node keeps its pods, even before its agent has reported', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    await client.create(r.deployments, withTolerations(2), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    const before = cluster.pods().map(({ metadata }) => metadata.name);
    cluster.silent.add('two');
    health.set('two', 'dead');
    await clock.advance(1_000);
    health.set('two', 'alive');
    await clock.advance(10_000);
    assert.equal(taintsOf(client.find(r.nodes, 'two')), ['unreachable:NoSchedule']);
    assert.equal(
      cluster.pods().map(({ metadata }) => metadata.name),
      before,
    );
    await clock.advance(30_000);
    assert.equal(taintsOf(client.find(r.nodes, 'two')), ['unreachable:NoExecute', 'unreachable:NoSchedule']);
  }));

test('new pods avoid a node that was lost twice, until it has been stable for ten minutes', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    const lose = async () => {
      health.set('two', 'dead');
      await clock.advance(1_000);
      health.set('two', 'alive');
      await postReady(cluster, 'two');
      await clock.advance(20_000);
    };
    await lose();
    assert.equal(taintsOf(client.find(r.nodes, 'two')), []);
    await lose();
    assert.equal(taintsOf(client.find(r.nodes, 'two')), ['unsteady:PreferNoSchedule']);
    await client.create(r.deployments, deploymentNamed('web', 2), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    assert.not(cluster.pods().some(({ spec }) => spec?.nodeName === 'two'));
    await clock.advance(570_000);
    assert.equal(taintsOf(client.find(r.nodes, 'two')), ['unsteady:PreferNoSchedule']);
    await clock.advance(30_000);
    assert.equal(taintsOf(client.find(r.nodes, 'two')), []);
  }));

test('a pod without toleration leaves a tainted node at once', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.deployments, withTolerations(300), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    const node = structuredClone(client.find(r.nodes, 'one') as Node);
    node.spec = { ...node.spec, taints: [{ key: 'maintenance', value: 'now', effect: 'NoExecute' }] };
    await client.update(r.nodes, node);
    await clock.until(
      () => cluster.isRolledOut('web') && !cluster.readyPods().some(({ spec }) => spec?.nodeName === 'one'),
      'moved',
    );
    assert.equal(
      client.find(r.nodes, 'one')?.spec?.taints?.map(({ key }) => key),
      ['maintenance'],
      "others' taints stay",
    );
  }));

test('a pod is evicted when its toleration expires, even if the taint has no timestamp', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    const deployment = withTolerations(300);
    const toleration = { key: 'maintenance', operator: 'Exists', effect: 'NoExecute', tolerationSeconds: 20 };
    deployment.spec?.template.spec?.tolerations?.push(toleration);
    await client.create(r.deployments, deployment, { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    // As kubectl taint writes it.
    await client.patch(r.nodes, 'one', 'merge', { spec: { taints: [{ key: 'maintenance', effect: 'NoExecute' }] } });
    // Its replacement tolerates the taint too, and may run on the same node.
    const { uid } = cluster.readyPods().find(({ spec }) => spec?.nodeName === 'one')!.metadata;
    const onIt = () => cluster.readyPods().filter(({ metadata }) => metadata.uid === uid).length;
    await clock.advance(19_000);
    assert.is(onIt(), 1);
    await clock.advance(5_000);
    assert.is(onIt(), 0);
  }));

test('when no node is ready nothing is evicted; when one recovers, the pods of the others go there', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    await client.create(r.deployments, withTolerations(5), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    for (const name of ['one', 'two', 'three']) {
      cluster.silent.add(name);
      health.set(name, 'dead');
    }
    await clock.advance(60_000);
    assert.is(cluster.pods().filter(({ metadata }) => metadata.deletionTimestamp).length, 0);
    cluster.silent.delete('one');
    health.set('one', 'alive');
    await postReady(cluster, 'one');
    await clock.until(() => cluster.pods().filter(({ metadata }) => metadata.deletionTimestamp).length === 2, 'two evicted');
  }));

/** Five nodes with a pod each, of which `lost` die at once. `evicted` lists the nodes whose pod was deleted. */
function withOutage(lost: string[], run: (cluster: Cluster, evicted: () => string[]) => Promise<void>): Promise<void> {
  return withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    for (const name of ['four', 'five']) await cluster.addNode(name);
    await clock.advance(1_000);
    const spec = withTolerations(2).spec!.template.spec!;
    for (const name of lost)
      await client.create(r.pods, { metadata: { name }, spec: { ...spec, nodeName: name } }, { namespace });
    await clock.advance(1_000);
    for (const name of lost) {
      cluster.silent.add(name);
      health.set(name, 'dead');
    }
    const isEvicted = (name: string) => {
      const pod = client.find(r.pods, name, 'default');
      return !pod || pod.metadata.deletionTimestamp !== undefined;
    };
    await run(cluster, () => lost.filter(isEvicted));
  });
}

test('the pods of a minority of nodes are evicted without delay', () =>
  withOutage(['one', 'two'], async ({ clock }, evicted) => {
    await clock.advance(2_500);
    assert.equal(evicted(), ['one', 'two']);
  }));

test('when most nodes are lost, one is emptied every 30 s', () =>
  withOutage(['one', 'two', 'three'], async ({ clock }, evicted) => {
    const counts: number[] = [];
    for (const ms of [29_000, 2_000, 28_000, 2_000, 30_000]) {
      await clock.advance(ms);
      counts.push(evicted().length);
    }
    assert.equal(counts, [0, 1, 1, 2, 3]);
  }));

test('the last node to return from an outage keeps its pods, and its next failure is not paced', () =>
  withOutage(['one', 'two', 'three'], async (cluster, evicted) => {
    for (const name of ['one', 'two', 'three']) {
      await cluster.clock.advance(7_000);
      cluster.health.set(name, 'alive');
      await postReady(cluster, name);
    }
    await cluster.clock.advance(1_000);
    assert.equal(evicted(), []);
    cluster.health.set('three', 'dead');
    await cluster.clock.advance(5_500);
    assert.equal(evicted(), ['three']);
  }));

test('the taint out-of-service empties a node at once, also during an outage', () =>
  withOutage(['one', 'two', 'three'], async ({ client, clock }, evicted) => {
    await clock.advance(5_000);
    const node = client.find(r.nodes, 'two')!;
    const taints = [...node.spec!.taints!, { key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' as const }];
    await client.update(r.nodes, { ...node, spec: { ...node.spec, taints } });
    await clock.advance(100);
    assert.equal(evicted(), ['two']);
  }));

test('an agent that reports Ready although its node counts as dead is not overruled constantly', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    health.set('two', 'dead');
    await clock.advance(100);
    const writes = () =>
      client.calls.filter(
        ({ resource, verb, subresource }) => resource === 'nodes' && verb === 'update' && subresource === 'status',
      ).length;
    const before = writes();
    for (let second = 0; second < 10; second++) {
      await postReady(cluster, 'two');
      await clock.advance(1_000);
    }
    assert.is(writes() - before, 2, 'every five seconds, not every time');
  }));

test('a node whose agent is silent counts as lost after ten seconds, not before', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    health.set('two', 'alive', false);
    await clock.advance(9_000);
    assert.is(ready(client.find(r.nodes, 'two')), 'True');
    await clock.advance(2_000);
    assert.is(ready(client.find(r.nodes, 'two')), 'Unknown');
  }));

test('the agent of a node that a restarted leader has not heard yet does not count as silent', () =>
  withCluster(async ({ client, clock, health }) => {
    const views = healthViews({
      own: { nodeName: 'one', incarnation: 1, agentReady: true, leaseMs: 0, diskLow: false, syncMs: 0 },
      self: '1',
      members: [{ id: '2', nodeName: 'two', addresses: [] }],
      detector: new FailureDetector({ self: '1' }),
      fencedAtMs: () => undefined,
      nowMs: 0,
      wallMs: clock.wallMs(),
    });
    for (const view of views) health.put(view);
    await clock.advance(30_000);
    assert.is(ready(client.find(r.nodes, 'two')), 'True');
    health.set('two', 'alive', false);
    await clock.advance(9_000);
    assert.is(ready(client.find(r.nodes, 'two')), 'True');
    await clock.advance(2_000);
    assert.is(ready(client.find(r.nodes, 'two')), 'Unknown');
  }));

test('a new leader gives a grace period to a node that it has not heard from', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.nodes, nodeNamed('unheard'));
    await clock.advance(14_000);
    assert.is(ready(client.find(r.nodes, 'unheard')), 'True');
    await clock.advance(2_000);
    assert.is(ready(client.find(r.nodes, 'unheard')), 'Unknown');
  }));

test('a node’s taints reflect its conditions', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await cluster.addNode('new', ({ status }) => {
      if (status) status.conditions = [];
    });
    await clock.advance(10);
    assert.equal(taintsOf(client.find(r.nodes, 'new')), ['not-ready:NoSchedule']);
    const conditions = [
      { type: 'Ready', status: 'False' },
      { type: 'DiskPressure', status: 'True' },
    ];
    await client.patch(r.nodes, 'new', 'merge', { status: { conditions } }, { subresource: 'status' });
    await client.patch(r.nodes, 'new', 'merge', { spec: { unschedulable: true } });
    await clock.advance(1_000);
    assert.equal(taintsOf(client.find(r.nodes, 'new')), [
      'disk-pressure:NoSchedule',
      'not-ready:NoExecute',
      'not-ready:NoSchedule',
      'unschedulable:NoSchedule',
    ]);
  }));

test('each node has a range of its own, and a freed one is given again', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await Promise.all(Array.from({ length: 20 }, (_, index) => cluster.addNode(`more-${index}`)));
    await clock.until(() => client.all(r.nodes).every(({ spec }) => spec?.podCIDR), 'all have a range');
    const ranges = client.all(r.nodes).map(({ spec }) => spec?.podCIDR);
    assert.is(new Set(ranges).size, 23);
    assert.ok(ranges.every((range) => /^10\.42\.\d+\.0\/24$/.test(range ?? '')));
    const freed = client.find(r.nodes, 'two')?.spec?.podCIDR;
    await client.delete(r.nodes, 'two');
    await cluster.addNode('late');
    await clock.until(() => client.find(r.nodes, 'late')?.spec?.podCIDR !== undefined, 'it has a range');
    assert.is(client.find(r.nodes, 'late')?.spec?.podCIDR, freed);
  }));

test('the pods of a node that is deleted are removed without their agent, and replaced', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.deployments, withTolerations(300), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    cluster.silent.add('two');
    await client.delete(r.nodes, 'two');
    await clock.advance(10_000);
    assert.is(cluster.pods().length, 3, 'a node may be about to come back');
    await clock.until(() => cluster.isRolledOut('web') && cluster.pods().every(({ spec }) => spec?.nodeName !== 'two'), 'moved');
  }));

test('the pods of a dead node are deleted when it is marked out of service', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    await client.create(r.deployments, withTolerations(1), { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    const taint = async (name: string) => {
      const taints = client.find(r.nodes, name)?.spec?.taints ?? [];
      const added = { key: 'node.kubernetes.io/out-of-service', value: 'nodeshutdown', effect: 'NoExecute' };
      await client.patch(r.nodes, name, 'merge', { spec: { taints: [...taints, added] } });
    };
    const on = (name: string) => cluster.pods().filter(({ spec }) => spec?.nodeName === name).length;
    cluster.silent.add('two');
    health.set('two', 'dead');
    await clock.advance(60_000);
    assert.is(on('two'), 1, 'nobody knows whether it runs');
    await taint('two');
    await clock.until(() => on('two') === 0, 'gone');
    cluster.silent.add('one');
    health.set('one', 'alive', false);
    await clock.advance(15_000);
    await taint('one');
    await clock.advance(60_000);
    assert.ok(on('one') > 0, 'its agent alone is away');
  }));

test('the service kubernetes tracks the nodes that serve the API', () =>
  withCluster(async (cluster) => {
    const { client, clock, health } = cluster;
    cluster.apiAddresses = ['10.0.0.2', '10.0.0.1'].map((ip) => ({ ip, port: 6443 }));
    const service = serviceNamed('kubernetes');
    service.spec = { clusterIP: '10.43.0.1', ports: [{ name: 'https', port: 443, targetPort: 6443, protocol: 'TCP' }] };
    await client.create(r.services, service, { namespace });
    const ips = () => client.find(r.endpoints, 'kubernetes', 'default')?.subsets?.[0]?.addresses?.map(({ ip }) => ip);
    const sliceIps = () =>
      client.find(r.endpointSlices, 'kubernetes', 'default')?.endpoints?.flatMap(({ addresses }) => addresses);
    await clock.until(() => sliceIps() !== undefined, 'endpoints');
    assert.equal(ips(), ['10.0.0.1', '10.0.0.2']);
    assert.equal(sliceIps(), ['10.0.0.1', '10.0.0.2']);
    cluster.apiAddresses = [
      { ip: '10.0.0.1', port: 6443, state: 'lost' },
      { ip: '10.0.0.2', port: 6443 },
    ];
    health.set('one', 'dead');
    await clock.until(() => sliceIps()?.length === 1, 'one is gone');
    assert.equal(ips(), ['10.0.0.2']);
    cluster.apiAddresses = [];
    await clock.advance(20_000);
    assert.equal(ips(), ['10.0.0.2'], 'not knowing any is no reason to remove the last');
    cluster.apiAddresses = [{ ip: '10.0.0.2', port: 6443, state: 'lost' }];
    await clock.advance(20_000);
    assert.equal(ips(), ['10.0.0.2'], 'somebody has to answer');
    cluster.apiAddresses = ['10.0.0.2', '10.0.0.3'].map((ip) => ({ ip, port: 6443, state: 'restarts' }));
    await clock.advance(20_000);
    assert.equal(ips(), ['10.0.0.2'], 'whoever restarts comes and goes by itself');
    assert.is(client.all(r.endpointSlices, 'default').length, 1, 'its endpoints are not mirrored');
  }));

test('a namespace is deleted with everything in it, and meanwhile reports what is left', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.namespaces, { metadata: { name: 'shop' } });
    await clock.until(() => client.find(r.serviceAccounts, 'default', 'shop') !== undefined, 'its service account');
    const deployment = deploymentNamed('web', 3);
    deployment.metadata.namespace = 'shop';
    await client.create(r.deployments, deployment, { namespace: 'shop' });
    await client.create(r.configMaps, { metadata: { name: 'held', finalizers: ['example.com/hold'] } }, { namespace: 'shop' });
    await clock.until(() => cluster.readyPods('shop').length === 3, 'pods run');
    await client.delete(r.namespaces, 'shop');
    await clock.until(() => client.all(r.pods, 'shop').length === 0, 'pods are gone');
    await clock.advance(1_000);
    const namespace = client.find(r.namespaces, 'shop');
    assert.is(namespace?.status?.phase, 'Terminating');
    assert.match(
      namespace?.status?.conditions?.find(({ type }) => type === 'NamespaceFinalizersRemaining')?.message ?? '',
      'example.com/hold in 1 resource instances',
    );
    assert.is(
      namespace?.status?.conditions?.find(({ type }) => type === 'NamespaceContentRemaining')?.message,
      'Some resources are remaining: configmaps has 1 resource instances',
    );
    await client.patch(r.configMaps, 'held', 'merge', { metadata: { finalizers: [] } }, { namespace: 'shop' });
    await clock.until(() => client.find(r.namespaces, 'shop') === undefined, 'the namespace is gone');
    assert.is(client.all(r.replicaSets, 'shop').length + client.all(r.deployments, 'shop').length, 0);
  }));

test('the pods of a namespace end before anything that they need goes', () =>
  withCluster(async ({ client, clock }) => {
    const within = { namespace: 'shop' };
    await client.create(r.namespaces, { metadata: { name: 'shop' } });
    await client.create(r.configMaps, { metadata: { name: 'settings' } }, within);
    await client.create(r.networkPolicies, { metadata: { name: 'closed' }, spec: { podSelector: {} } }, within);
    const metadata = { name: 'slow', finalizers: ['example.com/hold'] };
    await client.create(r.pods, { metadata, spec: { containers: [{ name: 'main', image: 'a:1' }] } }, within);
    await client.delete(r.namespaces, 'shop');
    await clock.advance(20_000);
    assert.ok(client.find(r.pods, 'slow', 'shop')?.metadata.deletionTimestamp);
    assert.ok(client.find(r.configMaps, 'settings', 'shop'), 'the pod may still read it');
    assert.ok(client.find(r.networkPolicies, 'closed', 'shop'), 'the pod is not let out before its end');
    await client.patch(r.pods, 'slow', 'merge', { metadata: { finalizers: [] } }, within);
    await clock.until(() => client.find(r.namespaces, 'shop') === undefined, 'the namespace is gone');
  }));

test('the service account default comes back when it is deleted', () =>
  withCluster(async (cluster) => {
    const { client, clock } = cluster;
    await client.create(r.namespaces, { metadata: { name: 'shop' } });
    const uid = () => client.find(r.serviceAccounts, 'default', 'shop')?.metadata.uid;
    await clock.until(() => uid() !== undefined, 'there');
    const first = uid();
    await client.delete(r.serviceAccounts, 'default', { namespace: 'shop' });
    await clock.until(() => uid() !== undefined && uid() !== first, 'there again');
  }));

test.run();

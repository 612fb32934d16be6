/** Faults of the agent that the simulator has found, each reduced to what it needs. */
import '../kernel/index.ts';
import { mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import * as assert from 'uvu/assert';
import { networkStartMs } from '../../../../src/agent/node-status/node-status-updater.ts';
import { podPaths } from '../../../../src/agent/pod-facts/record.ts';
import { timeoutMs as upgradeTimeoutMs } from '../../../../src/cluster/upgrade/plan.ts';
import { pathsOf } from '../../../../src/config/config.ts';
import type { Pod } from '../../../../src/machinery/kinds/types.ts';
import { conditionOf, isReady } from '../../../../src/machinery/objects/conditions.ts';
import { nodes, pods, serviceAccounts, statefulSets } from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { containerHooks, containerSpec, heldBy, nodeOf, runningContainers } from '../agent/index.ts';
import { watchContainers } from '../aspects/invariants/containers.ts';
import { World } from '../kernel/index.ts';
import { SimCluster } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { eventually, isolate, withCluster } from './story.ts';

const timeoutMs = 30_000;

const agentOn = (host: SimNode['host']) => [...host.processes].find(({ name }) => name.endsWith('/agent'));

async function withPod(story: (cluster: SimCluster, node: SimNode, pod: () => Pod) => Promise<void>): Promise<void> {
  const cluster = new SimCluster(new World(1));
  const node = cluster.install();
  async function play(): Promise<void> {
    node.start();
    await cluster.until(() => node.isReady, timeoutMs);
    await cluster.sleep(2_000);
    const pod = {
      metadata: { name: 'a', namespace: 'default' },
      spec: { restartPolicy: 'Never', containers: [containerSpec()] },
    };
    await cluster.client(node).create(pods, pod as Pod);
    await story(cluster, node, () => cluster.state.get(pods, 'default/a')!);
  }
  await cluster.world.run(() => cluster.user.run(play)).finally(() => node.host.powerOff());
}

test('a container becomes ready although its start could not be recorded at first', () =>
  withPod(async (cluster, { config }, pod) => {
    await new Promise((resolve) => containerHooks(cluster.world).onStart.add(resolve));
    // Only this write fails. On a full disk the daemon would release its reserve, perhaps first.
    const obstacle = `${podPaths(pathsOf(config.dataDir).agent, pod().metadata.uid!).state}.new`;
    mkdirSync(obstacle);
    await cluster.sleep(500);
    rmdirSync(obstacle);
    assert.ok(await cluster.until(() => isReady(pod()), timeoutMs), 'the pod is not ready');
  }));

test('the IP address of a pod is released although it ended before the pod network had started', () =>
  withPod(async (cluster, { host, daemon }, pod) => {
    const agent = () => agentOn(host);
    assert.ok(await cluster.until(() => isReady(pod()), timeoutMs));
    agent()!.kill();
    runningContainers(cluster.world)[0]!.exit(0);
    while (!agent()) await cluster.sleep(10);
    daemon!.block(3_000);
    assert.ok(await cluster.until(() => pod().status?.phase === 'Succeeded', timeoutMs));
    await cluster.until(() => heldBy(host).length === 0, timeoutMs);
    assert.equal(heldBy(host), []);
  }));

test('a pod does not run without an IP address after an eviction that a full disk has interrupted', () =>
  withCluster(1, async (cluster) => {
    const { state } = cluster;
    const problems = watchContainers(cluster, new Set());
    // A worker, since a voter's daemon would exit.
    const worker = cluster.install();
    const { host, name: nodeName } = worker;
    await cluster.join(worker, cluster.leader, true);
    await eventually(cluster, () => state.get(nodes, nodeName));
    const spec = { nodeName, containers: [containerSpec()] };
    await cluster.client(cluster.leader!).create(pods, { metadata: { name: 'evicted', namespace: 'default' }, spec });
    await eventually(cluster, () => isReady(state.get(pods, 'default/evicted')!));
    await eventually(cluster, () => {
      // Also after the daemon has released its reserve.
      host.disk.freeBytes = 0;
      return nodeOf(host).podIps.size === 0;
    });
    agentOn(host)!.kill();
    host.disk.freeBytes = undefined;
    await cluster.sleep(30_000);
    assert.equal(problems(), []);
  }));

test('an evicted pod stays Failed when a full disk has lost its record, and the next agent evicts it again', () =>
  withCluster(1, async (cluster) => {
    const { state } = cluster;
    watchContainers(cluster, new Set());
    const worker = cluster.install();
    const { host, name: nodeName } = worker;
    await cluster.join(worker, cluster.leader, true);
    await eventually(cluster, () => state.get(nodes, nodeName));
    const spec = { nodeName, containers: [containerSpec()] };
    await cluster.client(cluster.leader!).create(pods, { metadata: { name: 'evicted', namespace: 'default' }, spec });
    const pod = () => state.get(pods, 'default/evicted')!;
    await eventually(cluster, () => isReady(pod()));
    const onFullDisk = (holds: () => unknown) =>
      eventually(cluster, () => {
        host.disk.freeBytes = 0;
        return holds();
      });
    await onFullDisk(() => pod().status?.phase === 'Failed');
    // The next agent evicts the pod before it has read it from the API.
    const heal = isolate(cluster, worker);
    const agent = () => agentOn(host);
    agent()!.kill();
    await onFullDisk(agent);
    await cluster.sleep(500);
    heal();
    await cluster.sleep(30_000);
    assert.is(pod().status?.phase, 'Failed');
  }));

test('a node stays Ready while its agent restarts', () =>
  withCluster(1, async (cluster) => {
    const { state } = cluster;
    const node = cluster.nodes[0]!;
    const readiness = new Set<boolean>();
    await cluster.sleep(5_000);
    state.onChange(nodes, ({ object }) => void readiness.add(isReady(object!)));
    agentOn(node.host)!.kill();
    await cluster.sleep(15_000);
    assert.not(readiness.has(false));
  }));

test('a node is not Ready as soon as its restarted agent fails to start the pod network', () =>
  withCluster(1, async (cluster) => {
    const worker = cluster.install();
    const isWorkerReady = () => isReady(cluster.state.get(nodes, worker.name) ?? {});
    await cluster.join(worker, cluster.leader, true);
    await eventually(cluster, isWorkerReady);
    await cluster.sleep(5_000);
    agentOn(worker.host)!.kill();
    const failsOnFullDisk = () => {
      worker.host.disk.freeBytes = 0;
      return !isWorkerReady();
    };
    await eventually(cluster, failsOnFullDisk, 5_000);
    assert.match(conditionOf(cluster.state.get(nodes, worker.name)!, 'Ready')?.message ?? '', 'ENOSPC');
  }));

test('a node whose pod network is slow to start stays Ready, but not until an upgrade would accept it', () =>
  withCluster(1, async (cluster) => {
    const { host, name } = cluster.nodes[0]!;
    const readiness = () => conditionOf(cluster.state.get(nodes, name)!, 'Ready');
    await cluster.sleep(5_000);
    nodeOf(host).isNetworkHung = true;
    agentOn(host)!.kill();
    await cluster.sleep(20_000);
    assert.is(readiness()?.status, 'True');

    // The trial pod waits this long.
    await cluster.sleep(networkStartMs - 20_000);
    await eventually(cluster, () => readiness()?.status === 'False', upgradeTimeoutMs.good);
  }));

for (const restartPolicy of ['OnFailure', 'Never'] as const) {
  test(`a finished pod (${restartPolicy}) keeps its phase and does not run again when its node's disk is rolled back`, () =>
    withCluster(3, async (cluster) => {
      const { state, world } = cluster;
      watchContainers(cluster, new Set());
      const node = cluster.nodes[2]!;
      const containers = [containerSpec({ runSeconds: 5 })];
      const spec = { nodeName: node.name, restartPolicy, automountServiceAccountToken: false, containers };
      await cluster.client(cluster.leader!).create(pods, { metadata: { name: 'once', namespace: 'default' }, spec });
      const phase = () => state.get(pods, 'default/once')?.status?.phase;
      await eventually(cluster, () => phase() === 'Running');
      const image = node.host.disk.takeImage();
      await eventually(cluster, () => phase() === 'Succeeded');
      containerHooks(world).onStart.add(({ podName }) => world.fail('a finished pod stays finished', podName));
      node.host.powerOff();
      node.host.disk.putBack(image);
      node.boot();
      await cluster.sleep(30_000);
      assert.equal([phase(), heldBy(node.host)], ['Succeeded', []]);
    }));
}

test('a node that shuts down stops a StatefulSet pod without a grace period before its replacement starts', () =>
  withCluster(2, async (cluster) => {
    const { state, world } = cluster;
    watchContainers(cluster, new Set());
    const labels = { app: 'db' };
    const containers = [containerSpec({ stopSeconds: 12 })];
    const template = { metadata: { labels }, spec: { terminationGracePeriodSeconds: 0, containers } };
    const spec = { replicas: 2, serviceName: 'db', selector: { matchLabels: labels }, template };
    const [first, second] = cluster.nodes as [SimNode, SimNode];
    await cluster.client(first).create(statefulSets, { metadata: { name: 'db', namespace: 'default' }, spec });
    await eventually(cluster, () => state.get(statefulSets, 'default/db')?.status?.readyReplicas === 2);
    assert.ok(runningContainers(world).some(({ host }) => host === second.host));
    await second.shutDownHost();
    await eventually(cluster, () => runningContainers(world).filter(({ host }) => host === first.host).length === 2);
  }));

test('an agent that stalls past its lease does not start the container that it was creating', () =>
  withCluster(3, async (cluster) => {
    const { world } = cluster;
    watchContainers(cluster, new Set());
    const labels = { app: 'db' };
    const template = { metadata: { labels }, spec: { containers: [containerSpec()] } };
    const spec = { replicas: 1, serviceName: 'db', selector: { matchLabels: labels }, template };
    await cluster.client(cluster.leader!).create(statefulSets, { metadata: { name: 'db', namespace: 'default' }, spec });
    const creating = () => cluster.nodes.find(({ host }) => nodeOf(host).created.size > 0);
    while (!creating()) await cluster.sleep(5);
    const node = creating()!;
    agentOn(node.host)!.pause(20_000);
    const heal = isolate(cluster, node);
    await eventually(cluster, () => runningContainers(world).length > 0, 15_000);
    // The lease is back when the agent resumes, but the agent has not heard of the deletion.
    heal();
    await cluster.sleep(30_000);
    assert.equal(heldBy(node.host), []);
  }));

test('an idle node whose capacity is a round number does not rewrite its Node', () =>
  withCluster(1, async (cluster) => {
    const node = () => cluster.state.list(nodes)[0]!;
    await cluster.sleep(15_000);
    const before = node();
    assert.match(node().status?.capacity?.memory ?? '', /^\d+[MG]i$/);
    await cluster.sleep(30_000);
    assert.equal(node(), before);
  }));

test('the stop of a container does not spin when its SIGKILL is due a fraction of a millisecond later', () =>
  withCluster(1, async (cluster) => {
    const [api, namespace, worker] = [cluster.client(cluster.leader!), 'default', cluster.install()];
    // A deadline beyond a power of two of the monotonic clock is rounded, for some pods up.
    const crossingMs = cluster.world.nowMs + 20_000;
    worker.host.bootedAtMs = crossingMs - 2 ** 24;
    await cluster.join(worker, cluster.leader, true);
    const nodeName = worker.name;
    const spec = { nodeName, terminationGracePeriodSeconds: 1, containers: [containerSpec({ stopSeconds: 60 })] };
    const names = Array.from({ length: 24 }, (_, index) => `pod-${index}`);
    for (const name of names) await api.create(pods, { metadata: { name, namespace }, spec });
    await eventually(cluster, () => runningContainers(cluster.world).length === names.length);
    await cluster.sleep(crossingMs - 1_000 - cluster.world.nowMs);
    for (const name of names) await api.delete(pods, name, { namespace });
    await eventually(cluster, () => runningContainers(cluster.world).length === 0, 4_000);
  }));

test('a pod whose token is due a fraction of a millisecond later does not spin', () =>
  withCluster(1, async (cluster) => {
    const { world } = cluster;
    const { host, config } = cluster.leader!;
    const api = cluster.client(cluster.leader!);
    const namespace = 'default';
    const metadata = { name: 'a', namespace };
    await api.create(serviceAccounts, { metadata });
    const pod = await api.create(pods, { metadata, spec: { serviceAccountName: 'a', containers: [containerSpec()] } });
    await eventually(cluster, () => runningContainers(world).length === 1);

    // Simulated volumes have no files, but the next agent reads the old token from one.
    const volume = `${podPaths(pathsOf(config.dataDir).agent, pod.metadata.uid!).volumes}/${pod.spec!.volumes![0]!.name}`;
    mkdirSync(volume, { recursive: true });
    writeFileSync(`${volume}/token`, 'old');

    // Without the account, the next agent fails to renew the token at a fixed interval.
    const retryMs = 10_000;
    const failedAtMs: number[] = [];
    world.onLog.push(({ atMs, fields }) => fields.code === 'TokenRenewalFailed' && failedAtMs.push(atMs));
    await api.delete(serviceAccounts, 'a', { namespace });
    agentOn(host)!.kill();
    await eventually(cluster, () => failedAtMs.length === 2);

    // The pod's worker wakes up so shortly before the next attempt that a wall time cannot hold the difference.
    const dueAtMs = failedAtMs[1]! + retryMs;
    await cluster.sleep(dueAtMs - 100 - world.nowMs);
    agentOn(host)!.block(dueAtMs - 0.00001 - world.nowMs);
    await api.patch(pods, 'a', 'merge', { metadata: { labels: { changed: 'yes' } } }, { namespace });
    await eventually(cluster, () => failedAtMs.length === 3, 1_000);
    assert.ok(Math.abs(failedAtMs[2]! - dueAtMs) < 2, 'the token was due at another time');
  }));

test.run();

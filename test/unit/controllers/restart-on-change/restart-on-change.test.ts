/** Rollouts on ConfigMap and Secret changes: what a user changes, and how often pods are replaced. */

import * as assert from 'uvu/assert';
import { keySecret } from '../../../../src/controllers/restart-on-change/digests.ts';
import type { Deployment } from '../../../../src/machinery/kinds/types.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { decisionText } from '../../../../src/why/decision-text.ts';
import { test } from '../../../support/uvu.ts';
import { Cluster, type ClusterOptions, deploymentNamed } from '../cluster.ts';

const annotations = { 'kontiki.io/restart-on-change': 'true' };
const namespace = 'default';

/** A reconciled Deployment of two pods that use the ConfigMap `web` and the Secret `db`. */
async function withWatchingDeployment(
  run: (cluster: Cluster) => Promise<void>,
  change: (deployment: Deployment) => void = () => {},
  options: ClusterOptions = {},
) {
  const cluster = await new Cluster(options).start();
  const { client, clock } = cluster;
  try {
    await cluster.addNode('one');
    await client.create(r.configMaps, { metadata: { name: 'web' }, data: { colour: 'red' } }, { namespace });
    await client.create(r.secrets, { metadata: { name: 'db' }, data: { password: 'MTIz' } }, { namespace });
    const deployment = deploymentNamed('web', 2);
    deployment.metadata.annotations = annotations;
    deployment.spec!.template.spec!.containers[0]!.envFrom = [{ configMapRef: { name: 'web' } }, { secretRef: { name: 'db' } }];
    change(deployment);
    await client.create(r.deployments, deployment, { namespace });
    await clock.until(() => cluster.isRolledOut('web'), 'rolled out');
    await clock.advance(5_000);
    assert.is(rollouts(cluster), 1);
    await run(cluster);
  } finally {
    await cluster.stop();
  }
}

/** Each rollout creates another ReplicaSet. */
const rollouts = ({ client }: Cluster) => client.all(r.replicaSets).length;
const recolour = ({ client }: Cluster, colour: string) =>
  client.patch(r.configMaps, 'web', 'merge', { data: { colour } }, { namespace });
const recordedDecisions = (cluster: Cluster) =>
  (cluster.decisions.get('deployments/default/web') ?? []).filter(({ type }) => type === 'reconfigured').map(decisionText);

/** Waits for any pods that a change creates. */
async function settled(cluster: Cluster): Promise<void> {
  await cluster.clock.advance(10_000);
  await cluster.clock.until(() => cluster.isRolledOut('web'), 'rolled out');
}

test('a change of the content replaces the pods once, and is named', () =>
  withWatchingDeployment(async (cluster) => {
    const before = cluster.pods().map(({ metadata }) => metadata.name);
    await recolour(cluster, 'blue');
    await settled(cluster);
    assert.is(rollouts(cluster), 2);
    assert.not(cluster.pods().some(({ metadata }) => before.includes(metadata.name)));
    assert.equal(cluster.events('ConfigurationChanged'), ['Rolling out new pods because ConfigMap web has changed']);
    assert.equal(recordedDecisions(cluster), ['its pods are being replaced because ConfigMap web has changed']);
  }));

test('while the built-in is disabled, a change replaces no pod', () =>
  withWatchingDeployment(
    async (cluster) => {
      await recolour(cluster, 'blue');
      await settled(cluster);
      assert.is(rollouts(cluster), 1);
    },
    undefined,
    { disabled: ['restart-on-change'] },
  ));

test('a Reloader pattern watches every matching ConfigMap of the namespace, also later and unused ones', () =>
  withWatchingDeployment(
    async (cluster) => {
      const { client } = cluster;
      for (const name of ['shop-a', 'other-shop-a']) await client.create(r.configMaps, { metadata: { name } }, { namespace });
      await settled(cluster);
      await client.patch(r.configMaps, 'other-shop-a', 'merge', { data: { a: 'b' } }, { namespace });
      await settled(cluster);
      assert.is(rollouts(cluster), 1);
      await client.patch(r.configMaps, 'shop-a', 'merge', { data: { a: 'b' } }, { namespace });
      await settled(cluster);
      await recolour(cluster, 'blue');
      await settled(cluster);
      assert.equal(recordedDecisions(cluster), [
        'its pods are being replaced because ConfigMap shop-a has changed',
        'its pods are being replaced because ConfigMap web has changed',
      ]);
    },
    ({ metadata }) => {
      metadata.annotations = { 'configmap.reloader.stakater.com/reload': 'shop-.*, web' };
    },
  ));

test('an annotation of Reloader that has no effect gets one Event', () =>
  withWatchingDeployment(
    async (cluster) => {
      await settled(cluster);
      assert.equal(cluster.events('AnnotationIgnored'), [
        'Annotation deployment.reloader.stakater.com/pause-period has no effect: it is not supported',
      ]);
    },
    ({ metadata }) => {
      metadata.annotations = { 'deployment.reloader.stakater.com/pause-period': '5m' };
    },
  ));

test('several changes at about the same time replace the pods once', () =>
  withWatchingDeployment(async (cluster) => {
    await recolour(cluster, 'blue');
    await cluster.clock.advance(1_500);
    await cluster.client.patch(r.secrets, 'db', 'merge', { data: { password: 'MTI0' } }, { namespace });
    await cluster.clock.advance(1_500);
    await recolour(cluster, 'green');
    await settled(cluster);
    assert.is(rollouts(cluster), 2);
    assert.equal(recordedDecisions(cluster), ['its pods are being replaced because ConfigMap web and Secret db have changed']);
  }));

test('a new template after the new configuration is the only rollout', () =>
  withWatchingDeployment(async (cluster) => {
    await recolour(cluster, 'blue');
    await cluster.clock.advance(500);
    await cluster.change('web', ({ spec }) => {
      spec!.template.spec!.containers[0]!.image = 'web:2';
    });
    await settled(cluster);
    assert.is(rollouts(cluster), 2);
    assert.equal(recordedDecisions(cluster), []);
    await recolour(cluster, 'green');
    await settled(cluster);
    assert.is(rollouts(cluster), 3);
  }));

test('labels, a leader change, a new key and objects that are recreated unchanged replace nothing', () =>
  withWatchingDeployment(async (cluster) => {
    const { client, clock } = cluster;
    await client.patch(r.configMaps, 'web', 'merge', { metadata: { labels: { a: 'b' } } }, { namespace });
    await settled(cluster);
    cluster.changeLeader();
    await settled(cluster);
    await client.delete(r.configMaps, 'web', { namespace });
    await clock.advance(10_000);
    await client.create(r.configMaps, { metadata: { name: 'web' }, data: { colour: 'red' } }, { namespace });
    await settled(cluster);
    await client.delete(r.secrets, keySecret, { namespace: 'kube-system' });
    cluster.changeLeader();
    await settled(cluster);
    assert.is(rollouts(cluster), 1);
    await recolour(cluster, 'blue');
    await settled(cluster);
    assert.is(rollouts(cluster), 2);
  }));

test('a change while there is no leader is noticed by the next one', () =>
  withWatchingDeployment(async (cluster) => {
    const change = recolour(cluster, 'blue');
    cluster.changeLeader();
    await change;
    await settled(cluster);
    assert.is(rollouts(cluster), 2);
  }));

test('a workload that has not opted in keeps its pods, and opting in first records a baseline', () =>
  withWatchingDeployment(
    async (cluster) => {
      await recolour(cluster, 'blue');
      await settled(cluster);
      assert.is(rollouts(cluster), 1);
      await cluster.change('web', ({ metadata }) => {
        metadata.annotations = { ...metadata.annotations, 'reloader.stakater.com/auto': 'true' };
      });
      await settled(cluster);
      assert.is(rollouts(cluster), 1);
      await recolour(cluster, 'green');
      await settled(cluster);
      assert.is(rollouts(cluster), 2);
    },
    ({ metadata }) => {
      metadata.annotations = {};
    },
  ));

test('an undone rollout does not come again', () =>
  withWatchingDeployment(async (cluster) => {
    await recolour(cluster, 'blue');
    await settled(cluster);
    const [first] = cluster.client.all(r.replicaSets).filter(({ spec }) => spec?.replicas === 0);
    // As kubectl does it.
    await cluster.change('web', ({ metadata, spec }) => {
      metadata.annotations = first!.metadata.annotations ?? {};
      spec!.template = structuredClone(first!.spec!.template!);
      delete spec!.template.metadata!.labels!['pod-template-hash'];
    });
    await settled(cluster);
    assert.is(rollouts(cluster), 2);
    assert.is(cluster.client.find(r.replicaSets, first!.metadata.name, namespace)?.spec?.replicas, 2);
  }));

test('StatefulSets and DaemonSets restart on changes, too', async () => {
  const cluster = await new Cluster().start();
  const { client, clock } = cluster;
  try {
    await cluster.addNode('one');
    await client.create(r.configMaps, { metadata: { name: 'web' }, data: { colour: 'red' } }, { namespace });
    for (const [resource, app] of [
      [r.statefulSets, 'db'],
      [r.daemonSets, 'logs'],
    ] as const) {
      const labels = { app };
      const spec = { containers: [{ name: 'main', image: 'web:1' }], volumes: [{ name: 'a', configMap: { name: 'web' } }] };
      const common = { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } };
      const strategy = { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 1 } } };
      await client.create(
        resource as r.Resource,
        {
          metadata: { name: app, namespace, annotations },
          spec: { ...common, ...strategy, replicas: 1, serviceName: app },
        } as never,
        { namespace },
      );
    }
    await clock.until(() => cluster.readyPods().length === 2, 'both run');
    await clock.advance(10_000);
    const before = cluster.pods().map(({ metadata }) => metadata.uid);
    await recolour(cluster, 'blue');
    const areNew = () =>
      cluster.readyPods().length === 2 && !cluster.pods().some(({ metadata }) => before.includes(metadata.uid));
    await clock.until(areNew, 'both have new pods');
    assert.is(cluster.events('ConfigurationChanged').length, 2);
  } finally {
    await cluster.stop();
  }
});

test.run();

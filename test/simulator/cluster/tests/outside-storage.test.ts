/** Long outages of a node whose pods write to NFS or to a host path. The share judges: it notes when it gets a second writer. */
import '../kernel/index.ts';
import * as assert from 'uvu/assert';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { test } from '../../../support/uvu.ts';
import { containerHooks, containerSpec, type RunningContainer, runningContainers } from '../agent/index.ts';
import { watchContainers } from '../aspects/invariants/containers.ts';
import type { SimCluster } from '../nodes/cluster.ts';
import type { SimNode } from '../nodes/node.ts';
import { eventually, isolate, withCluster } from './story.ts';

const namespace = 'default';
const nfs = { server: 'nas', path: '/' };
const hostPath = { path: '/srv/data' };
/** Kubernetes notices a lost node after 40 s at the earliest, and evicts its pods 300 s later. */
const kubernetesMs = 340_000;

const claim = (claimName: string) => ({ persistentVolumeClaim: { claimName } });
const apps = {
  set: { kind: r.statefulSets, volumes: [{ nfs }] },
  mixed: { kind: r.statefulSets, volumes: [claim('mirrored'), claim('many')] },
  recreate: { kind: r.deployments, strategy: { type: 'Recreate' }, volumes: [claim('many')] },
  once: { kind: r.deployments, volumes: [claim('once')] },
  host: { kind: r.deployments, volumes: [{ hostPath }] },
  'host-set': { kind: r.statefulSets, volumes: [{ hostPath }] },
  shared: { kind: r.deployments, volumes: [claim('many')] },
};
const soleWriters = ['mixed', 'once', 'recreate', 'set'];

/** Starts all apps on one follower. */
async function start(cluster: SimCluster) {
  watchContainers(cluster, new Set());
  const api = cluster.client(cluster.leader!);
  const node = cluster.nodes.find((each) => each !== cluster.leader)!;
  const appOf = ({ pod }: RunningContainer) => pod.metadata.labels?.app ?? '';
  const appsWhere = (isThere: (container: RunningContainer) => boolean) =>
    runningContainers(cluster.world).filter(isThere).map(appOf).sort();

  const doubled = new Set<string>();
  containerHooks(cluster.world).onStart.add((container) => {
    if (appsWhere(({ host }) => host !== container.host).includes(appOf(container))) doubled.add(appOf(container));
  });

  const size = { storage: '1Mi' };
  for (const [name, mode] of Object.entries({ once: 'ReadWriteOnce', many: 'ReadWriteMany', mirrored: 'ReadWriteOnce' })) {
    const spec = { accessModes: [mode], storageClassName: name };
    if (name !== 'mirrored')
      await api.create(r.persistentVolumes, { metadata: { name }, spec: { ...spec, capacity: size, nfs } });
    await api.create(r.persistentVolumeClaims, {
      metadata: { name, namespace },
      spec: { ...spec, resources: { requests: size } },
    });
  }

  const preference = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node.name] }] };
  const affinity = { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] } };
  for (const [app, { kind, volumes, ...more }] of Object.entries(apps)) {
    const named = volumes.map((volume, index) => ({ name: `v${index}`, ...volume }));
    const spec = { affinity, containers: [containerSpec({ stopSeconds: 10 })], volumes: named };
    const workload = { selector: { matchLabels: { app } }, template: { metadata: { labels: { app } }, spec }, ...more };
    await api.create(kind as r.Resource, { metadata: { name: app, namespace }, spec: workload } as never);
  }

  const here = () => appsWhere(({ host }) => host === node.host);
  await eventually(cluster, () => here().length === Object.keys(apps).length);
  await cluster.sleep(5_000);
  return { api, node, here, elsewhere: () => appsWhere(({ host }) => host !== node.host), doubled: () => [...doubled].sort() };
}

const outages: Record<string, (cluster: SimCluster, node: SimNode) => unknown> = {
  'a partition': isolate,
  'a killed daemon': (_, node) => {
    node.isEnabled = false;
    node.daemon!.kill();
  },
};

for (const [name, begin] of Object.entries(outages)) {
  test(`${name} gives a share no second writer sooner than in Kubernetes`, () =>
    withCluster(3, async (cluster) => {
      const { api, node, here, elsewhere } = await start(cluster);
      begin(cluster, node);

      await eventually(cluster, () => elsewhere().includes('shared'), 10_000);
      await cluster.sleep(kubernetesMs - 10_000);
      assert.equal(elsewhere(), ['shared']);
      assert.equal(here(), Object.keys(apps).sort(), 'none is fenced');

      await cluster.sleep(30_000);
      assert.equal(elsewhere(), ['host', 'once', 'recreate', 'shared']);

      node.host.powerOff();
      const value = { key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' };
      await api.patch(r.nodes, node.name, 'json', [{ op: 'add', path: '/spec/taints/-', value }]);
      await eventually(cluster, () => elsewhere().length === Object.keys(apps).length, 15_000);
    }));
}

test('a node that shuts down stops each writer before it is replaced, and keeps those of host paths', () =>
  withCluster(3, async (cluster) => {
    const { node, here, elsewhere, doubled } = await start(cluster);
    const shutdown = node.shutDownHost();
    await eventually(cluster, () => elsewhere().length === soleWriters.length + 1, 60_000);
    await shutdown;

    await cluster.sleep(kubernetesMs / 2);
    node.boot();
    await eventually(cluster, () => here().length === 2, 60_000);
    assert.equal(
      [here(), elsewhere()],
      [
        ['host', 'host-set'],
        [...soleWriters, 'shared'],
      ],
    );

    assert.equal(
      doubled().filter((app) => soleWriters.includes(app)),
      [],
    );
    assert.is(cluster.state.list(r.pods, namespace).length, Object.keys(apps).length, 'no failed pod is left');
  }));

test.run();

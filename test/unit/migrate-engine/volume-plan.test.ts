/** Plans the volumes of imports, with the real scheduler and admission. */
import * as assert from 'uvu/assert';
import { planSummary } from '../../../src/cli/migrate/plan-text.ts';
import { helmCharts } from '../../../src/machinery/helm/helm-charts.ts';
import type { PersistentVolumeClaim, StorageClass } from '../../../src/machinery/kinds/kind-types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { fsGroupPolicy, localProvisioner, onNode } from '../../../src/machinery/volumes/local.ts';
import type { Archive, Entry } from '../../../src/migrate-engine/archive.ts';
import { creationsOf, type Plan } from '../../../src/migrate-engine/plan-types.ts';
import { VolumeAccess } from '../../../src/migrate-engine/source/volume-access.ts';
import { sourceVolumes } from '../../../src/migrate-engine/source-volumes.ts';
import { test } from '../../support/uvu.ts';
import { archiveOf, boundPair, entry, freeBytes, namespace, ownedBy, startTarget, titles, webhooks } from './fixtures.ts';

const { client, planned, close } = await startTarget();
const hostname = 'kubernetes.io/hostname';

test.before(async () => {
  for (const [name, cpu] of Object.entries({ a: '1', b: '1', c: '8' })) {
    const allocatable = { cpu, memory: '1Gi', pods: '99', 'ephemeral-storage': '10Gi' };
    const status = { allocatable, conditions: [{ type: 'Ready', status: 'True' }] };
    await client.create(r.nodes, { metadata: { name, labels: { [hostname]: name } }, status });
    await client.patch(r.nodes, name, 'merge', { spec: { taints: null } });
  }
});

test.after(close);

const localPath = (name: string, node = 'old', size?: string) =>
  boundPair(name, 'rancher.io/local-path', { hostPath: { path: '/p' }, nodeAffinity: onNode(node) }, size);
const nodesOf = ({ volumes }: Plan) => volumes.map(({ node }) => node);
const objectOf = <T>({ steps }: Plan, kind: string) => steps.find(({ object }) => object.kind === kind)!.object as T;

function withData(...entries: Entry[]): Archive {
  const archive = archiveOf(...entries);
  for (const { volume } of sourceVolumes(entries))
    archive.copies[volume.metadata.name] = { bytes: 10_240, files: 1, parts: [], exportId: archive.id };
  return archive;
}

function podSpec(claims: string[], more: object = {}, cpu = '0') {
  const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
  return { volumes, containers: [{ name: 'c', image: 'i', resources: { requests: { cpu } } }], ...more };
}

const workload = (app: string, spec: object, more: object = {}) => ({
  spec: { selector: { matchLabels: { app } }, template: { metadata: { labels: { app } }, spec }, ...more },
});
const deployment = (app: string, spec: object, more?: object) => entry(r.deployments, app, workload(app, spec, more));
const apart = (app: string) => {
  const terms = [{ topologyKey: hostname, labelSelector: { matchLabels: { app } } }];
  return { affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } } };
};

test('volumes go to the chosen node, else the node of the same name, else the least used one', async () => {
  const archive = withData(...['old', 'a', 'other'].flatMap((node) => localPath(node, node)));
  assert.equal(nodesOf(await planned(archive, { node: ['other=b'] })), ['c', 'a', 'b']);
});

test('a volume goes to the node that its pod selects, and a wrong --node is a problem', async () => {
  const archive = withData(...localPath('data'), deployment('app', podSpec(['data'], { nodeSelector: { [hostname]: 'b' } })));
  const plan = await planned(archive);
  assert.equal([nodesOf(plan), plan.problems, plan.warnings], [['b'], [], []]);

  const node = ['default/data=a'];
  assert.equal(titles((await planned(archive, { node })).problems), ['default/deployments.apps/app']);
  assert.equal((await planned(archive, { node, allowPending: true })).problems, []);
});

test('volumes that pods share move together to the node where all of them fit', async () => {
  const users = [deployment('small', podSpec(['own', 'shared'])), deployment('large', podSpec(['shared'], {}, '4'))];
  const plan = await planned(withData(...localPath('own', 'a'), ...localPath('shared', 'a'), ...users));
  assert.equal([nodesOf(plan), plan.problems], [['c', 'c'], []]);
});

test('the volumes of a StatefulSet with anti-affinity are spread', async () => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const more = { replicas: 3, volumeClaimTemplates: [{ metadata: { name: 'data' }, spec }] };
  const set = entry(r.statefulSets, 'db', workload('db', podSpec([], apart('db')), more));
  const plan = await planned(withData(set, ...[0, 1, 2].flatMap((ordinal) => localPath(`data-db-${ordinal}`))));
  assert.equal([nodesOf(plan).sort(), plan.problems], [['a', 'b', 'c'], []]);
});

test("the pod of an operator decides its volume's node", async () => {
  const owner = entry(helmCharts, 'db', { spec: { chart: 'db', version: '1' } });
  const ownerReferences = [{ ...ownedBy(owner).ownerReferences[0]!, controller: true }];
  const pod = entry(r.pods, 'db-1', { spec: podSpec(['data'], { nodeName: 'old' }, '4') }, { ownerReferences });
  assert.equal(nodesOf(await planned(withData(owner, pod, ...localPath('data')))), ['c']);
});

test('pods that share a volume but not a node, or that exceed an arriving quota, are problems', async () => {
  const quota = entry(r.resourceQuotas, 'few', { spec: { hard: { pods: '1' } } });
  const cases = [
    [deployment('web', podSpec(['data'], apart('web')), { replicas: 2 })],
    [deployment('web', podSpec(['data']), { replicas: 2 }), quota],
  ];
  for (const entries of cases) {
    const { problems } = await planned(withData(...localPath('data'), ...entries));
    assert.equal(titles(problems), ['default/deployments.apps/web']);
  }
});

test("the plan names pods that depend on the source's nodes", async () => {
  const specs = {
    free: {},
    selector: { nodeSelector: { 'node-role.kubernetes.io/control-plane': 'true' } },
    affinity: { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: onNode('old').required } } },
    files: { volumes: [{ name: 'v', hostPath: { path: '/srv' } }] },
  };
  const containers = [{ name: 'c', image: 'i' }];
  const pods = Object.entries(specs).map(([name, spec]) => entry(r.pods, name, { spec: { ...spec, containers } }));
  const { warnings } = await planned(archiveOf(...pods));
  assert.equal([...new Set(titles(warnings))], ['default/pods/selector', 'default/pods/affinity', 'default/pods/files']);
});

test('a PVC larger than every disk is a problem, until --size shrinks it to what holds its data', async () => {
  const archive = withData(...localPath('media', 'old', '1Ti'));
  for (const size of [[], ['default/media=1Mi']])
    assert.equal(titles((await planned(archive, { size })).problems), ['default/persistentvolumeclaims/media']);

  const plan = await planned(archive, { size: ['default/media=2Gi'] });
  const { spec } = objectOf<PersistentVolumeClaim>(plan, 'PersistentVolumeClaim');
  assert.equal([plan.problems, plan.volumes[0]?.bytes, spec?.resources?.requests?.storage], [[], 2 ** 31, '2Gi']);
  for (const wrong of ['default/media=big', 'default/typo=1Gi', '1Gi'])
    assert.is((await planned(archive, { size: [wrong] }).catch((error) => error)).code, 'Usage');
});

test('volumes of one node are separated if no disk has space for both', async () => {
  const archive = withData(...localPath('one'), ...localPath('two'));
  for (const copy of Object.values(archive.copies)) copy.parts = [{ bytes: freeBytes * 0.6, sha256: '' }];
  assert.equal(nodesOf(await planned(archive)), ['a', 'b']);
});

test('the plan warns if the nodes lack the space for the second replicas', async () => {
  const network = { csi: { driver: 'example.com', volumeHandle: 'h' } };
  const archive = withData(...['one', 'two', 'three'].flatMap((name) => boundPair(name, 'any', network)));
  for (const copy of Object.values(archive.copies)) copy.parts = [{ bytes: freeBytes * 0.6, sha256: '' }];
  assert.ok(titles((await planned(archive)).warnings).includes('nodes'));
});

test("a hostPath volume without node affinity is on its pod's node, and is not read on a guessed one", async () => {
  const entries = [
    entry(r.nodes, 'x'),
    entry(r.nodes, 'y'),
    ...boundPair('migrate', '', { hostPath: { path: import.meta.dirname } }),
  ];
  const pod = entry(r.pods, 'app', { spec: podSpec(['migrate'], { nodeName: 'y' }) });
  const progress = { begin: () => undefined, add: () => undefined, warn: () => undefined };

  for (const [node, all] of Object.entries({ any: entries, y: [...entries, pod] })) {
    const access = new VolumeAccess({ entries: all }, { withPods: true, podImage: 'i' });
    assert.is(access.copied[0]?.node, node);
    assert.is((await access.open(access.copied[0]!, undefined, progress).catch((error) => error)).code, 'Usage');
  }
});

test('fsGroup stays without effect where it had none in the source', async () => {
  const csi = { driver: 'example.com', volumeHandle: 'h' };
  const sources = [{ hostPath: { path: '/p' } }, { local: { path: '/p' } }, { csi }, { csi: { ...csi, fsType: 'ext4' } }];
  const { steps } = await planned(withData(...sources.flatMap((source, index) => boundPair(`v${index}`, 'any', source))));
  const policies = steps.map(({ object }) => object.metadata.annotations?.[fsGroupPolicy]);
  assert.equal(policies, ['None', undefined, 'None', undefined]);
});

const driver = 'driver.longhorn.io';
const longhorn = [
  ...boundPair('data', driver, { csi: { driver, volumeHandle: 'h' }, storageClassName: 'longhorn' }),
  entry(r.storageClasses, 'longhorn', { provisioner: driver, parameters: { numberOfReplicas: '3' } }),
  entry(r.csiDrivers, driver, { spec: {} }),
  entry(r.customResourceDefinitions, 'volumes.longhorn.io'),
  entry(webhooks, 'longhorn-webhook-validator'),
  entry(r.daemonSets, 'longhorn-manager', {}, { namespace }),
  entry(r.deployments, 'csi-attacher'),
  entry(r.configMaps, 'neighbor'),
];

test('Longhorn is left out, and its class is served as mirrored, or as --class says', async () => {
  const plan = await planned(withData(...longhorn));
  const { provisioner, parameters } = objectOf<StorageClass>(plan, 'StorageClass');
  const names = creationsOf(plan).map(({ object }) => object.metadata.name);
  assert.equal([names, plan.problems], [['longhorn', 'neighbor', 'data'], []]);
  assert.equal(
    [provisioner, parameters, plan.volumes[0]?.storageClass.parameters],
    [localProvisioner, { copies: '2' }, parameters],
  );

  const single = await planned(withData(...longhorn), { class: ['longhorn=local'] });
  assert.not.ok(objectOf<StorageClass>(single, 'StorageClass').parameters);
  assert.is(single.volumes[0]?.storageClass.metadata.name, 'local');
});

test('a PVC whose data is not in the export blocks the import, and leaving it out is a warning', async () => {
  const archive = archiveOf(...longhorn, deployment('app', podSpec(['data'])));
  const claim = 'default/persistentvolumeclaims/data';
  assert.equal(titles((await planned(archive)).problems), [claim]);
  assert.ok(titles((await planned(archive, { except: [claim] })).warnings).includes(claim));
});

test('storage outside the source keeps its driver, and needs no copy', async () => {
  const cephClusters = { ...r.configMaps, group: 'ceph.rook.io', resource: 'cephclusters', kind: 'CephCluster' };
  const rook = (enable: boolean) => [
    deployment('rook-ceph-operator', podSpec([])),
    entry(cephClusters, 'ceph', { spec: { external: { enable } } }),
  ];
  const planFor = (driver: string, ...more: Entry[]) => {
    const archive = withData(...localPath('own'), deployment('app', podSpec(['own', 'data'])), ...more);
    archive.entries.push(
      entry(r.csiDrivers, driver, { spec: {} }),
      ...boundPair('data', driver, { csi: { driver, volumeHandle: 'h' } }),
    );
    return planned(archive);
  };

  const plans = [
    await planFor('rook-ceph.rbd.csi.ceph.com', ...rook(true)),
    await planFor('proxmox.rbd.csi.ceph.com'),
    await planFor('linstor.csi.linbit.com', deployment('linstor-csi-controller', podSpec([]))),
  ];
  for (const { problems, omitted } of plans)
    assert.equal([problems, omitted.filter(({ reason }) => reason === 'add-on')], [[], []]);

  const internal = await planFor('rook-ceph.rbd.csi.ceph.com', ...rook(false));
  assert.ok(titles(internal.problems).includes('default/persistentvolumeclaims/data'));
});

test('the workloads of LINSTOR and Mayastor are left out, but not the other engines of OpenEBS', async () => {
  const ofOpenEbs = ['io-engine', 'etcd', 'nats', 'obs-callhome', 'localpv-provisioner'].map((name) => `openebs-${name}`);
  const workloads = ['linstor-controller', 'ha-controller', ...ofOpenEbs].map((name) => deployment(name, podSpec([])));
  const { steps } = await planned(archiveOf(...workloads));
  assert.equal(
    steps.map(({ object }) => object.metadata.name),
    ['openebs-localpv-provisioner'],
  );
});

test('a pod that waits for a device plugin is only a warning, and its volume stays on the node of the same name', async () => {
  const containers = [{ name: 'c', image: 'i', resources: { limits: { 'example.com/gpu': '1' } } }];
  const plan = await planned(withData(...localPath('data', 'b'), deployment('app', podSpec(['data'], { containers }))));
  assert.equal([nodesOf(plan), plan.problems, titles(plan.warnings)], [['b'], [], ['default/deployments.apps/app']]);
});

function affectedExport(fields: Partial<Archive> = {}): Archive {
  const archive = withData(...localPath('own'), deployment('large', podSpec(['own'], {}, '99')));
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.9' }] } };
  archive.entries.push(
    ...longhorn.slice(0, 4),
    deployment('metallb-speaker', podSpec([])),
    entry(r.services, 'web', { spec: { type: 'LoadBalancer', ports: [{ port: 80 }] }, status }),
  );
  return { ...archive, ...fields };
}

const namesOf = (remarks: readonly { object: string }[]) => titles(remarks).map((title) => title.split('/').at(-1));
const effectsOf = ({ omitted, addresses, problems }: Plan) => [omitted, addresses, problems].map(namesOf);

test('an import replaces add-ons, requests addresses and stops at pods that cannot run, in each format', async () => {
  const all = [[driver, 'metallb-speaker'], ['web'], ['data', 'large']];
  assert.equal(effectsOf(await planned(affectedExport())), all);
  assert.equal(effectsOf(await planned(affectedExport({ format: 1 }))), all);
});

test("the plan's JSON has the keys of 1.0.0", async () => {
  const summary = planSummary(await planned(affectedExport()));
  const expectKeys = (value: object | undefined, ...keys: string[]) => {
    for (const key of keys) assert.ok(value && key in value, key);
  };

  expectKeys(summary, 'create', 'imported');
  expectKeys(summary.volumes[0], 'object', 'from', 'to', 'bytes');
  expectKeys(summary.omitted[0], 'object', 'reason');
  expectKeys(summary.warnings[0], 'object', 'message');
  expectKeys(summary.problems[0], 'object', 'message');
});

test.run();

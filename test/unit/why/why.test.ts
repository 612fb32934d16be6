/** The message for each reason: the cluster state, the decisions, and what `kontiki why` makes of them. */

import * as assert from 'uvu/assert';
import { type DeviceState, deviceAnnotations } from '../../../src/machinery/devices/device-users.ts';
import type { Decision, RefusalCause } from '../../../src/machinery/diagnosis/decisions.ts';
import { type Finding, findingAnnotation } from '../../../src/machinery/diagnosis/findings.ts';
import type { KubeObject, Node, Pod } from '../../../src/machinery/kinds/types.ts';
import type { UsageResponse } from '../../../src/machinery/metrics/usage.ts';
import { networkAttachmentDefinitions } from '../../../src/machinery/network/network-attachments.ts';
import { type FullDisk, fullDiskAnnotation } from '../../../src/machinery/nodes/full-disk.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { forbidden } from '../../../src/machinery/values/status.ts';
import { fillsUpAnnotation, fillsUpValue } from '../../../src/machinery/volumes/filling-up.ts';
import { localSource } from '../../../src/machinery/volumes/local.ts';
import { replicaRecordAnnotation, replicaRecordText } from '../../../src/machinery/volumes/replica-record.ts';
import { dnsService } from '../../../src/network/dns/dns-service.ts';
import { ingressController } from '../../../src/routing/ingress/classes.ts';
import { ingressRoutes } from '../../../src/routing/traefik/types.ts';
import { placementMessage } from '../../../src/scheduler/placement-messages.ts';
import { decisionText } from '../../../src/why/decision-text.ts';
import type { NodeProblem } from '../../../src/why/explanation.ts';
import { explainer } from '../../../src/why/index.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { test } from '../../support/uvu.ts';
import { testClient } from '../api/test-client.ts';
import { deploymentNamed, nodeNamed, serviceNamed } from '../controllers/cluster.ts';
import { holding } from '../scheduler/devices/offers.ts';

const nowMs = Date.parse('2026-01-01T12:00:00Z');
const ago = (seconds: number) => new Date(nowMs - seconds * 1_000).toISOString();

async function world() {
  const clock = Object.assign(new ManualClock(), { wallMs: () => nowMs });
  const client = await testClient();
  const decided = new Map<string, Decision>();
  const records = (key: string) => {
    const decision = decided.get(key);
    return decision ? [{ atMs: nowMs - 5_000, decision }] : [];
  };
  /** The listening ports; undefined if they cannot be queried. */
  const open: { ports?: number[] } = {};
  const probePort = async (_: string, port: number) => open.ports && (open.ports.includes(port) ? 'open' : 'refused');
  const usage: UsageResponse = { items: [], missing: [] };
  const problems: NodeProblem[] = [];
  const disabled: string[] = [];
  const explain = explainer({
    isDisabled: (name) => disabled.includes(name),
    decisions: async () => records,
    probePort,
    usage: async () => usage,
    namespacedResources: () => [],
    nodeProblems: () => problems,
    clock,
  });
  const { signal } = new AbortController();
  const request = (query: Record<string, string>) => explain({ query: new URLSearchParams(query), client, signal });
  const add = (resource: r.Resource, ...objects: Partial<KubeObject>[]) =>
    Promise.all(
      objects.map((object) =>
        client.put(resource, { ...object, metadata: { creationTimestamp: ago(3_600), ...object.metadata } }),
      ),
    );
  // Decisions that are older than their namespace are hidden.
  await add(r.namespaces, { metadata: { name: 'default' } });
  return { client, decided, request, add, open, usage, problems, disabled };
}

/** An event about an object in `default`. Without a finding, it is from an earlier release. */
const eventOf = (kind: string, name: string, { finding, fieldPath, ...event }: EventFacts) =>
  ({
    metadata: {
      name: `${name}-${event.reason}`,
      namespace: 'default',
      ...(finding && { annotations: { [findingAnnotation]: JSON.stringify(finding) } }),
    },
    involvedObject: { kind, name, ...(fieldPath && { fieldPath }) },
    ...{ type: 'Warning', lastTimestamp: ago(1), ...event },
  }) as never;

interface EventFacts {
  type?: 'Normal';
  reason: string;
  message: string;
  finding?: Finding;
  fieldPath?: string;
  lastTimestamp?: string;
}

const pod = (name: string, status: Pod['status'], spec: Partial<NonNullable<Pod['spec']>> = {}): Pod => ({
  ...{ apiVersion: 'v1', kind: 'Pod' },
  metadata: { name, namespace: 'default', labels: { app: 'web' } },
  spec: { nodeName: 'a', containers: [{ name: 'web', image: 'web:1', ports: [{ name: 'http', containerPort: 80 }] }], ...spec },
  status,
});
const unbound = (name: string) => pod(name, { phase: 'Pending' }, { nodeName: undefined as never });
const container = (rest: object) => ({ name: 'web', image: 'web:1', imageID: '', ready: false, restartCount: 0, ...rest });
const readiness = (status: string) => [{ type: 'Ready', status }];

test('a pod that was killed for memory: how its memory grew until then', async () => {
  const { request, add, usage, client } = await world();
  const terminated = { exitCode: 137, reason: 'OOMKilled', startedAt: ago(4_000), finishedAt: ago(300) };
  const restarted = container({
    ready: true,
    restartCount: 1,
    state: { running: { startedAt: ago(290) } },
    lastState: { terminated },
  });
  await add(r.pods, pod('web', { phase: 'Running', containerStatuses: [restarted], conditions: readiness('True') }));
  const { why } = await request({ of: 'pod/web' });
  assert.is(
    why.some((text) => text.includes('before it was killed')),
    false,
  );
  const at = [3_900, 2_000, 310, 60].map((seconds) => nowMs / 1_000 - seconds);
  const { uid = '' } = (await client.get(r.pods, 'web', { namespace: 'default' })).metadata;
  usage.items.push({
    kind: 'pods',
    namespace: 'default',
    name: 'web',
    uid,
    node: 'a',
    at,
    memory: [20, 40, 63, 5].map((each) => each * 2 ** 20),
  });
  assert.match(
    (await request({ of: 'pod/web' })).text,
    /the pod's memory went from 20 MiB to 63 MiB in 60 min: kontiki top pod web -n default shows the graph/,
  );
});

test('a pod that fits nowhere: how many nodes for which reason, with the numbers, and what would help', async () => {
  const { request, add, decided } = await world();
  await add(r.pods, unbound('big'));
  const memory = { resource: 'memory', wanted: 4 * 2 ** 30, free: 1.25 * 2 ** 30, most: 8 * 2 ** 30 };
  const taint = { key: 'gpu', value: 'yes', effect: 'NoSchedule' };
  const refusals = [
    { filter: 'NodeResourcesFit', reason: 'Insufficient memory', count: 2, nodes: ['a', 'b'], short: memory },
    { filter: 'TaintToleration', reason: 'untolerated', count: 1, nodes: ['c'], taint },
  ];
  decided.set('pods/default/big', { type: 'unplaced', nodes: 3, refusals });
  const why =
    '3 nodes checked: 2 lack memory (it requests 4 GiB, at most 1.25 GiB is free) and 1 has the taint gpu=yes:NoSchedule';
  const response = await request({ of: 'pod/big' });
  assert.is(
    response.text,
    `Pod default/big: Pending
  ${why}
To fix it: free 4 GiB of memory on one node.
To fix it: tolerate the taint gpu=yes:NoSchedule.
Decisions:
  5 s ago: not scheduled: ${why}
`,
  );
});

test('a pod that gets no device shows for which request, and who holds the devices', async () => {
  const { request, add, decided } = await world();
  await add(r.pods, unbound('train'));
  await add(r.resourceClaims, holding('other', 'gpu-0'));
  const lack = { claim: 'train-gpu', request: 'gpu', deviceClass: 'gpu', tainted: 0, wanted: 1, incomplete: false } as const;
  const refusals = [
    { filter: 'DynamicResources', reason: 'few', count: 1, nodes: ['a'], devices: { ...lack, matching: 1, free: 0 } },
    { filter: 'DynamicResources', reason: 'none', count: 2, nodes: ['b', 'c'], devices: { ...lack, matching: 0, free: 0 } },
  ];
  decided.set('pods/default/train', { type: 'unplaced', nodes: 3, refusals });
  const { text } = await request({ of: 'pod/train' });
  assert.match(
    text,
    '1 has too few free devices of class gpu for request gpu of ResourceClaim train-gpu (it needs 1, at most 0 of 1 are free) and 2 have no device of class gpu',
  );
  assert.match(text, 'gpu: gpu-0 in pool a is used by default/other-user');
  assert.match(text, 'To check: would one of these help?\n  - delete a pod that uses such a device\n  - check that a DRA driver');
});

test('a pod whose host port is taken shows by whom, as far as the caller may know them', async () => {
  const { request, add, decided, client } = await world();
  await add(r.pods, unbound('edge'));
  const reason = "node(s) didn't have free ports for the requested pod ports";
  const holders = [
    { what: 'ingress' as const, port: '80' },
    { what: 'service' as const, name: 'git/ssh', port: '22' },
  ];
  const refusals = [{ filter: 'NodePorts', reason, count: 2, nodes: ['a', 'b'], holders }];
  decided.set('pods/default/edge', { type: 'unplaced', nodes: 2, refusals });
  const hidden = await request({ of: 'pod/edge' });
  assert.equal(hidden.why, [
    '2 nodes checked: all have port 80 in use for Ingresses and Gateways and port 22 in use by another service',
  ]);
  await client.put(r.services, { metadata: { name: 'ssh', namespace: 'git' } } as never);
  assert.match((await request({ of: 'pod/edge' })).why[0]!, 'port 22 in use by service git/ssh');
});

test('a rollout that waits for its own host port or its own volume names the strategy Recreate', async () => {
  const { request, add, decided } = await world();
  await add(r.nodes, nodeNamed('a'));
  const status = { replicas: 2, updatedReplicas: 1, availableReplicas: 1 };
  await add(r.deployments, { ...deploymentNamed('web', 1), status } as never);
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
  await add(r.pods, pod('old', { phase: 'Running', conditions: readiness('True') }, { volumes }));
  await add(r.pods, pod('new', { phase: 'Pending' }, { nodeName: undefined as never, volumes }));
  const refusal = (filter: string, more: object) => ({ filter, reason: 'taken', count: 1, nodes: ['a'], ...more });
  const deadlockReport = async (...refusals: ReturnType<typeof refusal>[]) => {
    decided.set('pods/default/new', { type: 'unplaced', nodes: 1, refusals });
    const { why, fixes } = await request({ of: 'deploy/web' });
    const [circle] = why.filter((text) => text.includes('is deadlocked'));
    return [circle?.match(/needs (.+), which/)?.[1], fixes.some((fix) => fix.includes('"type":"Recreate"'))];
  };
  const holder = (name: string) => refusal('NodePorts', { holders: [{ what: 'pod', name, port: '80' }] });
  assert.equal(await deadlockReport(holder('default/old')), ['host port 80', true]);
  assert.equal(await deadlockReport(holder('default/other')), [undefined, false]);
  assert.equal(await deadlockReport(refusal('VolumeRestrictions', {})), ['the ReadWriteOncePod PVC db', true]);

  const tie = refusal('SharedVolumes', { cause: { type: 'claim-shared', name: 'db', node: 'a' } });
  const repelled = refusal('InterPodAffinity', { cause: { type: 'anti-affinity-unmet' } });
  assert.equal(await deadlockReport(tie, repelled), [undefined, false]);
  const older = pod('older', { phase: 'Running', conditions: readiness('True') }, { volumes });
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web-1', uid: 'web-1', controller: true }];
  await add(r.pods, { ...older, metadata: { ...older.metadata, ownerReferences } });
  assert.equal(await deadlockReport(tie, repelled), ['a place on a beside its PVC db', true]);
});

test('a pod that anti-affinity keeps from its volume names the pod that shares the PVC', async () => {
  const { request, add, decided } = await world();
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'db' } }];
  const first = pod('first', { phase: 'Running' }, { volumes });
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web-1', uid: 'web-1', controller: true }];
  await add(r.pods, { ...first, metadata: { ...first.metadata, ownerReferences } });
  await add(r.pods, pod('second', { phase: 'Pending' }, { volumes, nodeName: undefined }));
  const refusals = [
    { filter: 'VolumeBinding', reason: '', count: 2, nodes: ['b', 'c'], cause: { type: 'volume-unreachable' } as const },
    { filter: 'InterPodAffinity', reason: '', count: 1, nodes: ['a'], cause: { type: 'anti-affinity-unmet' } as const },
  ];
  decided.set('pods/default/second', { type: 'unplaced', nodes: 3, refusals });

  const { why, fixes } = await request({ of: 'pod/second' });
  assert.match(why[0] ?? '', 'it shares a PVC with first');
  assert.equal(fixes, ['run only one pod on this PVC, or give each a PVC of its own']);
});

test('a pod that waits for a device shows who holds it, and where it is missing', async () => {
  const { request, add, decided } = await world();
  const zigbee = 'home.example/zigbee';
  await add(r.pods, unbound('home'));
  const node = (name: string, ...states: DeviceState[]) =>
    ({ metadata: { name, annotations: deviceAnnotations(states) }, status: {} }) as never;
  const gpu = { resource: 'example.com/gpu', device: 'GPU-1', pod: 'shop/ai' };
  await add(r.nodes, node('a', { resource: zigbee, device: '/dev/serial/x' }, gpu));
  await add(r.nodes, node('b', { resource: zigbee, device: '/dev/ttyUSB0', pod: 'default/other' }));
  const short = { resource: zigbee, wanted: 1, free: 0, most: 1 };
  const refusals = [{ filter: 'NodeResourcesFit', reason: `Insufficient ${zigbee}`, count: 2, nodes: ['a', 'b'], short }];
  decided.set('pods/default/home', { type: 'unplaced', nodes: 2, refusals });
  assert.equal((await request({ of: 'pod/home' })).why, [
    `2 nodes checked: all lack ${zigbee} (it requests 1, none is free)`,
    `${zigbee}: /dev/serial/x on a is missing or unhealthy, /dev/ttyUSB0 on b is used by default/other`,
  ]);
  assert.ok((await request({ of: 'node/a' })).why.includes('shop/ai uses its device GPU-1 (example.com/gpu)'));
});

test('a service and an Ingress show on which nodes others hold their port', async () => {
  const { request, add } = await world();
  const node = (name: string, address: string, ports: string) => ({
    metadata: { name, annotations: { 'kontiki.io/taken-ports': ports } },
    spec: { podCIDR: '10.42.1.0/24' },
    status: { addresses: [{ type: 'InternalIP', address }], conditions: readiness('True') },
  });
  await add(r.nodes, node('a', '192.0.2.1', '22,80') as never, node('b', '192.0.2.2', '') as never);
  await add(r.services, {
    metadata: { name: 'ssh', namespace: 'default' },
    spec: { type: 'LoadBalancer', clusterIP: '10.43.0.9', ports: [{ port: 22 }] },
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.2' }] } },
  } as never);
  await add(r.endpointSlices, {
    metadata: { name: 'ssh-1', namespace: 'default', labels: { 'kubernetes.io/service-name': 'ssh' } },
    ports: [{ port: 2222 }],
    endpoints: [{ addresses: ['10.42.1.2'] }],
  } as never);
  const { state, why } = await request({ of: 'svc/ssh' });
  assert.equal([state, why[0]], ['working, but not on every machine', 'Another process is using port 22 on a']);
  await add(r.ingressClasses, { metadata: { name: 'own' }, spec: { controller: ingressController } } as never);
  await add(r.ingresses, { metadata: { name: 'web', namespace: 'default' }, spec: { ingressClassName: 'own' } } as never);
  assert.equal((await request({ of: 'ing/web' })).why, ['Another process is using port 80 on a. Ingresses are not served there']);
});

test('a pod whose volume is on a lost node shows which one', async () => {
  const { request, add, decided } = await world();
  await add(r.pods, unbound('db'));
  const cause = { type: 'volume-lost', volume: 'pvc-1', node: 'two', state: 'not ready' } as const;
  const refusals = [{ filter: 'VolumeBinding', reason: 'lost', cause, count: 3, nodes: ['one', 'three', 'two'] }];
  decided.set('pods/default/db', { type: 'unplaced', nodes: 3, refusals });
  const { text } = await request({ of: 'pod/db' });
  assert.match(text, 'all cannot reach its volume pvc-1, on the disk of two, which is not ready');
  assert.match(text, 'To check: would this help?\n  - bring two back online');
});

test('a pod that fits only on another node than its local volume is offered a move of the volume', async () => {
  const { request, add, decided } = await world();
  const pod = unbound('db');
  await add(r.pods, {
    ...pod,
    spec: { ...pod.spec, volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] },
  } as never);
  await add(r.nodes, { metadata: { name: 'one' }, status: {} } as never);
  const bound = { spec: { volumeName: 'pv' }, status: { phase: 'Bound' } };
  await add(r.persistentVolumeClaims, { metadata: { name: 'data', namespace: 'default' }, ...bound } as never);
  await add(r.persistentVolumes, { metadata: { name: 'pv' }, spec: { csi: localSource('pv', 'one') } } as never);
  const refusals = [
    { filter: 'NodeAffinity', reason: '', cause: { type: 'labels-missing' } as const, count: 1, nodes: ['one'] },
    { filter: 'VolumeBinding', reason: '', cause: { type: 'volume-unreachable' } as const, count: 1, nodes: ['two'] },
  ];
  decided.set('pods/default/db', { type: 'unplaced', nodes: 2, refusals });
  assert.match((await request({ of: 'pod/db' })).text, 'kontiki volume move data --to two -n default');
});

test('a scheduled pod that waits for its volume on its node reports that', async () => {
  const { request, add, decided } = await world();
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'data-db-0' } }];
  await add(r.pods, pod('db-0', { phase: 'Pending' }, { nodeName: undefined as never, volumes }));
  decided.set('pods/default/db-0', { type: 'placed', node: 'a', nodes: 3, fitting: 2, points: 80 });
  const { why, fixes } = await request({ of: 'pod/db-0' });
  assert.equal(why, ['it will be bound to a as soon as its volume can be used there', 'no known cause was found']);
  assert.equal(fixes, []);
});

const refusalTable: [cause: RefusalCause | undefined, why: string, fix?: string][] = [
  [{ type: 'claim', name: 'data', is: 'missing' }, 'all wait for its PVC data, which does not exist', 'create the PVC data'],
  [
    { type: 'claim', name: 'p-tmp', is: 'not made' },
    'all wait for its PVC p-tmp, which has not been created yet',
    'wait until the PVC p-tmp is created',
  ],
  [
    { type: 'volume-moving', volume: 'pvc-1', to: 'two' },
    'all wait for its volume pvc-1, which is moving to two',
    'wait for the move to finish',
  ],
  [{ type: 'machine-not-named' }, 'all are not the target node of this DaemonSet pod'],
  [
    { type: 'volumes-at-limit' },
    'all have reached the volume attach limit of the CSI driver',
    'move a pod with such a volume off a node',
  ],
  [{ type: 'driver-missing', driver: 'nfs.example' }, 'all lack the CSI driver nfs.example', 'install nfs.example on a node'],
  [undefined, 'all reject it: as an earlier release said it'],
];
test('what keeps a pod off nodes is reported in plain words; for earlier releases, in theirs', () => {
  const reason = 'as an earlier release said it';
  const deadlockReport = refusalTable.map(([cause]) => {
    const refusal = { filter: 'VolumeBinding', reason, ...(cause && { cause }), count: 2, nodes: [] };
    return placementMessage({ type: 'unplaced', nodes: 2, refusals: [refusal] });
  });
  assert.equal(
    deadlockReport,
    refusalTable.map(([, why, fix]) => ({ why: `2 nodes checked: ${why}`, fixes: fix ? [fix] : [] })),
  );
});

const terminated = { exitCode: 1, reason: 'Error', startedAt: ago(12), finishedAt: ago(10) };
const back = { reason: 'CrashLoopBackOff', message: 'waits' };
const podTable: [what: string, pod: Pod, state: string, why: RegExp][] = [
  [
    'a crashing program',
    pod('p', {
      phase: 'Running',
      containerStatuses: [container({ restartCount: 3, state: { waiting: back }, lastState: { terminated } })],
    }),
    'CrashLoopBackOff',
    /restarted 3 times; it last terminated 10 s ago with exit code 1 after 2 s; the next start is delayed/,
  ],
  [
    'too little memory',
    pod('p', {
      phase: 'Running',
      containerStatuses: [
        container({
          restartCount: 1,
          state: { waiting: back },
          lastState: { terminated: { ...terminated, exitCode: 137, reason: 'OOMKilled' } },
        }),
      ],
    }),
    'CrashLoopBackOff',
    /exit code 137, OOMKilled: it exceeded its memory limit/,
  ],
  [
    'an image that is not there',
    pod('p', {
      phase: 'Pending',
      containerStatuses: [container({ state: { waiting: { reason: 'ErrImagePull', message: 'no such tag' } } })],
    }),
    'ErrImagePull',
    /^the image web:1 of container web is not available: no such tag$/,
  ],
  [
    'a pod that was evicted',
    pod('p', { phase: 'Failed', reason: 'Evicted', message: 'The node was low on resource: memory.' }),
    'Failed',
    /^Evicted: The node was low on resource: memory$/,
  ],
  [
    'gates',
    pod('p', { phase: 'Pending' }, { nodeName: undefined as never, schedulingGates: [{ name: 'quota' }] }),
    'Pending',
    /^1 scheduling gate blocks it: quota$/,
  ],
  [
    'a sidecar that is not ready',
    pod(
      'p',
      {
        phase: 'Running',
        initContainerStatuses: [container({ name: 'proxy', state: { running: { startedAt: ago(60) } } })],
        containerStatuses: [container({ ready: true, state: { running: {} } })],
      },
      { initContainers: [{ name: 'proxy', restartPolicy: 'Always' }] },
    ),
    'running, not ready',
    /^1 container not ready yet: proxy$/,
  ],
  [
    'a job that is held up by its second container',
    pod(
      'p',
      {
        phase: 'Running',
        containerStatuses: [
          container({ name: 'work', state: { terminated: { exitCode: 0 } } }),
          container({ name: 'proxy', ready: true, state: { running: {} } }),
        ],
      },
      { restartPolicy: 'Never', containers: ['work', 'proxy'].map((name) => ({ name, image: 'web:1' })) },
    ),
    'running',
    /^work has terminated with exit code 0, but the pod is still running proxy$/,
  ],
  [
    'complete',
    pod('p', {
      phase: 'Running',
      startTime: ago(600) as never,
      conditions: readiness('True'),
      containerStatuses: [container({ ready: true })],
    }),
    'running and ready',
    /^it has been on a for 10 min$/,
  ],
];

for (const [what, object, state, why] of podTable) {
  test(`a pod: ${what}`, async () => {
    const { request, add } = await world();
    await add(r.nodes, nodeNamed('a'));
    await add(r.pods, object);
    const response = await request({ of: 'po/p' });
    assert.is(response.state, state);
    assert.match(response.why[0] ?? '', why);
  });
}

test('an image that is there does not help a pod that always asks the registry', async () => {
  const { request, add } = await world();
  await add(r.nodes, { ...nodeNamed('a'), status: { images: [{ names: ['docker.io/library/web:1'] }] } } as never);
  const containers = [{ name: 'web', image: 'web:1', imagePullPolicy: 'Always' }];
  const waiting = { reason: 'ImagePullBackOff', message: 'no such tag' };
  await add(r.pods, pod('p', { phase: 'Pending', containerStatuses: [container({ state: { waiting } })] }, { containers }));
  const { why, fixes } = await request({ of: 'pod/p' });
  assert.match(why[0] ?? '', /^a has the image web:1, but container web has imagePullPolicy Always/);
  assert.match(fixes[0] ?? '', 'IfNotPresent');
});

test("a volume's image that cannot be pulled is not taken for the container's", async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('a'));
  const containerStatuses = [container({ state: { waiting: { reason: 'ImagePullBackOff' } } })];
  const volumes = [{ name: 'model', image: { reference: 'model:2' } }];
  await add(r.pods, pod('p', { phase: 'Pending', containerStatuses }, { volumes }));
  const finding: Finding = { type: 'image-not-pulled', image: 'model:2', why: 'not found' };
  await add(r.events, eventOf('Pod', 'p', { reason: 'Failed', message: '', finding }));

  assert.equal((await request({ of: 'pod/p' })).why, ['the image model:2 of volume model is not available: not found']);
});

test('a pod that waits for a long pull shows its progress, until the pull has ended', async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('a'));
  const waiting = { reason: 'ContainerCreating' };
  await add(r.pods, pod('p', { phase: 'Pending', containerStatuses: [container({ state: { waiting } })] }));

  const finding: Finding = { type: 'pull-progress', image: 'web:1', arrivedBytes: 2 ** 20, totalBytes: 2 ** 30 };
  await add(r.events, eventOf('Pod', 'p', { type: 'Normal', reason: 'Pulling', message: '', finding, lastTimestamp: ago(9) }));
  assert.equal((await request({ of: 'pod/p' })).why, ['its node is pulling the image web:1: 1 MiB of 1 GiB received']);
  await add(r.events, eventOf('Pod', 'p', { type: 'Normal', reason: 'Pulled', message: '' }));
  assert.equal((await request({ of: 'pod/p' })).why, ['container web is being created', 'no known cause was found']);
});

test('a stalled pull names its endpoint, unless an earlier attempt has shown an outage', async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('a'));
  const containerStatuses = [container({ state: { waiting: { reason: 'ImagePullBackOff' } } })];
  await add(r.pods, pod('p', { phase: 'Pending', containerStatuses }, { containers: [{ name: 'web', image: 'web:1' }] }));
  const progress = { arrivedBytes: 0, totalBytes: 0, source: 'https://r.test', isStalled: true } as const;
  const finding: Finding = { type: 'pull-progress', image: 'web:1', ...progress };
  await add(r.events, eventOf('Pod', 'p', { type: 'Normal', reason: 'Pulling', message: '', finding }));
  const { why, fixes } = await request({ of: 'pod/p' });
  for (const [text = ''] of [why, fixes]) assert.match(text, 'https://r.test');

  const outage: Finding = { type: 'image-not-pulled', image: 'web:1', why: 'timed out', isAway: true };
  await add(r.events, eventOf('Pod', 'p', { reason: 'Failed', message: '', finding: outage, lastTimestamp: ago(600) }));
  assert.is((await request({ of: 'pod/p' })).causes?.[0]?.code, 'registry-unreachable');
});

test('a mistyped pull secret is compared with those of the namespace', async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('a'));
  const secret = (name: string, type: string) => ({ metadata: { name, namespace: 'default' }, type });
  await add(r.secrets, secret('regcre', 'Opaque'), secret('regcred', 'kubernetes.io/dockerconfigjson'));
  const containerStatuses = [container({ state: { waiting: { reason: 'ImagePullBackOff' } } })];
  const spec = { containers: [{ name: 'web', image: 'web:1' }], imagePullSecrets: [{ name: 'regcrd' }] };
  await add(r.pods, pod('p', { phase: 'Pending', containerStatuses }, spec));
  const secrets = [{ name: 'regcrd', fit: 'missing' as const }];
  const finding: Finding = { type: 'image-not-pulled', image: 'web:1', why: 'denied', refusal: 'denied', secrets };
  await add(r.events, eventOf('Pod', 'p', { reason: 'Failed', message: '', finding }));

  assert.match((await request({ of: 'pod/p' })).fixes[0] ?? '', /\bregcred\b/);
});

test("a pod without credentials is told of its namespace's pull secret, and of the key that its own may lack", async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('a'));
  await add(r.secrets, { metadata: { name: 'regcred', namespace: 'default' }, type: 'kubernetes.io/dockerconfigjson' } as never);
  const containerStatuses = [container({ state: { waiting: { reason: 'ImagePullBackOff' } } })];
  const spec = { containers: [{ name: 'web', image: 'web:1' }], imagePullSecrets: [{ name: 'opaque' }] };
  await add(r.pods, pod('p', { phase: 'Pending', containerStatuses }, spec));
  const secrets = [{ name: 'opaque', fit: 'other-registry' as const }];
  const finding: Finding = { type: 'image-not-pulled', image: 'web:1', why: 'denied', refusal: 'denied', secrets };
  await add(r.events, eventOf('Pod', 'p', { reason: 'Failed', message: '', finding }));

  const [fix = ''] = (await request({ of: 'pod/p' })).fixes;
  for (const name of ['regcred', '.dockerconfigjson']) assert.match(fix, name);
});

test('a pod whose tag could not be checked names the endpoint, until a later pull has checked it', async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('a'));
  await add(r.pods, pod('p', { phase: 'Running', containerStatuses: [container({ ready: true, state: { running: {} } })] }));
  const pulled = (more: { finding?: Finding; lastTimestamp?: string }) => {
    const event: { involvedObject: object } = eventOf('Pod', 'p', { type: 'Normal', reason: 'Pulled', message: '', ...more });
    return add(r.events, { ...event, involvedObject: { ...event.involvedObject, fieldPath: 'spec.containers{web}' } } as never);
  };

  await pulled({ finding: { type: 'tag-unchecked', image: 'web', why: 'https://r.test: timed out' }, lastTimestamp: ago(9) });
  assert.match(String((await request({ of: 'pod/p' })).notes), /web may be outdated.*https:\/\/r\.test: timed out/);
  await pulled({});
  assert.equal((await request({ of: 'pod/p' })).notes ?? [], []);
});

test('a Deployment shows its rollout and why its new pods are not ready; a service and an Ingress why they route nowhere', async () => {
  const { request, add } = await world();
  const progress = { type: 'Progressing', status: 'False', reason: 'ProgressDeadlineExceeded' };
  const status = { replicas: 4, updatedReplicas: 1, availableReplicas: 3, conditions: [progress] };
  const waiting = { reason: 'ImagePullBackOff', message: 'no such tag' };
  await add(r.deployments, { ...deploymentNamed('web', 3), status } as never);
  await add(r.pods, pod('web-2', { phase: 'Pending', containerStatuses: [container({ state: { waiting } })] }));
  await add(r.services, serviceNamed('web'), serviceNamed('lost', 'nobody'));
  const deployment = await request({ of: 'deploy/web' });
  assert.is(deployment.state, 'rollout stuck, 3 of 3 available');
  assert.match(deployment.why[0] ?? '', /^a rollout is stuck: 1 of 3 pods updated, 3 old; maxSurge 25%, maxUnavailable 25%/);
  assert.match(deployment.why[1] ?? '', /^web-2 is ImagePullBackOff: the image web:1/);
  assert.equal((await request({ of: 'svc/lost' })).why, ['no pod in default has the labels app=nobody']);
  assert.is((await request({ of: 'service/web' })).why[0], 'none of the 1 pod that it selects is ready');
  const backend = { service: { name: 'lost', port: { number: 80 } } };
  await add(r.ingresses, {
    metadata: { name: 'shop', namespace: 'default' },
    spec: { ingressClassName: 'other', defaultBackend: backend },
  } as never);
  assert.equal((await request({ of: 'ing/shop' })).why, ['IngressClass other does not exist']);
  await add(r.ingressClasses, { metadata: { name: 'own' }, spec: { controller: ingressController } } as never);
  await add(r.ingresses, {
    metadata: { name: 'all', namespace: 'default' },
    spec: { ingressClassName: 'own', defaultBackend: backend },
  } as never);
  const noReadyPodMessage =
    'Service lost has no ready pod, so its clients get HTTP 503: no pod in default has the labels app=nobody';
  assert.equal((await request({ of: 'ing/all' })).why, [noReadyPodMessage]);
});

const named = (name: string) => ({ name, namespace: 'default' });
const sliceOf = (service: string, port: object, targetRef?: object) => ({
  metadata: { ...named(service), labels: { 'kubernetes.io/service-name': service } },
  addressType: 'IPv4',
  ports: [port],
  endpoints: [{ addresses: ['10.1.1.1'], conditions: { ready: true }, targetRef }],
});

test('a service whose ports have other names than those of its endpoints, or than its pods know', async () => {
  const { request, add } = await world();
  const nas = { metadata: named('nas'), spec: { clusterIP: '10.43.0.9', ports: [{ port: 8080 }] } };
  const web = { ...serviceNamed('web'), spec: { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 'https' }] } };
  await add(r.services, nas as never, web as never);
  await add(r.endpointSlices, sliceOf('nas', { name: 'http', port: 80 }) as never);
  await add(r.pods, pod('web-1', { phase: 'Running', conditions: readiness('True'), podIP: '10.42.0.2' }));
  const other = 'port 8080 has no name, but its endpoint port is named http; the names must match';
  const service = await request({ of: 'svc/nas' });
  assert.equal([service.state, service.why, service.fixes], ['leads nowhere', [other], ['set the name of port 8080 to http']]);
  const connection = await request({ from: 'web-1', to: 'nas:8080' });
  assert.equal([connection.state, connection.why], ['refused', [`Service nas has no usable endpoint: ${other}`]]);
  assert.equal((await request({ of: 'svc/web' })).why, [
    'port 80 has targetPort "https", which none of its pods declares; they declare http',
  ]);
  await add(r.ingressClasses, { metadata: { name: 'own' }, spec: { controller: ingressController } } as never);
  const defaultBackend = { service: { name: 'nas', port: { number: 8080 } } };
  await add(r.ingresses, { metadata: named('nas'), spec: { ingressClassName: 'own', defaultBackend } } as never);
  assert.equal((await request({ of: 'ing/nas' })).why, [`Service nas has no usable port, so its clients get HTTP 503: ${other}`]);
});

test('an Ingress that an old annotation gives to others, and a service whose port its pod does not name', async () => {
  const { request, add, open } = await world();
  const annotations = { 'kubernetes.io/ingress.class': 'traefik' };
  await add(r.ingresses, { metadata: { ...named('old'), annotations }, spec: {} } as never);
  const old = await request({ of: 'ing/old' });
  assert.equal(old.why, ['IngressClass traefik does not exist; it is set by the annotation kubernetes.io/ingress.class']);
  const spec = { type: 'LoadBalancer', clusterIP: '10.43.0.9', selector: { app: 'web' }, ports: [{ port: 53, targetPort: 81 }] };
  await add(r.services, { metadata: named('dns'), spec } as never);
  await add(r.endpointSlices, sliceOf('dns', { port: 81 }, { kind: 'Pod', name: 'web-1' }) as never);
  await add(r.pods, pod('web-1', { phase: 'Running', conditions: readiness('True'), podIP: '10.1.1.1' }));
  assert.equal((await request({ of: 'svc/dns' })).why, [
    'it has no external IP address yet',
    '10.43.0.9 routes to 1 ready pod: 10.1.1.1',
    'pod web-1 declares no port 81, only 80: possibly nothing listens on it',
  ]);
  open.ports = [80];
  const closed = await request({ of: 'svc/dns' });
  assert.is(closed.state, 'leads to a port at which no program listens');
  assert.is(closed.why.at(-1), 'nothing in pod web-1 listens on port 81, or only on 127.0.0.1; it declares 80');
  assert.equal(closed.fixes, ['set its targetPort to the port that the container listens on']);
  open.ports = [81];
  assert.equal((await request({ of: 'svc/dns' })).state, 'no address outside yet');
});

test('a network name that another device holds is reported until it is free', async () => {
  const { add, request } = await world();
  await add(r.services, {
    ...serviceNamed('music'),
    ...{ spec: { type: 'ExternalName', externalName: 'music.example' } },
  });
  const message = 'music.local belongs to another device in the network, which keeps it';
  const taken = { reason: 'NameTaken', message, finding: { type: 'name-taken', name: 'music.local' } } as const;
  await add(r.events, eventOf('Service', 'music', { ...taken, lastTimestamp: ago(60) }));
  const { why, fixes } = await request({ of: 'svc/music' });
  assert.equal([why.at(-1), fixes], [message, ['choose a name other than music.local, or rename the other device']]);
  const free = { reason: 'NameAnnounced', message: '', finding: { type: 'name-free', name: 'music.local' } } as const;
  await add(r.events, eventOf('Service', 'music', free));
  assert.equal((await request({ of: 'svc/music' })).fixes, []);
});

test('an IngressRoute shows what blocks its clients', async () => {
  const { request, add } = await world();
  const own = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
  await add(r.ingressClasses, { metadata: { name: 'ours', annotations: own }, spec: { controller: ingressController } } as never);
  await add(r.services, { metadata: named('web'), spec: { selector: { app: 'web' }, ports: [{ port: 80 }] } } as never);
  const rule = (path: string, more: object) => ({
    match: `PathPrefix(\`${path}\`)`,
    services: [{ name: 'web', port: 80 }],
    ...more,
  });
  const routes = [rule('/', {}), rule('/staff', { middlewares: [{ name: 'login' }] })];
  await add(ingressRoutes[0]!, { metadata: named('shop'), spec: { routes } } as never);
  const { state, why } = await request({ of: 'ingressroute/shop' });
  assert.is(state, 'not wholly served');
  assert.match(
    why.join('\n'),
    /default\/login does not exist[\s\S]*Service web get HTTP 503: no pod in default has the labels app=web/,
  );
  const annotations = { 'kubernetes.io/ingress.class': 'traefik' };
  await add(ingressRoutes[0]!, { metadata: { ...named('theirs'), annotations }, spec: { routes } } as never);
  assert.is((await request({ of: 'ingressroutes.traefik.io/theirs' })).state, 'not served here');

  await add(ingressRoutes[1]!, { metadata: named('old'), spec: { routes } } as never);
  assert.is((await request({ of: 'ingressroute/old' })).state, 'not wholly served');
});

/** An Ingress of the cluster, and a service with a pod that responds. */
async function withIngress(backend: string, annotations: Record<string, string>, spec: object = {}) {
  const { request, add, client } = await world();
  await add(r.ingressClasses, { metadata: { name: 'own' }, spec: { controller: ingressController } } as never);
  await add(r.services, serviceNamed('web'));
  await add(r.endpointSlices, sliceOf('web', { name: 'web', port: 80 }) as never);
  const defaultBackend = { service: { name: backend, port: { name: 'web' } } };
  await add(r.ingresses, {
    metadata: { ...named('web'), annotations },
    spec: { ingressClassName: 'own', defaultBackend, ...spec },
  } as never);
  return {
    request: () => request({ of: 'ingress/web' }),
    hideSecrets: () => {
      client.intercept = ({ resource }) => {
        if (resource === 'secrets') throw forbidden({ group: '', resource }, '', 'no');
      };
    },
  };
}

test('an Ingress that denies all requests is not reported as served, even to a user who may not read Secrets', async () => {
  const login = { 'nginx.ingress.kubernetes.io/auth-type': 'basic', 'nginx.ingress.kubernetes.io/auth-secret': 'staff' };
  const { request, hideSecrets } = await withIngress('web', login);
  const seen = await request();
  assert.equal(
    [seen.state, seen.why, seen.fixes],
    [
      'not fully served',
      ['No client can authenticate with Secret staff: it does not exist'],
      ['add valid credentials to the Secret staff'],
    ],
  );
  hideSecrets();
  const hidden = await request();
  assert.is(hidden.state, 'perhaps not served');
  assert.is(
    hidden.why[0],
    'its authentication settings are in Secrets that you have no permission to read; if they are invalid, all clients are denied: default/staff',
  );
});

test('a user who may not read Secrets sees everything else, whatever it is called', async () => {
  const { request, hideSecrets } = await withIngress('secret-santa', {}, { tls: [{ secretName: 'cert' }] });
  const missing = 'Service secret-santa does not exist. Requests get HTTP 503';
  assert.is((await request()).why.length, 2);
  hideSecrets();
  const { state, why, fixes } = await request();
  assert.equal([state, why[0], fixes], ['not fully served', missing, ['create Service secret-santa, or reference another one']]);
  assert.match(why[1] ?? '', /^its certificate is in the Secret default\/cert, which you have no permission to read/);
});

test('an Ingress with a plugin of Kong that is not there, or that may not be read', async () => {
  const { request, add } = await world();
  await add(r.ingressClasses, { metadata: { name: 'kontiki' }, spec: { controller: 'kontiki.io/ingress' } } as never);
  const annotations = { 'konghq.com/plugins': 'sign-in' };
  const spec = { ingressClassName: 'kontiki', rules: [] };
  await add(r.ingresses, { metadata: { ...named('shop'), annotations }, spec } as never);
  assert.match((await request({ of: 'ing/shop' })).why.join(), /All requests are refused: KongPlugin sign-in does not exist/);
});

test('a CronJob shows what the pod of its latest run waits for', async () => {
  const { request, add, client } = await world();
  await add(r.cronJobs, { metadata: named('backup'), spec: { schedule: '0 * * * *', concurrencyPolicy: 'Forbid' } } as never);
  const { uid } = (await client.get(r.cronJobs, 'backup', { namespace: 'default' })).metadata;
  const ownerReferences = [{ apiVersion: 'batch/v1', kind: 'CronJob', name: 'backup', uid }];
  await add(r.jobs, {
    metadata: { ...named('backup-1'), ownerReferences },
    spec: { selector: { matchLabels: { app: 'web' } } },
  } as never);
  const waiting = { reason: 'CreateContainerConfigError', message: 'secret "s3" not found' };
  await add(r.pods, pod('backup-1-x', { phase: 'Pending', containerStatuses: [container({ state: { waiting } })] }));
  const reason = 'Failed';
  const finding: Finding = { type: 'missing', kind: 'Secret', name: 's3' };
  const event = { reason, message: 'Error: no such Secret', fieldPath: 'spec.containers{web}', finding };
  await add(r.events, eventOf('Pod', 'backup-1-x', event));
  const { why, fixes } = await request({ of: 'cj/backup' });
  assert.match(why[0] ?? '', /^backup-1-x is CreateContainerConfigError: .*secret "s3" not found$/);
  assert.equal(fixes, ['create the Secret s3 in default']);
});

const crashes: [ended: object, ...fixes: string[]][] = [
  [{ exitCode: 137, reason: 'OOMKilled' }, 'raise its memory limit of 20Mi, or make web use less'],
  [{ exitCode: 128, reason: 'StartError' }],
  [{ exitCode: 0 }, 'keep the process in web running (use a Job for a process that runs to completion)'],
  [{ exitCode: 3 }, 'make the process in web keep running: kubectl logs p -c web -n default --previous shows its last output'],
];
test('what would keep a container running depends on how it ended', async () => {
  for (const [terminated, ...fixes] of crashes) {
    const { request, add } = await world();
    const status = container({ restartCount: 1, state: { waiting: back }, lastState: { terminated } });
    const containers = [{ name: 'web', resources: { limits: { memory: '20Mi' } } }];
    await add(r.pods, pod('p', { phase: 'Running', containerStatuses: [status] }, { containers }));
    assert.equal((await request({ of: 'pod/p' })).fixes, fixes);
  }
});

test('a ReplicationController and a ReplicaSet show why pods are missing, and who sets their size', async () => {
  const { request, add } = await world();
  const metadata = { name: 'web', namespace: 'default' };
  const message = 'pods "web-" is forbidden: exceeded quota: few.';
  const failure = { type: 'ReplicaFailure', status: 'True', reason: 'FailedCreate', message };
  const status = { replicas: 1, readyReplicas: 0, conditions: [failure] };
  await add(r.replicationControllers, { metadata, spec: { replicas: 2, selector: { app: 'web' } }, status } as never);
  await add(r.replicaSets, { metadata, spec: { replicas: 2, selector: { matchLabels: { app: 'web' } } }, status } as never);
  const scaleTargetRef = { kind: 'ReplicationController', name: 'web' };
  await add(r.horizontalPodAutoscalers, { metadata, spec: { scaleTargetRef, maxReplicas: 4 } } as never);
  await add(r.pods, unbound('web-1'));
  const quota = 'pods cannot be created: pods "web-" is forbidden: exceeded quota: few';
  const pod = 'web-1 is Pending: the scheduler has not processed it yet';
  const controller = await request({ of: 'rc/web' });
  assert.is(controller.state, 'incomplete, 0 of 2 ready');
  assert.equal(controller.why, [quota, pod, 'it is scaled by HorizontalPodAutoscaler web, between 1 and 4: kontiki why hpa/web']);
  assert.equal((await request({ of: 'rs/web' })).why, [quota, pod]);
});

const refusal = 'pods "x-" is forbidden: exceeded quota: few';
const selector = { matchLabels: { app: 'web' } };
const unmadeTable: [resource: r.Resource, spec: object, status: object, message: string, why?: string][] = [
  [r.statefulSets, { replicas: 2, selector }, {}, `create Pod x-0 in StatefulSet x failed error: ${refusal}`],
  [r.daemonSets, { selector }, { desiredNumberScheduled: 2 }, `Error creating: ${refusal}`],
  [r.jobs, { selector }, {}, `Error creating: ${refusal}`],
  [r.cronJobs, { schedule: '@daily' }, {}, `Error creating job: ${refusal}`, `jobs cannot be created: ${refusal}`],
];
for (const [resource, spec, status, message, expected = `pods cannot be created: ${refusal}`] of unmadeTable) {
  test(`a ${resource.kind} whose pods are refused says so, until one was made`, async () => {
    const { request, add } = await world();
    const of = `${resource.kind}/x`;
    await add(resource, { metadata: { name: 'x', namespace: 'default' }, spec, status } as never);
    const finding: Finding = { type: 'not-created', why: refusal };
    const refused = { reason: 'FailedCreate', message, finding, lastTimestamp: ago(20) };
    await add(r.events, eventOf(resource.kind, 'x', refused));
    const { why, fixes } = await request({ of });
    assert.ok(why.includes(expected), why.join());
    assert.equal(fixes, []);
    await add(r.events, eventOf(resource.kind, 'x', { reason: 'SuccessfulCreate', message: 'Created', lastTimestamp: ago(10) }));
    assert.equal((await request({ of })).fixes, []);
  });
}

const onDelete = { updateStrategy: { type: 'OnDelete' } };
const partition = { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 1 } } };
const rolloutTable: [resource: r.Resource, spec: object, why: string, fixes: string[]][] = [
  [
    r.statefulSets,
    onDelete,
    'a rollout is in progress: 1 of 2 pods updated; a pod is updated only when it is deleted (OnDelete)',
    ['delete its old pods'],
  ],
  [
    r.statefulSets,
    { ...partition, ordinals: { start: 5 } },
    'a rollout is in progress: 1 of 2 pods updated; pods below ordinal 6 keep the old template (partition)',
    ['lower its partition'],
  ],
  [r.daemonSets, onDelete, '1 of 2 pods updated; a pod is updated only when it is deleted (OnDelete)', ['delete its old pods']],
  [r.daemonSets, {}, '1 of 2 pods updated', []],
];
for (const [resource, spec, why, fixes] of rolloutTable) {
  test(`a ${resource.kind} with old pods: ${why}`, async () => {
    const { request, add } = await world();
    const status = {
      ...{ readyReplicas: 2, updatedReplicas: 1, updateRevision: 'x-1', currentRevision: 'x-1' },
      ...{ desiredNumberScheduled: 2, currentNumberScheduled: 2, numberReady: 2, updatedNumberScheduled: 1 },
    };
    await add(resource, {
      metadata: { name: 'x', namespace: 'default' },
      spec: { replicas: 2, selector, ...spec },
      status,
    } as never);
    for (const revision of ['x-0', 'x-1']) {
      const ready = pod(revision, { phase: 'Running', conditions: readiness('True') });
      ready.metadata.labels = { app: 'web', 'controller-revision-hash': revision };
      await add(r.pods, ready);
    }
    const response = await request({ of: `${resource.kind}/x` });
    assert.equal([response.why, response.fixes], [[why], fixes]);
  });
}

test('pods that were evicted and replaced are not reported, unless others are missing', async () => {
  const { request, add } = await world();
  const evicted = (name: string) => pod(name, { phase: 'Failed', reason: 'Evicted', message: 'low on memory' });
  await add(r.pods, evicted('web-1'), pod('web-2', { phase: 'Running', conditions: readiness('True') }));
  for (const replicas of [1, 2]) {
    const status = { replicas, updatedReplicas: replicas, availableReplicas: 1 };
    await add(r.deployments, {
      ...deploymentNamed('web', replicas),
      metadata: { name: `web-${replicas}`, namespace: 'default' },
      status,
    } as never);
  }
  assert.equal((await request({ of: 'deploy/web-1' })).why, []);
  assert.equal((await request({ of: 'deploy/web-2' })).why, ['web-1 is Failed: Evicted: low on memory']);
});

test('lost nodes: a StatefulSet waits for its pod there, and a DaemonSet lists them beside the ineligible ones', async () => {
  const { request, add } = await world();
  const metadata = { name: 'x', namespace: 'default' };
  const lost = nodeNamed('a');
  lost.spec = { taints: [{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' }] };
  lost.status = { conditions: [{ type: 'Ready', status: 'Unknown', lastTransitionTime: ago(60) }] };
  await add(r.nodes, lost, nodeNamed('b'), {
    ...nodeNamed('c'),
    spec: { taints: [{ key: 'gpu', effect: 'NoSchedule' }] },
  } as Node);
  const template = { metadata: { labels: { app: 'web' } }, spec: { containers: [] } };
  await add(r.statefulSets, { metadata, spec: { replicas: 1, selector, template } } as never);
  const leaving = pod('x-0', { phase: 'Running' });
  const ownerReferences = [{ apiVersion: 'apps/v1', kind: 'StatefulSet', name: 'x', uid: 'x', controller: true }];
  Object.assign(leaving.metadata, { ownerReferences, deletionTimestamp: ago(5) });
  await add(r.pods, leaving);
  const { why, fixes } = await request({ of: 'sts/x' });
  assert.is(why[0], 'x-0 is being deleted: its node a is unreachable, so it is unknown whether the pod has stopped');
  assert.equal(fixes, ['bring that node back online, or wait until its lease expires (a few seconds after its last heartbeat)']);
  const none = { matchLabels: { app: 'none' } };
  await add(r.daemonSets, { metadata, spec: { selector: none, template }, status: { desiredNumberScheduled: 1 } } as never);
  assert.equal((await request({ of: 'ds/x' })).why, [
    'it creates no pods on nodes that are not ready: a',
    'it does not run on c: labels or taints do not match its node selector, affinity or tolerations',
  ]);
});

test('a Service whose only pod is still Ready, but on an unreachable node', async () => {
  const { request, add } = await world();
  const conditions = [{ type: 'Ready', status: 'Unknown', lastTransitionTime: ago(10) }];
  await add(r.nodes, { ...nodeNamed('a'), status: { conditions } } as Node);
  await add(r.pods, pod('db-1', { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }));
  await add(r.services, serviceNamed('web'));
  assert.match((await request({ of: 'service/web' })).why.join('\n'), 'db-1 is unknown: its node a has been unreachable');
});

const needsTwo = { minAvailable: 2, selector };
const failedSync = {
  type: 'DisruptionAllowed',
  status: 'False',
  reason: 'SyncFailed',
  message: 'found no controllers for pod "x"',
};
const budgetTable: [state: string, spec: object, status: object, why: string[], hasFix: boolean][] = [
  [
    '1 pod may be evicted now',
    needsTwo,
    { disruptionsAllowed: 1, desiredHealthy: 2, currentHealthy: 3 },
    ['it needs 2 healthy pods and has 3'],
    false,
  ],
  [
    'no pod may be evicted now',
    needsTwo,
    { disruptionsAllowed: 0, desiredHealthy: 2, currentHealthy: 2, disruptedPods: { 'web-2': ago(1) } },
    ['it needs 2 healthy pods and has 2', 'web-2 is being evicted', 'web-1 is Pending: the scheduler has not processed it yet'],
    true,
  ],
  [
    'no pod may be evicted',
    { maxUnavailable: 1, selector },
    { conditions: [failedSync] },
    ['the expected number of pods is unknown: found no controllers for pod "x"'],
    true,
  ],
  ['protects no pod', { selector: { matchLabels: { app: 'none' } } }, {}, ['no pod matches its selector'], true],
];
for (const [state, spec, status, why, hasFix] of budgetTable) {
  test(`a budget: ${state}`, async () => {
    const { request, add } = await world();
    await add(r.pods, unbound('web-1'));
    await add(r.podDisruptionBudgets, { metadata: { name: 'x', namespace: 'default' }, spec, status } as never);
    const response = await request({ of: 'pdb/x' });
    assert.equal([response.state, response.why, response.fixes.length > 0], [state, why, hasFix]);
  });
}

test('a Job that is left to another controller reports that', async () => {
  const { request, add } = await world();
  await add(r.jobs, { metadata: { name: 'x', namespace: 'default' }, spec: { managedBy: 'example.com/queue' } } as never);
  const why = 'it is managed by the controller example.com/queue, which is not built into Kontiki';
  assert.equal((await request({ of: 'job/x' })).why, [why]);
});

test('a PVC whose volume is permanently lost, and its pod, show where it was and what helps', async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('one'));
  await add(r.persistentVolumes, {
    metadata: { name: 'pvc-1', annotations: { 'kontiki.io/local-size': '1' } },
    spec: { csi: localSource('pvc-1', 'two') },
  } as never);
  await add(r.persistentVolumeClaims, {
    metadata: { name: 'data', namespace: 'default' },
    spec: { volumeName: 'pvc-1' },
    status: { phase: 'Bound' },
  } as never);
  const { state, why, fixes } = await request({ of: 'pvc/data' });
  assert.equal([state, why], ['Lost', ['its volume was on the disk of two, which was removed from the cluster']]);
  assert.match(fixes[0] ?? '', 'kontiki volume import data FILE -n default');
  await add(
    r.pods,
    pod('db', { phase: 'Pending' }, { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }),
  );
  const ofPod = await request({ of: 'pod/db' });
  assert.equal(ofPod.why, [`PVC data: ${why[0]}`]);
  assert.equal(ofPod.fixes, fixes);
});

test('a PVC with a replicated volume shows which replicas can be used, and what could be given up', async () => {
  const copies = { wanted: 2, step: 1, term: 1, current: ['one'], line: 1, behind: { two: { since: '2026-01-01T00:00:00Z' } } };
  const queryWithNodes = async (nodes: Record<string, 'True' | 'Unknown'>, more: object = {}) => {
    const { request, add } = await world();
    for (const [name, status] of Object.entries(nodes)) {
      const node = nodeNamed(name);
      await add(r.nodes, { ...node, status: { ...node.status, conditions: [{ type: 'Ready', status }] } } as never);
    }
    const annotations = { 'kontiki.io/local-size': '1', [replicaRecordAnnotation]: replicaRecordText({ ...copies, ...more }) };
    await add(r.persistentVolumes, {
      metadata: { name: 'pvc-1', annotations },
      spec: { csi: localSource('pvc-1', 'one'), claimRef: { name: 'data', namespace: 'default' } },
    } as never);
    await add(r.persistentVolumeClaims, {
      metadata: { name: 'data', namespace: 'default' },
      spec: { volumeName: 'pvc-1' },
      status: { phase: 'Bound' },
    } as never);
    return request({ of: 'pvc/data' });
  };
  const loss = 'accept the loss of those writes (kontiki volume accept-loss data -n default)';
  const whileUnreachable = await queryWithNodes({ one: 'Unknown', two: 'True' });
  assert.is(whileUnreachable.why[1], 'only one, which is not ready, has its latest writes');
  assert.equal(whileUnreachable.fixes, ['bring one back online', loss]);
  const alone = await queryWithNodes({ one: 'True' }, { behind: {} });
  assert.is(alone.why[1], '1 of 2 replicas are available, on one');
  assert.equal(alone.fixes, ['add a node that its pods can run on, with free space for a replica']);
  const healing = await queryWithNodes({ one: 'True', two: 'True' });
  assert.match(healing.why[2] ?? '', /^the replica on two has been out of sync for /);
  assert.equal(healing.fixes, []);
  const gone = await queryWithNodes({ two: 'True' });
  assert.equal([gone.state, gone.fixes[0]], ['Lost', loss]);
});

test('a PVC, a job, a cron job, an autoscaler and a node', async () => {
  const { request, add } = await world();
  const metadata = { name: 'x', namespace: 'default' };
  const put = (resource: r.Resource, spec: object, status: object = {}) => add(resource, { metadata, spec, status } as never);
  await add(r.storageClasses, { metadata: { name: 'local' }, volumeBindingMode: 'WaitForFirstConsumer' } as never);
  await put(r.persistentVolumeClaims, { storageClassName: 'local' }, { phase: 'Pending' });
  assert.is(
    (await request({ of: 'pvc/x' })).why[0],
    'its volume is provisioned when a pod uses it (StorageClass local: WaitForFirstConsumer)',
  );
  const disks = { metadata: { name: 'disks' }, provisioner: 'kontiki.io/local', volumeBindingMode: 'WaitForFirstConsumer' };
  await add(r.storageClasses, disks as never);
  const tuned = { storageClassName: 'disks', volumeAttributesClassName: 'fast' };
  await add(r.persistentVolumeClaims, {
    metadata: { ...metadata, name: 'files' },
    spec: tuned,
    status: { phase: 'Pending' },
  } as never);
  const never = 'node-local volumes do not support VolumeAttributesClass';
  assert.equal((await request({ of: 'pvc/files' })).why, [`StorageClass disks cannot provision a volume for it: ${never}`]);
  await add(r.persistentVolumeClaims, {
    metadata: { ...metadata, name: 'chosen' },
    spec: { storageClassName: 'disks', selector: { matchLabels: { disk: 'old' } } },
    status: { phase: 'Pending' },
  } as never);
  assert.match((await request({ of: 'pvc/chosen' })).fixes[0] ?? '', 'their storageClassName');
  const mistyped = { storageClassName: 'disks', dataSource: { kind: 'PersistentVolumeClaim', name: 'dta' } };
  await add(r.persistentVolumeClaims, {
    metadata: { ...metadata, name: 'clone' },
    spec: mistyped,
    status: { phase: 'Pending' },
  } as never);
  assert.match(JSON.stringify(await request({ of: 'pvc/clone' })), 'a data source that is ready');
  const failed = {
    type: 'Failed',
    status: 'True',
    reason: 'BackoffLimitExceeded',
    message: 'Job has reached the specified backoff limit',
  };
  await put(r.jobs, { completions: 2, backoffLimit: 1 }, { failed: 2, conditions: [failed] });
  const job = await request({ of: 'job/x' });
  assert.equal(job.why, [
    'BackoffLimitExceeded: Job has reached the specified backoff limit',
    '2 failures (backoffLimit allows 1)',
    'no known cause was found',
  ]);
  await put(r.cronJobs, { schedule: '30 12 * * *' });
  assert.is((await request({ of: 'cj/x' })).why[0], 'its next run is in 30 min (schedule "30 12 * * *", time zone UTC)');
  const often = {
    metadata: { ...metadata, name: 'often' },
    spec: { schedule: '@every 10m' },
    status: { lastScheduleTime: ago(240) },
  };
  await add(r.cronJobs, often as never);
  assert.is((await request({ of: 'cj/often' })).why[0], 'its next run is in 6 min (schedule "@every 10m", time zone UTC)');
  const cpu = (amounts: object) => ({ type: 'Resource', resource: { name: 'cpu', ...amounts } });
  const spec = {
    maxReplicas: 4,
    scaleTargetRef: { kind: 'Deployment', name: 'web' },
    metrics: [cpu({ target: { averageUtilization: 50 } })],
  };
  const limited = { type: 'ScalingLimited', status: 'True', message: 'more than the maximum' };
  const measured = [cpu({ current: { averageUtilization: 130 } })];
  await put(r.horizontalPodAutoscalers, spec, {
    currentReplicas: 4,
    desiredReplicas: 4,
    currentMetrics: measured,
    conditions: [limited],
  });
  assert.equal((await request({ of: 'hpa/x' })).why, ['cpu at 130%, target 50%', 'more than the maximum (1 to 4)']);
  const fast = { ...limited, reason: 'ScaleUpLimit', message: 'faster than the maximum scale rate' };
  await add(r.horizontalPodAutoscalers, {
    metadata: { ...metadata, name: 'slow' },
    spec,
    status: { conditions: [fast] },
  } as never);
  const slow = await request({ of: 'hpa/slow' });
  assert.equal([slow.why, slow.fixes], [[fast.message], ['allow larger steps in its policies (spec.behavior)']]);
  const fixes = { FailedGetResourceMetric: 'a request for that resource', FailedGetExternalMetric: 'install an adapter' };
  for (const [reason, fix] of Object.entries(fixes)) {
    const name = reason.toLowerCase();
    const status = { conditions: [{ type: 'ScalingActive', status: 'False', reason }] };
    await add(r.horizontalPodAutoscalers, { metadata: { ...metadata, name }, spec, status } as never);
    assert.match((await request({ of: `hpa/${name}` })).fixes.join(), fix);
  }
  const closed: Node = { ...nodeNamed('a'), spec: { unschedulable: true } };
  await add(r.nodes, closed);
  await add(r.pods, pod('web', { phase: 'Running' }));
  const selector = { matchLabels: { app: 'web' } };
  await put(r.podDisruptionBudgets, { selector }, { disruptionsAllowed: 0, desiredHealthy: 1, currentHealthy: 1 });
  const node = await request({ of: 'node/a' });
  assert.is(node.why[1], 'default/web cannot be evicted now: PodDisruptionBudget x needs 1 healthy pod and has 1');
});

test('a node that is evacuated says so', async () => {
  const { request, add } = await world();
  const metadata = { name: 'a', annotations: { 'kontiki.io/evacuating': 'true' } };
  const node: Node = { ...nodeNamed('a'), metadata, spec: { unschedulable: true } };
  await add(r.nodes, node);
  assert.match((await request({ of: 'node/a' })).fixes[0]!, 'kontiki member remove a --evacuate');
});

test('a PVC and a node show when their free space will run out', async () => {
  const { request, add } = await world();
  const annotations = { [fillsUpAnnotation]: fillsUpValue(nowMs, 9 * 3_600_000) };
  await add(r.nodes, { ...nodeNamed('a'), metadata: { name: 'a', annotations } });
  await add(r.persistentVolumes, { metadata: { name: 'pv', annotations }, spec: { csi: localSource('pv', 'a') } } as never);
  const claim = { metadata: { name: 'db', namespace: 'default' }, spec: { volumeName: 'pv' }, status: { phase: 'Bound' } };
  await add(r.persistentVolumeClaims, claim as never);
  assert.is((await request({ of: 'pvc/db' })).why[0], 'its volume will be full in about 9 hours');
  assert.ok((await request({ of: 'node/a' })).why.includes('its disk will be full in about 9 hours'));
});

test('a node and its PVCs name the largest users of a full disk, each with its way out', async () => {
  const explained = async (state: FullDisk['state'], atMs = nowMs) => {
    const { request, add } = await world();
    const users = [
      { type: 'volume', name: 'web/media', bytes: 6 * 2 ** 30 } as const,
      { type: 'images', bytes: 2 ** 30 } as const,
    ];
    const report: FullDisk = { atMs, state, freeBytes: 2 ** 30, capacityBytes: 8 * 2 ** 30, users };
    await add(r.nodes, {
      ...nodeNamed('a'),
      metadata: { name: 'a', annotations: { [fullDiskAnnotation]: JSON.stringify(report) } },
    });
    await add(r.persistentVolumes, { metadata: { name: 'pv' }, spec: { csi: localSource('pv', 'a') } } as never);
    const claim = { metadata: { name: 'db', namespace: 'default' }, spec: { volumeName: 'pv' }, status: { phase: 'Bound' } };
    await add(r.persistentVolumeClaims, claim as never);
    const text = async (of: string) => JSON.stringify(await request({ of }));
    return { node: await text('node/a'), claim: await text('pvc/db') };
  };

  for (const text of Object.values(await explained('full'))) {
    assert.match(text, 'PVC web/media (6 GiB) and images (1 GiB)');
    assert.match(text, /delete files in PVC web\/media.*kontiki image prune/);
    assert.not.match(text, 'tolerates');
  }
  assert.match((await explained('pressure')).node, 'tolerates node.kubernetes.io/disk-pressure');
  assert.match((await explained('recovering')).node, 'pressureTransitionSeconds');
  assert.not.match((await explained('full', nowMs - 3_600_000)).node, 'web/media', 'a stale report is ignored');
});

test('a node that a reboot has cordoned is not advised to be uncordoned', async () => {
  const { request, add } = await world();
  const metadata = { name: 'a', annotations: { 'kontiki.io/cordoned-for-reboot': 'true' } };
  await add(r.nodes, { ...nodeNamed('a'), metadata, spec: { unschedulable: true } } as Node);
  const text = JSON.stringify(await request({ of: 'node/a' }));
  assert.match(text, 'kontiki member reboot --status');
  assert.not.match(text, 'kubectl uncordon');
});

test("a pod is not advised to tolerate a taint that reports a node's state", () => {
  const fixFor = (state: string) => {
    const taint = { key: `node.kubernetes.io/${state}`, effect: 'NoSchedule' };
    const refusals = [{ filter: 'TaintToleration', count: 1, taint }];
    return placementMessage({ type: 'unplaced', nodes: 1, refusals } as never).fixes[0]!;
  };
  assert.match(fixFor('disk-pressure'), /^free disk space/);
  assert.match(fixFor('unschedulable'), /^uncordon/);
  for (const state of ['network-unavailable', 'not-ready', 'unreachable', 'memory-pressure', 'pid-pressure', 'out-of-service'])
    assert.match(fixFor(state), /^repair/);
});

test('node DNS: it answers, unless a policy blocks egress to it', async () => {
  const { request, add, client } = await world();
  await add(r.nodes, { ...nodeNamed('a'), spec: { podCIDRs: ['10.42.0.0/24'] } } as Node);
  await add(r.pods, pod('web', { phase: 'Running', podIP: '10.42.0.5', podIPs: [{ ip: '10.42.0.5' }] }));
  const ports = [{ name: 'dns', port: 53, protocol: 'UDP' }];
  await add(r.services, { metadata: dnsService, spec: { clusterIP: '10.43.0.10', clusterIPs: ['10.43.0.10'], ports } } as never);
  const state = async () => (await request({ from: 'web', to: 'kube-system/kube-dns:53/udp' })).state;
  assert.is(await state(), 'passes');
  const spec = { podSelector: {}, policyTypes: ['Egress'], egress: [] };
  await add(r.networkPolicies, { metadata: { name: 'shut', namespace: 'default' }, spec } as never);
  assert.is(await state(), 'refused');
  const egress = [{ to: [{ ipBlock: { cidr: '10.43.0.0/16' } }], ports: [{ protocol: 'UDP', port: 53 }] }];
  await client.patch(r.networkPolicies, 'shut', 'merge', { spec: { egress } }, { namespace: 'default' });
  assert.is(await state(), 'passes');
});

const lackTable: [finding: Finding | undefined, fix: string][] = [
  [{ type: 'runtime-away', endpoint: 'unix:///run/x.sock' }, 'start the container runtime at unix:///run/x.sock'],
  [{ type: 'network-wrong', place: '/etc/cni/net.d/10-flannel.conflist' }, 'correct /etc/cni/net.d/10-flannel.conflist'],
  [{ type: 'network-missing', folder: '/etc/cni/net.d' }, "apply the CNI plugin's manifest"],
  [{ type: 'network-plugin-missing', plugin: 'flannel' }, 'install the CNI plugin flannel on the node'],
  [
    { type: 'missing', kind: 'NetworkAttachmentDefinition', name: 'home', namespace: 'net' },
    'create the NetworkAttachmentDefinition home in net',
  ],
  [{ type: 'missing', kind: 'RuntimeClass', name: 'gvisor' }, 'create the RuntimeClass gvisor'],
  [{ type: 'runtime-handler-missing', handler: 'runsc' }, 'the handler runsc'],
  [{ type: 'sandbox-image-missing', image: 'pause:3.6' }, 'ctr -n k8s.io images import'],
];

test('what a node lacks for its pods comes with its fix, whatever the message', async () => {
  const { request, add } = await world();
  for (const [index, [finding, fix]] of lackTable.entries()) {
    const name = `web-${index}`;
    const message = 'failed to find plugin "of other words"';
    await add(r.pods, pod(name, { phase: 'Pending' }));
    await add(r.events, eventOf('Pod', name, { reason: 'FailedCreatePodSandBox', message, ...(finding && { finding }) }));
    assert.match((await request({ of: `pod/${name}` })).fixes[0]!, fix);
  }
  const [[finding, fix] = []] = lackTable;
  const whileUnreachable = nodeNamed('a');
  whileUnreachable.metadata.annotations = { [findingAnnotation]: JSON.stringify(finding) };
  whileUnreachable.status = { conditions: [{ type: 'Ready', status: 'False', message: 'no runtime' }] };
  await add(r.nodes, whileUnreachable);
  assert.match((await request({ of: 'node/a' })).fixes[0]!, fix!);
});

test('a container that its probe has killed: which one, what it reported, and when it restarts', async () => {
  const { request, add } = await world();
  const killed = { ...terminated, exitCode: 137 };
  const status = container({ restartCount: 1, state: { waiting: back }, lastState: { terminated: killed } });
  await add(r.pods, pod('p', { phase: 'Running', containerStatuses: [status] }));
  const probe = { probe: 'liveness', container: 'web' } as const;
  const findings: [reason: string, finding: Finding][] = [
    ['Unhealthy', { type: 'probe-failed', ...probe, answer: 'status 500' }],
    ['Killing', { type: 'probe-gave-up', ...probe }],
    ['BackOff', { type: 'restart-delayed', container: 'web', seconds: 20 }],
  ];
  for (const [reason, finding] of findings) await add(r.events, eventOf('Pod', 'p', { reason, message: 'any words', finding }));
  const { why, fixes } = await request({ of: 'pod/p' });
  assert.match(why[0]!, 'because its liveness probe failed (status 500); the next start is 20 s after its last exit');
  assert.match(fixes[0]!, /^fix its liveness probe/);

  const earlier = { reason: 'BackOff', message: 'any words', finding: findings[2]![1], lastTimestamp: ago(200) };
  await add(r.events, eventOf('Pod', 'p', earlier));
  assert.not.match((await request({ of: 'pod/p' })).why[0]!, '20 s after', 'the Event is about an earlier run');
});

test('an unready container shows its probe, also from events of an earlier release', async () => {
  for (const finding of [{ type: 'probe-failed', probe: 'startup', container: 'web', answer: 'refused' } as const, undefined]) {
    const { request, add } = await world();
    await add(r.pods, pod('p', { phase: 'Running', containerStatuses: [container({ state: { running: {} } })] }));
    const event = { reason: 'Unhealthy', message: 'Startup probe failed: refused', ...(finding && { finding }) };
    await add(r.events, eventOf('Pod', 'p', event));
    const expectedMessage = finding ? 'its startup probe failed: refused' : event.message;
    assert.is((await request({ of: 'pod/p' })).why[0], `1 container not ready (web): ${expectedMessage}`);
  }
});

test('an address on a secondary network: whose it is, and why its own node does not reach it', async () => {
  const { request, add } = await world();
  await add(r.nodes, nodeNamed('a'), {
    ...nodeNamed('b'),
    metadata: { name: 'b', annotations: { 'kontiki.io/network-policies': 'plugins' } },
  });
  const networks = [
    { name: 'kontiki', ips: ['10.42.0.5'], default: true },
    { name: 'default/home', ips: ['192.168.1.50'] },
  ];
  const media = pod('media', { phase: 'Running', podIP: '10.42.0.5', podIPs: [{ ip: '10.42.0.5' }] });
  media.metadata.annotations = { 'k8s.v1.cni.cncf.io/network-status': JSON.stringify(networks) };
  const near = pod('near', { phase: 'Running', podIP: '10.42.0.6', podIPs: [{ ip: '10.42.0.6' }] });
  const far = pod('far', { phase: 'Running', podIP: '10.42.1.6', podIPs: [{ ip: '10.42.1.6' }] }, { nodeName: 'b' });
  await add(r.pods, media, near, far);
  const config = '{"cniVersion": "1.0.0", "type": "macvlan"}';
  await add(networkAttachmentDefinitions, { metadata: { name: 'home', namespace: 'default' }, spec: { config } } as never);
  const to = '192.168.1.50:8123';
  const blocked = await request({ from: 'near', to });
  assert.equal([blocked.state, blocked.label], ['gets no answer', 'times out']);
  assert.match(
    blocked.why[1]!,
    "the client is on the pod's node a, where the kernel isolates the parent interface from its macvlan interfaces",
  );
  assert.equal(await request({ from: 'far', to }).then(({ state, why }) => [state, why]), [
    'passes',
    [
      '192.168.1.50 is the IP address of pod default/media in the network default/home',
      'no NetworkPolicy applies to it',
      'b delegates network policy to its CNI plugins, which may enforce additional policies',
    ],
  ]);
});

test('objects that the caller may not read are not mentioned; errors state what is wrong', async () => {
  const { request, add, client, decided } = await world();
  await add(r.pods, unbound('p'));
  decided.set('pods/default/p', { type: 'preempted', node: 'a', by: 'secret/vip' });
  client.intercept = ({ resource, namespace }) => {
    if (resource === 'nodes' || namespace === 'secret') throw forbidden({ group: '', resource }, '', 'no');
  };
  assert.is((await request({ of: 'pod/p' })).decisions[0]?.text, 'preempted on a by another pod, which has a higher priority');
  const refused = (query: Record<string, string>) =>
    request(query).then(
      () => 'an answer',
      (error: Error) => error.message,
    );
  assert.is(await refused({ of: 'pod/nobody' }), 'pods "nobody" not found in the namespace default');
  decided.set('pods/default/gone', { type: 'evicted', how: 'request', message: '', node: 'a', cordoned: true });
  await client.erase(r.namespaces, 'default');
  assert.is(
    await refused({ of: 'pod/gone' }),
    'pods "gone" not found in the namespace default, which does not exist',
    'its namespace may have been that of others',
  );
  await add(r.namespaces, { metadata: { name: 'default' } });
  assert.is((await request({ of: 'pod/gone' })).state, 'gone');
  assert.match(
    await refused({ of: 'secret/x' }),
    /^kontiki why does not support the resource type "secret"; supported types: pod, deployment/,
  );
  assert.match(await refused({ of: 'web' }), /^invalid object "web": use TYPE\/NAME/);
  assert.match(await refused({ of: 'node/a' }), /^nodes is forbidden/);
  assert.match(await refused({ from: 'p', to: 'db' }), /^"db" has no port: use FROM TO:PORT/);
});

const decisionTable: [Decision, string][] = [
  [
    { type: 'placed', node: 'a', nodes: 3, fitting: 2, points: 80, next: { node: 'b', points: 70 } },
    'scheduled on a: 2 of 3 nodes feasible; its score was 80, next best b with 70',
  ],
  [{ type: 'binding-failed', node: 'a', message: 'no.' }, 'could not be bound to a: no'],
  [{ type: 'evicted', how: 'taint', message: '', node: 'a', taints: ['gone'] }, 'evicted from a by its taint gone'],
  [
    { type: 'evicted', how: 'request', message: '', node: 'a', cordoned: true },
    'evicted from a by a drain: the node is cordoned',
  ],
  [{ type: 'evicted', how: 'machine', message: 'low on memory.', node: 'a' }, 'evicted from a by the node: low on memory'],
  [
    { type: 'restarted', container: 'web', restarts: 2, exitCode: 137, reason: 'Error', ranSeconds: 7, probe: 'liveness' },
    'container web restarted (restart 2): it had terminated with exit code 137 (killed) after 7 s because its liveness probe failed',
  ],
  [
    { type: 'failed-over', node: 'a', silentSeconds: 7, fenced: true },
    'failed over from a, which had been unreachable for 7 s and was fenced',
  ],
  [
    { type: 'scaled-by-load', from: 2, to: 4, metrics: [{ name: 'cpu', is: '130%', wanted: '50%' }], limit: 'at most 4' },
    'scaled from 2 to 4: cpu at 130%, target 50%; at most 4',
  ],
  [
    { type: 'rollout-step', set: 'web-1', from: 0, to: 1, wanted: 4, maxSurge: 1, maxUnavailable: 0 },
    'web-1 scaled from 0 to 1 pod (desired 4, maxSurge 1, maxUnavailable 0)',
  ],
  [{ type: 'rollout', is: 'stuck', revision: '2', message: 'too slow.' }, 'the rollout of revision 2 is stuck: too slow'],
  [
    { type: 'evicted', how: 'request', message: '', node: 'a', rebalanced: true },
    'moved from a to use a newly joined node (rebalancing)',
  ],
  [{ type: 'eviction-refused', message: 'needs 2.' }, 'its eviction was denied: needs 2'],
  [{ type: 'ended', is: 'Failed', reason: 'DeadlineExceeded', message: 'Job took too long' }, 'failed: Job took too long'],
  [{ type: 'ended', is: 'Suspended', reason: 'JobSuspended', message: 'Job suspended' }, 'suspended: no pods are created'],
];

test('each decision has its sentence', () => {
  assert.equal(
    decisionTable.map(([decision]) => decisionText(decision)),
    decisionTable.map(([, text]) => text),
  );
});

test('a node reports its bad connections and its slow disk', async () => {
  const { request, add, problems } = await world();
  await add(r.nodes, nodeNamed('a'), nodeNamed('b'));
  const fix = 'look at the cables';
  problems.push({ nodes: ['a', 'c'], cause: 'the network between a and c is bad', fix });
  problems.push({ nodes: 'all', cause: 'so are others', fix });
  const { why, fixes } = await request({ of: 'node/a' });
  assert.equal(why.slice(0, 2), ['the network between a and c is bad', 'so are others']);
  assert.is(fixes[0], fix);
  assert.is((await request({ of: 'node/b' })).why[0], 'so are others');
});

test('a node that pods only avoid is not reported as closed to them', async () => {
  const { request, add } = await world();
  const taints = [
    { key: 'kontiki.io/unsteady', effect: 'PreferNoSchedule' },
    { key: 'gpu', effect: 'NoSchedule' },
  ];
  await add(r.nodes, { ...nodeNamed('a'), spec: { taints } } as never);
  assert.equal((await request({ of: 'node/a' })).why.slice(0, 2), [
    'only pods that tolerate gpu:NoSchedule are scheduled on it',
    'pods that do not tolerate kontiki.io/unsteady:PreferNoSchedule prefer other nodes',
  ]);
});

test('a Service and an Ingress whose built-in is disabled', async () => {
  const { request, add, disabled } = await world();
  const metadata = { name: 'web', namespace: 'default' };
  await add(r.services, { metadata, spec: { type: 'LoadBalancer', ports: [{ port: 80 }] } } as never);
  await add(r.ingressClasses, { metadata: { name: 'own' }, spec: { controller: ingressController } } as never);
  await add(r.ingresses, { metadata, spec: { ingressClassName: 'own' } } as never);
  const has = async (of: string, code: string) => (await request({ of })).causes?.some((one) => one.code === code);
  const found = () => Promise.all([has('svc/web', 'built-in-disabled'), has('ing/web', 'ingress-not-served')]);
  assert.equal(await found(), [false, false]);

  disabled.push('load-balancer', 'ingress');
  assert.equal(await found(), [true, true]);
});

test.run();

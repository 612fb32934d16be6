/** Table tests of the smaller plans. */

import * as assert from 'uvu/assert';
import { planEndpoints } from '../../../src/controllers/endpoints/plan.ts';
import { endpointsPerSliceMax, planSlices, type SliceContent } from '../../../src/controllers/endpointslice/plan.ts';
import { assignToZones, zoneLabel, zoneShares } from '../../../src/controllers/endpointslice/zone-hints.ts';
import { planDependent } from '../../../src/controllers/garbage-collector/plan.ts';
import { nextPodCidr } from '../../../src/controllers/node-ipam/plan.ts';
import { planPodGc } from '../../../src/controllers/pod-gc/plan.ts';
import { rankForDeletion } from '../../../src/controllers/replicaset/plan.ts';
import { adjustedEvictionMs, datedTaints, evictionTimeMs } from '../../../src/controllers/taint-eviction/plan.ts';
import type { EndpointSlice, KubeObject, Node, Pod, Service, Toleration } from '../../../src/machinery/kinds/types.ts';
import { test } from '../../support/uvu.ts';
import { serviceNamed } from './cluster.ts';

interface PodTraits {
  node?: string;
  phase?: string;
  readySince?: string;
  cost?: number;
  restarts?: number;
  created?: string;
  ip?: string;
  ports?: [name: string, port: number][];
}

function podWith(name: string, traits: PodTraits = {}): Pod {
  const { node, phase = 'Running', readySince, cost, restarts = 0, created = '2030-01-01T00:00:00Z', ip, ports } = traits;
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name,
      namespace: 'default',
      uid: name,
      creationTimestamp: created,
      labels: { app: 'web' },
      ...(cost === undefined ? {} : { annotations: { 'controller.kubernetes.io/pod-deletion-cost': String(cost) } }),
    },
    spec: {
      ...(node ? { nodeName: node } : {}),
      containers: [
        { name: 'c', ports: (ports ?? [['http', 80]]).map(([port, containerPort]) => ({ name: port, containerPort })) },
      ],
    },
    status: {
      phase,
      ...(ip ? { podIP: ip } : {}),
      conditions: readySince ? [{ type: 'Ready', status: 'True', lastTransitionTime: readySince }] : [],
      containerStatuses: [{ name: 'c', restartCount: restarts, image: '', imageID: '', ready: false }],
    },
  };
}

const ready = { node: 'a', readySince: '2030-01-01T00:00:00Z' };
const rankTable: [why: string, goes: PodTraits, stays: PodTraits][] = [
  ['a pod without a node', {}, { node: 'a' }],
  ['a pending pod', { node: 'a', phase: 'Pending' }, { node: 'a' }],
  ['a pod that is not ready', { node: 'a' }, ready],
  ['a pod that costs less', { ...ready, cost: -5 }, ready],
  ['a pod on the fuller node', { ...ready, node: 'full' }, { ...ready, node: 'b' }],
  ['a pod ready for a shorter time', { ...ready, readySince: '2030-01-02T00:00:00Z' }, ready],
  ['a pod with more restarts', { ...ready, restarts: 3 }, ready],
  ['the younger pod', { ...ready, created: '2030-01-03T00:00:00Z' }, ready],
];
for (const [why, goes, stays] of rankTable) {
  test(`a ReplicaSet that shrinks deletes first ${why}`, () => {
    // The names favor the opposite order, so only the trait can decide.
    const pods = [podWith('a-stays', stays), podWith('z-goes', goes)];
    const related = [...pods, podWith('x', { ...ready, node: 'full' }), podWith('y', { ...ready, node: 'full' })];
    assert.is(rankForDeletion(pods, related)[0]?.metadata.name, 'z-goes');
  });
}

function sliceFrom(content: SliceContent, name: string): EndpointSlice {
  return { apiVersion: 'discovery.k8s.io/v1', kind: 'EndpointSlice', metadata: { name, labels: content.labels }, ...content };
}

const manyPods = (count: number, from = 0) =>
  Array.from({ length: count }, (_, index) =>
    podWith(`p-${String(from + index).padStart(4, '0')}`, {
      ...ready,
      ip: `10.0.${Math.floor((from + index) / 250)}.${(from + index) % 250}`,
    }),
  );

test('endpoints name their zone, and for whom they are near when the service asks for that', () => {
  const spec = { selector: { app: 'a' }, ports: [{ port: 80 }], trafficDistribution: 'PreferSameNode' };
  const service = { metadata: { name: 'near', namespace: 'default' }, spec } as unknown as Service;
  const pod = (name: string, nodeName: string, ready: string) =>
    ({
      metadata: { name, namespace: 'default', uid: name, labels: { app: 'a' } },
      spec: { nodeName, containers: [] },
      status: { podIP: `10.42.0.${name}`, phase: 'Running', conditions: [{ type: 'Ready', status: ready }] },
    }) as unknown as Pod;
  const pods = [pod('1', 'one', 'True'), pod('2', 'two', 'True'), pod('3', 'one', 'False')];
  const hintsOf = (trafficDistribution: string | undefined) => {
    const requested = { ...service, spec: { ...service.spec, trafficDistribution } } as Service;
    const zones = { of: (nodeName: string) => (nodeName === 'one' ? 'west' : undefined), shares: () => '' };
    const [slice] = planSlices(requested, pods, [], zones).create;
    assert.equal(
      slice?.endpoints.map(({ zone }) => zone),
      ['west', undefined, 'west'],
    );
    return slice?.endpoints.map(({ hints }) => hints);
  };
  const west = { forZones: [{ name: 'west' }] };
  assert.equal(hintsOf(undefined), [undefined, undefined, undefined]);
  assert.equal(hintsOf('PreferClose'), [west, undefined, undefined]);
  assert.equal(hintsOf('PreferSameNode'), [{ ...west, forNodes: [{ name: 'one' }] }, { forNodes: [{ name: 'two' }] }, undefined]);
});

test('topology-mode assigns endpoints to zones by their CPUs, or reports why it does not', () => {
  const node = (zone: string, cpu: string, more: { ready?: string; labels?: Record<string, string> } = {}) =>
    ({
      metadata: { name: zone, labels: { ...(zone && { [zoneLabel]: zone }), ...more.labels } },
      status: { allocatable: { cpu }, conditions: [{ type: 'Ready', status: more.ready ?? 'True' }] },
    }) as unknown as Node;
  const three = [node('a', '4'), node('b', '4'), node('c', '4')];
  const controlPlane = { 'node-role.kubernetes.io/control-plane': '' };
  const withRoleLabel = ({ metadata, ...rest }: Node): Node => ({
    ...rest,
    metadata: {
      ...metadata,
      labels: { ...metadata.labels, ...controlPlane },
      annotations: { 'kontiki.io/managed-role-label': 'true' },
    },
  });
  const few = (count: number, zones: number) =>
    `${count} ready endpoints are too few to distribute proportionally over ${zones} zones`;
  const table: [what: string, nodes: Node[], endpoints: string, expected: string][] = [
    ['one in each', three, 'abc', 'abc'],
    ['zones without give nothing away', three, 'aaabbbccc', 'aaabbbccc'],
    ['all in one zone are shared', three, 'aaa', 'cba'],
    ['by CPUs', [node('a', '8'), node('b', '4')], 'bbbaaa', 'abbaaa'],
    ['fewer than zones', three, 'ab', few(2, 3)],
    ['too unequal zones', [node('a', '1'), node('b', '9')], 'abb', few(3, 2)],
    ['one zone', [node('a', '4'), node('b', '4', { ready: 'False' })], 'aa', 'the ready nodes do not span multiple zones'],
    ['control planes do not count', [...three, node('', '4', { labels: controlPlane })], 'abc', 'abc'],
    ['those that Kontiki has labelled do', three.map(withRoleLabel), 'abc', 'abc'],
    ['a node without a zone', [...three, node('', '4')], 'abc', 'a ready node has no zone label or no allocatable CPU'],
    ['an endpoint without a zone', three, 'abc-', 'an endpoint is on a node without a zone label'],
    ['an endpoint in a zone without ready nodes', three, 'abcaxx', 'abcacb'],
  ];
  for (const [what, nodes, endpoints, expected] of table) {
    const given = assignToZones(
      [...endpoints].map((zone) => (zone === '-' ? undefined : zone)),
      zoneShares(nodes),
    );
    assert.is(typeof given === 'string' ? given : given.join(''), expected, what);
  }

  const pods = manyPods(4).map((pod, index) => ({ ...pod, spec: { ...pod.spec, nodeName: 'abbb'[index] } })) as Pod[];
  const planned = (annotations: Record<string, string>, nodes = three.slice(0, 2)) => {
    const service = serviceNamed('svc', 'web');
    const asking = {
      ...{ ...service, metadata: { ...service.metadata, annotations } },
      spec: { ...service.spec, trafficDistribution: 'PreferClose' },
    };
    const { create, zoneHints } = planSlices(asking, pods, [], { of: (name) => name, shares: () => zoneShares(nodes) });
    return [create[0]?.endpoints.map(({ hints }) => hints?.forZones?.[0]?.name).join(), zoneHints];
  };
  const mode = 'service.kubernetes.io/topology-mode';
  assert.equal(planned({ [mode]: 'Auto' }), ['a,a,b,b', { IPv4: '' }]);
  assert.equal(planned({ [mode]: 'Auto' }, three.slice(0, 1)), [',,,', { IPv4: 'the ready nodes do not span multiple zones' }]);
  assert.equal(planned({ [mode]: 'Disabled' }, []), ['a,b,b,b', undefined], 'trafficDistribution counts');
});

test('a service with both families has slices of each, and loses those of a family that it gives up', () => {
  const service = serviceNamed('svc', 'web');
  const pods = manyPods(2).map((pod, index) => {
    const podIPs = [{ ip: pod.status!.podIP! }, { ip: `fd42::${index + 2}` }];
    return { ...pod, status: { ...pod.status, podIPs } };
  });
  const both = { ...service, spec: { ...service.spec, ipFamilies: ['IPv4', 'IPv6'] } };
  const { create } = planSlices(both, pods, []);
  assert.equal(
    create.map(({ addressType, endpoints }) => [addressType, endpoints.length, endpoints[0]?.addresses[0]]),
    [
      ['IPv4', 2, pods[0]?.status.podIP],
      ['IPv6', 2, 'fd42::2'],
    ],
  );
  const slices = create.map((content, index) => sliceFrom(content, `svc-${index}`));
  assert.equal(planSlices(both, pods, slices), { create: [], update: [], delete: [] });
  assert.equal(
    planSlices(service, pods, slices).delete.map(({ addressType }) => addressType),
    ['IPv6'],
  );
  // With no pod at all each family has an empty slice.
  assert.equal(planSlices(both, [], []).create.length, 2);
});

test('pods that share their node’s IP address are separate endpoints, whatever the state of the others', () => {
  const service = serviceNamed('svc', 'web');
  const pods = [podWith('a', { ...ready, ip: '10.0.0.1' }), podWith('b', { ip: '10.0.0.1' })];
  const { create } = planSlices(service, pods, []);
  const plannedEndpoints = create.flatMap(({ endpoints }) =>
    endpoints.map(({ targetRef, conditions }) => [targetRef?.name, conditions?.ready]),
  );
  assert.equal(plannedEndpoints, [
    ['a', true],
    ['b', false],
  ]);
  const slices = create.map((content, index) => sliceFrom(content, `svc-${index}`));
  assert.equal(planSlices(service, pods, slices), { create: [], update: [], delete: [] });
});

test('a headless service has the pods that lack its named port too, since they have names', () => {
  const spec = { selector: { app: 'web' }, ports: [{ port: 80, targetPort: 'unknown' }] };
  const addresses = (clusterIP: string) => {
    const service = { metadata: { name: 'svc', namespace: 'default' }, spec: { ...spec, clusterIP } } as unknown as Service;
    return planSlices(service, manyPods(2), []).create.flatMap(({ endpoints }) => endpoints.map((one) => one.addresses[0]));
  };
  assert.equal(addresses('None'), ['10.0.0.0', '10.0.0.1']);
  assert.equal(addresses('10.43.0.7'), []);
});

test('slices hold at most 100 endpoints, and a change of one pod touches one slice', () => {
  const service = serviceNamed('svc', 'web');
  const pods = manyPods(250);
  const first = planSlices(service, pods, []);
  assert.equal(
    first.create.map(({ endpoints }) => endpoints.length),
    [100, 100, 50],
  );
  const slices = first.create.map((content, index) => sliceFrom(content, `svc-${index}`));
  assert.equal(planSlices(service, pods, slices), { create: [], update: [], delete: [] });
  const less = planSlices(
    service,
    pods.filter((_, index) => index !== 120),
    slices,
  );
  assert.equal([less.create.length, less.update.length, less.delete.length], [0, 1, 0]);
  assert.is(less.update[0]?.slice.metadata.name, 'svc-1');
  const more = planSlices(service, [...pods, ...manyPods(60, 250)], slices);
  assert.equal(
    more.create.map(({ endpoints }) => endpoints.length),
    [10],
  );
  assert.equal(
    more.update.map(({ content }) => content.endpoints.length),
    [endpointsPerSliceMax],
  );
});

test('a service without pods keeps one empty slice', () => {
  const service = serviceNamed('svc', 'web');
  const full = planSlices(service, manyPods(150), []).create.map((content, index) => sliceFrom(content, `svc-${index}`));
  const plan = planSlices(service, [], full);
  assert.is(plan.create.length, 1);
  assert.is(plan.delete.length, 2);
  const empty = plan.create.map((content) => sliceFrom(content, 'svc-x'));
  assert.equal(planSlices(service, [], empty), { create: [], update: [], delete: [] });
});

test('pods that name a port differently are in subsets and slices of their own', () => {
  const service = serviceNamed('svc', 'web');
  const pods = [
    podWith('a', { ...ready, ip: '10.0.0.1', ports: [['http', 80]] }),
    podWith('b', { ...ready, ip: '10.0.0.2', ports: [['http', 8080]] }),
    podWith('c', { ...ready, ip: '10.0.0.3', ports: [['other', 80]] }),
  ];
  const { subsets } = planEndpoints(service, pods);
  assert.equal(
    subsets.map(({ addresses, ports }) => [addresses?.map(({ ip }) => ip), ports?.map(({ port }) => port)]),
    [
      [['10.0.0.1'], [80]],
      [['10.0.0.2'], [8080]],
    ],
  );
  assert.equal(
    planSlices(service, pods, [])
      .create.map(({ endpoints, ports }) => [endpoints[0]?.addresses[0], ports[0]?.port])
      .sort(),
    [
      ['10.0.0.1', 80],
      ['10.0.0.2', 8080],
    ],
  );
});

test('publishNotReadyAddresses takes in what is not ready; a headless service is labelled', () => {
  const service: Service = serviceNamed('svc', 'web');
  service.spec = { ...service.spec, publishNotReadyAddresses: true, clusterIP: 'None' };
  const pods = [podWith('a', { node: 'n', ip: '10.0.0.1' })];
  const { subsets, labels } = planEndpoints(service, pods);
  assert.equal(subsets[0]?.addresses?.[0]?.ip, '10.0.0.1');
  assert.is(labels['service.kubernetes.io/headless'], '');
  const [slice] = planSlices(service, pods, []).create;
  assert.equal(slice?.endpoints[0]?.conditions, { ready: true, serving: false, terminating: false });
});

const owned = (count: number, finalizers: string[] = []): KubeObject => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: {
    name: 'x',
    finalizers,
    ownerReferences: Array.from({ length: count }, (_, index) => ({
      apiVersion: 'v1',
      kind: 'Pod',
      name: `${index}`,
      uid: `${index}`,
    })),
  },
});
const gcTable: [string, KubeObject, string[], boolean, unknown][] = [
  ['all owners gone', owned(2), ['absent', 'absent'], false, { type: 'delete', policy: 'Background' }],
  ['an owner lives', owned(1), ['present'], true, { type: 'none' }],
  ['an owner of a kind nobody knows', owned(1), ['unknown'], false, { type: 'none' }],
  [
    'one of two gone',
    owned(2),
    ['present', 'absent'],
    false,
    { type: 'dropReferences', ownerReferences: owned(1).metadata.ownerReferences },
  ],
  ['an owner waits, with dependents of its own', owned(1), ['waiting'], true, { type: 'delete', policy: 'Foreground' }],
  ['an owner waits, without', owned(1), ['waiting'], false, { type: 'delete', policy: 'Background' }],
  ['its own finalizer orphans', owned(1, ['orphan']), ['absent'], true, { type: 'delete', policy: 'Orphan' }],
];
for (const [why, object, states, hasDependents, expected] of gcTable) {
  test(`garbage collection: ${why}`, () => {
    assert.equal(
      planDependent(
        object,
        ({ uid }) => states[Number(uid)] as 'absent',
        () => hasDependents,
      ),
      expected,
    );
  });
}

test('ranges for nodes are the lowest that are free, until none is', () => {
  assert.is(nextPodCidr('10.42.0.0/16', new Set()), '10.42.0.0/24');
  assert.is(nextPodCidr('10.42.0.0/16', new Set(['10.42.0.0/24', '10.42.2.0/24'])), '10.42.1.0/24');
  assert.is(nextPodCidr('10.42.7.0/23', new Set(['10.42.6.0/24'])), '10.42.7.0/24');
  assert.is(nextPodCidr('10.42.6.0/23', new Set(['10.42.6.0/24', '10.42.7.0/24'])), undefined);
  assert.throws(() => nextPodCidr('10.42.0.0/28', new Set()), /must be an IPv4 CIDR/);
  assert.is(nextPodCidr('fd42::/56', new Set(['fd42::/64'])), 'fd42:0:0:1::/64');
  assert.is(nextPodCidr('fd42::/64', new Set(['fd42::/64'])), undefined);
});

const tolerate = (seconds?: number): Toleration => ({
  key: 'k',
  operator: 'Exists',
  ...(seconds === undefined ? {} : { tolerationSeconds: seconds }),
});
const evictionTable: [string, Toleration[], number | undefined][] = [
  ['none: at once', [], 1_000_000],
  ['for ever: never', [tolerate()], undefined],
  ['for 60 s from the taint on', [tolerate(60)], 960_000],
  ['the shortest counts', [tolerate(60), tolerate(10)], 910_000],
  ['of another effect: at once', [{ ...tolerate(), effect: 'NoSchedule' }], 1_000_000],
  ['of another key: at once', [{ key: 'other', operator: 'Exists' }], 1_000_000],
  ['everything', [{ operator: 'Exists' }], undefined],
];
for (const [why, tolerations, atMs] of evictionTable) {
  test(`NoExecute with tolerations: ${why}`, () => {
    const taints = [{ key: 'k', effect: 'NoExecute', timeAdded: new Date(900_000).toISOString() }];
    const pod = podWith('p', { created: new Date(0).toISOString() });
    if (pod.spec) pod.spec.tolerations = tolerations;
    assert.is(evictionTimeMs(pod, taints, 1_000_000), atMs);
  });
}

test('a pod that comes to a node with a taint is tolerated from then on', () => {
  const taints = [{ key: 'k', effect: 'NoExecute', timeAdded: new Date(900_000).toISOString() }];
  const pod = podWith('p', { node: 'n', created: new Date(990_000).toISOString() });
  if (pod.spec) pod.spec.tolerations = [tolerate(60)];
  assert.is(evictionTimeMs(pod, taints, 1_000_000), 1_050_000);
  const lastTransitionTime = new Date(995_000).toISOString();
  pod.status?.conditions?.push({ type: 'PodScheduled', status: 'True', lastTransitionTime });
  assert.is(evictionTimeMs(pod, taints, 1_000_000), 1_055_000);
});

test('a short toleration lasts its full time, though a taint’s timestamp has only whole seconds', () => {
  const added = { key: 'k', effect: 'NoExecute', timeAdded: new Date(900_000).toISOString() };
  const pod = podWith('p', { node: 'n', created: new Date(0).toISOString() });
  if (pod.spec) pod.spec.tolerations = [tolerate(2)];
  const seen = datedTaints([added], [], 900_900);
  assert.is(evictionTimeMs(pod, seen, 900_900), 902_900);
  assert.equal(datedTaints([added], seen, 901_500), seen, 'and stays so with each change of the node');
  const again = { ...added, timeAdded: new Date(950_000).toISOString() };
  assert.is(evictionTimeMs(pod, datedTaints([again], seen, 950_200), 950_200), 952_200, 'it was removed and came back');
  assert.is(evictionTimeMs(pod, datedTaints([added], [], 901_500), 901_500), 902_000, 'a new leader goes by what is written');
});

test('a node that is reachable again keeps its pods until its taints are removed, but not forever', () => {
  assert.is(adjustedEvictionMs(1_000, { verdict: 'alive', agentReady: true }), 3_000);
  assert.is(adjustedEvictionMs(1_000, { verdict: 'alive', agentReady: false }), 1_000, 'nobody looks after its pods');
  assert.is(adjustedEvictionMs(1_000, { verdict: 'dead', agentReady: true }), 1_000);
  assert.is(adjustedEvictionMs(1_000, undefined), 1_000);
});

test('a flapping node gets more time to return', () => {
  assert.is(adjustedEvictionMs(1_000, { verdict: 'dead', agentReady: true }, true), 4_000);
  assert.is(adjustedEvictionMs(1_000, { verdict: 'alive', agentReady: true }, true), 6_000);
});

const withoutVolumes = { hasMirrored: () => false, writesOutside: () => false, isLongMissing: () => false };

test('of too many finished pods the oldest go; a deleted pod without a node goes', () => {
  const pods = ['3', '1', '2'].map((day) =>
    podWith(`done-${day}`, { node: 'n', phase: 'Succeeded', created: `2030-01-0${day}T00:00:00Z` }),
  );
  const unscheduled = podWith('unscheduled');
  unscheduled.metadata.deletionTimestamp = '2030-01-01T00:00:00Z';
  const plan = planPodGc(
    [...pods, unscheduled, podWith('runs', { node: 'n' })],
    { isMissing: () => false, isFenced: () => false, mayRun: () => true, isAbandoned: () => false, ...withoutVolumes },
    1,
  );
  assert.equal(
    plan.finished.map(({ metadata }) => metadata.name),
    ['done-1', 'done-2'],
  );
  assert.equal(
    plan.unscheduled.map(({ metadata }) => metadata.name),
    ['unscheduled'],
  );
  assert.equal(plan.orphaned, []);
});

test('pods that nothing but finalizers hold are left to those', () => {
  const held = ['missing', 'fenced', 'abandoned', undefined].map((node) => {
    const pod = podWith(`on-${node}`, { phase: node === 'fenced' ? 'Running' : 'Failed', ...(node ? { node } : {}) });
    pod.spec = { ...pod.spec, containers: [], nodeName: node } as never;
    Object.assign(pod.metadata, { deletionTimestamp: '2030-01-01T00:00:00Z', deletionGracePeriodSeconds: 0 });
    pod.metadata.annotations = { 'kontiki.io/on-lease-loss': 'Stop' };
    return pod;
  });
  const is = (state: string) => (name: string) => name === state;
  const nodeFlags = { isFenced: is('fenced'), isAbandoned: is('abandoned') };
  const node = { isMissing: is('missing'), mayRun: () => false, ...withoutVolumes, ...nodeFlags };
  assert.equal(planPodGc(held, node, 0), { orphaned: [], unscheduled: [], fenced: [], abandoned: [], finished: [] });
});

test.run();

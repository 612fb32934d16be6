/** How each problem is caused. views.test.ts looks for it in every view. */

import { objectInput } from '../../../../src/api/objects/guarded-objects.ts';
import { unaskedRecord } from '../../../../src/cluster/defaults/record.ts';
import type { NodeState } from '../../../../src/cluster/problems/facts.ts';
import { hostRecords, type RebootRecord, rebootRecord } from '../../../../src/cluster/reboot-record.ts';
import { version } from '../../../../src/lib/version.ts';
import type { BackendCounters, PodCounters } from '../../../../src/machinery/diagnosis/counters.ts';
import type { NodeLoopFailure } from '../../../../src/machinery/diagnosis/failing-loops.ts';
import { problemObject } from '../../../../src/machinery/diagnosis/problems.ts';
import { helmCharts } from '../../../../src/machinery/helm/helm-charts.ts';
import { podPathsAnnotation } from '../../../../src/machinery/network/pod-paths.ts';
import type { NodeHealthView } from '../../../../src/machinery/nodes/node-health.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { storageProvisioners } from '../../../../src/machinery/volumes/binding.ts';
import { fillsUpAnnotation, fillsUpValue } from '../../../../src/machinery/volumes/filling-up.ts';
import { ioFaultAnnotation } from '../../../../src/machinery/volumes/io-fault.ts';
import { localDriver } from '../../../../src/machinery/volumes/local.ts';
import { replicaRecordAnnotation } from '../../../../src/machinery/volumes/replica-record.ts';
import { keptDifferences, lastScrub } from '../../../../src/machinery/volumes/replica-status.ts';
import { formerHandle } from '../../../../src/machinery/volumes/restoring.ts';
import { unresponsiveMountsAnnotation } from '../../../../src/machinery/volumes/unresponsive-mounts.ts';
import { gateways, httpRoutes } from '../../../../src/routing/gateway/resources.ts';
import { orderName } from '../../../../src/routing/ingress/acme-orders.ts';
import { ingressRoutes } from '../../../../src/routing/traefik/types.ts';
import type { BackupStatus } from '../../../../src/rpc/messages/backup.ts';
import type { ManifestStatus } from '../../../../src/rpc/messages/gitops.ts';
import type { MemberView } from '../../../../src/rpc/messages/membership.ts';
import { testCa } from '../../api/certificates.ts';
import { balanced, closed, reportingNode } from '../../network/services/reporting-nodes.ts';
import { ago, nowMs, type Stored } from './cluster.ts';

export interface Case {
  /** The names of the detector and of the problem. */
  detector: string;
  problem: string;
  objects?: Stored[];
  state?: (node: NodeState) => Partial<NodeState>;
  /** What the node's agent reports. */
  counters?: PodCounters | BackendCounters;
  /** The owner of the namespace shop sees it too. */
  inShop?: true;
  /** Only for a warning. */
  noAlert?: true;
}

const day = 86_400_000;

export const inShop = (resource: r.Resource, fields: object, metadata: object = {}): Stored => [
  resource,
  { metadata: { name: 'web', namespace: 'shop', uid: resource.kind, ...metadata }, ...fields },
];
const ownedBy = ({ kind }: r.Resource) => ({ ownerReferences: [{ kind, name: 'web', uid: kind, controller: true }] });
const condition = (type: string, status: string, reason = 'Test') => ({
  conditions: [{ type, status, reason, message: 'as reported', lastTransitionTime: ago(600) }],
});

const node = (status: object, annotations = {}): Stored => [r.nodes, { metadata: { name: 'a', annotations }, spec: {}, status }];
const members = (...verdicts: MemberView['verdict'][]) => ({
  members: async () => verdicts.map((verdict, index) => ({ name: 'abc'[index], role: 'voter', verdict }) as MemberView),
});
const heartbeat = (fields: object) => () => {
  const views = [
    { nodeName: 'a', verdict: 'alive', ...fields },
    { nodeName: 'b', verdict: 'alive' },
  ] as NodeHealthView[];
  return { health: { list: () => views, get: (name: string) => views.find(({ nodeName }) => nodeName === name) } };
};
export const backups = (status: Partial<BackupStatus>) => () => ({
  backups: async () => ({ makers: [], isOverdue: false, ...status }),
});
const history = (flags: { isTruncated: boolean; isStateTooLarge: boolean }) => (): Partial<NodeState> => ({
  historyReaches: async () => [{ node: 'a', keepMs: 7 * day, bytes: 1, bytesMax: 1, limitedBy: 'disk', ...flags }],
});
export const rolledBack = (what: 'unready' | 'stuck', endedMs: number) => (): Partial<NodeState> => ({
  upgrade: () => ({ version: '2.0.0', to: 'old', isPaused: false, endedMs, running: [], left: [], failure: { node: 'a', what } }),
});
const withRecord =
  (key: string, value: unknown) =>
  ({ store }: NodeState): Partial<NodeState> => {
    const record = { key, value: Buffer.from(JSON.stringify(value)) };
    const get = (requested: string) => (requested === key ? record : store.get(requested));
    const list = (prefix: string) => (key.startsWith(prefix) ? { records: [record] } : store.list(prefix));
    return { store: { get, list } as NodeState['store'] };
  };
const rebooting = (fields: Partial<RebootRecord>) => withRecord(rebootRecord.key, { id: 'r', left: [], done: [], ...fields });
const manifests = (status: Partial<ManifestStatus>) => () => ({
  manifests: (): ManifestStatus[] => [
    { name: 'a.yaml', kind: 'file', isDone: true, objects: 1, problems: [], changed: [], ...status },
  ],
});

export const failing =
  (...failures: Partial<NodeLoopFailure>[]) =>
  () => ({
    failingLoops: () => failures.map((one) => ({ node: 'a', loop: 'replicaset', count: 1, error: 'private-error', ...one })),
  });
export const webReplicaSet = problemObject(r.replicaSets, 'shop/web');

const scrub = JSON.stringify({ writer: 'a', line: 1, offset: 0, at: ago(60), differing: { b: 1 } });

function volume(record: object, annotations = {}): Stored {
  const replicas = JSON.stringify({ wanted: 2, step: 1, term: 1, line: 1, writer: 'a', current: ['a'], behind: {}, ...record });
  const metadata = { name: 'pv', annotations: { [replicaRecordAnnotation]: replicas, ...annotations } };
  return [
    r.persistentVolumes,
    { metadata, spec: { csi: { driver: localDriver }, claimRef: { namespace: 'shop', name: 'data' } } },
  ];
}

const labels = { app: 'web' };
const containers = [{ name: 'app', image: 'app:1' }];
const spec = { replicas: 1, selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers } } };
export const deployment = (status: object) => inShop(r.deployments, { spec, status });
function crashingPod(metadata = {}): Stored {
  const containerStatuses = [{ name: 'app', restartCount: 3, state: { waiting: { reason: 'CrashLoopBackOff' } } }];
  const status = { phase: 'Running', ...condition('Ready', 'False'), containerStatuses };
  return inShop(r.pods, { spec: { nodeName: 'a', containers }, status }, { labels, ...metadata });
}
export const deletedPod = (metadata = {}) =>
  inShop(
    r.pods,
    { spec: { nodeName: 'a', containers } },
    { deletionTimestamp: ago(90), deletionGracePeriodSeconds: 30, ...metadata },
  );
export function pendingClaim(spec = {}, metadata = {}): Stored {
  const annotations = { [storageProvisioners[0]]: 'san.example.com' };
  return inShop(r.persistentVolumeClaims, { spec, status: { phase: 'Pending' } }, { annotations, ...metadata });
}
export const cronJob = (status = {}, more = {}) =>
  inShop(r.cronJobs, { spec: { schedule: '@every 24h', jobTemplate: { spec }, ...more }, status });
export const failedRun = inShop(r.jobs, { spec, status: condition('Failed', 'True') }, ownedBy(r.cronJobs));

const { cert, key } = await (await testCa()).issue('CN=shop.test', ['shop.test']);
export const expiredSecret = inShop(r.secrets, { data: { 'tls.crt': btoa(cert), 'tls.key': btoa(key) } });
const order = btoa(
  JSON.stringify({ directory: 'https://ca.test/dir', failure: { count: 1, firstMs: nowMs, lastMs: nowMs, reason: 'REFUSED' } }),
);
export const failedOrder: Stored = [
  r.secrets,
  { metadata: { name: orderName('shop/web'), namespace: 'kube-system' }, data: { order } },
];
export const service = inShop(r.services, { spec: { ports: [{ port: 80 }] } });
export const ingress = inShop(r.ingresses, {
  spec: { tls: [{ secretName: 'web' }], defaultBackend: { service: { name: 'absent', port: { number: 80 } } } },
});
export const ingressRoute = inShop(ingressRoutes[0]!, {
  spec: {
    tls: { secretName: 'web' },
    routes: [{ match: 'Host(`shop.test`) && PathPrefix(`/cart`)', services: [{ name: 'web', port: 80 }] }],
  },
});
const gateway = inShop(gateways, {
  spec: {
    gatewayClassName: 'kontiki',
    listeners: [{ name: 'tls', port: 443, protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'web' }] } }],
  },
  status: condition('Accepted', 'False'),
});
const httpRoute = inShop(httpRoutes, { spec: {}, status: { parents: [condition('ResolvedRefs', 'False')] } });

function wrongClock({ api }: NodeState): Partial<NodeState> {
  const callAgent = async ({ nodeName }: { nodeName: string }) => ({ node: { cpu: { time: ago(nodeName === 'a' ? 60 : 0) } } });
  return { ...members('alive', 'alive', 'alive'), api: { ...api, callAgent } };
}

function expiringUser({ api }: NodeState): Partial<NodeState> {
  const times = { knownMs: nowMs - 365 * day, usedMs: nowMs, untilMs: nowMs + day };
  return { api: { ...api, certificates: { live: () => [{ id: '1', name: 'ann', groups: [], purpose: 'access', ...times }] } } };
}

export const cases: Case[] = [
  {
    detector: 'state size',
    problem: 'StateNearBudget',
    state: () => ({ stateUsage: () => ({ usedBytes: 75, budget: { bytes: 100 }, limitBytes: undefined }) }),
  },
  { detector: 'nodes', problem: 'MachineLost', state: () => members('dead'), objects: [node(condition('Ready', 'Unknown'))] },
  { detector: 'nodes', problem: 'NodeUnhealthy', objects: [node(condition('MemoryPressure', 'True'))] },
  { detector: 'nodes', problem: 'NodeUnhealthy', noAlert: true, objects: [node(condition('EtcdIsVoter', 'True'))] },
  { detector: 'quorum', problem: 'QuorumAtRisk', state: () => members('alive', 'alive', 'dead') },
  {
    detector: 'pod paths',
    problem: 'PodPathBroken',
    objects: [node(condition('NetworkUnavailable', 'False', 'PeerUnreachable'))],
  },
  {
    detector: 'pod paths',
    problem: 'NetworkUnavailable',
    objects: [node(condition('NetworkUnavailable', 'True', 'PeerUnreachable'))],
  },
  {
    detector: 'pod paths',
    problem: 'PodTrafficUnencrypted',
    objects: [node({}, { [podPathsAnnotation]: '{"except":{},"unencrypted":["b"]}' })],
  },
  { detector: 'node identities', problem: 'NodeCloned', state: heartbeat({ clone: { ip: '192.0.2.1' } }) },
  { detector: 'network', problem: 'NetworkSlow', state: heartbeat({ badLinks: [{ to: 'b', failure: 'loss', amount: 0.1 }] }) },
  { detector: 'disk latency', problem: 'DiskSlow', state: heartbeat({ syncMs: 900 }) },
  { detector: 'clocks', problem: 'ClockWrong', state: wrongClock },

  { detector: 'history', problem: 'HistoryTruncated', state: history({ isTruncated: true, isStateTooLarge: false }) },
  { detector: 'history', problem: 'HistoryLimitTooSmall', state: history({ isTruncated: false, isStateTooLarge: true }) },
  { detector: 'disk space', problem: 'DiskFillsUp', state: heartbeat({ diskLow: true }) },
  {
    detector: 'disk space',
    problem: 'DiskFillsUp',
    inShop: true,
    objects: [volume({}, { [fillsUpAnnotation]: fillsUpValue(nowMs, day / 2) })],
  },
  { detector: 'replicas', problem: 'CopyMissing', inShop: true, objects: [volume({})] },
  { detector: 'replicas', problem: 'ReplicasDiverged', inShop: true, objects: [volume({ conflict: { a: {}, b: {} } })] },
  { detector: 'replicas', problem: 'ReplicasDiffer', inShop: true, objects: [volume({}, { [lastScrub]: scrub })] },
  {
    detector: 'replicas',
    problem: 'ReplicaDifferencesKept',
    inShop: true,
    objects: [volume({}, { [keptDifferences]: '{"b":1}' })],
  },
  { detector: 'replicas', problem: 'ReplicasUnverified', inShop: true, objects: [volume({ unverified: ['b'] })] },
  {
    detector: 'PVCs',
    problem: 'VolumeLost',
    inShop: true,
    objects: [inShop(r.persistentVolumeClaims, { spec: {}, status: { phase: 'Lost' } })],
  },
  {
    detector: 'PVCs',
    problem: 'RestorePending',
    inShop: true,
    objects: [volume({ unverified: ['b'] }, { [formerHandle]: 'old' })],
  },
  { detector: 'PVCs', problem: 'VolumePending', inShop: true, noAlert: true, objects: [pendingClaim()] },
  { detector: 'volume I/O', problem: 'VolumeStalled', inShop: true, objects: [volume({}, { [ioFaultAnnotation]: 'Stalled/a' })] },
  {
    detector: 'volume I/O',
    problem: 'VolumeReadOnly',
    inShop: true,
    objects: [volume({}, { [ioFaultAnnotation]: 'ReadOnly/a' })],
  },
  { detector: 'mounts', problem: 'MountUnresponsive', objects: [node({}, { [unresponsiveMountsAnnotation]: '/nas' })] },

  { detector: 'manifests', problem: 'ManifestsNotApplied', state: manifests({ problems: ['a.yaml:3: invalid'] }) },
  {
    detector: 'pruning',
    problem: 'ManifestsNotPruned',
    state: manifests({ pending: [{ object: 'Namespace a', action: 'delete', reason: 'data', why: 'it has data' }] }),
  },
  {
    detector: 'HelmCharts',
    problem: 'HelmChartFailed',
    inShop: true,
    objects: [inShop(helmCharts, { status: condition('Failed', 'True') })],
  },

  { detector: 'workloads', problem: 'WorkloadNotReady', inShop: true, objects: [deployment({})] },
  {
    detector: 'workloads',
    problem: 'WorkloadCrashes',
    inShop: true,
    objects: [inShop(r.statefulSets, { spec }), crashingPod(ownedBy(r.statefulSets))],
  },
  {
    detector: 'limits of pods',
    problem: 'ReadyPodFailing',
    inShop: true,
    noAlert: true,
    objects: [inShop(r.pods, { spec: { nodeName: 'a', containers }, status: condition('Ready', 'True') })],
    counters: { uid: 'Pod', namespace: 'shop', name: 'web', containers: [], fullVolumes: [], pidLimit: 100 },
  },
  {
    detector: 'failed requests',
    problem: 'RequestsFailing',
    inShop: true,
    objects: [service],
    counters: {
      name: 'shop_web_80',
      namespace: 'shop',
      service: 'web',
      usesTls: false,
      timeoutSeconds: 60,
      responses: { all: 9, redirects: 0, clientErrors: 0, serverErrors: 9 },
      recentRequests: 9,
      failures: { timeout: 9 },
    },
  },
  {
    detector: 'autoscalers',
    problem: 'AutoscalerInactive',
    inShop: true,
    noAlert: true,
    objects: [inShop(r.horizontalPodAutoscalers, { status: condition('ScalingActive', 'False') })],
  },
  { detector: 'deleted pods', problem: 'PodNotStopping', inShop: true, objects: [deletedPod()] },
  { detector: 'pods', problem: 'PodNotReady', inShop: true, objects: [crashingPod()] },
  {
    detector: 'jobs',
    problem: 'JobFailed',
    inShop: true,
    objects: [inShop(r.jobs, { spec, status: condition('Failed', 'True') })],
  },
  ...[
    [cronJob({ lastSuccessfulTime: ago(900) }), failedRun],
    [cronJob({ lastScheduleTime: ago(600) }, { failedJobsHistoryLimit: 0 })],
    [cronJob({ lastScheduleTime: ago(600) }, { jobTemplate: { spec: { ...spec, ttlSecondsAfterFinished: 0 } } })],
    [cronJob({}, { schedule: '@every 10m' })],
    [cronJob(), inShop(r.jobs, { spec }, ownedBy(r.cronJobs)), crashingPod(ownedBy(r.jobs))],
  ].map((objects): Case => ({ detector: 'jobs', problem: 'CronJobFailed', inShop: true, objects })),

  ...[ingress, ingressRoute, gateway].map(
    (route): Case => ({ detector: 'certificates', problem: 'CertificateOverdue', inShop: true, objects: [route, expiredSecret] }),
  ),
  { detector: 'certificates', problem: 'CertificateNotIssued', inShop: true, objects: [ingress, failedOrder] },
  {
    detector: 'announced addresses',
    problem: 'AddressUnreachable',
    inShop: true,
    objects: [
      [r.services, balanced],
      [r.nodes, reportingNode('a', closed)],
    ],
  },
  { detector: 'user certificates', problem: 'AccessEnds', state: expiringUser },
  ...[ingress, ingressRoute, gateway, httpRoute].map(
    (route): Case => ({ detector: 'routes', problem: 'RouteBroken', inShop: true, objects: [route] }),
  ),
  {
    detector: 'load balancer addresses',
    problem: 'AddressNotAssigned',
    inShop: true,
    objects: [
      inShop(r.services, {
        spec: { type: 'LoadBalancer', ports: [{ port: 80 }] },
        status: { conditions: [{ type: 'kontiki.io/AddressAssigned', status: 'False', message: 'the pool is full' }] },
      }),
    ],
  },
  {
    detector: 'Services',
    problem: 'ServiceBroken',
    inShop: true,
    objects: [crashingPod(), inShop(r.services, { spec: { selector: { app: 'wbe' }, ports: [{ port: 80 }] } })],
  },

  { detector: 'backups', problem: 'BackupOverdue', state: backups({ isOverdue: true }) },
  {
    detector: 'backups',
    problem: 'BackupOverdue',
    inShop: true,
    state: backups({ overdueVolumes: [{ claim: 'shop/data', nodeName: 'a', isUnconfigured: false }] }),
  },
  {
    detector: 'backups',
    problem: 'BackupFailed',
    noAlert: true,
    state: backups({
      key: { recipient: null, sinceMs: 0 },
      makers: [{ nodeName: 'a', to: '/nas', everyMs: day, sinceMs: 0, problem: { message: 'full', atMs: 1 } }],
    }),
  },
  {
    detector: 'backups',
    problem: 'BackupFailed',
    noAlert: true,
    inShop: true,
    state: backups({ failedVolumes: [{ claim: 'shop/data', message: 'full' }] }),
  },
  {
    detector: 'backups',
    problem: 'BackupDamaged',
    inShop: true,
    state: backups({ damagedVolumes: [{ claim: 'shop/data', backups: [] }] }),
  },
  {
    detector: 'backups',
    problem: 'BackupsNotEncrypted',
    state: backups({ makers: [{ nodeName: 'a', to: '/nas', everyMs: day, sinceMs: 0 }] }),
  },
  { detector: 'backups', problem: 'BackupPruningPaused', state: backups({ holds: [{ reason: 'Foreign', file: 'x' }] }) },
  ...Object.entries({
    RecoveryPointDamaged: { damaged: ['x'], loss: 'a file is missing' },
    RecoveryPointNotLocked: { unlocked: 'denied' },
  }).map(([problem, found]) => ({
    detector: 'backups',
    problem,
    state: backups({
      makers: [{ nodeName: 'a', to: '/nas', everyMs: day, sinceMs: 0 }],
      key: { recipient: null, sinceMs: 0 },
      last: { name: 'x', to: '/nas', nodeName: 'a', savedMs: 0, bytes: 1, points: { kept: [], damaged: [], ...found } },
    }),
  })),
  {
    detector: 'backups',
    problem: 'BackupRepositoryMissing',
    state: backups({
      key: { recipient: null, sinceMs: 0 },
      makers: [
        {
          nodeName: 'a',
          to: '/nas',
          everyMs: day,
          sinceMs: 0,
          problem: { message: 'empty', atMs: 1, isRepositoryMissing: true },
        },
      ],
    }),
  },
  {
    detector: 'changed defaults',
    problem: 'DefaultsAdopted',
    state: withRecord(unaskedRecord.key, ['no-swap']),
  },
  {
    detector: 'virtual IP',
    problem: 'VirtualIpDown',
    state: () => ({ leaderVip: async () => ({ address: '192.0.2.9', failure: { type: 'own', node: 'a' } }) }),
  },
  {
    detector: 'skipped input',
    problem: 'InputSkipped',
    state: ({ store }) => {
      const input = objectInput(store.get('/registry/core/namespaces/shop')!);
      const value = Buffer.from(JSON.stringify({ id: input.id, version: input.version(), release: version }));
      const list = (prefix: string) => (prefix === '/kontiki/skipped-inputs/' ? { records: [{ value }] } : store.list(prefix));
      return { store: { list, get: (key: string) => store.get(key) } as NodeState['store'] };
    },
  },
  {
    detector: 'controllers',
    problem: 'ObjectSkipped',
    state: () => ({ quarantinedKeys: () => [{ loop: 'job-controller', key: 'shop/web', untilMs: nowMs + 60_000 }] }),
  },
  { detector: 'sync loops', problem: 'SyncFailing', state: failing({ loop: 'routes' }) },
  { detector: 'sync loops', problem: 'SyncFailing', state: failing({ object: problemObject(r.nodes, 'b') }) },
  { detector: 'sync loops', problem: 'SyncFailing', inShop: true, state: failing({ object: webReplicaSet }) },
  {
    detector: 'sync loops',
    problem: 'SyncFailing',
    inShop: true,
    noAlert: true,
    state: failing({ object: webReplicaSet, type: 'refusal' }),
  },
  { detector: 'upgrade', problem: 'UpgradeFailed', state: rolledBack('unready', nowMs) },
  { detector: 'upgrade', problem: 'UpgradeFailed', state: rolledBack('stuck', nowMs - 2 * day) },
  { detector: 'reboots', problem: 'RebootFailed', state: rebooting({ failure: { node: 'a', cause: 'it has not returned' } }) },
  { detector: 'reboots', problem: 'RebootPaused', noAlert: true, state: rebooting({ request: 'pause' }) },
  { detector: 'reboots', problem: 'RebootStalled', state: rebooting({ waitingFor: 'pods terminate' }) },
  {
    detector: 'reboots',
    problem: 'RebootNeeded',
    state: (node) => ({
      ...heartbeat({ incarnation: 1 })(),
      ...withRecord(hostRecords.at('a').key, { incarnation: 1, facts: { needsReboot: true, refusal: 'it runs in a container' } })(
        node,
      ),
    }),
  },
  { detector: 'cluster settings', problem: 'SettingIgnored', state: () => ({ shared: { ignoredKeys: ['backup.future'] } }) },
];

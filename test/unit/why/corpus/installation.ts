/** The objects that an `App` consists of once it runs, and the responses of its node. */
import { type BackendCounters, backendCountersPath } from '../../../../src/machinery/diagnosis/counters.ts';
import { findingAnnotation } from '../../../../src/machinery/diagnosis/findings.ts';
import type { Ingress } from '../../../../src/machinery/kinds/kind-types.ts';
import type { KubeObject, Service } from '../../../../src/machinery/kinds/types.ts';
import { serviceNameLabel } from '../../../../src/machinery/network/slice-labels.ts';
import type { Evidence, EvidenceRequest } from '../../../../src/machinery/pods/evidence.ts';
import * as r from '../../../../src/machinery/resources/resources.ts';
import { ingressController } from '../../../../src/routing/ingress/classes.ts';
import { routingOf } from '../../../../src/routing/ingress/routing.ts';
import { ago, problemCluster, type Stored } from '../../cluster/problems/cluster.ts';
import { nodeNamed } from '../../controllers/cluster.ts';
import type { App } from './app.ts';
import { ended, running } from './statuses.ts';

const succeeded = { ready: false, state: ended({ ran: 5, up: 60, exitCode: 0, reason: 'Completed' }) };

const isBatch = ({ kind }: App) => kind === 'Job' || kind === 'CronJob';
const statusOf = (app: App) => (app.status ?? (isBatch(app) ? succeeded : running(3_600))) as { ready: boolean };
const ownedBy = (kind: string, { name }: App) => [{ kind, name, uid: `${name}/${kind}`, controller: true }];
export const podNames = ({ name, replicas = 1 }: App): string[] => Array.from({ length: replicas }, (_, at) => `${name}-${at}`);

function templateOf({ name, data, helpers = [], container, pod }: App) {
  const helper = (name: string, rest = {}) => (helpers.some((one) => one === name) ? [{ name, image: 'helper:1', ...rest }] : []);
  const volumeMounts = data ? [{ name: 'data', mountPath: data }] : [];
  const spec = {
    restartPolicy: 'Always',
    initContainers: [...helper('init'), ...helper('sidecar', { restartPolicy: 'Always' })],
    containers: [{ name: 'app', image: `${name}:1`, volumeMounts, ...container }, ...helper('container')],
    volumes: data ? [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] : [],
    ...pod,
  };
  return { metadata: { labels: { app: name } }, spec };
}

function podsOf(app: App): Stored[] {
  const { metadata, spec } = templateOf(app);
  const main = statusOf(app);
  const statusFor = ({ name, image }: { name: string; image: string }) => {
    const own = name === 'app' ? main : name === 'init' ? succeeded : running(3_600);
    return { name, image, restartCount: 0, ...own };
  };
  const status = {
    phase: main === succeeded ? 'Succeeded' : 'Running',
    podIP: '10.42.0.5',
    conditions: [{ type: 'Ready', status: main.ready ? 'True' : 'False', lastTransitionTime: ago(app.age ?? 300) }],
    initContainerStatuses: spec.initContainers.map(statusFor),
    containerStatuses: spec.containers.map(statusFor),
  };

  const ownerReferences = ownedBy(isBatch(app) ? 'Job' : app.kind, app);
  const restartPolicy = isBatch(app) ? 'OnFailure' : 'Always';
  return podNames(app).map((name) => [
    r.pods,
    {
      metadata: { ...metadata, name, uid: name, ownerReferences, creationTimestamp: ago(app.age ?? 100_000) },
      spec: { ...spec, restartPolicy, nodeName: 'a' },
      status,
    },
  ]);
}

function workloadsOf(app: App): Stored[] {
  const { name, kind, replicas = 1 } = app;
  const metadata = { name, uid: `${name}/${kind}`, generation: 1 };
  const spec = { selector: { matchLabels: { app: name } }, template: templateOf(app) };
  const ready = statusOf(app).ready ? replicas : 0;

  if (isBatch(app)) {
    const status = app.status ? { active: 1 } : { succeeded: 1, conditions: [{ type: 'Complete', status: 'True' }] };
    if (kind === 'Job') return [[r.jobs, { metadata, spec, status }]];
    return [
      [r.cronJobs, { metadata, spec: { schedule: '@yearly' }, status: { lastScheduleTime: ago(65) } }],
      [r.jobs, { metadata: { name, ownerReferences: ownedBy(kind, app) }, spec, status }],
    ];
  }
  if (kind === 'DaemonSet') {
    const counts = { desiredNumberScheduled: replicas, currentNumberScheduled: replicas, updatedNumberScheduled: replicas };
    return [[r.daemonSets, { metadata, spec, status: { ...counts, numberReady: ready, observedGeneration: 1 } }]];
  }
  const status = { replicas, updatedReplicas: replicas, readyReplicas: ready, availableReplicas: ready };
  return [[kind === 'Deployment' ? r.deployments : r.statefulSets, { metadata, spec: { ...spec, replicas }, status }]];
}

function serviceOf({ name, ports = [], isHeadless, selector = { app: name } }: App) {
  const list = ports.map((port) => ({ name: `p${port}`, port, targetPort: port, protocol: 'TCP' }));
  return { metadata: { name, namespace: name }, spec: { clusterIP: isHeadless ? 'None' : '10.43.0.7', selector, ports: list } };
}

function ingressOf({ name, ports = [], route }: App) {
  const paths = [{ path: route, pathType: 'Prefix', backend: { service: { name, port: { number: ports[0] } } } }];
  return {
    metadata: { name, namespace: name },
    spec: { ingressClassName: 'own', rules: [{ host: `${name}.test`, http: { paths } }] },
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } },
  };
}

function networkOf(app: App): Stored[] {
  if (!app.ports) return [];

  const service = serviceOf(app);
  const endpoints = podNames(app).map((name) => ({
    addresses: ['10.42.0.5'],
    conditions: { ready: statusOf(app).ready },
    targetRef: { kind: 'Pod', name },
  }));
  const metadata = { name: app.name, labels: { [serviceNameLabel]: app.name } };
  const objects: Stored[] = [
    [r.services, service],
    [r.endpointSlices, { metadata, addressType: 'IPv4', endpoints, ports: service.spec.ports }],
  ];
  return app.route ? [...objects, [r.ingresses, ingressOf(app)]] : objects;
}

function eventsOf(app: App): Stored[] {
  return podNames(app).flatMap((name) =>
    (app.findings ?? []).map(
      (finding): Stored => [
        r.events,
        {
          metadata: { name: `${name}.${finding.type}`, annotations: { [findingAnnotation]: JSON.stringify(finding) } },
          involvedObject: { kind: 'Pod', name },
          type: 'Warning',
          reason: 'Unhealthy',
          lastTimestamp: ago(2),
        },
      ],
    ),
  );
}

function objectsOf(app: App): Stored[] {
  const claims: Stored[] = app.data
    ? [[r.persistentVolumeClaims, { metadata: { name: 'data' }, status: { phase: 'Bound' } }]]
    : [];
  const all = [...workloadsOf(app), ...podsOf(app), ...networkOf(app), ...eventsOf(app), ...claims, ...(app.others ?? [])];
  const inNamespace = ([resource, object]: Stored): Stored => [
    resource,
    { ...object, metadata: { ...(object as KubeObject).metadata, namespace: app.name } },
  ];
  return [[r.namespaces, { metadata: { name: app.name } }], ...all.map(inNamespace)];
}

function trafficOf(app: App): BackendCounters[] {
  if (!app.traffic) return [];

  const [backend] = routingOf(
    [ingressOf(app) as Ingress],
    () => undefined,
    () => serviceOf(app) as Service,
    {},
  ).backends;
  const identity = { name: backend!.name, namespace: app.name, service: app.name, usesTls: false, timeoutSeconds: 60 };
  return [{ ...identity, failures: {}, ...app.traffic } as BackendCounters];
}

const countersOf = (app: App) =>
  podNames(app).flatMap((name) =>
    app.counters ? { uid: name, name, namespace: app.name, containers: [], fullVolumes: [], ...app.counters } : [],
  );

function evidenceOf(app: App | undefined, { container }: EvidenceRequest): Evidence {
  const log = (container === 'app' && app?.log) || [];
  return {
    log: log.map(([, line]) => line),
    logAges: log.map(([age]) => age),
    listeners: (app?.listens ?? app?.ports ?? []).map((port) => ({ protocol: 'TCP', port, isLoopback: false })),
    process: { outdatedMounts: [] },
    ...app?.evidence,
  };
}

/** The real API, detectors and `why`, with each app in its own namespace. */
export function install(apps: readonly App[]) {
  const shared: Stored[] = [
    [r.nodes, nodeNamed('a')],
    [r.ingressClasses, { metadata: { name: 'own' }, spec: { controller: ingressController } }],
  ];
  const byPod = new Map(apps.flatMap((app) => podNames(app).map((name) => [name, app])));
  const [traffic, counters] = [apps.flatMap(trafficOf), apps.flatMap(countersOf)];

  return problemCluster(
    [...shared, ...apps.flatMap(objectsOf)],
    undefined,
    (path: string) => (path === backendCountersPath ? traffic : counters),
    (request) => evidenceOf(byPod.get(request.podUid), request),
  );
}

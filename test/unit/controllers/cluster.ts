/** An in-memory cluster: the real API, controllers, scheduler and nodes whose agents only report, all on one manual clock. */
import { snapshotDefinitions } from '../../../src/api/snapshot-definitions.ts';
import type { ApiAddress } from '../../../src/controllers/context.ts';
import { type ControllerOptions, startControllers } from '../../../src/controllers/index.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import { SharedInformerCaches } from '../../../src/machinery/client/shared-informer-caches.ts';
import { isEstablished } from '../../../src/machinery/custom/definition.ts';
import { type Decision, decisionKey, type RecordDecision } from '../../../src/machinery/diagnosis/decisions.ts';
import type { PersistentVolume, PodMetrics, ResourceUsage } from '../../../src/machinery/kinds/kind-types.ts';
import type { Deployment, Node, Pod, Service } from '../../../src/machinery/kinds/types.ts';
import type { NodeHealth, NodeHealthView } from '../../../src/machinery/nodes/node-health.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { quantityValue } from '../../../src/machinery/values/quantity.ts';
import { isReason, StatusError } from '../../../src/machinery/values/status.ts';
import {
  isAwaitingBackup,
  isProvisioned,
  localFinalizer,
  localSize,
  localVolumeOf,
  wantedSize,
} from '../../../src/machinery/volumes/local.ts';
import { startScheduler } from '../../../src/scheduler/index.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { bareTestClient, type TestClient } from '../api/test-client.ts';
import { controllersClient } from './controllers-client.ts';

const namespacedResources = [
  r.pods,
  r.services,
  r.endpoints,
  r.configMaps,
  r.replicaSets,
  r.deployments,
  r.endpointSlices,
  r.statefulSets,
  r.persistentVolumeClaims,
  r.daemonSets,
  r.jobs,
  r.cronJobs,
  r.horizontalPodAutoscalers,
];
const ownableResources = [...namespacedResources, r.nodes] as unknown as r.Resource[];

export class FakeHealth implements NodeHealth {
  readonly #views = new Map<string, NodeHealthView>();
  readonly #listeners = new Set<(view: NodeHealthView) => void>();

  set(nodeName: string, verdict: NodeHealthView['verdict'], agentReady = true, fenced = false, fencedAtMs = 0): void {
    this.put({ nodeName, verdict, agentReady, fenced, fencedAtMs, lastHeartbeatMs: 0 });
  }
  put(view: NodeHealthView): void {
    this.#views.set(view.nodeName, view);
    for (const listener of this.#listeners) listener(view);
  }
  get(nodeName: string): NodeHealthView | undefined {
    return this.#views.get(nodeName);
  }
  list(): NodeHealthView[] {
    return [...this.#views.values()];
  }
  onChange(listener: (view: NodeHealthView) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

export interface ClusterOptions {
  /** Default: controllers and scheduler. */
  scheduler?: boolean;
  seed?: number;
  disabled?: ControllerOptions['disabled'];
  /** Default: every Node is a cluster member. */
  isMember?: (nodeName: string) => boolean;
  /** How CSI drivers and registries are reached. Default: there are none. */
  drivers?: Pick<ControllerOptions, 'callDriver' | 'driverVolumesOn' | 'keepImages' | 'keepTag' | 'movedTags'>;
}

export class Cluster {
  readonly clock = new ManualClock();
  /** Set by `start`. */
  client!: TestClient;
  readonly health = new FakeHealth();
  /** Decisions by object, such as `pods/default/web`. */
  readonly decisions = new Map<string, Decision[]>();
  apiAddresses: ApiAddress[] = [];
  /** A change takes effect with `changeLeader`. */
  /** Images whose pods never become ready. */
  readonly brokenImages = new Set<string>();
  /** The exit code of a pod that ends right after it starts. Undefined: it keeps running. */
  exitCodeOf: (pod: Pod) => number | undefined = () => undefined;
  /** Each pod's usage. Undefined: no metrics. */
  usageOf: (pod: Pod) => ResourceUsage | undefined = () => undefined;
  /** See ControllerOptions. */
  extensionMetrics: (request: { group: string; path: string }) => unknown = () => undefined;
  /** Nodes whose agents do nothing. */
  readonly silent = new Set<string>();
  /** Nodes whose disk is full. */
  readonly full = new Set<string>();
  /** How many volumes each node's disk can hold. Default: unlimited. */
  readonly volumesMax = new Map<string, number>();
  readonly startMs = 200;
  readonly stopMs = 300;
  readonly #abort = new AbortController();
  readonly #ended: Promise<unknown>[] = [];
  readonly #options: ClusterOptions;
  #startControllers!: (signal: AbortSignal) => void;
  #term = new AbortController();
  #ips = 0;

  constructor(options: ClusterOptions = {}) {
    this.#options = options;
  }

  async start(): Promise<this> {
    const { scheduler = true, seed = 1, isMember = () => true, drivers = {}, disabled } = this.#options;
    const { clock, health } = this;
    this.client = await bareTestClient({ clock, seed, namespaces: ['default', 'kube-system', 'kube-node-lease'] });

    const client = controllersClient(this.client, (pod) => this.#metricsOf(pod));
    const random = seededRandom(seed);
    const record: RecordDecision = (resource, { metadata }, decision) => {
      const key = decisionKey(resource, metadata.namespace, metadata.name);
      this.decisions.set(key, [...(this.decisions.get(key) ?? []), decision]);
    };
    const common = { client, clock, random, logger: silentLogger, record };
    const extensionMetrics: Cluster['extensionMetrics'] = (request) => this.extensionMetrics(request);
    const apiAddresses = () => this.apiAddresses;
    const options = { namespacedResources, ownableResources, apiAddresses, isMember, extensionMetrics, disabled, ...drivers };
    const controllers = { ...common, nodeHealth: health, clusterCidr: '10.42.0.0/16' };
    this.#startControllers = (signal) => {
      const caches = new SharedInformerCaches();
      const current = { ...options };
      this.#ended.push(startControllers({ ...controllers, options: current as never, caches }, signal));
      if (scheduler) this.#ended.push(startScheduler({ ...common, caches }, signal));
    };
    this.changeLeader();

    const agents = new Informer({ ...common, resource: r.pods });
    agents.onChange(({ type, object }) => type !== 'deleted' && this.#agentSees(object));
    const volumes = new Informer({ ...common, resource: r.persistentVolumes });
    volumes.onChange(({ type, object }) => type !== 'deleted' && this.#diskSees(object));
    this.#ended.push(agents.start(this.#abort.signal), volumes.start(this.#abort.signal));
    return this;
  }

  /** Stops the controllers where they are, and starts new ones. */
  changeLeader(): void {
    this.#term.abort(new Error('another leads'));
    this.#term = new AbortController();
    this.#startControllers(AbortSignal.any([this.#term.signal, this.#abort.signal]));
  }

  async stop(): Promise<void> {
    this.#abort.abort(new Error('end of test'));
    await Promise.all(this.#ended);
  }

  async addNode(name: string, change: (node: Node) => void = () => {}): Promise<void> {
    const node = nodeNamed(name);
    change(node);
    this.health.set(name, 'alive');
    await this.client.create(r.nodes, node);
  }

  /** Installs the CRDs of volume snapshots. */
  async defineSnapshots(): Promise<void> {
    for (const { metadata, spec } of snapshotDefinitions)
      await this.client.create(r.customResourceDefinitions, { metadata, spec } as never);
    await this.clock.until(() => this.client.all(r.customResourceDefinitions).every(isEstablished), 'the CRDs are established');
  }

  pods(namespace = 'default'): Pod[] {
    return this.client.all(r.pods, namespace);
  }

  readyPods(namespace = 'default'): Pod[] {
    return this.pods(namespace).filter((pod) => isReady(pod) && !pod.metadata.deletionTimestamp);
  }

  deployment(name: string): Deployment {
    const found = this.client.find(r.deployments, name, 'default');
    if (!found) throw new Error(`no deployment ${name}`);
    return found;
  }

  events(reason: string): string[] {
    return this.client.all(r.events).flatMap((event) => (event.reason === reason ? [event.message ?? ''] : []));
  }

  /** What `kubectl rollout status` waits for. */
  isRolledOut(name: string): boolean {
    const { metadata, spec, status = {} } = this.deployment(name);
    const wanted = spec?.replicas ?? 1;
    return (
      (status.observedGeneration ?? 0) >= (metadata.generation ?? 0) &&
      (status.updatedReplicas ?? 0) === wanted &&
      (status.replicas ?? 0) === wanted &&
      (status.availableReplicas ?? 0) === wanted
    );
  }

  async change(name: string, edit: (deployment: Deployment) => void): Promise<void> {
    const deployment = structuredClone(this.deployment(name));
    edit(deployment);
    await this.client.update(r.deployments, deployment);
  }

  #metricsOf(pod: Pod): PodMetrics | undefined {
    const usage = pod.status?.phase === 'Running' ? this.usageOf(pod) : undefined;
    if (!usage) return undefined;

    const { name, namespace, labels } = pod.metadata;
    const containers = (pod.spec?.containers ?? []).map((container) => ({ name: container.name, usage }));
    const head = { apiVersion: 'metrics.k8s.io/v1beta1', kind: 'PodMetrics', metadata: { name, namespace, labels } };
    const timestamp = new Date(this.clock.wallMs()).toISOString();
    return { ...head, timestamp, window: '15s', containers } as PodMetrics;
  }

  #agentSees(pod: Pod): void {
    const { nodeName } = pod.spec ?? {};
    if (!nodeName || this.silent.has(nodeName)) return;
    if (pod.metadata.deletionTimestamp) this.#later(this.stopMs, nodeName, () => this.#remove(pod));
    else if (!pod.status?.phase || pod.status.phase === 'Pending') this.#later(this.startMs, nodeName, () => this.#run(pod));
  }

  /** Local volumes are created, expanded and removed at once. */
  #diskSees(volume: PersistentVolume): void {
    const node = localVolumeOf(volume)?.node;
    if (node === undefined || this.silent.has(node)) return;
    const { name, uid, deletionTimestamp, finalizers = [], annotations = {} } = volume.metadata;
    const wanted = annotations[wantedSize] ?? volume.spec?.capacity?.storage ?? '0';
    const later = (patchNow: () => { metadata?: object; status?: object }) =>
      this.#later(this.startMs, node, () => {
        const patch = patchNow();
        const metadata = { uid, ...patch.metadata };
        return this.client.patch(r.persistentVolumes, name, 'merge', { ...patch, metadata }, { subresource: 'status' });
      });
    if (deletionTimestamp) {
      if (!finalizers.includes(localFinalizer) || volume.status?.phase === 'Bound') return;
      later(() => {
        const current = this.client.find(r.persistentVolumes, name)?.metadata;
        const others = current?.finalizers?.filter((each) => each !== localFinalizer);
        return { metadata: { resourceVersion: current?.resourceVersion, finalizers: others } };
      });
    } else if (
      !isAwaitingBackup(volume) &&
      annotations[localSize] !== String(quantityValue(wanted)) &&
      volume.status?.phase !== 'Failed'
    ) {
      const isFull = () => {
        const made = this.client
          .all(r.persistentVolumes)
          .filter((each) => isProvisioned(each) && localVolumeOf(each)?.node === node);
        return (
          this.full.has(node) ||
          (!isProvisioned(volume) && made.length >= (this.volumesMax.get(node) ?? Number.POSITIVE_INFINITY))
        );
      };
      later(() =>
        isFull()
          ? { status: { phase: 'Failed', message: 'the disk is full' } }
          : { metadata: { annotations: { [localSize]: String(quantityValue(wanted)) } } },
      );
    }
  }

  #later(ms: number, nodeName: string, act: () => Promise<unknown>): void {
    this.clock.setTimer(ms, () => {
      if (this.#abort.signal.aborted || this.silent.has(nodeName)) return;
      void act().catch((error) => {
        if (isReason(error, 'ServiceUnavailable')) this.#later(ms, nodeName, act);
        else if (!isOutdated(error)) throw error;
      });
    });
  }

  #run(pod: Pod): Promise<unknown> {
    const ready = !this.brokenImages.has(pod.spec?.containers[0]?.image ?? '');
    const at = `${new Date(this.clock.wallMs()).toISOString().slice(0, 19)}Z`;
    const count = ++this.#ips;
    const podIP = `10.42.${count >> 8}.${count % 256}`;
    const conditions = [
      { type: 'PodScheduled', status: 'True' },
      { type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime: at },
    ];
    const status = { phase: 'Running', startTime: at, podIP, podIPs: [{ ip: podIP }], conditions };
    return this.#report(pod, status).then(() => {
      const exitCode = this.exitCodeOf(pod);
      if (exitCode !== undefined) this.#later(this.startMs, pod.spec?.nodeName ?? '', () => this.#end(pod, exitCode));
    });
  }

  #end(pod: Pod, exitCode: number): Promise<unknown> {
    const finishedAt = `${new Date(this.clock.wallMs()).toISOString().slice(0, 19)}Z`;
    const containerStatuses = [{ name: pod.spec?.containers[0]?.name, state: { terminated: { exitCode, finishedAt } } }];
    return this.#report(pod, { phase: exitCode === 0 ? 'Succeeded' : 'Failed', conditions: [], containerStatuses });
  }

  #report(pod: Pod, status: object): Promise<unknown> {
    const { name, namespace = '', uid } = pod.metadata;
    return this.client.patch(r.pods, name, 'merge', { metadata: { uid }, status }, { namespace, subresource: 'status' });
  }

  #remove({ metadata: { name, namespace = '', uid } }: Pod): Promise<void> {
    return this.client.delete(r.pods, name, { namespace, gracePeriodSeconds: 0, preconditions: { uid: uid ?? '' } });
  }
}

/** The object is gone, has changed, or was replaced under its name. */
function isOutdated(error: unknown): boolean {
  const causes = error instanceof StatusError ? error.status.details?.causes : undefined;
  return isReason(error, 'NotFound') || isReason(error, 'Conflict') || causes?.[0]?.field === 'metadata.uid';
}

export function isReady(pod: Pod): boolean {
  return pod.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;
}

export function nodeNamed(name: string): Node {
  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name, labels: { 'kubernetes.io/hostname': name } },
    spec: {},
    status: {
      allocatable: { cpu: '4', memory: '8Gi', 'ephemeral-storage': '50Gi', pods: '110' },
      conditions: [{ type: 'Ready', status: 'True', reason: 'KubeletReady' }],
    },
  };
}

export function deploymentNamed(name: string, replicas: number, image = 'web:1'): Deployment {
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, namespace: 'default', labels: { app: name } },
    spec: {
      replicas,
      selector: { matchLabels: { app: name } },
      strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: '25%', maxUnavailable: '25%' } },
      revisionHistoryLimit: 10,
      progressDeadlineSeconds: 600,
      template: {
        metadata: { labels: { app: name } },
        spec: { containers: [{ name: 'web', image, ports: [{ name: 'http', containerPort: 80 }] }] },
      },
    },
  };
}

export function serviceNamed(name: string, app = name): Service {
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name, namespace: 'default' },
    spec: { clusterIP: '10.43.0.7', selector: { app }, ports: [{ name: 'web', port: 80, targetPort: 'http', protocol: 'TCP' }] },
  };
}

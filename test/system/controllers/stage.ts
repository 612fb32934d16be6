/** One story's objects in one cluster. It also plays what that cluster lacks: kubelets and a storage driver. */
import { isFinished } from '../../../src/controllers/pod-state.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { systemRandom } from '../../../src/lib/random.ts';
import { systemClock } from '../../../src/lib/time/clock.ts';
import type { Client, DeleteOptions } from '../../../src/machinery/client/client.ts';
import { Informer } from '../../../src/machinery/client/informer.ts';
import { conditionOf, isReady } from '../../../src/machinery/objects/conditions.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import { ifFound, StatusError, unless } from '../../../src/machinery/values/status.ts';
import { timestamp } from '../../../src/machinery/values/timestamps.ts';
import { untilWith } from '../../support/until.ts';
import type { Json } from '../differential/servers.ts';
import { describeDeletion } from './view.ts';

/** Owners come before their dependents, which is the order for deleting them. */
export const resources = [
  ...[r.horizontalPodAutoscalers, r.cronJobs, r.jobs, r.deployments, r.replicaSets, r.statefulSets, r.daemonSets],
  ...[r.controllerRevisions, r.podDisruptionBudgets, r.services, r.endpoints, r.endpointSlices, r.pods, r.configMaps],
  ...[r.resourceQuotas, r.persistentVolumeClaims, r.persistentVolumes, r.storageClasses, r.priorityClasses, r.nodes],
] as r.Resource<Json>[];

const resourceOf = (kind: string) =>
  [...resources, r.namespaces, r.serviceAccounts].find((each) => each.kind === kind) as r.Resource<Json>;

export type Listener = (object: Json, isDeleted: boolean) => void;

/** Reports every change of these resources until the signal is aborted. Resolves after the initial lists. */
export async function watch(client: Client, watched: readonly r.Resource<Json>[], listener: Listener, signal: AbortSignal) {
  const informers = watched.map((resource) => {
    const informer = new Informer({ client, resource, clock: systemClock, random: systemRandom, logger: silentLogger });
    informer.onChange(({ type, object }) => listener({ ...object, kind: resource.kind }, type === 'deleted'));
    void informer.start(signal);
    return informer;
  });
  await Promise.all(informers.map((informer) => informer.synced(signal)));
}

export const until = untilWith({ intervalMs: 50 });

/** What a kubelet reports. A restarted pod is unready, and a stuck one has been so since its start. A number is an exit code. */
type PodReport = 'ready' | 'unready' | 'restarted' | 'stuck' | number;
export type PodAction = PodReport | 'delete' | 'evict' | 'reap';

/** What decides whether autoscalers trust the CPU usage of pods. */
export interface Timing {
  /** How long a pod has run when it is first reported. */
  uptimeSeconds: number;
  /** The time that a sample of the metrics covers. */
  windowSeconds: number;
}

export class Stage {
  readonly objects = new Map<string, Json>();
  /** What is compared besides objects: refused requests, deleted pods, feasible nodes. */
  readonly notes: string[] = [];
  /** The uids of the pods that the story has deleted, as a user. */
  readonly deletedPods = new Set<string>();
  /** Rises with every sign of work. */
  activity = 0;
  /** The total that the metrics APIs report, in thousandths. Undefined: they fail. */
  load: number | undefined;
  /** By default pods are past their start-up, and no sample overlaps a change of readiness. */
  timing: Timing = { uptimeSeconds: 3_600, windowSeconds: 0 };
  readonly id: string;
  readonly #client: Client;
  #addresses = 0;

  /** `id` is the namespace, and the label `story` of objects without one. */
  constructor(client: Client, id: string) {
    this.#client = client;
    this.id = id;
  }

  saw(object: Json, isDeleted: boolean): void {
    const { uid, deletionTimestamp } = object.metadata;
    const before = this.objects.get(uid);
    // Whether a pod that never ran was created at all depends on races.
    const wasRunning = object.kind === 'Pod' && before?.status.phase === 'Running' && !before.metadata.deletionTimestamp;
    if (wasRunning && (deletionTimestamp || isDeleted)) {
      this.notes.push(describeDeletion(object));
    }

    if (isDeleted) this.objects.delete(uid);
    else this.objects.set(uid, object);
    this.activity++;
  }

  all(kind: string): Json[] {
    return [...this.objects.values()].filter((each) => each.kind === kind);
  }

  named(kind: string, name: string): Json {
    return this.all(kind).find(({ metadata }) => metadata.name === name);
  }

  async open(): Promise<void> {
    await this.#client.create(r.namespaces, { metadata: { name: this.id } });
    await unless(
      'AlreadyExists',
      this.#client.create(r.serviceAccounts, { metadata: { name: 'default' } }, { namespace: this.id }),
    );
  }

  /** Costs Kubernetes far less than deleting the namespace. */
  async clear(): Promise<void> {
    for (const resource of resources) {
      for (const { metadata } of this.all(resource.kind)) {
        const options = { ...this.#scopeOf(resource), gracePeriodSeconds: 0, propagationPolicy: 'Background' as const };
        await ifFound(this.#client.delete(resource, metadata.name, options));
        if (metadata.finalizers) await ifFound(this.#merge(resource.kind, metadata.name, { metadata: { finalizers: null } }));
      }
    }
  }

  /** `owners` are pairs of a ConfigMap's name and `blockOwnerDeletion`. */
  async create({ owners, ...object }: Json): Promise<void> {
    const resource = resourceOf(object.kind);
    const ownerReferences = owners?.map(([name, blockOwnerDeletion]: [string, boolean]) => {
      return { apiVersion: 'v1', kind: 'ConfigMap', name, blockOwnerDeletion, uid: this.named('ConfigMap', name).metadata.uid };
    });
    const metadata = { ...object.metadata, ownerReferences, labels: { ...object.metadata.labels, story: this.id } };
    const body = JSON.parse(JSON.stringify({ ...object, metadata }));
    await this.#noteRefusal(`create ${object.kind}`, this.#client.create(resource, body, this.#scopeOf(resource)));
  }

  /** `path` is a name, or `name/subresource`. */
  patch(kind: string, path: string, body: Json): Promise<void> {
    return this.#noteRefusal(`patch ${kind}`, this.#merge(kind, path, body));
  }

  delete(kind: string, name: string, propagationPolicy: DeleteOptions['propagationPolicy']): Promise<void> {
    const resource = resourceOf(kind);
    return this.#noteRefusal(
      `delete ${kind}`,
      this.#client.delete(resource, name, { ...this.#scopeOf(resource), propagationPolicy }),
    );
  }

  /** Makes controllers look at the objects of these kinds again. False if there are none. */
  async touch(kinds: readonly string[]): Promise<boolean> {
    const objects = kinds.flatMap((kind) => this.all(kind));
    const patch = { metadata: { annotations: { 'example.com/touched': String(this.activity) } } };
    for (const { kind, metadata } of objects) await ifFound(this.#merge(kind, metadata.name, patch));
    return objects.length > 0;
  }

  async actOn(pod: Json, action: PodAction): Promise<void> {
    const { name, uid } = pod.metadata;
    if (action === 'delete') {
      this.deletedPods.add(uid);
      return this.delete('Pod', name, 'Background');
    }
    if (action === 'evict') return this.#evict(name);
    if (action !== 'reap') return this.#report(pod, action);

    if (!isFinished(pod)) await this.#report(pod, 143);
    const options = { namespace: this.id, gracePeriodSeconds: 0, preconditions: { uid } };
    await unless(['NotFound', 'Conflict'], this.#client.delete(r.pods, name, options));
  }

  /** Notes whether the pod fits on the node. It requests a resource of that node only, which leaves all other rules as they are. */
  async tryOn(pod: Json, node: string): Promise<void> {
    const copy = structuredClone(pod);
    const name = `${pod.metadata.name}-${node}`;
    copy.metadata.name = name;
    copy.spec.containers[0].resources.limits = { [`example.com/${node}`]: '1' };
    const notes = this.notes.length;
    await this.create(copy);
    if (this.notes.length > notes) return;

    const scheduled: Json = await until(`a decision on ${name}`, () =>
      conditionOf(this.named('Pod', name) ?? {}, 'PodScheduled'),
    );
    this.notes.push(`fits ${name} ${scheduled.status}`);
    await this.#client.delete(r.pods, name, { namespace: this.id, gracePeriodSeconds: 0 });
  }

  /** Creates a volume for a PVC that asks for one, as an external provisioner does. */
  async provision(claimName: string): Promise<void> {
    const { metadata, spec } = this.named('PersistentVolumeClaim', claimName);
    const node = metadata.annotations['volume.kubernetes.io/selected-node'];
    const onNode = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }] };
    const driver = metadata.annotations['volume.kubernetes.io/storage-provisioner'];
    const name = `${this.id}-${claimName}-${this.all('PersistentVolume').length}`;

    await this.create({
      kind: 'PersistentVolume',
      metadata: { name, annotations: { 'pv.kubernetes.io/provisioned-by': driver } },
      spec: {
        accessModes: spec.accessModes,
        storageClassName: spec.storageClassName,
        capacity: spec.resources.requests,
        claimRef: { apiVersion: 'v1', kind: 'PersistentVolumeClaim', namespace: this.id, name: claimName, uid: metadata.uid },
        persistentVolumeReclaimPolicy: this.named('StorageClass', spec.storageClassName)?.reclaimPolicy,
        nodeAffinity: node && { required: { nodeSelectorTerms: [onNode] } },
        csi: { driver, volumeHandle: name },
      },
    });
  }

  /** Grows a PVC's volume to the requested size, as an external resizer does. */
  async resize(claimName: string): Promise<void> {
    const { spec } = this.named('PersistentVolumeClaim', claimName);
    const capacity = spec.resources.requests;
    await this.patch('PersistentVolume', spec.volumeName, { spec: { capacity } });
    await this.patch('PersistentVolumeClaim', `${claimName}/status`, { status: { capacity } });
  }

  #evict(name: string): Promise<void> {
    const eviction: Json = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
    const options = { namespace: this.id, name, subresource: 'eviction' };
    return this.#noteRefusal('evict Pod', this.#client.create({ ...r.pods, kind: 'Eviction' }, eviction, options));
  }

  async #report(pod: Json, state: PodReport): Promise<void> {
    const now = timestamp(Date.now());
    const ready = state === 'ready';
    const podIP = pod.status.podIP ?? `198.51.100.${++this.#addresses}`;
    const startTime = pod.status.startTime ?? timestamp(Date.now() - 1_000 * this.timing.uptimeSeconds);
    const previous: Json = conditionOf(pod, 'Ready');
    const changed = previous && isReady(pod) === ready ? previous.lastTransitionTime : now;
    const lastTransitionTime = state === 'stuck' ? startTime : changed;
    const [last]: Json = pod.status.containerStatuses ?? [];
    const restartCount = (last?.restartCount ?? 0) + (state === 'restarted' ? 1 : 0);
    const startedAt = state === 'restarted' ? now : (last?.state.running?.startedAt ?? startTime);

    let phase = 'Running';
    let container: Json = { running: { startedAt } };
    if (typeof state === 'number') {
      phase = state === 0 ? 'Succeeded' : 'Failed';
      container = { terminated: { exitCode: state, finishedAt: now } };
    }

    const containerStatuses = pod.spec.containers.map(({ name, image }: Json) => {
      return { name, image, imageID: '', ready, restartCount, state: container };
    });
    const conditions = [{ type: 'Ready', status: ready ? 'True' : 'False', lastTransitionTime }];
    const status = { phase, podIP, podIPs: [{ ip: podIP }], startTime, conditions, containerStatuses };
    const options = { namespace: this.id, subresource: 'status' };
    await ifFound(this.#client.patch(r.pods, pod.metadata.name, 'strategic', { status }, options));
  }

  #merge(kind: string, path: string, body: Json): Promise<unknown> {
    const resource = resourceOf(kind);
    const [name = '', subresource] = path.split('/');
    return this.#client.patch(resource, name, 'merge', JSON.parse(JSON.stringify(body)), {
      ...this.#scopeOf(resource),
      subresource,
    });
  }

  #scopeOf({ namespaced }: r.Resource<Json>): { namespace?: string } {
    return namespaced ? { namespace: this.id } : {};
  }

  async #noteRefusal(what: string, request: Promise<unknown>): Promise<void> {
    try {
      await request;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      this.notes.push(`refused ${what} ${error.code}`);
    }
  }
}

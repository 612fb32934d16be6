/**
 * The scheduler, which runs on the leader. Decisions are sequential, on a cache that includes assumed pods; bindings run
 * concurrently. It writes bindings, the PodScheduled condition and events, and preempts pods of lower priority.
 */

import { LoopHealth } from '../lib/async/loop-health.ts';
import { TimeSlicer } from '../lib/async/time-slicer.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Client } from '../machinery/client/client.ts';
import { EventRecorder } from '../machinery/client/events.ts';
import { Informer, keyOf } from '../machinery/client/informer.ts';
import type { Change } from '../machinery/client/informer-cache.ts';
import { LoopProgress } from '../machinery/client/loop-progress.ts';
import type { SharedInformerCaches } from '../machinery/client/shared-informer-caches.ts';
import type { RecordDecision } from '../machinery/diagnosis/decisions.ts';
import { fixText } from '../machinery/diagnosis/hints.ts';
import type { PodDisruptionBudget } from '../machinery/kinds/kind-types.ts';
import type { Namespace, Node, Pod, Service } from '../machinery/kinds/types.ts';
import { type Port, portKey, servicePorts } from '../machinery/network/host-ports.ts';
import { composeKeyOf, keptFilesOf } from '../machinery/pods/compose-kept-files.ts';
import * as r from '../machinery/resources/resources.ts';
import { isReason } from '../machinery/values/status.ts';
import { fittingNodesOf } from '../machinery/volumes/replica-requests.ts';
import { Binder } from './binder.ts';
import { ClusterCache } from './cluster-cache.ts';
import { DeviceBinder, type DevicePlan } from './devices/device-binder.ts';
import { explainUnschedulable } from './explain.ts';
import { elsewhere } from './filters/dynamic-resources.ts';
import type { AttemptResult, SchedulerMetrics } from './metrics.ts';
import { type PendingPod, PendingPods } from './pending-pods.ts';
import { fixesOf, placementOf, recordPlacement } from './placements.ts';
import { needsOf } from './pod-needs.ts';
import { Preemptor } from './preemptor.ts';
import { Rebalancer } from './rebalancer.ts';
import { replicaSites } from './replica-sites.ts';
import { schedule } from './schedule.ts';
import type { ClusterChange, DefaultSpread } from './types.ts';
import { VolumeBinder } from './volume-binder.ts';
import { differ, filtersAffectedBy, isOpen, mayRepelPods, nodeChanges } from './wake-ups.ts';
import { type Slot, stuckMs, WriteSlots } from './write-slots.ts';

export interface StartSchedulerOptions {
  readonly client: Client;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly record?: RecordDecision;
  readonly metrics?: SchedulerMetrics;
  /** Tracks the pod that is being scheduled. */
  readonly progress?: LoopProgress;
  /** Whether to skip a pod because it blocked all controllers before. */
  readonly isSetAside?: (key: string, pod: Pod) => boolean;
  /** Informer caches shared with controllers. Default: its own. */
  readonly caches?: SharedInformerCaches;
  /** Gets a function that writes the queued Events at once. */
  readonly onEventFlusher?: (flush: () => Promise<void>) => void;
  /** Default: no settings, and no rebalancing. */
  readonly settings?: SchedulerSettings;
}

/** The `scheduler` section of the configuration. */
export interface SchedulerSettings {
  readonly defaultSpread: readonly DefaultSpread[];
  readonly rebalancing: { readonly enabled: boolean; readonly pauseSeconds: number };
}

const portIndex = 'machine-port';
const filesIndex = 'kept-files';
const schedulerName = 'default-scheduler';
export const loopName = 'scheduler';

/** Runs until the signal is aborted; resolves when the last binding has ended. */
export async function startScheduler(options: StartSchedulerOptions, signal: AbortSignal): Promise<void> {
  const { client, clock, random, logger, caches } = options;
  const common = { client, clock, random, logger, caches };
  const informers = {
    pods: new Informer({ ...common, resource: r.pods }),
    nodes: new Informer({ ...common, resource: r.nodes }),
    namespaces: new Informer({ ...common, resource: r.namespaces }),
    budgets: new Informer({ ...common, resource: r.podDisruptionBudgets }),
    services: new Informer({ ...common, resource: r.services }),
  };
  const scheduler = new Scheduler(options, informers, signal);
  informers.nodes.onChange((change) => scheduler.nodeChanged(change));
  informers.pods.onChange((change) => scheduler.podChanged(change));
  informers.namespaces.onChange((change) => scheduler.namespaceChanged(change));
  informers.services.onChange((change) => scheduler.serviceChanged(change));
  const watched = [...Object.values(informers), ...scheduler.volumes.informers, ...scheduler.devices.informers];
  const ended = Promise.all(watched.map((informer) => informer.start(signal)));
  try {
    await Promise.all(watched.map((informer) => informer.synced(signal)));
    logger.info({}, 'scheduler started');
    await scheduler.run();
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    await ended;
    logger.info({}, 'scheduler stopped');
  }
}

/**
 * The pod fields that affect scheduling: labels for inter-pod rules, controllers for the default spread, generated claims for
 * devices.
 */
const schedulingFields = ({ metadata, status }: Pod) => [
  metadata.generation,
  metadata.labels,
  metadata.ownerReferences,
  status?.resourceClaimStatuses,
];

interface BindingTarget {
  nodeName: string;
  plan: DevicePlan | undefined;
  beganMs: number;
}

class Scheduler {
  readonly #options: StartSchedulerOptions;
  readonly #signal: AbortSignal;
  readonly #pods: Informer<Pod>;
  readonly #cache: ClusterCache;
  readonly volumes: VolumeBinder;
  readonly devices: DeviceBinder;
  readonly #pending: PendingPods;
  readonly #recorder: EventRecorder;
  readonly #binder: Binder;
  readonly #preemptor: Preemptor;
  readonly #rebalancer: Rebalancer | undefined;
  readonly #writes = new Set<Promise<void>>();
  readonly #progress: LoopProgress;
  readonly #slots: WriteSlots;
  /** Its keys are those of pods. */
  readonly #health: LoopHealth;
  #wake: (() => void) | undefined;
  /** Nodes that exist at startup do not count as new. */
  #runs = false;

  constructor(
    options: StartSchedulerOptions,
    { pods, budgets, services }: { pods: Informer<Pod>; budgets: Informer<PodDisruptionBudget>; services: Informer<Service> },
    signal: AbortSignal,
  ) {
    const { client, clock, random, logger } = options;
    this.#options = options;
    this.#progress = options.progress ?? new LoopProgress(clock);
    this.#progress.add(loopName);
    this.#slots = new WriteSlots(clock);
    this.#health = new LoopHealth(loopName, logger);
    this.#signal = signal;
    this.#pods = pods;
    const onChange = (change: ClusterChange) => {
      this.#changed(change);
      this.#wake?.();
    };
    this.volumes = new VolumeBinder(options, () => onChange('volumes'), pods);
    this.devices = new DeviceBinder(options, onChange);
    services.addIndex(portIndex, (service) => servicePorts(service).map(portKey));
    const servicesAt = (port: Port) => services.byIndex(portIndex, portKey(port));
    services.addIndex(filesIndex, (service) => (keptFilesOf(service) ? [composeKeyOf(service)] : []));
    const servicesWithFiles = (pod: Pod) => services.byIndex(filesIndex, composeKeyOf(pod));
    this.#cache = new ClusterCache(this.volumes, options.settings?.defaultSpread, servicesAt, this.devices, servicesWithFiles);
    this.#pending = new PendingPods(clock);
    if (options.metrics) options.metrics.queueLengths = () => this.#pending.queueLengths();
    this.#recorder = new EventRecorder({ client, component: schedulerName, clock, logger, signal });
    options.onEventFlusher?.(() => this.#recorder.flush());
    this.#binder = new Binder({ client, clock, signal });
    this.#preemptor = new Preemptor({
      cache: this.#cache,
      binder: this.#binder,
      recorder: this.#recorder,
      pods,
      budgets,
      random,
      logger,
      signal,
      run: (work) => this.#write(undefined, () => work),
      onSpaceFreed: () => this.#changed('pod-gone'),
    });
    const { enabled = false, pauseSeconds = 0 } = options.settings?.rebalancing ?? {};
    if (!enabled) return;
    this.#rebalancer = new Rebalancer({
      client,
      clock,
      logger,
      recorder: this.#recorder,
      cache: this.#cache,
      pauseMs: pauseSeconds * 1_000,
      isBusy: () => this.#pending.size > 0 || this.#writes.size > 0,
    });
  }

  nodeChanged({ type, object, previous }: Change<Node>): void {
    if (type === 'deleted' || (previous && mayRepelPods(object, previous))) this.#wakeNominees(object.metadata.name);
    if (type === 'deleted') {
      this.#cache.removeNode(object.metadata.name);
      this.#changed('node-gone');
    } else {
      this.#cache.setNode(object);
      if (previous) this.#changed(...nodeChanges(object, previous));
      else this.#pending.wakeAll();
      if (this.#runs && isOpen(object) && !(previous && isOpen(previous))) this.#rebalancer?.nodeCame(object.metadata.name);
    }
    this.#wake?.();
  }

  /** They must look for another node now, not once their victims have stopped. */
  #wakeNominees(nodeName: string): void {
    if (this.#pending.size === 0) return;
    for (const { pod } of this.#cache.snapshot().nominated.get(nodeName) ?? []) this.#pending.wakePod(keyOf(pod));
  }

  namespaceChanged({ type, object, previous }: Change<Namespace>): void {
    if (type === 'deleted') this.#cache.removeNamespace(object.metadata.name);
    else this.#cache.setNamespace(object);
    if (differ(object.metadata.labels, previous?.metadata.labels)) this.#changed('namespace-labels');
    this.#wake?.();
  }

  serviceChanged({ previous }: Change<Service>): void {
    if (!previous || servicePorts(previous).length === 0) return;
    this.#changed('node-ports');
    this.#wake?.();
  }

  podChanged({ type, object, previous }: Change<Pod>): void {
    const key = keyOf(object);
    const uid = object.metadata.uid ?? '';
    if (type === 'deleted' || object.spec?.nodeName || !this.#isMine(object)) this.#health.succeeded(key);

    const finished = object.status?.phase === 'Succeeded' || object.status?.phase === 'Failed';
    if (type === 'deleted' || finished) {
      this.#pending.delete(key);
      // An unbound pod may be assumed on a node while it waits for its volumes.
      const wasAssigned = this.#cache.removePod(uid);
      if (this.#cache.withdraw(uid) || wasAssigned) this.#changed('pod-gone');
    } else if (object.spec?.nodeName) {
      this.#pending.delete(key);
      if (this.#cache.setPod(object)) this.#changed('pod-gone');
      if (!previous?.spec?.nodeName) this.#changed('pod-placed');
      // A pod that is being deleted no longer counts for spreading.
      else if (object.metadata.deletionTimestamp !== previous.metadata.deletionTimestamp) this.#changed('pod-labels');
      else if (differ(object.metadata.labels, previous.metadata.labels)) this.#changed('pod-labels');
    } else if (!this.#isMine(object)) {
      this.#pending.delete(key);
      if (this.#cache.withdraw(uid)) this.#changed('pod-gone');
    } else if (!this.#cache.isAssumed(uid)) {
      const [nominated, before] = [object.status?.nominatedNodeName, previous?.status?.nominatedNodeName];
      if (nominated) this.#cache.nominate(needsOf(object), nominated);
      else if (before) this.#cache.withdraw(uid);
      this.#pending.set(key, object, differ(schedulingFields(object), previous && schedulingFields(previous)));
    }
    this.#wake?.();
  }

  async run(): Promise<void> {
    const { clock } = this.#options;
    const yielder = new TimeSlicer(clock);
    const onAbort = () => this.#wake?.();
    this.#signal.addEventListener('abort', onAbort, { once: true });
    this.#runs = true;
    const rebalanced = this.#rebalancer?.run(this.#signal);
    while (!this.#signal.aborted) {
      const hasSlot = this.#slots.hasFree;
      const next = hasSlot ? this.#pending.pop() : undefined;
      if (next) {
        const { key, pod } = next;
        const { name, namespace = '' } = pod.metadata;
        const work = { loop: loopName, key, object: { resource: r.pods, namespace, name } };
        if (this.#options.isSetAside?.(key, pod)) this.#pending.park(next, new Set());
        else if (!this.#slots.admits(namespace)) this.#pending.postpone(next);
        else await this.#progress.run(work, async () => this.#tryToDecide(next));
        if (yielder.over()) await yielder.next();
        continue;
      }
      const waitMs = hasSlot ? this.#pending.nextMs() : stuckMs;
      await new Promise<void>((resolve) => {
        const timer = waitMs === undefined ? undefined : clock.setTimer(waitMs, resolve);
        this.#wake = () => {
          timer?.cancel();
          resolve();
        };
      });
      this.#wake = undefined;
    }
    this.#signal.removeEventListener('abort', onAbort);
    await Promise.all(this.#writes);
    this.#health.stopped();
    await rebalanced;
    await this.#recorder.flush();
  }

  #isMine({ metadata, spec }: Pod): boolean {
    const gated = (spec?.schedulingGates?.length ?? 0) > 0;
    return !metadata.deletionTimestamp && !gated && (spec?.schedulerName ?? schedulerName) === schedulerName;
  }

  /** One pod that the scheduler cannot handle must not stop it for all others. */
  #tryToDecide(pending: PendingPod): void {
    try {
      this.#decide(pending);
    } catch (error) {
      this.#options.logger.warn({ code: 'SyncFailed', key: pending.key, error }, 'failed to schedule a pod; retrying');
      this.#retry(pending, error);
    }
  }

  #retry(pending: PendingPod, error: unknown): void {
    const { namespace, name } = pending.pod.metadata;
    this.#health.failed(error, { key: pending.key, subject: { resource: r.pods, namespace, name } });
    this.#pending.retry(pending);
  }

  #decide(pending: PendingPod): void {
    const { clock, random, record } = this.#options;
    const beganMs = clock.monotonicMs();
    const needs = needsOf(pending.pod);
    const decision = schedule(needs, this.#cache.snapshot(), (count) => (count === 1 ? 0 : random.int(count)));
    const waitsFor = decision.node === undefined ? this.#preemptor.freeUp(needs, decision) : undefined;
    const placement = placementOf(decision);
    if (record) recordPlacement(record, pending.pod, decision, placement);
    if (decision.node === undefined) {
      this.#observeAttempt('unschedulable', beganMs);
      const failedBy = new Set(decision.nodes.flatMap(({ failure }) => (failure ? [failure.filter] : [])));
      this.#pending.park(pending, failedBy, decision.refusal?.passing);
      if (!decision.refusal?.passing || pending.attempts > 1) {
        const hint = fixText(fixesOf(pending.pod, placement));
        // A pod for which others are being preempted is about to fit.
        const sites = waitsFor ? undefined : replicaSites(needs, this.#cache.snapshot(), decision, clock.wallMs());
        const reported = this.#report(pending.pod, 'Unschedulable', explainUnschedulable(decision), { hint, waitsFor });
        this.#write(pending.pod, () =>
          reported.then(() => this.#requestReplicas(pending.pod, sites?.inSync === false ? sites.nodes : [])),
        );
      }
      if (decision.nodes.some(({ failure }) => failure === elsewhere))
        this.#write(pending.pod, () => this.#releaseDevices(pending.pod));
      this.#health.succeeded(pending.key);
      return;
    }
    // The space that was reserved for it on another node is free now.
    if (this.#cache.withdraw(decision.pod.uid)) this.#changed('pod-gone');
    const node = this.#cache.snapshot().byName.get(decision.node)?.node;
    const plan = node && this.devices.assume(pending.pod, node);
    this.#cache.assume(needs, decision.node);
    const target = { nodeName: decision.node, plan, beganMs };
    this.#write(pending.pod, (slot) => this.#bind(pending, target, slot));
  }

  #observeAttempt(result: AttemptResult, beganMs: number): void {
    const { metrics, clock } = this.#options;
    metrics?.observeAttempt({ profile: schedulerName, result }, clock.monotonicMs() - beganMs);
  }

  #changed(...changes: ClusterChange[]): void {
    if (this.#pending.size > 0) this.#pending.wake(filtersAffectedBy(changes));
  }

  #write(pod: Pod | undefined, work: (slot: Slot) => Promise<void>): void {
    const slot = { namespace: pod?.metadata.namespace ?? '', sinceMs: 0 };
    this.#slots.take(slot);
    const job = work(slot).finally(() => {
      this.#slots.release(slot);
      this.#writes.delete(job);
      this.#wake?.();
    });
    this.#writes.add(job);
  }

  async #bind(pending: PendingPod, { nodeName, plan, beganMs }: BindingTarget, slot: Slot): Promise<void> {
    const { record, logger } = this.#options;
    const { pod, key } = pending;
    try {
      if (plan) await this.#waitFor(this.devices.bind(plan, this.#signal), slot);
      await this.#bindVolumes(pod, nodeName, slot);
      await this.#binder.bind(pod, nodeName);
      this.#observeAttempt('scheduled', beganMs);
      this.#recorder.record(pod, 'Normal', 'Scheduled', `Successfully assigned ${key} to ${nodeName}`);
    } catch (error) {
      if (this.#signal.aborted) return;
      this.#observeAttempt('error', beganMs);
      record?.(r.pods, pod, { type: 'binding-failed', node: nodeName, message: errorMessage(error) });
      logger.debug({ key, nodeName, error }, 'binding failed');
      if (plan) await this.#forget(plan);
      const uid = pod.metadata.uid ?? '';
      this.#cache.unassume(uid);
      this.#changed('pod-gone');
      // Use the server's current state: the pod may be bound if only the response was lost, or it may be gone.
      const now = this.#pods.get(pod.metadata.namespace, pod.metadata.name);
      if (now?.metadata.uid !== uid || now.spec?.nodeName || !this.#isMine(now)) return;
      this.#retry({ ...pending, pod: now }, error);
      // Conflicts with other writers are normal. A refusal by a policy or webhook is reported.
      if (isReason(error, 'Conflict')) return;
      await this.#report(now, 'SchedulerError', `binding rejected: ${errorMessage(error)}`);
    }
  }

  async #bindVolumes(pod: Pod, nodeName: string, slot: Slot): Promise<void> {
    const node = this.#cache.snapshot().byName.get(nodeName)?.node;
    const bound = node && this.volumes.bind(pod, node, this.#signal);
    if (bound) await this.#waitFor(bound, slot);
  }

  /** Volumes and devices may take long, and must not delay other pods. So the binding gives up its slot meanwhile. */
  async #waitFor(work: Promise<void>, slot: Slot): Promise<void> {
    this.#slots.release(slot);
    this.#wake?.();
    try {
      await work;
    } finally {
      this.#slots.take(slot);
    }
  }

  async #forget(plan: DevicePlan): Promise<void> {
    try {
      await this.devices.forget(plan, this.#signal);
    } catch (error) {
      // The pod's next attempt finds them still reserved for it.
      if (!this.#signal.aborted)
        this.#options.logger.debug({ pod: keyOf(plan.pod), error }, 'failed to release allocated devices');
    }
  }

  /** The pod's claims hold devices that are only on nodes that cannot take it. */
  async #releaseDevices(pod: Pod): Promise<void> {
    try {
      await this.devices.release(pod, this.#signal);
    } catch (error) {
      if (this.#signal.aborted) return;
      this.#options.logger.debug({ pod: keyOf(pod), error }, 'failed to release allocated devices');
      // No change of the claims will wake the pod, so it tries again after its back-off.
      this.#changed('devices');
    }
  }

  async #requestReplicas(pod: Pod, nodes: readonly string[]): Promise<void> {
    if (!differ(nodes, fittingNodesOf(pod))) return;
    try {
      await this.#binder.requestReplicas(pod, nodes);
    } catch (error) {
      if (this.#signal.aborted) return;
      this.#options.logger.debug({ pod: keyOf(pod), error }, 'failed to request replicas for a pending pod');
      this.#changed('volumes');
    }
  }

  /** `hint` is for users, so it appears only in the event. */
  async #report(
    pod: Pod,
    reason: 'Unschedulable' | 'SchedulerError',
    message: string,
    { hint = '', waitsFor }: { hint?: string; waitsFor?: string | undefined } = {},
  ): Promise<void> {
    const { logger } = this.#options;
    this.#recorder.record(pod, 'Warning', 'FailedScheduling', hint ? `${message} ${hint}` : message);
    try {
      await this.#binder.reportUnscheduled(pod, reason, message, waitsFor);
    } catch (error) {
      // The pod is tried again anyway, and then reported again.
      if (!this.#signal.aborted) logger.debug({ pod: keyOf(pod), error }, 'failed to update the PodScheduled condition');
    }
  }
}

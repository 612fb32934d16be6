/**
 * One level-triggered worker per pod: it compares the desired with the actual state and takes the next step. After an agent
 * restart it resumes from the record on disk. worker-state.ts has its states and chooses each action; this file performs them.
 */

import { abortable } from '../../lib/async/deferred.ts';
import { isInFuture } from '../../lib/time/stored-time.ts';
import type { Pod } from '../../machinery/kinds/types.ts';
import { observeDuration } from '../../machinery/metrics/agent-metrics.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import { type AgentOptions, nodeIpsOf } from '../agent-options.ts';
import type { PodMeter } from '../eviction/pod-meter.ts';
import type { EvictablePod, Eviction } from '../eviction/pressure-relief.ts';
import type { Objects, PodObjects } from '../pod-facts/objects.ts';
import { description, type PodContext } from '../pod-facts/pod-context.ts';
import type { FieldValues } from '../pod-facts/pod-fields.ts';
import { addressesIn, type PodPaths, type PodRecord, podPaths, type RecordOf } from '../pod-facts/record.ts';
import { computePodStatus, hasFinalPhase, hasJustStarted, isReplacing } from '../pod-facts/status.ts';
import { Waker } from '../pod-facts/waker.ts';
import { type AdmissionParts, admitPod } from './admission/pod-admission.ts';
import { adoptReservations, type ReservationParts, releaseReservations } from './admission/reservations.ts';
import { blocked } from './admission/unsupported.ts';
import { ContainerRuns, type RunParts } from './container-runs.ts';
import { ContainerSync, type SyncParts } from './container-sync.ts';
import { Deletion } from './deletion.ts';
import { Evictor } from './eviction.ts';
import { Interruption } from './interruption.ts';
import { repeatSteps } from './pod-loop.ts';
import { PodSetup, type SetupParts } from './pod-setup.ts';
import { RecordFile, type WriteRecord } from './record-file.ts';
import { PodResizer, type ResizeParts } from './resizer.ts';
import { type StatusParts, StatusTarget } from './status/status-target.ts';
import {
  initialState,
  isEvictable,
  isTerminating,
  nextAction,
  transition,
  type WorkerEvent,
  type WorkerState,
} from './worker-state.ts';

const never = Number.POSITIVE_INFINITY;

type Failure = NonNullable<RecordOf<'pods/worker.ts'>['failed']>;

/** The dependencies of the worker and of its parts. */
export type PodWorkerParts = SetupParts &
  RunParts &
  SyncParts &
  StatusParts &
  ResizeParts &
  AdmissionParts &
  ReservationParts & {
    options: Pick<AgentOptions, 'dataDir' | 'nodeIp' | 'eviction'>;
    objects: Objects;
    /** Resolves when this node's Node was seen in the API. */
    nodeKnown(signal: AbortSignal): Promise<void>;
    /** Resolves when Services route no new connections to the pod. */
    departed(pod: Pod, signal: AbortSignal): Promise<void>;
    /** See withdrawEndpoints. */
    withdrawn(pod: Pod, report: () => void, signal: AbortSignal): Promise<void>;
    writeRecord: WriteRecord;
    /** Deletes what is left of a deleted pod: its logs, and its emptyDirs if it had no usable record. */
    removePodDirectory(paths: PodPaths, options: { isOrphan: boolean }): Promise<void>;
    meter: PodMeter;
  };

export interface PodWorkerOptions {
  pod: Pod;
  /** The record from disk: the pod ran before this agent started. */
  record?: PodRecord;
  /** Whether it is a static pod. Used only if there is no record yet. */
  static?: boolean;
  /** Nothing of the pod starts before this has resolved. */
  after?: Promise<unknown>;
  parts: PodWorkerParts;
}

export class PodWorker implements PodContext, EvictablePod {
  readonly uid: string;
  readonly paths: PodPaths;
  readonly record: PodRecord;
  readonly waker: Waker;

  #state: WorkerState;
  #pod: Pod;
  /** Something that volumes or waiting containers depend on has changed since the last sync. */
  #objectsChanged = false;
  /** `record`, with the fields that this file may write. */
  readonly #writableRecord: RecordOf<'pods/worker.ts'>;
  readonly #isAdopted: boolean;
  readonly #seenMs: number;

  readonly #parts: PodWorkerParts;
  readonly #recordFile: RecordFile;
  readonly #statusTarget: StatusTarget;
  readonly #objects: PodObjects;
  readonly #setup: PodSetup;
  readonly #evictor: Evictor;
  readonly #runs: ContainerRuns;
  readonly #containerSync: ContainerSync;
  readonly #resizer: PodResizer;
  readonly #deletion: Deletion;

  readonly #startAfter: Promise<unknown> | undefined;
  readonly #agentStop = new AbortController();
  readonly #work = new Interruption();
  readonly #stopped = Promise.withResolvers<void>();
  #loop: Promise<void> | undefined;

  constructor({ pod, record, parts, static: isStatic, after }: PodWorkerOptions) {
    this.uid = pod.metadata.uid!;
    this.paths = podPaths(parts.options.dataDir, this.uid);
    this.waker = new Waker(parts.clock);
    this.#startAfter = after;
    this.#parts = parts;
    this.#pod = pod;
    this.#isAdopted = record !== undefined;
    this.#seenMs = parts.clock.monotonicMs();

    const startTime = timestamp(parts.clock.wallMs());
    this.#writableRecord = record ?? { version: 1, pod, startTime, hadSandbox: false, containers: {}, ended: false };
    if (isStatic) this.#writableRecord.static = true;
    this.record = this.#writableRecord;
    this.#recordFile = new RecordFile(this.paths.state, this.record, parts.writeRecord);

    this.#state = initialState(pod, record);
    if (record && !record.ended) adoptReservations(parts, pod, record);

    this.#statusTarget = new StatusTarget(parts, this.#agentStop.signal, this.record.static ? undefined : pod);
    this.#statusTarget.pause(this.#state.recordCheck === 'pending');
    if (this.record.static && this.record.status) this.#statusTarget.set(this.record.status);

    this.#deletion = new Deletion(parts);
    this.#objects = parts.objects.hold(pod, () => {
      this.#objectsChanged = true;
      this.waker.wake();
    });
    this.#setup = new PodSetup(this, parts, this.#objects);
    this.#evictor = new Evictor(this, {
      clock: parts.clock,
      logger: parts.logger,
      meter: parts.meter,
      pollIntervalMs: parts.options.eviction?.pollIntervalMs,
      evict: this.evict,
      signal: this.#agentStop.signal,
    });

    this.#runs = new ContainerRuns({
      context: this,
      parts,
      setup: this.#setup,
      objects: this.#objects,
      killAtMs: () => this.#deletion.killAtMs(this.#pod, this.#state.deletion),
      signal: this.#agentStop.signal,
    });
    this.#resizer = new PodResizer({ context: this, parts, setup: this.#setup, adopted: this.#isAdopted, runs: this.#runs });
    this.#containerSync = new ContainerSync({
      context: this,
      parts,
      setup: this.#setup,
      runs: this.#runs,
      evictor: this.#evictor,
    });
  }

  readonly pod = (): Pod => this.#pod;

  readonly runs = (): ContainerRuns => this.#runs;
  readonly volumeFiles = (name: string): Promise<string> => this.#setup.volumes.filesOf(this.#pod, name);

  readonly address = (): string | undefined => this.addresses()[0];

  readonly addresses = (): readonly string[] => {
    return this.#pod.spec?.hostNetwork ? nodeIpsOf(this.#parts.options, this.#parts.node()) : addressesIn(this.record);
  };

  readonly values = (): FieldValues => {
    const { options, ledger } = this.#parts;
    return {
      podIps: this.addresses(),
      hostIps: nodeIpsOf(options, this.#parts.node()),
      nodeName: options.nodeName,
      allocatable: ledger.allocatable,
    };
  };

  readonly save = (): Promise<void> => {
    this.#writableRecord.pod = this.#pod;
    return this.#recordFile.save();
  };

  readonly publish = (): void => {
    const record = this.#writableRecord;
    const { options, clock } = this.#parts;
    const status = computePodStatus({
      pod: this.#pod,
      record,
      hostIps: nodeIpsOf(options, this.#parts.node()),
      nowMs: clock.wallMs(),
      sandboxReady: this.#setup.ready,
      waiting: this.#runs.waits.reasons,
      blocked: blocked(this.#pod.spec!),
      resize: this.#resizer.state,
      deviceHealth: (container) => this.#parts.claims.healthOf(this.#pod, container),
      ready: (name) => !this.#state.nodeShutdown && this.#runs.probes.ready(name),
      started: (name) => this.#runs.probes.started(name),
    });

    if (!this.#isAdopted && hasJustStarted(status, record.status)) {
      observeDuration('podStart', {}, (clock.monotonicMs() - this.#seenMs) / 1_000);
    }

    record.status = status;
    this.#statusTarget.set(status, isReplacing(record));
  };

  get evictable(): boolean {
    return isEvictable(this.#state);
  }

  get terminating(): boolean {
    return isTerminating(this.#state);
  }

  /** False while the pod may use a token signed by a retired key. */
  readonly hasCurrentTokens = (): boolean => this.terminating || this.record.ended || this.#setup.hasCurrentTokens;

  /** Resolves when this worker has stopped the pod, for good or until the node's next boot. */
  readonly stopped = this.#stopped.promise;

  /** Evicts the pod: its phase is Failed from now on. False when it is already terminating for another reason. */
  readonly evict = async ({ reason, message, graceSeconds, disruption }: Eviction): Promise<boolean> => {
    if (!this.evictable) return false;

    const failure: Failure = { reason, message };
    if (graceSeconds !== undefined) failure.graceSeconds = graceSeconds;
    if (disruption) failure.disruption = disruption;
    this.#fail(failure);
    this.#restartStep('the pod was evicted');

    await this.save();
    this.publish();
    this.waker.wake();
    return true;
  };

  /** Call when the lease was lost or acquired. */
  leaseChanged(): void {
    if (!this.terminating) this.#setup.fence.returnToNodeLease();
    if (this.#setup.fence.mustStop) this.#restartStep("this node's lease expired");
    this.waker.wake();
  }

  /** Stops the containers until the node's next boot. */
  stopForNodeShutdown(graceSeconds: number): void {
    this.#transition({ type: 'nodeShutdown', graceSeconds });
    this.#restartStep('the node is shutting down');
    this.waker.wake();
  }

  /** Starts the worker. Resolves when the pod is fully removed from this node, or after `detach`. */
  start(): Promise<void> {
    this.#loop ??= this.#run();
    return this.#loop;
  }

  /** The latest version from the API. */
  update(pod: Pod): void {
    const previousDescription = description(this.#pod);
    const isFirstAfterAdoption = this.#state.recordCheck === 'pending';

    this.#pod = this.#state.areResourcesFixed ? this.#resizer.hold(pod, this.#pod) : pod;
    this.#transition({ type: 'podUpdated', pod, record: this.record });
    this.#objects.extend(pod);

    if (this.#state.recordCheck === 'finished') this.#statusTarget.forget();
    const isForeignChange = this.#statusTarget.observe(pod);
    this.#statusTarget.pause(false);
    // The previous agent may have died before it reported the pod's end.
    if (this.#isAdopted && this.record.ended && !hasFinalPhase(pod)) this.publish();

    if (this.terminating) this.#work.cancel(new Error('the pod is being deleted'));

    // Volumes may contain labels and annotations.
    const isEdited = description(this.#pod) !== previousDescription;
    if (isEdited) this.#objectsChanged = true;

    // Other components write readiness gate conditions, possibly concurrently with this agent's writes.
    const hasReadinessGates = (pod.spec?.readinessGates?.length ?? 0) > 0;
    // Most updates echo this agent's own status, and need no action.
    if (isFirstAfterAdoption || isForeignChange || isEdited || hasReadinessGates || this.terminating) this.waker.wake();
  }

  /** The pod is deleted from the API, so it must be torn down. */
  deletedFromApi(): void {
    this.#transition({ type: 'deletedFromApi' });
    this.#parts.ledger.forget(this.uid);
    this.#statusTarget.forget();
    this.#work.cancel(new Error('the pod was deleted'));
    this.waker.wake();
  }

  /** The manifest of a static pod was deleted, so the pod terminates within its grace period. */
  manifestDeleted(): void {
    if (this.terminating) return;

    const { metadata, spec } = this.#pod;
    const deletionTimestamp = timestamp(this.#parts.clock.wallMs());
    const deletionGracePeriodSeconds = Number(spec?.terminationGracePeriodSeconds ?? 30);
    this.update({ ...this.#pod, metadata: { ...metadata, deletionTimestamp, deletionGracePeriodSeconds } });
  }

  /** Sets the mirror pod that gets a static pod's status, if any. */
  showOn(mirror: Pod | undefined): void {
    this.#statusTarget.showOn(mirror);
  }

  /** Stops the worker. Containers keep running, and the next agent adopts them. */
  async detach(): Promise<void> {
    const reason = new Error('the agent is stopping');
    this.#agentStop.abort(reason);
    this.#work.cancel(reason);
    this.#runs.probes.stopAll();
    this.#resizer.stop();
    this.waker.wake();

    await this.#loop;
    // The last step may have begun more.
    this.#runs.probes.stopAll();
    this.#objects.release();
  }

  #transition(event: WorkerEvent): void {
    this.#state = transition(this.#state, event);
  }

  #fail(failure: Failure): void {
    this.#parts.events.record(this.#pod, 'Warning', failure.reason, failure.message);
    this.#writableRecord.failed = failure;
    this.#transition({ type: 'failed' });
  }

  /** Cancels the current operation; the next step starts from the new state. */
  #restartStep(why: string): void {
    if (!this.terminating) this.#work.restart(why);
  }

  async #run(): Promise<void> {
    const { name, namespace } = this.#pod.metadata;
    const signal = this.#agentStop.signal;
    // Only agent shutdown cancels the wait.
    if (this.#startAfter) await abortable(this.#startAfter, signal).catch(() => undefined);

    await repeatSteps({
      step: () => this.#step(),
      terminating: () => this.terminating,
      isCancelled: (error) => this.#work.hasRestarted(error) || (this.terminating && error === this.#work.signal.reason),
      pod: { namespace, name },
      waker: this.waker,
      clock: this.#parts.clock,
      logger: this.#parts.logger.child({ pod: `${namespace}/${name}`, uid: this.uid }),
      signal,
    });
  }

  /** Does what is possible now. Returns when to check again (wall time), or 'gone' when the worker is finished. */
  async #step(): Promise<number | 'gone'> {
    const action = nextAction(this.#state, this.#setup.fence);

    switch (action.type) {
      case 'admit':
      case 'adopt':
        await (action.type === 'admit' ? this.#admit() : this.#adopt());
        this.#transition({ type: 'initialized', record: this.record });
        return this.#step();
      case 'sync':
        return this.#sync();
      case 'fence':
        return this.#fence();
      case 'stopUntilBoot':
        return this.#stopUntilBoot(action.graceSeconds);
      case 'stopFinished':
        return this.#stopFinished();
      case 'terminate':
        return this.#terminate();
      case 'wait':
        return never;
    }
  }

  async #admit(): Promise<void> {
    const record = this.#writableRecord;
    const { events, nodeKnown } = this.#parts;

    if (hasFinalPhase(this.#pod)) {
      // The pod finished here before this node lost its data, or only waits for its finalizers. Its status stays.
      record.ended = true;
      this.#statusTarget.forget();
      return this.save();
    }
    if (this.terminating) return;

    // The Node's labels influence admission. A static pod does not wait for the API.
    const isStatic = record.static === true;
    if (!isStatic) await nodeKnown(this.#work.signal);

    this.#transition({ type: 'reserving' });
    const refusal = await admitPod({ pod: this.pod, record, isStatic, signal: () => this.#work.signal }, this.#parts);
    if (refusal) {
      const { reason, message } = refusal;
      events.record(this.#pod, 'Warning', reason, message);
      record.failed = { reason, message: `Pod was rejected: ${message}` };
      record.ended = true;
      this.#objects.release();
    }

    await this.save();
    this.publish();
  }

  /** Takes over what an earlier agent left running. */
  async #adopt(): Promise<void> {
    if (this.record.ended) {
      this.#objects.release();
    } else {
      await this.#setup.check();
      await this.#runs.adopt();
    }
    await this.#parts.layout.adopt(this.record, { hasSandbox: this.#setup.ready });
  }

  async #sync(): Promise<number> {
    // Read before the first await: a restart of the step replaces the signal.
    const signal = this.#work.signal;
    const { clock } = this.#parts;

    await this.#setup.fence.applyPolicy(this.#agentStop.signal);
    const nextCheckAtMs = await this.#runs.observeAll();

    // The start time is from a wrong clock, so the deadline counts from now.
    if (isInFuture(Date.parse(this.record.startTime), clock.wallMs())) this.#writableRecord.startTime = timestamp(clock.wallMs());
    if (clock.wallMs() >= this.#deadlineMs()) {
      this.#fail({ reason: 'DeadlineExceeded', message: 'Pod was active on the node longer than the specified deadline' });
      await this.save();
    }

    await this.#resize();

    const plan = this.#containerSync.plan(this.#state.recordCheck);
    const objectsChanged = this.#objectsChanged;
    this.#objectsChanged = false;
    this.#runs.waits.follow(plan, objectsChanged);
    if (plan.finished) {
      await this.#releaseResources();
      return never;
    }

    const hasActed = await this.#containerSync.apply(plan, objectsChanged, signal);
    if (hasActed) return clock.wallMs();
    return Math.min(nextCheckAtMs, plan.wakeAtMs ?? never, this.#runs.waits.retryAtMs, this.#deadlineMs(), this.#setup.renewAtMs);
  }

  /** When the pod exceeds its activeDeadlineSeconds (wall time). */
  #deadlineMs(): number {
    const seconds = this.#pod.spec?.activeDeadlineSeconds;
    if (seconds === undefined || this.#state.stage === 'failing') return never;
    return Date.parse(this.record.startTime) + Number(seconds) * 1_000;
  }

  async #resize(): Promise<void> {
    const resized = this.#state.stage === 'failing' ? undefined : this.#resizer.take();
    if (resized) {
      this.#pod = resized;
      // Volumes may contain resource amounts.
      this.#objectsChanged = true;
      await this.save();
      this.publish();
    }

    await this.#resizer.apply();
  }

  /** Stops the pod at once, since other nodes may start it. The gate wakes this worker when the lease is back. */
  async #fence(): Promise<number> {
    const [nextCheckAtMs] = await Promise.all([this.#runs.observeAll(), this.#setup.failVolumes()]);
    await this.#runs.stopAll({ graceSeconds: 0 });
    await this.#setup.releaseAttachedVolumes();

    this.publish();
    if (this.#state.nodeShutdown) this.#stopped.resolve();
    return nextCheckAtMs;
  }

  /** Drains Service traffic first. Everything but the containers and attached volumes stays. */
  async #stopUntilBoot(graceSeconds: number): Promise<number> {
    this.publish();
    await this.#runs.stopForNodeShutdown({ graceSeconds, before: this.#parts.departed(this.#pod, this.#agentStop.signal) });
    await this.#setup.releaseAttachedVolumes();

    this.#stopped.resolve();
    return never;
  }

  /** The API has a final phase that the record lacks, so nothing of the pod may run. */
  async #stopFinished(): Promise<number> {
    await this.#runs.stopAll({ graceSeconds: 0 });
    await this.#releaseResources();
    return never;
  }

  /** Stops a deleted pod, and removes it from the API and from this node. */
  async #terminate(): Promise<'gone'> {
    const { signal } = this.#agentStop;

    // Starts the grace period, even if nothing is running.
    this.#deletion.killAtMs(this.#pod, this.#state.deletion);
    if (this.#state.stage !== 'ended') {
      await this.#runs.stopAll({ before: this.#parts.departed(this.#pod, signal) });
      await this.#parts.withdrawn(this.#pod, this.publish, signal);
      await this.#releaseResources();
    }

    const isInApi = this.#state.deletion !== 'forced' && !this.record.static;
    if (isInApi) await this.#deletion.finish(this.#pod, this.#statusTarget.flushed(signal), signal);

    this.#objects.release();
    await this.#recordFile.close();
    await this.#parts.removePodDirectory(this.paths, { isOrphan: false });
    return 'gone';
  }

  /** Once the containers have stopped for good, releases everything but the logs, and reports the pod's end. */
  async #releaseResources(): Promise<void> {
    this.#evictor.stop();
    try {
      await this.#setup.remove();
    } catch (error) {
      // The retries may go on for long, as without a CSI driver. The phase stays, but the containers show as terminated.
      this.publish();
      throw error;
    }
    this.#runs.probes.stopAll();
    this.#resizer.stop();
    await releaseReservations(this.#parts, this.uid);
    this.#objects.release();

    // Last, and published before it is saved: the steps above are retried only until the pod counts as ended.
    this.#writableRecord.ended = true;
    this.#transition({ type: 'released' });
    this.publish();
    this.#stopped.resolve();
    await this.save();
  }
}

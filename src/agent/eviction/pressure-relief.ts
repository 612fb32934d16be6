/**
 * Monitors node pressure, sets conditions and evicts pods one at a time. After each eviction it waits for the pod's resources to
 * be freed and measures again. decide.ts and rank.ts make the decisions.
 */

import { abortable } from '../../lib/async/deferred.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { succeeds, waitAtMost } from '../../lib/async/promises.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import type { PodEvents } from '../../machinery/pods/pod-events.ts';
import type { EvictionSettings, Threshold } from '../../machinery/settings/eviction.ts';
import { evaluatePressure, isRelieved, noPressure, type PressureState } from './decide.ts';
import type { PodLocation } from './pod-meter.ts';
import { evictionMessage, type PodUsage, rankPods } from './rank.ts';
import { conditionOf, type Observations, type PressureCondition, resourceOf, type ScarceResource } from './types.ts';

export interface Eviction {
  /** The reason in the pod's status and event. */
  reason: 'Evicted' | 'Preempting' | 'Terminated';
  message: string;
  /** Default: the pod's own grace period. */
  graceSeconds?: number;
  /** True when the node, not a limit of the pod, caused the eviction. The pod then gets DisruptionTarget. */
  disruption: boolean;
}

export interface EvictablePod extends PodLocation {
  /** False when the pod is terminating or has terminated. */
  readonly evictable: boolean;
  /** False when the pod has terminated meanwhile. */
  evict(eviction: Eviction): Promise<boolean>;
  /** Resolves when the pod has fully stopped. */
  readonly stopped: Promise<void>;
}

export interface PressureReliefOptions {
  settings: EvictionSettings;
  readSignals: () => Promise<Observations>;
  usage: (pod: PodLocation, resource: ScarceResource, signal: AbortSignal) => Promise<PodUsage | undefined>;
  /** Erases deleted pods' logs and trashed volumes when disk space is low, before a condition is set. Returns whether it erased any. */
  yieldTrash?: () => Promise<boolean>;
  /** Frees disk space that no pod needs, before any pod is evicted. */
  reclaimDisk?: (signal: AbortSignal) => Promise<void>;
  events: PodEvents;
  node: () => Pick<Node, 'metadata'>;
  clock: Clock;
  logger: Logger;
  /** Called when the conditions change. */
  onChange: () => void;
}

const hardGraceSeconds = 1;
/** How long to wait for an evicted pod to stop before choosing the next. */
const goneMs = 30_000;

const names: Record<PressureCondition, { on: string; off: string }> = {
  MemoryPressure: { on: 'NodeHasInsufficientMemory', off: 'NodeHasSufficientMemory' },
  DiskPressure: { on: 'NodeHasDiskPressure', off: 'NodeHasNoDiskPressure' },
  PIDPressure: { on: 'NodeHasInsufficientPID', off: 'NodeHasSufficientPID' },
};

export class PressureRelief {
  readonly #options: PressureReliefOptions;
  readonly #task: RepeatingTask;
  #state: PressureState = noPressure;
  #conditions: ReadonlySet<PressureCondition> = new Set();
  #due: Threshold | undefined;
  #pods: () => EvictablePod[] = () => [];

  constructor(options: PressureReliefOptions) {
    this.#options = options;
    const { clock, settings, logger } = options;
    this.#task = new RepeatingTask({
      health: new LoopHealth('node pressure', logger),
      clock,
      intervalMs: settings.pollIntervalMs,
      run: (signal) => this.#check(signal),
      onError: (error) => logger.error({ error }, 'failed to measure the available resources of this node'),
    });
  }

  get conditions(): ReadonlySet<PressureCondition> {
    return this.#conditions;
  }

  start(pods: () => EvictablePod[]): void {
    this.#pods = pods;
    if (this.#options.settings.thresholds.length > 0) this.#task.start();
  }

  async stop(): Promise<void> {
    await this.#task.stop();
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { settings, clock, events, logger } = this.#options;
    const seen = await this.#measure();
    const { state, conditions, due } = evaluatePressure(this.#state, settings, seen, clock.monotonicMs());
    this.#state = state;
    this.#report(conditions);
    const before = this.#due;
    this.#due = due;
    if (!due || signal.aborted) return;
    if (due !== before) {
      const resource = resourceOf[due.signal];
      logger.warn({ signal: due.signal, hard: due.hard, observed: seen[due.signal] }, 'eviction threshold met');
      events.record(this.#node(), 'Warning', 'EvictionThresholdMet', `Attempting to reclaim ${resource}`);
    }
    await this.#relieve(due, seen, signal);
  }

  /** Measures again whenever the trash has freed space. Terminates at the latest when the trash is empty. */
  async #measure(): Promise<Observations> {
    const { readSignals, yieldTrash, logger } = this.#options;
    const onError = (error: unknown) => logger.warn({ error }, 'failed to reclaim disk space from the volume trash');
    for (;;) {
      const seen = await readSignals();
      if (!(await yieldTrash?.().catch(onError))) return seen;
    }
  }

  #node(): Node {
    return { apiVersion: 'v1', kind: 'Node', metadata: this.#options.node().metadata } as Node;
  }

  #report(conditions: ReadonlySet<PressureCondition>): void {
    const { events, onChange } = this.#options;
    const changed = (Object.keys(names) as PressureCondition[]).filter(
      (each) => conditions.has(each) !== this.#conditions.has(each),
    );
    this.#conditions = conditions;
    if (changed.length === 0) return;
    const node = this.#node();
    for (const each of changed) {
      const reason = conditions.has(each) ? names[each].on : names[each].off;
      events.record(node, 'Normal', reason, `Node ${node.metadata.name} status is now: ${reason}`);
    }
    onChange();
  }

  async #relieve(due: Threshold, met: Observations, signal: AbortSignal): Promise<void> {
    const { settings, readSignals, reclaimDisk, usage, clock, logger } = this.#options;
    let seen = met;
    if (reclaimDisk && conditionOf[due.signal] === 'DiskPressure') {
      await reclaimDisk(signal);
      seen = { ...met, ...(await readSignals()) };
      if (isRelieved(due.signal, settings, seen)) return;
    }
    const resource = resourceOf[due.signal];
    const measure = async (each: EvictablePod) => ({ each, pod: each.pod(), usage: await usage(each, resource, signal) });
    const evictable = this.#pods().filter((each) => each.evictable);
    const candidates = await Promise.all(evictable.map(measure));
    for (const candidate of rankPods(candidates, resource)) {
      signal.throwIfAborted();
      const message = evictionMessage(candidate, due, seen[due.signal]!);
      const own = Number(candidate.pod.spec?.terminationGracePeriodSeconds ?? settings.maxPodGraceSeconds);
      const graceSeconds = due.hard ? hardGraceSeconds : Math.min(own, settings.maxPodGraceSeconds);
      if (!(await candidate.each.evict({ reason: 'Evicted', message, graceSeconds, disruption: true }))) continue;
      const { name, namespace } = candidate.pod.metadata;
      logger.warn({ pod: `${namespace}/${name}`, signal: due.signal }, 'pod evicted');
      // However the wait ends, the next round measures again.
      await waitAtMost(clock, goneMs + graceSeconds * 1_000, succeeds(abortable(candidate.each.stopped, signal)));
      return;
    }
    logger.warn({ signal: due.signal }, 'no pods left to evict');
  }
}

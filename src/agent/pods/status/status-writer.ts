/**
 * Writes a pod's status to the API: only on change, one write at a time, always the latest. Retries while the API is unavailable,
 * and never sends a stale status. If another component changes the agent's fields, they are written again.
 */

import { abortable } from '../../../lib/async/deferred.ts';
import { LoopHealth } from '../../../lib/async/loop-health.ts';
import type { Logger } from '../../../lib/logging/logger.ts';
import type { Random } from '../../../lib/random.ts';
import { Backoff } from '../../../lib/time/backoff.ts';
import { type Clock, delayUnlessAborted, type Timer } from '../../../lib/time/clock.ts';
import type { Client } from '../../../machinery/client/client.ts';
import { retryDelayMs } from '../../../machinery/client/retry-delay.ts';
import type { Pod, PodStatus } from '../../../machinery/kinds/types.ts';
import { pods } from '../../../machinery/resources/resources.ts';
import { identicalJson } from '../../../machinery/values/same-json.ts';
import { isReason, StatusError } from '../../../machinery/values/status.ts';
import { resizeConditions } from '../../pod-facts/resize.ts';
import { terminationByAgent } from '../../pod-facts/status.ts';

export interface StatusWriterOptions {
  client: Client;
  clock: Clock;
  random: Random;
  logger: Logger;
  pod: Pod;
  /** Additional conditions that the agent owns here. */
  conditions?: readonly string[];
  /** This node's writers that are delaying a transient status. */
  waiting: Set<StatusWriter>;
  signal: AbortSignal;
}

const retryMsMin = 100;
const retryMsMax = 5_000;
/** A status that only reports containers being created waits this long, since a more important one usually follows. */
const transientDelayMs = 1_000;
/** The extra delay per other waiting pod: mass starts take longer, and status writes slow them down. */
const transientDelayMsPerPod = 100;
/** The longest delay, and the delay after such a status was written. */
const transientDelayMsMax = 5_000;
const passingReasons: readonly (string | undefined)[] = ['ContainerCreating', 'PodInitializing'];
/** Conditions that only the agent writes. */
const agentConditions = [
  'PodReadyToStartContainers',
  'Initialized',
  'Ready',
  'ContainersReady',
  'AllContainersRestarting',
  ...resizeConditions,
];

/** DisruptionTarget belongs to the component that causes the disruption. */
function ownConditions({ conditions }: PodStatus, always: readonly string[]): readonly string[] {
  const evicted = conditions?.some(({ type, reason }) => type === 'DisruptionTarget' && reason === terminationByAgent);
  return evicted ? [...always, 'DisruptionTarget'] : always;
}

function isPassing({ phase, containerStatuses = [], initContainerStatuses = [] }: PodStatus): boolean {
  const all = [...initContainerStatuses, ...containerStatuses];
  return phase === 'Pending' && all.length > 0 && all.every(({ state }) => passingReasons.includes(state?.waiting?.reason));
}

export class StatusWriter {
  readonly #options: StatusWriterOptions;
  readonly #own: readonly string[];
  #wanted: PodStatus | undefined;
  /** The last known status in the API. */
  #stored: PodStatus | undefined;
  #storedVersion = 0n;
  #gone = false;
  #isPaused = false;
  /** While it runs, a transient status is held back. */
  #timer: Timer | undefined;
  #writing: Promise<void> | undefined;
  #idle: PromiseWithResolvers<void>[] = [];

  constructor(options: StatusWriterOptions) {
    this.#options = options;
    this.#own = [...agentConditions, ...(options.conditions ?? [])];
    this.observe(options.pod);
  }

  /** `passing`: a more important status will follow soon. */
  set(status: PodStatus, passing = false): void {
    this.#wanted = status;
    if (!passing && !isPassing(status)) this.#kickNow();
    else this.#timer ??= this.#wait();
  }

  #wait(): Timer {
    const { clock, waiting } = this.#options;
    const isNext = this.#stored !== undefined && isPassing(this.#stored);
    const waitMs = isNext
      ? transientDelayMsMax
      : Math.min(transientDelayMs + waiting.size * transientDelayMsPerPod, transientDelayMsMax);
    waiting.add(this);
    return clock.setTimer(waitMs, () => this.#kickNow());
  }

  #kickNow(): void {
    this.#options.waiting.delete(this);
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#kick();
  }

  /**
   * Takes the pod from a watch event, to detect status changes by other components. False for this writer's own write or an older
   * state.
   */
  observe(pod: Pod): boolean {
    const version = versionOf(pod);
    if (version <= this.#storedVersion) return false;
    this.#storedVersion = version;
    this.#stored = pod.status ?? {};
    this.#kick();
    return true;
  }

  /** While it is paused, nothing is written. */
  pause(isPaused: boolean): void {
    this.#isPaused = isPaused;
    this.#kick();
  }

  /** The pod is no longer in the API, so nothing is written. */
  forget(): void {
    this.#gone = true;
    this.#settle();
  }

  /** Resolves when the latest status is stored or the pod is gone. */
  async flushed(signal: AbortSignal): Promise<void> {
    if (this.#settled()) return;
    const idle = Promise.withResolvers<void>();
    this.#idle.push(idle);
    await abortable(idle.promise, signal);
  }

  #settled(): boolean {
    return this.#gone || !this.#wanted || !differs(this.#wanted, this.#stored, this.#own);
  }

  #settle(): void {
    if (!this.#settled()) return;
    for (const idle of this.#idle.splice(0)) idle.resolve();
  }

  #kick(): void {
    if (this.#writing || this.#timer || this.#isPaused || this.#options.signal.aborted) return;
    this.#settle();
    if (this.#settled()) return;
    this.#writing = this.#write().finally(() => {
      this.#writing = undefined;
      this.#settle();
      if (!this.#settled()) this.#kick();
    });
  }

  async #write(): Promise<void> {
    const { client, clock, logger, pod, signal } = this.#options;
    const { name, namespace, uid } = pod.metadata;
    const backoff = new Backoff(retryMsMin, retryMsMax);
    const health = new LoopHealth('pod statuses', logger);
    // A transient status that arrived meanwhile waits for its timer.
    while (!signal.aborted && !this.#timer && !this.#settled()) {
      const status = this.#wanted!;
      try {
        const body = { metadata: { uid }, status: patchOf(status, this.#stored, this.#own) };
        const stored = await client.patch(pods, name, 'strategic', body, { namespace, subresource: 'status', signal });
        const version = versionOf(stored);
        if (version >= this.#storedVersion) {
          this.#storedVersion = version;
          // Remember what was sent, so that values which the server normalizes are not resent forever.
          this.#stored = { ...stored.status, ...status, conditions: stored.status?.conditions ?? status.conditions };
        }
        backoff.reset();
        health.succeeded();
      } catch (error) {
        if (signal.aborted) break;
        // A conflict only means a concurrent write to the pod.
        if (isReason(error, 'NotFound') || isOtherPod(error)) {
          this.#gone = true;
          break;
        }
        health.failed(error, { subject: { resource: pods, namespace, name } });
        const refused = error instanceof StatusError && error.code < 500 && error.code !== 429;
        logger[refused ? 'warn' : 'debug']({ pod: `${namespace}/${name}`, error }, 'failed to update pod status; retrying');
        const waitMs = Math.max(retryDelayMs(backoff.nextMs(), error, this.#options.random), refused ? retryMsMax / 5 : 0);
        await delayUnlessAborted(clock, waitMs, signal);
      }
    }
    health.stopped();
  }
}

/** The pod was deleted and another has its name: the API refuses to change that pod's UID. */
function isOtherPod(error: unknown): boolean {
  return isReason(error, 'Invalid') && error.status.details?.causes?.some(({ field }) => field === 'metadata.uid') === true;
}

function versionOf(pod: Pod): bigint {
  return /^\d+$/.test(pod.metadata.resourceVersion ?? '') ? BigInt(pod.metadata.resourceVersion!) : 0n;
}

const ownFields = [
  'observedGeneration',
  'phase',
  'reason',
  'message',
  'podIP',
  'podIPs',
  'hostIP',
  'hostIPs',
  'startTime',
  'containerStatuses',
  'initContainerStatuses',
  'ephemeralContainerStatuses',
  'resources',
  'allocatedResources',
] as const;

/** Missing and undefined members are equal. Usually even the serialized forms are. */

function differs(wanted: PodStatus, stored: PodStatus | undefined, always: readonly string[]): boolean {
  if (!stored) return true;
  for (const field of ownFields) if (!identicalJson(wanted[field], stored[field])) return true;
  return ownConditions(wanted, always).some((type) => {
    const mine = wanted.conditions?.find((condition) => condition.type === type);
    const theirs = stored.conditions?.find((condition) => condition.type === type);
    return mine?.status !== theirs?.status || mine?.reason !== theirs?.reason || mine?.message !== theirs?.message;
  });
}

/** A patch of the agent's fields. Removed fields become null, and lists merged by key are replaced if an entry was removed. */
function patchOf(status: PodStatus, stored: PodStatus | undefined, always: readonly string[]): Record<string, unknown> {
  const own = ownConditions(status, always);
  const gone = (stored?.conditions ?? []).filter(
    ({ type }) => own.includes(type) && !status.conditions?.some((condition) => condition.type === type),
  );
  const patch: Record<string, unknown> = {
    ...status,
    conditions: [
      ...(status.conditions ?? [])
        .filter(({ type }) => own.includes(type))
        .map((condition) => ({ reason: null, message: null, ...condition })),
      ...gone.map(({ type }) => ({ type, $patch: 'delete' })),
    ],
  };
  for (const field of ownFields) if (status[field] === undefined && stored?.[field] !== undefined) patch[field] = null;
  for (const field of ['podIPs', 'hostIPs'] as const) {
    const kept = new Set((status[field] ?? []).map(({ ip }) => ip));
    if (status[field] && stored?.[field]?.some(({ ip }) => !kept.has(ip))) {
      patch[field] = [{ $patch: 'replace' }, ...status[field]];
    }
  }
  return patch;
}

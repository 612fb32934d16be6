/**
 * Tracks how long this node may consider itself in contact with the quorum, as its peer thread reports. The agent measures on its
 * own monotonic clock from the moment of the request, so the lease also expires if the daemon hangs, is paused or dies. Other
 * nodes may then start this node's pods.
 */
import { request } from 'node:http';
import type { Sockets } from '../../host/host.ts';
import { jsonPoller } from '../../host/json-poller.ts';
import { LoopHealth } from '../../lib/async/loop-health.ts';
import { RepeatingTask } from '../../lib/async/repeating-task.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock, Timer } from '../../lib/time/clock.ts';
import type { Node } from '../../machinery/kinds/types.ts';
import type { PodEvents } from '../../machinery/pods/pod-events.ts';

const pollIntervalMs = 500;
/** A lease with more than `longMs` left was just renewed, so it is polled half as often. */
const slowIntervalMs = 1_000;
const longMs = 2_500;
/** The maximum lease. Other nodes start this node's pods no earlier than 4 s after they could decide without it. */
const leaseMs = 3_800;
/** The end of a lease, during which it is polled repeatedly: it may have been renewed, and an overloaded node replies slowly. */
const lastMs = 400;
const lastIntervalMs = 100;
/** Polls begin more often than this, even without responses. A longer gap is a stall of this process. */
const stallMs = 2_000;
/**
 * After a stall the daemon has probably renewed the lease, and has this long to say so. It is within the margin of
 * src/gossip/lease.ts, and lease-guard.pl does not wait.
 */
const afterStallMs = 200;
const responseTimeoutMs = 1_000;

export interface LeaseWatchOptions {
  /** The remaining time of the lease; undefined: no response. */
  request: () => Promise<number | undefined>;
  /** True while no other node can start this node's pods, which is as good as a lease. */
  isAlone: () => boolean;
  events: PodEvents;
  node: () => Pick<Node, 'metadata'>;
  clock: Clock;
  /** The clock for polling, which need not be exact. */
  aligned: Clock;
  logger: Logger;
  /** Called after each check: whether the lease is near its end, or past it. */
  onOverdue?: (isOverdue: boolean) => void;
  /** The lease has expired: whatever must not run twice has to stop here. */
  onLeaseLost?: () => void;
  /** The lease is valid after a stall of this process. It may have lapsed meanwhile, and pods may have been replaced. */
  onLeaseResumed?: () => void;
  onLeaseRegained?: () => void;
  /** Called for the first lease since the agent started. */
  onFirstLease?: () => void;
}

export class LeaseWatch {
  readonly #options: LeaseWatchOptions;
  readonly #task: RepeatingTask;
  /** Invariant: it never decreases. A response counts from its request, so a slow one does not lengthen the lease. */
  #untilMs = Number.NEGATIVE_INFINITY;
  /** Undefined before the first lease: a node that has just started has not lost one. */
  #held: boolean | undefined;
  #lostMs = 0;
  #polledMs = 0;
  /** When the last stall ended. Only the first one after a lease was confirmed counts. */
  #resumedMs: number | undefined;
  #expiry: Timer | undefined;
  #overduePoll: Timer | undefined;
  #finalPoll: Timer | undefined;

  constructor(options: LeaseWatchOptions) {
    this.#options = options;
    const { clock, aligned, logger } = options;
    const intervalMs = () => {
      const leftMs = this.#untilMs - clock.monotonicMs();
      if (leftMs > longMs) return slowIntervalMs;
      return leftMs > 0 && leftMs <= lastMs ? lastIntervalMs : pollIntervalMs;
    };
    const onError = (error: unknown) => logger.warn({ error }, 'failed to check the lease; using its last known state');
    this.#task = new RepeatingTask({
      health: new LoopHealth('the fencing lease', logger),
      clock: aligned,
      intervalMs,
      run: () => this.#poll(),
      onError,
    });
  }

  /** Whether the lease is valid. */
  get held(): boolean {
    return this.#options.clock.monotonicMs() < this.#untilMs;
  }

  /** Whether the lease is far from its end. */
  get isFresh(): boolean {
    return this.#untilMs - this.#options.clock.monotonicMs() > longMs;
  }

  start(): void {
    this.#task.start();
  }

  async stop(): Promise<void> {
    this.#cancelTimers();
    await this.#task.stop();
    this.#cancelTimers();
  }

  #cancelTimers(): void {
    this.#expiry?.cancel();
    this.#overduePoll?.cancel();
    this.#finalPoll?.cancel();
  }

  async #poll(): Promise<void> {
    const { clock, request, isAlone } = this.#options;
    const requestedMs = clock.monotonicMs();
    if (requestedMs - this.#polledMs > stallMs) this.#resumedMs ??= requestedMs;
    this.#polledMs = requestedMs;
    if (isAlone()) return this.#judge();
    const remainingMs = await request();
    if (remainingMs === undefined) return;
    if (requestedMs >= (this.#resumedMs ?? 0) && clock.monotonicMs() - requestedMs <= stallMs) this.#resumedMs = undefined;
    const hasLapsed = this.#held === true && !this.held;
    this.#untilMs = Math.max(this.#untilMs, requestedMs + remainingMs);
    if (hasLapsed && this.held) this.#options.onLeaseResumed?.();
    this.#judge();
  }

  #judge(): void {
    const { clock, isAlone } = this.#options;
    this.#cancelTimers();
    const nowMs = clock.monotonicMs();
    if (isAlone()) this.#untilMs = Math.max(this.#untilMs, nowMs + leaseMs);
    const remainingMs = this.#untilMs - nowMs;
    this.#options.onOverdue?.(remainingMs <= longMs);
    if (remainingMs > 0) {
      this.#expiry = clock.setTimer(remainingMs, () => this.#judge());
      if (remainingMs > longMs) this.#overduePoll = clock.setTimer(Math.ceil(remainingMs - longMs), () => this.#task.now());
      if (remainingMs > lastMs) this.#finalPoll = clock.setTimer(remainingMs - lastMs, () => this.#task.now());
      if (this.#held === false) this.#regained();
      else if (this.#held === undefined) this.#options.onFirstLease?.();
      this.#held = true;
    } else if (this.#held) {
      if (nowMs - this.#polledMs > stallMs && this.#resumedMs === undefined) {
        this.#resumedMs = nowMs;
        this.#task.now();
      }
      const graceMs = (this.#resumedMs ?? Number.NEGATIVE_INFINITY) + afterStallMs - nowMs;
      if (graceMs > 0) this.#expiry = clock.setTimer(graceMs, () => this.#judge());
      else this.#lost();
    }
  }

  #lost(): void {
    const { clock, logger, events, node, onLeaseLost } = this.#options;
    this.#held = false;
    this.#lostMs = clock.monotonicMs();
    const message = 'This node has lost contact with the control-plane quorum, and its lease has expired';
    logger.warn({ code: 'NodeLeaseLost' }, message);
    events.record(about(node()), 'Warning', 'NodeLeaseLost', message);
    onLeaseLost?.();
  }

  #regained(): void {
    const { clock, logger, events, node, onLeaseRegained } = this.#options;
    const seconds = Math.round((clock.monotonicMs() - this.#lostMs) / 1000);
    const message = `This node has regained contact with the control-plane quorum after ${seconds} s without a lease`;
    logger.info({ seconds }, message);
    events.record(about(node()), 'Normal', 'NodeLeaseRegained', message);
    onLeaseRegained?.();
  }
}

function about({ metadata }: Pick<Node, 'metadata'>): Node {
  return { apiVersion: 'v1', kind: 'Node', metadata } as Node;
}

/** Queries the peer thread through its socket. */
export function leaseReader(sockets: Sockets, socketPath: string, clock: Clock): LeaseWatchOptions['request'] {
  const poll = jsonPoller({ sockets, socketPath, url: '/lease', clock, timeoutMs: responseTimeoutMs });
  return async () => {
    const { remainingMs } = ((await poll()) ?? {}) as { remainingMs?: unknown };
    return typeof remainingMs === 'number' && Number.isFinite(remainingMs) ? remainingMs : undefined;
  };
}

/** Resolves once all live nodes route by the EndpointSlices as of this revision. Rejects if the daemon cannot confirm it. */
export function awaitEndpointSync(socketPath: string, revision: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const call = request({ socketPath, path: `/led/${revision}`, signal }, (response) => {
      response.resume();
      if (response.statusCode === 200) resolve();
      else reject(new Error(`the daemon returned status ${response.statusCode}`));
    });
    call.on('error', reject);
    call.end();
  });
}

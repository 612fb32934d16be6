/**
 * The queue of unscheduled pods, modeled on kube-scheduler's. A pod is active (highest priority first, then oldest), in backoff
 * after a failure (1 s, doubled up to 10 s, reset after 10 s idle), or parked until a change may help it. Parked pods are retried
 * after 5 minutes at the latest.
 */
import { backoffMs } from '../lib/time/backoff.ts';
import type { Clock } from '../lib/time/clock.ts';
import type { Pod } from '../machinery/kinds/types.ts';
import { filters } from './filters/index.ts';
import { priorityOf } from './pod-needs.ts';

export interface PendingPod {
  /** `namespace/name`. */
  key: string;
  pod: Pod;
  attempts: number;
  /** Order of arrival. */
  order: number;
  /** The filters that failed last time; empty when unknown. */
  failedBy: ReadonlySet<string>;
}

/** The delay before an unschedulable pod is tried again, doubled up to the next value. A change that may help ends it. */
const backoffMsMin = 1_000;
const backoffMsMax = 10_000;
/** Backoff for transient failures, short enough to catch their end. */
const passingMs = 100;
const parkedMsMax = 300_000;

type QueueState = { in: 'active' } | { in: 'backoff'; untilMs: number } | { in: 'parked'; sinceMs: number; retryAtMs: number };

export class PendingPods {
  readonly #clock: Clock;
  readonly #entries = new Map<string, { pending: PendingPod; state: QueueState }>();
  /** A binary heap; outdated entries are skipped when they reach the top. */
  readonly #heap: PendingPod[] = [];
  /** The filters that parked pods have failed. Most changes affect none of them and need no further work. */
  #parkedBy = new Set<string>();
  #order = 0;
  /** No entry leaves back-off or parking before this time without an event. */
  #ripeAtMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** By kube-scheduler's names for its queues. */
  queueLengths(): Record<'active' | 'backoff' | 'unschedulable', number> {
    const lengths = { active: 0, backoff: 0, unschedulable: 0 };
    for (const { state } of this.#entries.values()) lengths[state.in === 'parked' ? 'unschedulable' : state.in]++;
    return lengths;
  }

  /** Adds a pod or updates a waiting one. `mayFit`: it has changed so that it may fit now, which ends its parking. */
  set(key: string, pod: Pod, mayFit: boolean): void {
    const known = this.#entries.get(key);
    if (known && known.pending.pod.metadata.uid === pod.metadata.uid) {
      known.pending.pod = pod;
      if (mayFit && known.state.in === 'parked') this.#release(key, known.state.retryAtMs);
      return;
    }
    const pending = { key, pod, attempts: 0, order: this.#order++, failedBy: new Set<string>() };
    this.#entries.set(key, { pending, state: { in: 'active' } });
    this.#push(pending);
  }

  delete(key: string): void {
    this.#entries.delete(key);
  }

  /** The next pod to try. The caller must return it by `park`, `retry` or `postpone`, unless it is bound or deleted. */
  pop(): PendingPod | undefined {
    this.#ripen();
    for (;;) {
      const pending = this.#heap[0];
      if (!pending) return undefined;
      this.#popHeap();
      const entry = this.#entries.get(pending.key);
      if (entry?.pending !== pending || entry.state.in !== 'active') continue;
      this.#entries.delete(pending.key);
      pending.attempts += 1;
      return pending;
    }
  }

  /** No node can run the pod: it waits for a change that affects these filters. */
  park(pending: PendingPod, failedBy: ReadonlySet<string>, isPassing = false): void {
    const nowMs = this.#clock.monotonicMs();
    const retryAtMs = nowMs + (isPassing ? passingMs : retryDelayMs(pending.attempts));
    const parked = { ...pending, failedBy };
    this.#noteParked(parked);
    this.#entries.set(pending.key, { pending: parked, state: { in: 'parked', sinceMs: nowMs, retryAtMs } });
    this.#ripeAtMs = Math.min(this.#ripeAtMs, nowMs + parkedMsMax);
  }

  /** Something other than the nodes failed: the pod is tried again after its back-off. */
  retry(pending: PendingPod): void {
    this.#backOff(pending, retryDelayMs(pending.attempts));
  }

  /** The pod was not tried, and gets another turn soon. */
  postpone(pending: PendingPod): void {
    pending.attempts -= 1;
    this.#backOff(pending, backoffMsMin);
  }

  #backOff(pending: PendingPod, delayMs: number): void {
    const untilMs = this.#clock.monotonicMs() + delayMs;
    this.#entries.set(pending.key, { pending, state: { in: 'backoff', untilMs } });
    this.#ripeAtMs = Math.min(this.#ripeAtMs, untilMs);
  }

  /** A change may let pods pass these filters. */
  wake(relieved: ReadonlySet<string>): void {
    const helps = (failedBy: ReadonlySet<string>) => failedBy.size === 0 || overlap(failedBy, relieved);
    if (overlap(this.#parkedBy, relieved)) this.#releaseWhere(helps);
  }

  /** A change concerns only this pod. */
  wakePod(key: string): void {
    const state = this.#entries.get(key)?.state;
    if (state?.in === 'parked') this.#release(key, state.retryAtMs);
  }

  /** A change may let pods pass any filter. */
  wakeAll(): void {
    this.#releaseWhere(() => true);
  }

  #releaseWhere(helps: (failedBy: ReadonlySet<string>) => boolean): void {
    this.#parkedBy = new Set();
    for (const [key, { pending, state }] of this.#entries) {
      if (state.in !== 'parked') continue;
      if (helps(pending.failedBy)) this.#release(key, state.retryAtMs);
      else this.#noteParked(pending);
    }
  }

  #noteParked({ failedBy }: PendingPod): void {
    if (failedBy.size === 0) for (const { name } of filters) this.#parkedBy.add(name);
    for (const filter of failedBy) this.#parkedBy.add(filter);
  }

  /**
   * Milliseconds until `pop` may return more; undefined when only a change can help. Called after every change, so it must not scan the
   * entries.
   */
  nextMs(): number | undefined {
    if (this.#heap.length > 0) return 0;
    if (this.#entries.size === 0 || this.#ripeAtMs === Number.POSITIVE_INFINITY) return undefined;
    return Math.max(0, this.#ripeAtMs - this.#clock.monotonicMs());
  }

  /** Ends parking: the pod goes into back-off until then, or is ready at once. */
  #release(key: string, notBeforeMs: number): void {
    const entry = this.#entries.get(key);
    if (!entry) return;
    // Changes often come in bursts, such as devices freed one by one. The first must not give a long-idle pod the maximum backoff.
    const { pending, state } = entry;
    if (state.in === 'parked' && this.#clock.monotonicMs() - state.sinceMs >= backoffMsMax) pending.attempts = 1;
    if (notBeforeMs > this.#clock.monotonicMs()) {
      entry.state = { in: 'backoff', untilMs: notBeforeMs };
      this.#ripeAtMs = Math.min(this.#ripeAtMs, notBeforeMs);
    } else {
      this.#activate(entry);
    }
  }

  #activate(entry: { pending: PendingPod; state: QueueState }): void {
    entry.state = { in: 'active' };
    this.#push(entry.pending);
  }

  #ripen(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#ripeAtMs) return;
    this.#ripeAtMs = Number.POSITIVE_INFINITY;
    for (const entry of this.#entries.values()) {
      if (entry.state.in === 'active') continue;
      const atMs = ripeAtMs(entry.state);
      if (atMs <= nowMs) this.#activate(entry);
      else this.#ripeAtMs = Math.min(this.#ripeAtMs, atMs);
    }
  }

  #push(pending: PendingPod): void {
    const heap = this.#heap;
    let index = heap.push(pending) - 1;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      if (!before(pending, heap[parent] as PendingPod)) break;
      heap[index] = heap[parent] as PendingPod;
      index = parent;
    }
    heap[index] = pending;
  }

  #popHeap(): void {
    const heap = this.#heap;
    const last = heap.pop() as PendingPod;
    if (heap.length === 0) return;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && before(heap[child + 1] as PendingPod, heap[child] as PendingPod)) child += 1;
      if (!before(heap[child] as PendingPod, last)) break;
      heap[index] = heap[child] as PendingPod;
      index = child;
    }
    heap[index] = last;
  }
}

function overlap(some: ReadonlySet<string>, others: ReadonlySet<string>): boolean {
  for (const name of some) if (others.has(name)) return true;
  return false;
}

function ripeAtMs(state: Exclude<QueueState, { in: 'active' }>): number {
  return state.in === 'backoff' ? state.untilMs : state.sinceMs + parkedMsMax;
}

function before(a: PendingPod, b: PendingPod): boolean {
  const [priorityA, priorityB] = [priorityOf(a.pod), priorityOf(b.pod)];
  return priorityA === priorityB ? a.order < b.order : priorityA > priorityB;
}

function retryDelayMs(attempts: number): number {
  return backoffMs(Math.max(0, attempts - 1), backoffMsMin, backoffMsMax);
}

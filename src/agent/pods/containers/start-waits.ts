/** Tracks why a pod's containers are waiting, and when their start is retried. */

import { abortable } from '../../../lib/async/deferred.ts';
import { type Clock, wallTimeOf } from '../../../lib/time/clock.ts';
import type { Container } from '../../../machinery/kinds/types.ts';
import { awaitsAttachReason } from '../../../machinery/pods/compose-options.ts';
import type { PodEvents } from '../../../machinery/pods/pod-events.ts';
import { isRestarted, type PodPlan, type Waiting } from '../../pod-facts/plan.ts';
import type { PodContext } from '../../pod-facts/pod-context.ts';
import { fieldPathOf, podLabel } from './container-launch.ts';
import type { ContainerWaiting } from './container-waiting.ts';
import { isAboutImage } from './image-puller.ts';

export class StartWaits {
  readonly #context: PodContext;
  readonly #clock: Clock;
  readonly #events: PodEvents;
  /** The runs whose back-off was reported, by container. */
  readonly #reported = new Map<string, string>();
  #waiting: Record<string, Waiting> = {};
  /** When each container may be retried. Monotonic, so that a clock step does not prolong the wait. */
  readonly #retryAtMs = new Map<string, number>();
  /** Releases each container that waits for its first client. */
  readonly #awaitedClients = new Map<string, () => void>();

  constructor(context: PodContext, { clock, events }: { clock: Clock; events: PodEvents }) {
    this.#context = context;
    this.#clock = clock;
    this.#events = events;
  }

  get reasons(): Readonly<Record<string, Waiting>> {
    return this.#waiting;
  }

  /** Called before a plan is executed: updates the waiting containers, and ends waits that changed objects may have resolved. */
  follow(plan: PodPlan, objectsChanged: boolean): void {
    for (const name of [...this.#retryAtMs.keys()]) {
      const wanted = plan.starts.some(({ container }) => container === name);
      if (!wanted) this.#retryAtMs.delete(name);
      else if (objectsChanged) this.#retryAtMs.set(name, 0);
    }
    const kept = Object.entries(this.#waiting).filter(([name]) => this.#retryAtMs.has(name));
    this.#waiting = { ...Object.fromEntries(kept), ...plan.waiting };
    for (const [name, { reason }] of Object.entries(plan.waiting)) if (reason === 'CrashLoopBackOff') this.#reportBackOff(name);
  }

  /** Records one event for each back-off of a container, however often the worker checks during it. */
  #reportBackOff(container: string): void {
    const { current: run, backOffMs = 0 } = this.#context.record.containers[container] ?? {};
    if (!run || this.#reported.get(container) === run.id) return;
    this.#reported.set(container, run.id);
    const pod = this.#context.pod();
    const message = `Back-off restarting failed container ${container} in pod ${podLabel(pod)}`;
    const finding = { type: 'restart-delayed', container, seconds: Math.round(backOffMs / 1_000) } as const;
    this.#events.record(pod, 'Warning', 'BackOff', message, fieldPathOf(pod, container), finding);
  }

  /** The next retry of a waiting container (wall time). */
  get retryAtMs(): number {
    return wallTimeOf(this.#clock, Math.min(Number.POSITIVE_INFINITY, ...this.#retryAtMs.values()));
  }

  isDue(name: string): boolean {
    return (this.#retryAtMs.get(name) ?? 0) <= this.#clock.monotonicMs();
  }

  /** The container is being started. Its waiting reason stays until the start succeeds. */
  begin(name: string): void {
    this.#retryAtMs.delete(name);
  }

  end(name: string): void {
    delete this.#waiting[name];
  }

  /** The start needs something that is not there yet. */
  delay(name: string, { reason, message, retryAtMs }: ContainerWaiting): void {
    this.#waiting[name] = { reason, message };
    this.#retryAtMs.set(name, this.#clock.monotonicMs() + retryAtMs - this.#clock.wallMs());
  }

  /** Holds a created container until a client has attached, which then misses none of its output. */
  async awaitClient(name: string, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#awaitedClients.set(name, resolve);
    this.#waiting[name] = { reason: awaitsAttachReason, message: 'the container starts when a client attaches to its input' };
    this.#context.publish();
    try {
      await abortable(promise, signal);
    } finally {
      this.#awaitedClients.delete(name);
      this.end(name);
    }
  }

  awaitsClient(name: string): boolean {
    return this.#awaitedClients.has(name);
  }

  /** False if the container no longer waits. */
  clientAttached(name: string): boolean {
    this.#awaitedClients.get(name)?.();
    return this.#awaitedClients.delete(name);
  }

  /** Records why a start failed, shown until the next one begins or backs off. */
  fail(container: Container, reason: string, message: string): void {
    const { pod, record } = this.#context;
    // If there is no next run, this one's end shows the reason.
    if (!isRestarted(pod().spec!, container, record)) return;
    this.#waiting[container.name] = { reason, message };
    this.#retryAtMs.set(container.name, 0);
  }

  /** Call when what containers wait for may have become available. */
  retry(): void {
    for (const name of this.#retryAtMs.keys()) this.#retryAtMs.set(name, 0);
    this.#context.waker.wake();
  }

  /** Call when images have arrived on the node. A container that needs a different image keeps waiting. */
  onImagesAdded(): void {
    const waiting = Object.entries(this.#waiting).filter(([, { reason }]) => isAboutImage(reason));
    for (const [name] of waiting) this.#retryAtMs.set(name, 0);
    if (waiting.length > 0) this.#context.waker.wake();
  }
}

/**
 * The node's resource reservations: one per pod, from admission until the pod is fully removed. It decides admission (the
 * scheduler only proposes), and heartbeats report its total.
 */
import type { Measures } from '../../machinery/pods/pod-resources.ts';
import type { PodNeeds } from './needs.ts';

export interface Capacity extends Measures {
  pods: number;
}

export interface Shortage {
  /** The resource's name, as in `OutOfcpu`. */
  resource: string;
  requested: number;
  used: number;
  capacity: number;
}

const measureFields = { cpu: 'cpuMilli', memory: 'memoryBytes', 'ephemeral-storage': 'ephemeralStorageBytes' } as const;

export class Ledger {
  readonly allocatable: Capacity;
  readonly #held = new Map<string, PodNeeds>();
  /** Pods that are deleted from the API but still hold resources. */
  readonly #forgotten = new Set<string>();
  readonly #listeners = new Set<() => void>();

  constructor(allocatable: Capacity) {
    this.allocatable = allocatable;
  }

  /** Sum of all reservations. */
  reserved(): Capacity {
    const sum: Capacity = { cpuMilli: 0, memoryBytes: 0, ephemeralStorageBytes: 0, pods: this.#held.size };
    for (const needs of this.#held.values()) {
      sum.cpuMilli += needs.cpuMilli;
      sum.memoryBytes += needs.memoryBytes;
      sum.ephemeralStorageBytes += needs.ephemeralStorageBytes;
    }
    return sum;
  }

  /**
   * Reserves `needs` for the pod, or returns the shortage. A pod keeps an existing reservation. `scalars` are the node's huge
   * pages and extended resources; any other extended resource is cluster-level.
   */
  reserve(podUid: string, needs: PodNeeds, scalars: Readonly<Record<string, number>> = {}): Shortage | undefined {
    if (this.#held.has(podUid)) return undefined;
    const used = this.reserved();
    const checks: Shortage[] = [{ resource: 'pods', requested: 1, used: used.pods, capacity: this.allocatable.pods }];
    for (const [resource, field] of Object.entries(measureFields)) {
      checks.push({ resource, requested: needs[field], used: used[field], capacity: this.allocatable[field] });
    }
    for (const [resource, requested] of Object.entries(needs.scalars ?? {})) {
      if (scalars[resource] === undefined && resource.includes('/')) continue;
      checks.push({ resource, requested, used: this.#reservedOf(resource), capacity: scalars[resource] ?? 0 });
    }
    const shortage = checks.find(({ requested, used, capacity }) => requested > 0 && used + requested > capacity);
    if (!shortage) this.#held.set(podUid, needs);
    return shortage;
  }

  #reservedOf(scalar: string): number {
    let sum = 0;
    for (const { scalars } of this.#held.values()) sum += scalars?.[scalar] ?? 0;
    return sum;
  }

  /**
   * Changes a reservation. It holds the larger of both amounts until `adopt` confirms the new one, since resources are free only when they
   * are no longer used. Returns what is missing for growth; then the old reservation stays.
   */
  resize(podUid: string, needs: PodNeeds): Shortage | undefined {
    const held = this.#held.get(podUid) ?? { cpuMilli: 0, memoryBytes: 0, ephemeralStorageBytes: 0 };
    const sum = this.reserved();
    const grown = (['memory', 'cpu'] as const).flatMap((resource) => {
      const field = measureFields[resource];
      if (needs[field] <= held[field]) return [];
      return { resource, requested: needs[field], used: sum[field] - held[field], capacity: this.allocatable[field] };
    });
    const never = grown.find(({ requested, capacity }) => requested > capacity);
    const shortage = never ?? grown.find(({ requested, used, capacity }) => used + requested > capacity);
    if (!shortage) this.#held.set(podUid, { ...needs, ...larger(held, needs) });
    return shortage;
  }

  /** Reserves the resources of a pod that already runs here, regardless of the capacity. */
  adopt(podUid: string, needs: PodNeeds): void {
    this.#held.set(podUid, needs);
    this.#notify();
  }

  release(podUid: string): void {
    this.#held.delete(podUid);
    this.#forgotten.delete(podUid);
    this.#notify();
  }

  /** The pod is deleted from the API, so the scheduler reassigns its resources before it has stopped here. */
  forget(podUid: string): void {
    if (this.#held.has(podUid)) this.#forgotten.add(podUid);
  }

  /** Resolves when resources may have become free; undefined when the scheduler does not count on any that are still held. */
  nextRelease(): Promise<void> | undefined {
    if (this.#forgotten.size === 0) return undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    const stop = this.onFreed(resolve);
    return promise.finally(stop);
  }

  /** Calls `listener` when resources may have become free. Returns the unsubscribe function. */
  onFreed(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

/** The larger amount of each resource. */
const larger = (a: Measures, b: Measures): Measures => ({
  cpuMilli: Math.max(a.cpuMilli, b.cpuMilli),
  memoryBytes: Math.max(a.memoryBytes, b.memoryBytes),
  ephemeralStorageBytes: Math.max(a.ephemeralStorageBytes, b.ephemeralStorageBytes),
});

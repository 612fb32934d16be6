/**
 * The total requests or limits of a pod: the one computation for quotas, scheduler, ledger, cgroups and evictions. Source: Kubernetes
 * documentation, "Resource Management for Pods and Containers", "Sidecar Containers" and "Pod Overhead". Exact, and formatted like the
 * first amount of each resource. Pure.
 */

import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Container, PodSpec } from '../kinds/types.ts';
import { isQualifiedName } from '../values/names.ts';
import { addQuantities, compareQuantities, quantityMilli, quantityValue } from '../values/quantity.ts';

/** Amounts by the name of the resource, for example `{ cpu: '500m', memory: '1Gi' }`. */
export type Amounts = Record<string, string>;

/** The node resources that are divided among pods. */
export interface Measures {
  cpuMilli: number;
  memoryBytes: number;
  ephemeralStorageBytes: number;
}

export interface PodAmountsOptions {
  /** Includes the overhead of the pod's runtime. */
  overhead: boolean;
  /** A container's amounts. Default: those in its spec. */
  of?: (container: Container) => Amounts | undefined;
}

/** The resources that can be set for the whole pod. */
export const shareable: readonly string[] = ['cpu', 'memory'];

export function podAmounts(spec: PodSpec, field: 'requests' | 'limits', { overhead, of }: PodAmountsOptions): Amounts {
  const amountsOf = of ?? (({ resources }: Container) => resources?.[field]);
  const total: Amounts = {};
  for (const container of spec.containers ?? []) addAmounts(total, amountsOf(container));
  // Init containers run one after another, together with the sidecars started before them.
  const sidecars: Amounts = {};
  const peak: Amounts = {};
  for (const container of spec.initContainers ?? []) {
    const amounts = amountsOf(container);
    if (container.restartPolicy === 'Always') {
      addAmounts(total, amounts);
      addAmounts(sidecars, amounts);
      raiseAmounts(peak, sidecars);
    } else {
      const beside = { ...amounts };
      addAmounts(beside, sidecars);
      raiseAmounts(peak, beside);
    }
  }
  raiseAmounts(total, peak);
  for (const name of shareable) {
    const shared = spec.resources?.[field]?.[name];
    if (shared !== undefined) total[name] = shared;
  }
  if (!overhead) return total;
  for (const [name, amount] of Object.entries(spec.overhead ?? {})) {
    // A pod without a limit stays unlimited; overhead does not create a limit.
    if (field === 'requests' || total[name] !== undefined) addAmounts(total, { [name]: amount });
  }
  return total;
}

/** Whether the pod has pod-level resources. */
export function sharesResources({ resources }: PodSpec): boolean {
  return shareable.some((name) => (resources?.requests?.[name] ?? resources?.limits?.[name]) !== undefined);
}

/** Missing amounts are zero. */
export function measuresOf({ cpu, memory, 'ephemeral-storage': storage }: Amounts): Measures {
  return {
    cpuMilli: cpu === undefined ? 0 : milliOf(cpu),
    memoryBytes: memory === undefined ? 0 : bytesOf(memory),
    ephemeralStorageBytes: storage === undefined ? 0 : bytesOf(storage),
  };
}

/** Parsing exact amounts takes microseconds, and a cluster uses few different ones, so they are cached. The oldest is evicted. */
const parsedMax = 4_096;
const parsedMilli = new BoundedMap<string, number>('amounts in thousandths', parsedMax);
const parsedBytes = new BoundedMap<string, number>('amounts in bytes', parsedMax);

function remembered(cache: Map<string, number>, text: string, parse: (text: string) => number): number {
  const known = cache.get(text);
  if (known !== undefined) return known;
  const value = parse(text);
  cache.set(text, value);
  return value;
}

export function milliOf(text: string): number {
  return remembered(parsedMilli, text, quantityMilli);
}

export function bytesOf(text: string): number {
  return remembered(parsedBytes, text, quantityValue);
}

/** Whether only some nodes have the resource: huge pages, and extended ones such as `example.com/gpu`. */
export function isScalarResource(resource: string): boolean {
  return resource.includes('/') || resource.startsWith('hugepages-');
}

/** Whether the name has a domain other than Kubernetes' own, so that a node or an operator may add it. */
export function isExtendedResource(name: string): boolean {
  return /^(?!requests\.)[^/]+\/[^/]+$/.test(name) && !name.includes('kubernetes.io/') && isQualifiedName(name).length === 0;
}

/** Mutates `to`. */
export function addAmounts(to: Amounts, more: Amounts | undefined): void {
  for (const [name, amount] of Object.entries(more ?? {})) {
    const before = to[name];
    to[name] = before === undefined ? amount : addQuantities(before, amount);
  }
}

/** Raises each amount to at least the other one. In place. */
export function raiseAmounts(to: Amounts, least: Amounts | undefined): void {
  for (const [name, amount] of Object.entries(least ?? {})) {
    const before = to[name];
    if (before === undefined || compareQuantities(before, amount) < 0) to[name] = amount;
  }
}

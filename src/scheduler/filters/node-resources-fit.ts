import type { NodeState } from '../node-state.ts';
import type { PodNeeds } from '../pod-needs.ts';
import type { Failure, Filter } from '../types.ts';

export interface Shortage {
  /** cpu, memory, ephemeral-storage, pods, or a resource that only some nodes have. */
  resource: string;
  /** In millicores, bytes or units. */
  wanted: number;
  used: number;
  allocatable: number;
}

interface ResourceFailure extends Failure {
  short: Shortage[];
}

/** Checks the node's free resources. A resource that the pod does not request never fails, even on an overcommitted node. */
export const nodeResourcesFit: Filter = {
  name: 'NodeResourcesFit',
  retryOn: ['pod-gone', 'node-allocatable', 'device-classes'],
  prepare(needs, { devices }) {
    // The DynamicResources filter handles resources that no device plugin provides.
    const byClass = new Set([...needs.others.keys()].filter((resource) => devices.classFor(resource)));
    return { test: (node) => (fits(needs, node) ? undefined : failureOf([...shortages(needs, node, byClass)])) };
  },
};

/** Works like `shortages`, but without allocating objects for thousands of nodes that have enough. */
function fits({ requests, others }: PodNeeds, { requested, allocatable, podCount }: NodeState): boolean {
  const { cpuMilli, memoryBytes, ephemeralStorageBytes } = requests;
  return (
    podCount < allocatable.pods &&
    others.size === 0 &&
    (cpuMilli === 0 || requested.cpuMilli + cpuMilli <= allocatable.cpuMilli) &&
    (memoryBytes === 0 || requested.memoryBytes + memoryBytes <= allocatable.memoryBytes) &&
    (ephemeralStorageBytes === 0 || requested.ephemeralStorageBytes + ephemeralStorageBytes <= allocatable.ephemeralStorageBytes)
  );
}

function failureOf(short: Shortage[]): ResourceFailure | undefined {
  if (short.length === 0) return undefined;
  const reasons = short.map(({ resource }) => (resource === 'pods' ? 'Too many pods' : `Insufficient ${resource}`));
  const failure = { filter: 'NodeResourcesFit', reasons, short };
  const tooSmall = short.some(({ resource, wanted, allocatable }) => resource !== 'pods' && wanted > allocatable);
  return tooSmall ? { ...failure, unresolvable: true } : failure;
}

function* shortages({ requests, others }: PodNeeds, node: NodeState, byClass: ReadonlySet<string>): Iterable<Shortage> {
  const { requested, requestedOthers, allocatable, podCount } = node;
  if (podCount + 1 > allocatable.pods) yield { resource: 'pods', wanted: 1, used: podCount, allocatable: allocatable.pods };
  const amounts = [
    ['cpu', 'cpuMilli'],
    ['memory', 'memoryBytes'],
    ['ephemeral-storage', 'ephemeralStorageBytes'],
  ] as const;
  for (const [resource, field] of amounts) {
    const wanted = requests[field];
    if (wanted > 0 && requested[field] + wanted > allocatable[field]) {
      yield { resource, wanted, used: requested[field], allocatable: allocatable[field] };
    }
  }
  for (const [resource, wanted] of others) {
    const used = requestedOthers.get(resource) ?? 0;
    const has = allocatable.others.get(resource) ?? 0;
    if (has === 0 && byClass.has(resource)) continue;
    if (wanted > 0 && used + wanted > has) yield { resource, wanted, used, allocatable: has };
  }
}

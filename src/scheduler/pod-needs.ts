/** A pod's requirements for a node, computed once: resources, ports, images, owner. Pure. */

import type { Container, Pod, PodSpec } from '../machinery/kinds/types.ts';
import { type HostPort, hostPortsOf } from '../machinery/network/host-ports.ts';
import {
  type Amounts,
  bytesOf,
  isScalarResource,
  type Measures,
  measuresOf,
  podAmounts,
  raiseAmounts,
} from '../machinery/pods/pod-resources.ts';
import { type PodRule, podRules } from './pod-rules.ts';

export interface PodNeeds {
  pod: Pod;
  requests: Measures;
  /** `requests`, plus a small amount for containers without requests, so that these count when load is spread. */
  assumed: Measures;
  /** The requests of huge pages and extended resources (`example.com/gpu`), by name. Empty for most pods. */
  others: ReadonlyMap<string, number>;
  hostPorts: readonly HostPort[];
  images: readonly string[];
  /** The controller's uid. Pods with the same owner are spread. */
  owner: string | undefined;
  /** Equal for pods with equal labels; terminating pods get a separate key. */
  labelsKey: string;
  rules: readonly PodRule[];
}

/** The assumed usage of a container without requests, for comparing nodes. */
const assumedAmounts: Amounts = { cpu: '100m', memory: '200Mi' };

export function needsOf(pod: Pod): PodNeeds {
  const { containers = [], initContainers = [] } = pod.spec ?? {};
  const all = [...containers, ...initContainers] as Container[];
  const allocations = allocationsOf(pod);
  const requestsOf = (container: Container) => effectiveRequests(container.resources?.requests, allocations?.get(container.name));
  const spec = specWithAllocation(pod);
  const amounts = podAmounts(spec, 'requests', { overhead: true, of: requestsOf });
  const hasRequests = all.every(
    ({ resources }) => resources?.requests?.cpu !== undefined && resources.requests.memory !== undefined,
  );
  const assumedOf = (container: Container) => ({ ...assumedAmounts, ...requestsOf(container) });
  const requests = measuresOf(amounts);
  return {
    pod,
    requests,
    assumed: hasRequests ? requests : measuresOf(podAmounts(spec, 'requests', { overhead: true, of: assumedOf })),
    others: scalarRequestsOf(amounts),
    hostPorts: hostPortsOf(pod),
    // slice() drops the array's spare capacity, which would use more memory than everything else here.
    images: containers.flatMap(({ image }) => (image ? [image] : [])).slice(),
    owner: pod.metadata.ownerReferences?.find(({ controller }) => controller)?.uid,
    labelsKey: JSON.stringify([pod.metadata.deletionTimestamp !== undefined, Object.entries(pod.metadata.labels ?? {}).sort()]),
    rules: podRules(pod),
  };
}

export function priorityOf({ spec }: Pod): number {
  return spec?.priority ?? 0;
}

/** Shared, to save a Map for each pod. */
const none: ReadonlyMap<string, number> = new Map();

function scalarRequestsOf(amounts: Amounts): ReadonlyMap<string, number> {
  const others = Object.entries(amounts).filter(([name]) => isScalarResource(name));
  return others.length > 0 ? new Map(others.map(([name, amount]) => [name, bytesOf(amount)])) : none;
}

/** What the node has given to a container or pod. It differs from the requests during an in-place resize. */
interface Allocation {
  /** The status has two: what the node has allocated, and what is in effect. */
  amounts: (Amounts | undefined)[];
  /** The node can never provide the pod's current requests. */
  infeasible: boolean;
}

/** The resources that the node has allocated, by container. Undefined for most pods, where they equal the requests. */
function allocationsOf({ spec, status }: Pod): Map<string, Allocation> | undefined {
  const statuses = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])];
  const requested = new Map([...(spec?.containers ?? []), ...(spec?.initContainers ?? [])].map((c) => [c.name, c.resources]));
  const isResizing = statuses.some(({ name, allocatedResources, resources }) =>
    (['cpu', 'memory'] as const).some((resource) =>
      [allocatedResources?.[resource], resources?.requests?.[resource]].some(
        (amount) => amount && amount !== requested.get(name)?.requests?.[resource],
      ),
    ),
  );
  if (!isResizing) return undefined;
  const infeasible = isInfeasible(status);
  const allocations = new Map<string, Allocation>();
  for (const { name, allocatedResources, resources } of statuses)
    allocations.set(name, { amounts: [allocatedResources, resources?.requests], infeasible });
  return allocations;
}

function isInfeasible(status: Pod['status']): boolean {
  return status?.conditions?.some(({ type, reason }) => type === 'PodResizePending' && reason === 'Infeasible') ?? false;
}

/** The pod's spec with the node's pod-level allocation. */
function specWithAllocation({ spec, status }: Pod): PodSpec {
  const { resources } = spec!;
  if (!resources || !status?.allocatedResources) return spec!;
  const allocation = { amounts: [status.allocatedResources, status.resources?.requests], infeasible: isInfeasible(status) };
  return { ...spec!, resources: { ...resources, requests: effectiveRequests(resources.requests, allocation) ?? {} } };
}

/** During a resize the larger of requested and allocated resources counts (KEP 1287). */
function effectiveRequests(requested: Amounts | undefined, allocation: Allocation | undefined): Amounts | undefined {
  const known = allocation?.amounts.filter((amounts) => amounts !== undefined);
  if (!allocation || !known?.length) return requested;

  // An infeasible resize never happens, so its CPU and memory do not count.
  const { cpu, memory, ...notResizable } = requested ?? {};
  const amounts: Amounts = allocation.infeasible ? notResizable : { ...requested };
  for (const each of known) raiseAmounts(amounts, each);
  return amounts;
}

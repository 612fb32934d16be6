/** Builds this node's Node object. Pure. */

import type { Image } from '../../images/index.ts';
import type { Node, NodeCondition } from '../../machinery/kinds/types.ts';
import { networkConditionType, probeCondition } from '../../machinery/network/network-probe.ts';
import { nodeImagesMax } from '../../machinery/pods/standby-images.ts';
import { canonicalQuantity, formatBytes, formatMilli, quantityValue } from '../../machinery/values/quantity.ts';
import { sameJson } from '../../machinery/values/same-json.ts';
import { timestamp } from '../../machinery/values/timestamps.ts';
import type { AgentOptions } from '../agent-options.ts';
import type { HostInfo } from '../capacity/host-info.ts';
import type { PressureCondition } from '../eviction/types.ts';
import type { Capacity } from '../pod-facts/ledger.ts';

export type NodeStatus = NonNullable<Node['status']>;

/** By resource: all devices of the node, and the healthy ones. */
export type DeviceAmounts = ReadonlyMap<string, { capacity: number; allocatable: number }>;

export interface NodeFacts {
  options: AgentOptions;
  /** Default: the address in the options. */
  nodeIps?: readonly string[];
  hostInfo: Omit<HostInfo, 'usage'>;
  /** The runtime's version, for example `kontiki://VERSION`, as shown in Node.status. */
  runtimeVersion: string;
  kubeletVersion: string;
  images: readonly Image[];
  /** The handlers that a RuntimeClass can name here. */
  handlers: readonly string[];
  /** Undefined: ready. */
  notReady: { reason: string; message: string } | undefined;
  /** The result of the pod network probe. If unset, none runs and this agent does not own the condition. */
  network?: { isUnavailable: boolean; reason: string; message: string } | undefined;
  pressure: ReadonlySet<PressureCondition>;
  /** 0: closed. */
  kubeletPort: number;
  devices: DeviceAmounts;
  nowMs: number;
  /** The stored capacity, where administrators add extended resources. */
  capacity: Readonly<Record<string, string>> | undefined;
  /** The stored conditions, for transition times and other components' conditions. */
  conditions: readonly NodeCondition[];
}

/** The maximum number of names per image. */
const namesMax = 5;

/** The well-known labels, then the configured ones. */
export function nodeLabels(options: AgentOptions, architecture: string): Record<string, string> {
  return {
    'kubernetes.io/hostname': options.nodeName,
    'kubernetes.io/os': 'linux',
    'kubernetes.io/arch': architecture,
    'beta.kubernetes.io/os': 'linux',
    'beta.kubernetes.io/arch': architecture,
    ...options.labels,
  };
}

/** The capacity without the system's reservation. Memory in huge pages is not available for anything else. */
export function allocatableOf(
  { capacity, hugePages }: Pick<HostInfo, 'capacity' | 'hugePages'>,
  reserved: AgentOptions['systemReserved'],
): Capacity {
  const paged = Object.values(hugePages).reduce((sum, bytes) => sum + bytes, 0);
  return {
    cpuMilli: Math.max(0, capacity.cpuMilli - reserved.cpuMilli),
    memoryBytes: Math.max(0, capacity.memoryBytes - reserved.memoryBytes - paged),
    ephemeralStorageBytes: Math.floor(capacity.ephemeralStorageBytes * 0.9),
    pods: capacity.pods,
  };
}

/** Extended resources, which administrators write into the Node's capacity: `example.com/dongle`. */
function extendedOf(capacity: Readonly<Record<string, string>> | undefined): Record<string, string> {
  return Object.fromEntries(Object.entries(capacity ?? {}).filter(([name]) => name.includes('/')));
}

/** The node's huge pages and extended resources, excluding devices, which are allocated individually. */
export function scalarsOf(
  node: Pick<Node, 'status'>,
  { hugePages }: Pick<HostInfo, 'hugePages'>,
  devices: DeviceAmounts,
): Record<string, number> {
  const counted = Object.entries(extendedOf(node.status?.capacity)).filter(([name]) => !devices.has(name));
  const extended = counted.map(([name, amount]) => [name, quantityValue(amount)]);
  return { ...Object.fromEntries(extended), ...hugePages };
}

function quantities(capacity: Capacity): Record<string, string> {
  return {
    cpu: formatMilli(capacity.cpuMilli),
    memory: `${Math.floor(capacity.memoryBytes / 1024)}Ki`,
    'ephemeral-storage': `${Math.floor(capacity.ephemeralStorageBytes / 1024)}Ki`,
    pods: String(capacity.pods),
  };
}

/** Features that not every supported node version has, with Kubernetes' names and order. */
const declaredFeatures = [
  'InPlacePodLevelResourcesVerticalScaling',
  'InPlacePodVerticalScalingInitContainers',
  'RestartAllContainersOnContainerExits',
];

export function nodeStatus(facts: NodeFacts): NodeStatus {
  const { options, hostInfo } = facts;
  const pages = Object.entries(hostInfo.hugePages).map(([name, bytes]) => [name, formatBytes(bytes)]);
  const scalars = { ...Object.fromEntries(pages), ...extendedOf(facts.capacity) };
  const devices = (field: 'capacity' | 'allocatable') =>
    Object.fromEntries([...facts.devices].map(([resource, amounts]) => [resource, String(amounts[field])]));
  return {
    addresses: [
      ...(facts.nodeIps ?? [options.nodeIp]).map((address) => ({ type: 'InternalIP', address })),
      ...(options.nodeExternalIp ? [{ type: 'ExternalIP', address: options.nodeExternalIp }] : []),
      { type: 'Hostname', address: options.nodeName },
    ],
    capacity: { ...quantities(hostInfo.capacity), ...scalars, ...devices('capacity') },
    allocatable: { ...quantities(allocatableOf(hostInfo, options.systemReserved)), ...scalars, ...devices('allocatable') },
    conditions: conditions(facts),
    daemonEndpoints: { kubeletEndpoint: { Port: facts.kubeletPort } },
    images: facts.images
      .toSorted((a, b) => b.sizeBytes - a.sizeBytes)
      .slice(0, nodeImagesMax)
      .map(({ references, digests, sizeBytes }) => ({ names: [...digests, ...references].slice(0, namesMax), sizeBytes })),
    nodeInfo: nodeInfo(facts),
    features: { supplementalGroupsPolicy: true },
    declaredFeatures,
    // The handler without a name serves pods without a RuntimeClass.
    runtimeHandlers: ['', ...facts.handlers].map((name) => ({ name })),
  };
}

function nodeInfo({ hostInfo, runtimeVersion, kubeletVersion }: NodeFacts) {
  return {
    architecture: hostInfo.architecture,
    bootID: hostInfo.bootId,
    containerRuntimeVersion: runtimeVersion,
    kernelVersion: hostInfo.kernelVersion,
    // Deprecated in Kubernetes 1.33, and never known here.
    kubeProxyVersion: '',
    kubeletVersion,
    machineID: hostInfo.machineId,
    operatingSystem: 'linux',
    osImage: hostInfo.osImage,
    runningInUserNamespace: hostInfo.inUserNamespace,
    systemUUID: hostInfo.systemUuid,
  };
}

/** Add new conditions here. If one repels pods, its taint is in src/controllers/node-lifecycle/plan.ts. */
function conditions({ notReady, network, pressure, nowMs, conditions: known }: NodeFacts): NodeCondition[] {
  const now = timestamp(nowMs);
  const make = (type: string, holds: boolean, reason: string, message: string): NodeCondition => {
    const status = holds ? 'True' : 'False';
    const before = known.find((condition) => condition.type === type);
    const lastTransitionTime = before?.status === status && before.lastTransitionTime ? before.lastTransitionTime : now;
    return { type, status, reason, message, lastHeartbeatTime: now, lastTransitionTime };
  };
  return [
    pressure.has('MemoryPressure')
      ? make('MemoryPressure', true, 'KubeletHasInsufficientMemory', 'kubelet has insufficient memory available')
      : make('MemoryPressure', false, 'KubeletHasSufficientMemory', 'kubelet has sufficient memory available'),
    pressure.has('DiskPressure')
      ? make('DiskPressure', true, 'KubeletHasDiskPressure', 'kubelet has disk pressure')
      : make('DiskPressure', false, 'KubeletHasNoDiskPressure', 'kubelet has no disk pressure'),
    pressure.has('PIDPressure')
      ? make('PIDPressure', true, 'KubeletHasInsufficientPID', 'kubelet has insufficient PID available')
      : make('PIDPressure', false, 'KubeletHasSufficientPID', 'kubelet has sufficient PID available'),
    ...(network ? [make(networkConditionType, network.isUnavailable, network.reason, network.message)] : []),
    notReady
      ? make('Ready', false, notReady.reason, notReady.message)
      : make('Ready', true, 'KubeletReady', 'kubelet is posting ready status'),
  ];
}

/** Removes the condition in a strategic merge patch. */
export const withoutNetworkCondition = { type: networkConditionType, $patch: 'delete' };

const isProbeGone = (wanted: NodeStatus, stored: NodeStatus | undefined) =>
  !probeCondition({ status: wanted }) && probeCondition({ status: stored }) !== undefined;

/** The patch from the stored to the wanted status. A merge would keep resources that no longer exist, so they are set to null. */
export function statusPatch(wanted: NodeStatus, stored: NodeStatus | undefined): object {
  const withGone = (field: 'capacity' | 'allocatable') => ({
    ...Object.fromEntries(Object.keys(stored?.[field] ?? {}).map((name) => [name, null])),
    ...wanted[field],
  });
  // A merge would also keep only one address per type, and a dual-stack node has two.
  const addresses = [...(wanted.addresses ?? []), { $patch: 'replace' }];
  const conditions = [...(wanted.conditions ?? []), ...(isProbeGone(wanted, stored) ? [withoutNetworkCondition] : [])];
  return { ...wanted, addresses, conditions, capacity: withGone('capacity'), allocatable: withGone('allocatable') };
}

/** The API stores `1048576Ki` as `1Gi`, and `1000` as `1k`. */
const canonical = (amounts: NodeStatus['capacity'] = {}) =>
  Object.fromEntries(Object.entries(amounts).map(([name, amount]) => [name, canonicalQuantity(amount)]));

/** Ignores heartbeat times. */
export function statusDiffers(wanted: NodeStatus, stored: NodeStatus | undefined): boolean {
  const comparable = (status: NodeStatus | undefined) => [
    status?.addresses,
    canonical(status?.capacity),
    canonical(status?.allocatable),
    status?.images ?? [],
    status?.runtimeHandlers ?? [],
    status?.features,
    status?.declaredFeatures,
    status?.daemonEndpoints,
    status?.nodeInfo,
    wanted.conditions?.map(({ type }) => {
      const found = status?.conditions?.find((condition) => condition.type === type);
      return [found?.status, found?.reason, found?.message];
    }),
  ];
  return !sameJson(comparable(wanted), comparable(stored)) || isProbeGone(wanted, stored);
}

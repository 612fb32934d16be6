/** The PodResources API v1 of Kubernetes, by which metrics exporters map devices to pods. */
import { int, ints, type MessageOf, message, messages, string, strings } from '../../protocols/grpc/wire.ts';

const topology = { nodes: messages(1, { ID: int(1) }) };
const containerDevices = { resourceName: string(1), deviceIds: strings(2), topology: message(3, topology) };
const dynamicResource = {
  claimName: string(2),
  claimNamespace: string(3),
  claimResources: messages(4, {
    cdiDevices: messages(1, { name: string(1) }),
    driverName: string(2),
    poolName: string(3),
    deviceName: string(4),
    shareId: string(5),
  }),
};
const podResources = {
  name: string(1),
  namespace: string(2),
  containers: messages(3, {
    name: string(1),
    devices: messages(2, containerDevices),
    cpuIds: ints(3),
    dynamicResources: messages(5, dynamicResource),
  }),
};

export type ContainerDevices = MessageOf<typeof containerDevices>;
export type DynamicResource = MessageOf<typeof dynamicResource>;
export type PodResources = MessageOf<typeof podResources>;

export const podResourcesService = 'v1.PodResourcesLister';
export const podResourcesCalls = {
  List: [{}, { podResources: messages(1, podResources) }],
  Get: [{ podName: string(1), podNamespace: string(2) }, { podResources: message(1, podResources) }],
  GetAllocatableResources: [{}, { devices: messages(1, containerDevices), cpuIds: ints(2) }],
} as const;

/** The device plugin API v1beta1 of Kubernetes, with field numbers. */
import { bool, int, type MessageOf, message, messages, string, stringMap, strings } from '../../protocols/grpc/wire.ts';

export const pluginVersion = 'v1beta1';
export const healthy = 'Healthy';

const empty = {};
const options = { preStartRequired: bool(1), preferredAllocationAvailable: bool(2) };
const topology = { nodes: messages(1, { ID: int(1) }) };
const device = { ID: string(1), health: string(2), topology: message(3, topology) };
const containerResponse = {
  envs: stringMap(1),
  mounts: messages(2, { containerPath: string(1), hostPath: string(2), readOnly: bool(3) }),
  devices: messages(3, { containerPath: string(1), hostPath: string(2), permissions: string(3) }),
  annotations: stringMap(4),
  cdiDevices: messages(5, { name: string(1) }),
};

export type PluginOptions = MessageOf<typeof options>;
export type PluginDevice = MessageOf<typeof device>;
export type RegisterRequest = MessageOf<(typeof registerCall)[0]>;

/** Plugins call it on the kubelet's socket. */
export const registerName = 'v1beta1.Registration/Register';
export const registerCall = [
  { version: string(1), endpoint: string(2), resourceName: string(3), options: message(4, options) },
  empty,
] as const;

export const pluginService = 'v1beta1.DevicePlugin';
export const pluginCalls = {
  GetDevicePluginOptions: [empty, options],
  ListAndWatch: [empty, { devices: messages(1, device) }],
  GetPreferredAllocation: [
    {
      containerRequests: messages(1, {
        availableDeviceIDs: strings(1),
        mustIncludeDeviceIDs: strings(2),
        allocationSize: int(3),
      }),
    },
    { containerResponses: messages(1, { deviceIDs: strings(1) }) },
  ],
  Allocate: [
    { containerRequests: messages(1, { devicesIDs: strings(1) }) },
    { containerResponses: messages(1, containerResponse) },
  ],
  PreStartContainer: [{ devicesIDs: strings(1) }, empty],
} as const;

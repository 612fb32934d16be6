/**
 * CSI calls with their protobuf field numbers. Sources: Container Storage Interface 1.11, and the kubelet's plugin registration
 * service.
 */
import { bool, int, type MessageOf, message, messages, type Shape, string, stringMap, strings } from '../grpc/wire.ts';

const empty = {};
const topology = { segments: stringMap(1) };
const volumeCapability = {
  block: message(1, empty),
  mount: message(2, { fsType: string(1), mountFlags: strings(2), volumeMountGroup: string(3) }),
  accessMode: message(3, { mode: int(1) }),
};
const capacityRange = { requiredBytes: int(1), limitBytes: int(2) };
const contentSource = {
  snapshot: message(1, { snapshotId: string(1) }),
  volume: message(2, { volumeId: string(1) }),
};
const volume = {
  capacityBytes: int(1),
  volumeId: string(2),
  volumeContext: stringMap(3),
  contentSource: message(4, contentSource),
  accessibleTopology: messages(5, topology),
};
const snapshot = {
  sizeBytes: int(1),
  snapshotId: string(2),
  sourceVolumeId: string(3),
  creationTime: message(4, { seconds: int(1), nanos: int(2) }),
  readyToUse: bool(5),
};
/** The capabilities of a controller or node service, as enum numbers. */
const rpcCapabilities = { capabilities: messages(1, { rpc: message(1, { type: int(1) }) }) };

export type VolumeCapability = MessageOf<typeof volumeCapability>;
export type CsiVolume = MessageOf<typeof volume>;
export type CsiSnapshot = MessageOf<typeof snapshot>;
export type Topology = MessageOf<typeof topology>;

/** Request and response types by service and method, as in the HTTP path. */
export const calls = {
  'pluginregistration.Registration/GetInfo': [
    empty,
    { type: string(1), name: string(2), endpoint: string(3), supportedVersions: strings(4) },
  ],
  'pluginregistration.Registration/NotifyRegistrationStatus': [{ pluginRegistered: bool(1), error: string(2) }, empty],

  'csi.v1.Identity/GetPluginInfo': [empty, { name: string(1), vendorVersion: string(2) }],
  'csi.v1.Identity/GetPluginCapabilities': [empty, { capabilities: messages(1, { service: message(1, { type: int(1) }) }) }],

  'csi.v1.Controller/ControllerGetCapabilities': [empty, rpcCapabilities],
  'csi.v1.Controller/CreateVolume': [
    {
      name: string(1),
      capacityRange: message(2, capacityRange),
      volumeCapabilities: messages(3, volumeCapability),
      parameters: stringMap(4),
      secrets: stringMap(5),
      volumeContentSource: message(6, contentSource),
      accessibilityRequirements: message(7, { requisite: messages(1, topology), preferred: messages(2, topology) }),
      mutableParameters: stringMap(8),
    },
    { volume: message(1, volume) },
  ],
  'csi.v1.Controller/DeleteVolume': [{ volumeId: string(1), secrets: stringMap(2) }, empty],
  'csi.v1.Controller/ControllerPublishVolume': [
    {
      volumeId: string(1),
      nodeId: string(2),
      volumeCapability: message(3, volumeCapability),
      readonly: bool(4),
      secrets: stringMap(5),
      volumeContext: stringMap(6),
    },
    { publishContext: stringMap(1) },
  ],
  'csi.v1.Controller/ControllerUnpublishVolume': [{ volumeId: string(1), nodeId: string(2), secrets: stringMap(3) }, empty],
  'csi.v1.Controller/ControllerExpandVolume': [
    {
      volumeId: string(1),
      capacityRange: message(2, capacityRange),
      secrets: stringMap(3),
      volumeCapability: message(4, volumeCapability),
    },
    { capacityBytes: int(1), nodeExpansionRequired: bool(2) },
  ],
  'csi.v1.Controller/ControllerModifyVolume': [
    { volumeId: string(1), secrets: stringMap(2), mutableParameters: stringMap(3) },
    empty,
  ],
  'csi.v1.Controller/GetCapacity': [
    { volumeCapabilities: messages(1, volumeCapability), parameters: stringMap(2), accessibleTopology: message(3, topology) },
    { availableCapacity: int(1), maximumVolumeSize: message(2, { value: int(1) }) },
  ],
  'csi.v1.Controller/CreateSnapshot': [
    { sourceVolumeId: string(1), name: string(2), secrets: stringMap(3), parameters: stringMap(4) },
    { snapshot: message(1, snapshot) },
  ],
  'csi.v1.Controller/DeleteSnapshot': [{ snapshotId: string(1), secrets: stringMap(2) }, empty],
  'csi.v1.Controller/ListSnapshots': [
    { maxEntries: int(1), startingToken: string(2), sourceVolumeId: string(3), snapshotId: string(4), secrets: stringMap(5) },
    { entries: messages(1, { snapshot: message(1, snapshot) }), nextToken: string(2) },
  ],

  'csi.v1.Node/NodeGetInfo': [empty, { nodeId: string(1), maxVolumesPerNode: int(2), accessibleTopology: message(3, topology) }],
  'csi.v1.Node/NodeGetCapabilities': [empty, rpcCapabilities],
  'csi.v1.Node/NodeStageVolume': [
    {
      volumeId: string(1),
      publishContext: stringMap(2),
      stagingTargetPath: string(3),
      volumeCapability: message(4, volumeCapability),
      secrets: stringMap(5),
      volumeContext: stringMap(6),
    },
    empty,
  ],
  'csi.v1.Node/NodeUnstageVolume': [{ volumeId: string(1), stagingTargetPath: string(2) }, empty],
  'csi.v1.Node/NodePublishVolume': [
    {
      volumeId: string(1),
      publishContext: stringMap(2),
      stagingTargetPath: string(3),
      targetPath: string(4),
      volumeCapability: message(5, volumeCapability),
      readonly: bool(6),
      secrets: stringMap(7),
      volumeContext: stringMap(8),
    },
    empty,
  ],
  'csi.v1.Node/NodeUnpublishVolume': [{ volumeId: string(1), targetPath: string(2) }, empty],
  'csi.v1.Node/NodeGetVolumeStats': [
    { volumeId: string(1), volumePath: string(2), stagingTargetPath: string(3) },
    { usage: messages(1, { available: int(1), total: int(2), used: int(3), unit: int(4) }) },
  ],
  'csi.v1.Node/NodeExpandVolume': [
    {
      volumeId: string(1),
      volumePath: string(2),
      capacityRange: message(3, capacityRange),
      stagingTargetPath: string(4),
      volumeCapability: message(5, volumeCapability),
      secrets: stringMap(6),
    },
    { capacityBytes: int(1) },
  ],
} as const satisfies Record<string, readonly [Shape, Shape]>;

export type CallName = keyof typeof calls;
export type RequestOf<Name extends CallName> = MessageOf<(typeof calls)[Name][0]>;
export type ResponseOf<Name extends CallName> = MessageOf<(typeof calls)[Name][1]>;

/** Capability enum values. */
export const pluginServices = { controller: 1, topology: 2 } as const;
export const controllerCapabilities = {
  createDelete: 1,
  publish: 2,
  getCapacity: 4,
  snapshots: 5,
  listSnapshots: 6,
  clone: 7,
  publishReadonly: 8,
  expand: 9,
  singleNodeMultiWriter: 13,
  modify: 14,
} as const;
export const nodeCapabilities = { stage: 1, stats: 2, expand: 3, singleNodeMultiWriter: 5, mountGroup: 6 } as const;

/** The capabilities in a ControllerGetCapabilities or NodeGetCapabilities response. */
export function rpcCapabilitiesOf({ capabilities = [] }: MessageOf<typeof rpcCapabilities>): ReadonlySet<number> {
  return new Set(capabilities.map(({ rpc }) => rpc?.type ?? 0));
}

/** The DRA plugin API of Kubernetes, v1 and v1beta1, which are identical. */
import { int, type MessageOf, message, messageMap, messages, string, strings } from '../../../protocols/grpc/wire.ts';

const claim = { namespace: string(1), uid: string(2), name: string(3) };
const device = {
  requestNames: strings(1),
  poolName: string(2),
  deviceName: string(3),
  cdiDeviceIds: strings(4),
  shareId: string(5),
};

export type ClaimRef = Required<MessageOf<typeof claim>>;
export type PreparedDevice = MessageOf<typeof device>;

/** The services, by the names that drivers use when they register, the preferred one first. */
export const claimServices = {
  'v1.DRAPlugin': 'k8s.io.kubelet.pkg.apis.dra.v1.DRAPlugin',
  'v1beta1.DRAPlugin': 'k8s.io.kubelet.pkg.apis.dra.v1beta1.DRAPlugin',
} as const;

/** Optional service that reports all devices whenever the health of one changes. Identical versions, preferred first. */
export const healthServices = ['v1.DRAResourceHealth', 'v1alpha1.DRAResourceHealth'];
export const healthCall = [
  {},
  {
    devices: messages(1, {
      device: message(1, { poolName: string(1), deviceName: string(2) }),
      health: int(2),
      healthCheckTimeoutSeconds: int(4),
      message: string(5),
    }),
  },
] as const;
/** Health states by enum value. */
export const healthNames = ['Unknown', 'Healthy', 'Unhealthy'];

/** Both responses are keyed by claim uid. */
export const claimCalls = {
  NodePrepareResources: [
    { claims: messages(1, claim) },
    { claims: messageMap(1, { devices: messages(1, device), error: string(2) }) },
  ],
  NodeUnprepareResources: [{ claims: messages(1, claim) }, { claims: messageMap(1, { error: string(1) }) }],
} as const;

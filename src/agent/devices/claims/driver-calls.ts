/** The calls between a kubelet and drivers of ResourceClaims. Source: Kubernetes' DRA plugin API v1 and v1beta1, which are alike. */
import { int, type MessageOf, message, messageMap, messages, string, strings } from '../../../protocols/grpc/wire.ts';

const claim = { namespace: string(1), uid: string(2), name: string(3) };
const device = {
  requestNames: strings(1),
  poolName: string(2),
  deviceName: string(3),
  cdiDeviceIds: strings(4),
  shareId: string(5),
};

export type ClaimPlace = Required<MessageOf<typeof claim>>;
export type PreparedDevice = MessageOf<typeof device>;

/** The services, by the names that drivers use when they register, the preferred one first. */
export const claimServices = {
  'v1.DRAPlugin': 'k8s.io.kubelet.pkg.apis.dra.v1.DRAPlugin',
  'v1beta1.DRAPlugin': 'k8s.io.kubelet.pkg.apis.dra.v1beta1.DRAPlugin',
} as const;

/**
 * A further service that some drivers have, the preferred version first: it tells of all their devices whenever the health of one changes.
 * Both versions are alike.
 */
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
/** The states of health, by the numbers of the protocol. */
export const healthNames = ['Unknown', 'Healthy', 'Unhealthy'];

/** Both answer for each claim by its uid. */
export const claimCalls = {
  NodePrepareResources: [
    { claims: messages(1, claim) },
    { claims: messageMap(1, { devices: messages(1, device), error: string(2) }) },
  ],
  NodeUnprepareResources: [{ claims: messages(1, claim) }, { claims: messageMap(1, { error: string(1) }) }],
} as const;

/** The UDP ports reserved for pod traffic between nodes. Pure. */
import type { Node } from '../kinds/types.ts';

export const vxlanPort = 8472;
export const wireguardPort = 51_820;
/** The port of WireGuard where `podRoutes: auto` starts it. The usual one often belongs to the host's own VPN, or to a Service. */
export const autoWireguardPort = 8473;
/** The public key of a node with `podRoutes: wireguard`. Two such nodes never use VXLAN between them. */
export const wireguardKeyAnnotation = 'kontiki.io/wireguard-key';
/** `KEY:PORT` of a node that runs WireGuard, measures its paths, and relays for others. */
export const meshAnnotation = 'kontiki.io/wireguard-mesh';

export interface MeshIdentity {
  publicKey: string;
  port: number;
}

export const formatMeshIdentity = ({ publicKey, port }: MeshIdentity) => `${publicKey}:${port}`;

/** Undefined also for a malformed annotation: one node must not break the WireGuard configuration of the others. */
export function meshIdentityOf({ metadata }: Node): MeshIdentity | undefined {
  const [, publicKey, port] =
    /^([A-Za-z\d+/]{42}[AEIMQUYcgkosw048]=):([1-9]\d*)$/.exec(metadata.annotations?.[meshAnnotation] ?? '') ?? [];
  return publicKey && Number(port) < 65_536 ? { publicKey, port: Number(port) } : undefined;
}

/** Nodes that encrypt still use VXLAN towards those that do not. */
export const tunnelPorts = (encrypts: boolean): readonly number[] => [vxlanPort, ...(encrypts ? [wireguardPort] : [])];

export function tunnelPortsOf(node: Node): readonly number[] {
  const mesh = meshIdentityOf(node);
  return mesh ? [vxlanPort, mesh.port] : tunnelPorts(node.metadata.annotations?.[wireguardKeyAnnotation] !== undefined);
}

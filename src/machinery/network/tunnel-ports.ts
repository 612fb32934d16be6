/** The UDP ports at which machines get packets of pods from each other: nothing else can have them. Pure. */
import type { Node } from '../types.ts';

export const vxlanPort = 8472;
export const wireguardPort = 51_820;
/** The port of WireGuard where `podRoutes: auto` starts it. The usual one often belongs to the host's own VPN, or to a Service. */
export const autoWireguardPort = 8473;
/** A machine that encrypts has its public key there. */
export const wireguardKeyAnnotation = 'kontiki.io/wireguard-key';

/** VXLAN is also used by machines that encrypt, towards those that do not. */
export const tunnelPorts = (encrypts: boolean): readonly number[] => [vxlanPort, ...(encrypts ? [wireguardPort] : [])];

export const tunnelPortsOf = ({ metadata }: Node) => tunnelPorts(metadata.annotations?.[wireguardKeyAnnotation] !== undefined);

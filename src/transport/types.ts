/** The network between peers as other rooms see it. Only `transport` imports libp2p. */

export type PeerId = string;

export interface PeerAddress {
  id: PeerId;
  /** Multiaddrs without the /p2p part, for example /ip4/10.0.0.2/tcp/7420. */
  addresses: string[];
}

export interface TransportMember extends PeerAddress {
  /** It is asked to relay only when no other member can. */
  isLastResort?: boolean;
  /** This peer looks for no relay to it, and leaves that to the member. */
  findsOwnRelay?: boolean;
}

/** What a long-lived stream of frames is for. There is one stream for each pair of peers, purpose and direction. */
export type Purpose = 'consensus' | 'gossip';

/** `by`: the member that has brought the message, which alone the connection proves. */
export type GossipHandler = (from: PeerId, data: Uint8Array, by: PeerId) => boolean;

/** The network between peers. libp2p-transport.ts implements it. */
import type { Duplex } from 'node:stream';

export type PeerId = string;

export interface PeerAddress {
  id: PeerId;
  /** Multiaddrs without the /p2p part, for example /ip4/10.0.0.2/tcp/7420. */
  addresses: string[];
}

export interface TransportMember extends PeerAddress {
  /** For the log. */
  nodeName?: string;
  /** It is used as a relay only when no other member can, and gossip checks its release. */
  isWitness?: boolean;
  /** A worker of a large cluster. This peer leaves the search for a relay to it, and paces the handshakes with it. */
  findsOwnRelay?: boolean;
}

/** What a long-lived stream of frames is for. There is one stream for each pair of peers, purpose and direction. */
export type Purpose = 'consensus' | 'gossip';

/** `by`: the member that delivered the message, the only one that the connection authenticates. */
export type GossipHandler = (from: PeerId, data: Uint8Array, by: PeerId) => boolean;
export type FrameHandler = (from: PeerId, frame: Uint8Array) => void;
export type ServiceHandler = (from: PeerId, stream: Duplex) => void;
export type RequestHandler = (from: PeerId, request: Uint8Array) => Promise<Uint8Array>;

export interface TransportResponse {
  from: PeerId;
  response: Uint8Array;
}

/** A peer that is not a member, and the multiaddr at which it probably listens. */
export interface Stranger {
  id: PeerId;
  address: string;
}

/** The IP addresses of a peer and of its refused clone. The latter is unknown if the clone came through a relay. */
export interface CloneSighting {
  ip: string;
  cloneIp?: string;
}

/** Peers are authenticated by their keys: an address is only a hint. Errors are TransportErrors. */
export interface Transport {
  readonly id: PeerId;
  /** The listening addresses that others can dial. */
  addresses(): string[];
  close(): Promise<void>;

  /** Sets who may connect, and keeps a link to each of them. Other peers can only `request`. */
  setMembers(members: TransportMember[]): void;
  /** `handler` is called when a link to a member comes up or goes down. */
  onConnection(handler: (peer: PeerId, connected: boolean) => void): void;
  connected(): PeerId[];
  /** The remote multiaddr of each connected member, without the /p2p part. */
  connections(): ReadonlyMap<PeerId, string>;
  /** The relays on the link to a member: none if it is direct. Undefined without a link. */
  relaysTo(peer: PeerId): PeerId[] | undefined;
  /** Members that are reachable, but do not accept this peer as a member. */
  refusedBy(): PeerId[];
  /** The last few non-members that have completed a handshake since the previous call. */
  takeStrangers(): Stranger[];
  /** Set for some minutes after a member has refused a clone of this peer. */
  cloneSighting(): CloneSighting | undefined;
  /** Resets all connections to a member, and dials it again at once. */
  reconnect(peer: PeerId): void;
  /** Selects the members whose links get a longer idle timeout. By default none. */
  allowLongSilence(isAllowed: (peer: PeerId) => boolean): void;

  /** Queues a frame; frames of one tick are sent together. Returns false and drops it if the link is down or the queue is full. */
  send(to: PeerId, purpose: Purpose, frame: Uint8Array): boolean;
  sendToAll(purpose: Purpose, frame: Uint8Array): void;
  onFrame(purpose: Purpose, handler: FrameHandler): void;
  /** Broadcasts to every other member that subscribes. Messages may be lost. */
  publish(topic: string, data: Uint8Array): void;
  /** `handler` returns whether to forward the message to members that have no link to its publisher. */
  subscribe(topic: string, handler: GossipHandler): void;

  /** Opens a byte stream with flow control and half-close to a service of a member or guest. Dials a guest if necessary. */
  openStream(to: PeerId, service: string, signal: AbortSignal): Promise<Duplex>;
  handleStream(service: string, handler: ServiceHandler, options?: { forGuests?: boolean }): void;
  /** Sends a request to a peer that need not know this one. With `peer`, an existing connection is the fallback for `address`. */
  request(address: string, request: Uint8Array, signal: AbortSignal, peer?: PeerId): Promise<TransportResponse>;
  /** Sends a request over the link to a member. Rejects with 'NotConnected' without one. */
  requestFromMember(to: PeerId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
  /** Whether the node at this address shows a release that is too old. It shows that only to members. */
  isTooOldAt(address: string, signal: AbortSignal): Promise<boolean>;
  /** Serves both kinds of requests, with at most 64 KiB each way and within 10 s. */
  onRequest(handler: RequestHandler): void;

  /** Admits a peer as a guest for some minutes: it may use the services that are `forGuests`. */
  introduce(peer: PeerAddress): void;
  /** Revokes an introduction, and resets the guest's connections. */
  dismiss(peer: PeerId): void;
  isGuest(peer: PeerId): boolean;
  connectedGuests(): PeerId[];
  /** Dials a guest that cannot dial this peer. A failure is not reported. */
  callGuest(peer: PeerId): void;
}

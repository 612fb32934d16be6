/**
 * The libp2p node (TCP, TLS, yamux, identify, gossipsub), configured for one cluster of known members. `isMember` and `admit`
 * decide what non-members may do. Only the links dial members.
 */
import { type GossipSub, type GossipSubComponents, gossipsub } from '@libp2p/gossipsub';
import { identify } from '@libp2p/identify';
import type { Connection, Libp2p, Logger, PrivateKey, Stream, Topology, Upgrader } from '@libp2p/interface';
import type { Multiaddr } from '@multiformats/multiaddr';
import { createLibp2p } from 'libp2p';
import { assert } from '../lib/assert.ts';
import { eagerTcp } from './eager-tcp.ts';
import { envelopeId } from './envelope.ts';
import { TransportError } from './errors.ts';
import { muxerFactory } from './muxer.ts';
import { type HandshakeGate, nativeTls } from './native-tls.ts';
import { updateWindowByHalves } from './stream-window.ts';

export type Node = Libp2p<{ pubsub: GossipSub }>;

export interface NodeOptions {
  privateKey: PrivateKey;
  listen: string[];
  /** Whether gossip may use that connection. */
  isMember: (connection: Connection) => boolean;
  /** Whether to accept a connection from this peer at all. */
  admit: (peer: string) => boolean;
  /** Resolves with whether the handshake of a connection from this multiaddr may begin. Default: at once. */
  admitHandshake?: (address: string) => Promise<boolean>;
  gate?: HandshakeGate;
}

const nothing = () => undefined;
/** libp2p logs only if DEBUG is set, but would still create three loggers per stream. */
export const noLog: Logger = Object.assign(() => undefined, {
  error: nothing,
  trace: nothing,
  enabled: false,
  newScope: () => noLog,
});

/** The parts of libp2p below its dial queue. */
export interface Internals {
  upgrader: Upgrader;
  transportManager: { dial(address: Multiaddr, options: { signal: AbortSignal }): Promise<Connection> };
}

export interface CreatedNode {
  node: Node;
  internals: Internals;
  meetGossip: (connection: Connection) => void;
}

/** The timeout for dialing one address, including the handshake. */
export const addressDialTimeoutMs = 3000;
/** Further dials wait. */
export const parallelDialsMax = 64;

/** Does not start the node, so that handlers can be added first. */
export async function createNode(options: NodeOptions): Promise<CreatedNode> {
  const gossipTopologies: Topology[] = [];
  let internals: Internals | undefined;
  const node = await createLibp2p({
    start: false,
    ...(process.env.DEBUG ? {} : { logger: { forComponent: () => noLog } }),
    privateKey: options.privateKey,
    addresses: { listen: options.listen },
    transports: [
      eagerTcp({
        // The links check keepalives: an idle connection is not a dead one.
        inboundSocketInactivityTimeout: 0,
        outboundSocketInactivityTimeout: 0,
        dialOpts: { noDelay: true, keepAlive: true },
        listenOpts: { noDelay: true, keepAlive: true },
      }),
    ],
    connectionEncrypters: [nativeTls(options.gate)],
    streamMuxers: [() => muxerFactory()],
    connectionManager: {
      // Twice as many as members, because two may dial each other at the same time.
      maxConnections: 2_560,
      maxParallelDials: parallelDialsMax,
      addressDialTimeout: addressDialTimeoutMs,
      dialTimeout: 6000,
      // All peers of a cluster may have the same address, behind a NAT or in a test.
      inboundConnectionThreshold: 512,
      maxIncomingPendingConnections: 128,
      reconnectRetries: 0,
    },
    connectionMonitor: { enabled: false },
    connectionGater: {
      denyDialMultiaddr: () => false,
      denyInboundConnection: async ({ remoteAddr }) => (await options.admitHandshake?.(remoteAddr.toString())) === false,
      denyInboundEncryptedConnection: (peer) => !options.admit(peer.toString()),
    },
    services: {
      identify: identify({ protocolPrefix: 'kontiki' }),
      pubsub: (components: GossipSubComponents & Internals) => {
        internals = components;
        listInOnePass(components.connectionManager);
        return gossipsub(gossipOptions)(membersOnly(components, options.isMember, (topology) => gossipTopologies.push(topology)));
      },
    },
  });
  const meetGossip = (connection: Connection) => void gossipTopologies[0]?.onConnect?.(connection.remotePeer, connection);
  assert(internals, 'libp2p has created its services');
  return { node, internals, meetGossip };
}

/**
 * libp2p (3.3) lists all connections twice for each new one, and copies the list for each peer in it. Among a thousand peers that is 8 MB of garbage
 * for each handshake.
 */
function listInOnePass(manager: GossipSubComponents['connectionManager']): void {
  const ofPeer = manager.getConnections.bind(manager);
  manager.getConnections = (peer) => (peer ? ofPeer(peer) : [...manager.getConnectionsMap().values()].flat());
}

const gossipOptions: Parameters<typeof gossipsub>[0] = {
  // The connection authenticates the sender, and members trust one another. Signatures would only cost time.
  globalSignaturePolicy: 'StrictNoSign',
  msgIdFn: (message) => envelopeId(message.data),
  allowPublishToZeroTopicPeers: true,
  fallbackToFloodsub: false,
  emitSelf: false,
  // Scores protect against untrusted peers. With the defaults, more than ten peers with the same address would be excluded from gossip.
  scoreParams: { IPColocationFactorWeight: 0, behaviourPenaltyWeight: 0, decayInterval: 60_000 },
  // Messages are flooded to all subscribers at once, so mesh maintenance can be slow.
  heartbeatInterval: 10_000,
  // Heartbeats are small: an IDONTWANT costs as much as a duplicate.
  idontwantMinDataSize: 64 * 1024,
  maxOutboundBufferSize: 16 * 1024 * 1024,
  maxInboundDataLength: 4 * 1024 * 1024,
};

/**
 * Gives gossipsub a registrar that announces only members; otherwise it would talk to every peer that connects. Gossipsub opens
 * one stream per announced peer, and does not replace a lost one. So members are announced repeatedly (`meetGossip`), which does
 * nothing while the stream exists.
 */
function membersOnly(
  components: GossipSubComponents,
  isMember: (connection: Connection) => boolean,
  onTopology: (topology: Topology) => void,
): GossipSubComponents {
  const { registrar } = components;
  const gated: Pick<GossipSubComponents['registrar'], 'handle' | 'unhandle' | 'register' | 'unregister'> = {
    handle: (protocol, handler, options) =>
      registrar.handle(
        protocol,
        (stream: Stream, connection: Connection) => {
          if (isMember(connection)) {
            updateWindowByHalves(stream);
            return handler(stream, withOpenStreams(connection));
          }
          stream.abort(new TransportError('NotMember', 'only members take part in gossip'));
        },
        options,
      ),
    unhandle: (protocol, options) => registrar.unhandle(protocol, options),
    register: (protocol, topology, options) => {
      const members: Topology = {
        ...topology,
        onConnect: (peer, connection) =>
          isMember(connection) ? topology.onConnect?.(peer, withOpenStreams(connection)) : undefined,
      };
      onTopology(members);
      return registrar.register(protocol, members, options);
    },
    unregister: (id) => registrar.unregister(id),
  };
  return {
    privateKey: components.privateKey,
    peerId: components.peerId,
    peerStore: components.peerStore,
    connectionManager: components.connectionManager,
    logger: components.logger,
    registrar: Object.assign(Object.create(registrar) as GossipSubComponents['registrar'], gated),
  };
}

/**
 * Wraps a connection so that its streams close when the other side has finished with them. Otherwise gossipsub would keep a dead
 * stream forever in two cases. A peer that does not accept this one as a member resets the stream in the packet that agrees to
 * the protocol, before gossipsub listens. And a peer whose gossipsub drops this one on a live connection, as when it notices the
 * end of an earlier connection late, only half-closes the stream. Gossipsub would keep sending there and never repeat its
 * subscriptions, without which the other side sends nothing. A closed stream is reopened at the next announcement.
 */
export function withOpenStreams(connection: Connection): Connection {
  const newStream: Connection['newStream'] = async (protocols, options) => {
    const stream = await connection.newStream(protocols, options);
    stream.addEventListener('remoteCloseWrite', () => endStream(stream), { once: true });
    if (stream.status !== 'open' || stream.remoteWriteStatus === 'closed') {
      endStream(stream);
      throw new TransportError('StreamReset', 'the stream closed while it was being opened');
    }
    return stream;
  };
  return new Proxy(connection, {
    get(target, property) {
      if (property === 'newStream') return newStream;
      const value: unknown = Reflect.get(target, property, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Closes the stream gracefully, or aborts it when that fails. */
function endStream(stream: Stream): void {
  stream.close().catch((error: unknown) => {
    stream.abort(new TransportError('StreamReset', 'failed to close a stream', {}, error));
  });
}

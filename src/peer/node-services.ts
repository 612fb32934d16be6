/** What a node's peer serves: streams from other members to local sockets, and the local sockets for the agent and the main thread. */
import { BlockList, isIPv6 } from 'node:net';
import type { Duplex } from 'node:stream';
import type { StateMachine } from '../consensus/types.ts';
import { frameTypes } from '../gossip/frame-types.ts';
import type { Host } from '../host/host.ts';
import type { Network } from '../host/interfaces.ts';
import { imagesService, type Requester } from '../images/index.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { representedBy } from '../records/links.ts';
import { replicationService } from '../storage/index.ts';
import type { ServiceHandler } from '../transport/types.ts';
import { agentSynced, EndpointSyncBarrier } from './endpoint-sync-barrier.ts';
import { hasImage, nodesToQuery } from './images/image-streams.ts';
import { Introductions } from './images/introductions.ts';
import { join } from './joined.ts';
import { serveLease } from './lease-server.ts';
import { sendState } from './log/peer-snapshot.ts';
import type { Peer } from './peer.ts';
import type { PeerThreadOptions } from './peer-protocol.ts';
import type { ResumableHandler } from './resumable-services.ts';
import { serveStreams } from './streams-server.ts';
import { relayedServices } from './voter-relay.ts';

export async function startServices(
  { clock, random, sockets, network }: Host,
  peer: Peer,
  options: PeerThreadOptions,
  stateMachine: StateMachine,
  logger: Logger,
): Promise<{ introductions: Introductions; close(): void }> {
  const { id, nodeName, agentSocket, imagesSocket, replicationSocket } = options;
  const { transport, resumable, gossip, holders, send } = peer;
  const holdsState = (member: string) => holders.holdsState(member);
  const onBroken = (error: unknown) => logger.debug({ error: errorMessage(error) }, 'stream between nodes failed');

  const barrier = new EndpointSyncBarrier({
    // A witness has no service proxy, so it is not queried.
    living: () => peer.members().flatMap((m) => (m.id === id || holders.isWitness(m.id) || gossip.isDead(m.id) ? [] : m.id)),
    represented: () => representedBy(id, peer.members(), (member) => !gossip.isDead(member)),
    send,
    ownAgent: (revision, signal) => agentSynced(sockets, agentSocket, revision, signal),
    clock,
  });
  peer.receive(barrier, frameTypes.syncRequest, frameTypes.syncResponse);
  const introductions = new Introductions({
    nodeName,
    transport,
    send,
    members: peer.reachable,
    holdsState,
    hasImage: (image, from) => hasImage({ sockets, clock }, imagesSocket, { from, to: id, speaksForCluster: true }, image),
    clock,
    random,
  });
  peer.receive(introductions, frameTypes.introduction);

  /** Connects a member's stream to a local socket, which gets `header` first. With `acknowledge` the member gets one byte first. */
  function forward(stream: Duplex, path: string, { header = '', acknowledge = false } = {}): void {
    sockets.dial(path).then(
      (socket) => {
        if (header) socket.write(`${header}\n`);
        if (acknowledge) stream.write('\n');
        join(stream, socket, onBroken);
      },
      (error: unknown) => {
        onBroken(error);
        stream.destroy();
      },
    );
  }

  function forControlPlane(service: string, serve: ServiceHandler, { alsoWitness = false } = {}): ServiceHandler {
    return async (from, stream) => {
      if ((alsoWitness && holders.isWitness(from)) || (await holders.confirm(from))) return serve(from, stream);
      logger.warn({ from, service }, 'rejected a control-plane-only request from a worker node');
      stream.destroy();
    };
  }

  const serveAgent: ServiceHandler = (_, stream) => forward(stream, agentSocket);
  resumable.handle('agent', forControlPlane('agent', serveAgent));

  // Any member may request images. The agent decides what it gets.
  const serveImages: ServiceHandler = (from, stream) => {
    const requester: Requester = { from, to: id, speaksForCluster: holdsState(from) };
    forward(stream, imagesSocket, { header: JSON.stringify(requester) });
  };
  transport.handleStream(imagesService, serveImages, { forGuests: true });

  if (replicationSocket) {
    // For nodes that cannot reach the replication port. The two processes authenticate and encrypt inside the stream.
    const serveReplication: ServiceHandler = (from, stream) => {
      const addresses = peer.reachable().find((member) => member.id === from)?.addresses ?? [];
      // Within a LAN only a firewall blocks the port, and `kontiki why` reports that. Replication at LAN speed would delay Raft on this connection.
      if (isInLan(transport.connections().get(from), addresses, network.subnets())) stream.destroy();
      else forward(stream, replicationSocket, { acknowledge: true });
    };
    transport.handleStream(replicationService, serveReplication, { forGuests: true });
  }

  if (options.raftDir !== undefined) {
    // For a member that must replace its state, and for a witness that compacts its log.
    const serveState: ServiceHandler = (from, stream) => {
      sendState(stateMachine, stream, clock).catch((error: unknown) =>
        logger.warn({ error, from }, 'failed to send a complete snapshot'),
      );
    };
    transport.handleStream('state', forControlPlane('state', serveState, { alsoWitness: true }));
    // The daemon does not listen while it starts or stops. Without the acknowledgement the member tries another node.
    for (const service of relayedServices) {
      const serve: ResumableHandler = (from, stream, streamId) =>
        forward(stream, options.rpcSocket, { header: [service, from, streamId].join(' ').trimEnd(), acknowledge: true });
      if (service === 'door-clients') resumable.handle(service, serve);
      else transport.handleStream(service, serve);
    }
  }

  const leaseServer = await serveLease(sockets, options.leaseSocket, peer.lease, barrier);
  const streamsServer = await serveStreams(sockets, options.streamsSocket, {
    findPeers: (names, image) => nodesToQuery({ transport, members: peer.members, holdsState, introductions }, names, image),
    openRelayed: (service, signal, except) => peer.relay.open(service, signal, except),
    openStream: (to, service, signal) =>
      transport.openStream(to, service, signal).catch((error: unknown) => {
        introductions.missed(to);
        throw error;
      }),
    openHeld: (to, service, signal) => resumable.open(to, service, signal, { isHeld: true }),
    onBroken,
    clock,
  });
  return {
    introductions,
    close() {
      streamsServer.close();
      leaseServer.close();
    },
  };
}

const ipOf = (address: string) => /^\/ip[46]\/([^/]+)\/tcp\/\d+$/.exec(address)?.[1];

/** Whether a connection with this remote multiaddr comes from one of the member's own `addresses`, in one of this host's networks. Pure. */
export function isInLan(remote: string | undefined, addresses: readonly string[], networks: readonly Network[]): boolean {
  const ip = remote && ipOf(remote);
  if (!ip || !addresses.some((address) => ipOf(address) === ip)) return false;
  const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4');
  const ranges = new BlockList();
  for (const { range } of networks) {
    const [base = '', bits] = range.split('/');
    ranges.addSubnet(base, Number(bits), familyOf(base));
  }
  return ranges.check(ip, familyOf(ip));
}

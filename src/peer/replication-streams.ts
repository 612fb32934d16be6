/**
 * Passes replication streams from other nodes to this node's replication process, for nodes that cannot reach its TCP port. The two processes
 * authenticate each other and encrypt inside the stream, as they do on that port.
 */
import { BlockList, connect, isIPv6 } from 'node:net';
import type { Duplex } from 'node:stream';
import { replicationService } from '../agent/mirror/peer-link.ts';
import type { Network } from '../host/interfaces.ts';
import { ownNetworks } from '../host/linux/network.ts';
import type { Transport } from '../transport/types.ts';
import type { Member } from './peer-protocol.ts';

export interface ReplicationStreamsOptions {
  transport: Pick<Transport, 'handleStream' | 'connections'>;
  replicationSocket: string;
  members: () => readonly Member[];
  join: (left: Duplex, right: Duplex) => void;
}

export function serveReplication({ transport, replicationSocket, members, join }: ReplicationStreamsOptions): void {
  const serve = (from: string, stream: Duplex) => {
    const addresses = members().find(({ id }) => id === from)?.addresses ?? [];
    // Within a LAN only a firewall blocks the port, and `kontiki why` reports that. Replication at LAN speed would delay Raft on this connection.
    if (isInLan(transport.connections().get(from), addresses, ownNetworks())) return void stream.destroy();
    const socket = connect({ path: replicationSocket, allowHalfOpen: true });
    socket.once('connect', () => stream.write('\n'));
    join(stream, socket);
  };
  transport.handleStream(replicationService, serve, { forGuests: true });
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

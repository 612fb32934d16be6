/** Reaches another node's replication process through the daemons of both, whose link works across NAT and relays. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { AgentError } from '../errors.ts';

/** The service of the transport. Its first byte says that the replication process has accepted the stream. */
export const replicationService = 'replication';

/** Where the daemon passes such streams. `dataDir` is the agent's. */
export const replicationSocketIn = (dataDir: string) => join(dataDir, 'copies.sock');

/** `streamsSocket`: see src/peer/streams-server.ts. The signal ends only the attempt. */
export async function openPeerLink(streamsSocket: string, node: string, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ path: streamsSocket });
  // Whoever reads gets the same error.
  socket.on('error', () => undefined);
  try {
    socket.write(`@${node} ${replicationService}\n`);
    await once(socket, 'readable', { signal });
    if (socket.read(1) === null) throw new AgentError('Volume', `${node} did not accept replication over the peer link`);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

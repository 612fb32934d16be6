/**
 * Accepts the streams that other nodes open to this one: to the API, to the RPCs, and from API clients that connected to a worker. The peer
 * writes the first line: the service, the sender as the transport has authenticated it, and the stream's ID if it is resumable.
 */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { ForwardedClient } from '../../api/http/connections.ts';
import type { Api } from '../../api/types.ts';
import type { Host, Listener } from '../../host/host.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { PeerThread } from '../../peer/peer-thread-handle.ts';
import type { RelayedService } from '../../peer/voter-relay.ts';
import { memberRecords } from '../../records/cluster-records.ts';
import { roleOf } from '../../rpc/authorize.ts';
import type { ControlServer } from '../../rpc/control-server.ts';
import type { StoreReader } from '../../store/types.ts';
import { agentUser } from '../certificates.ts';

const lineBytesMax = 8_192;
const headerTimeoutMs = 5_000;

export interface PeerRpcOptions {
  host: Pick<Host, 'sockets' | 'clock'>;
  store: StoreReader;
  api: Pick<Api, 'takeMember' | 'takeClient'>;
  control: Pick<ControlServer, 'take'>;
  peer: Pick<PeerThread, 'holdStream'>;
  logger: Logger;
}

/** Closing the listener leaves open streams to the API and the control server. */
export function listenForPeers(path: string, options: PeerRpcOptions): Promise<Listener> {
  const { host, logger } = options;
  return host.sockets.listen(path, (socket) => {
    // The other node may disconnect at any moment.
    socket.on('error', (error) => logger.debug({ error: errorMessage(error) }, 'stream from another node failed'));
    dispatch(socket, options).catch((error: unknown) => {
      logger.debug({ error: errorMessage(error) }, 'rejected a stream from another node');
      socket.destroy();
    });
  });
}

async function dispatch(socket: Duplex, { host, store, api, control, peer }: PeerRpcOptions): Promise<void> {
  const [service, from = '', streamId] = (await readLine(socket, host.clock)).split(' ') as [RelayedService, string?, string?];
  const member = memberRecords.at(from).get(store);
  if (!member) throw new Error(`${from} is not a cluster member`);
  if (service === 'door-control') return control.take(socket, member);
  const role = roleOf(member);
  if (role === 'witness') throw new Error(`${member.nodeName} is a witness and may not use the API`);
  // Node's HTTP and TLS servers take any Duplex.
  if (service === 'door-api') return api.takeMember(socket as Socket, { user: agentUser(member), namesUsers: role === 'peer' });

  const client = passedClient(await readLine(socket, host.clock));
  const hold = streamId ? (isHeld: boolean) => peer.holdStream(from, streamId, isHeld) : undefined;
  await api.takeClient(socket as Socket, { ...client, hold });
}

/** Throws when it is malformed. */
function passedClient(line: string): ForwardedClient {
  const { names, address } = JSON.parse(line) as Partial<ForwardedClient>;
  const isName = (name: unknown) => typeof name === 'string' && /^[\w.:*-]{1,253}$/.test(name);
  if (!Array.isArray(names) || names.length === 0 || names.length > 100 || !names.every(isName) || typeof address !== 'string') {
    throw new Error('the proxying node did not identify its client');
  }
  return { names, address: address.slice(0, 100) };
}

/** Reads up to the first line feed. The rest stays in the socket. */
function readLine(socket: Duplex, clock: Clock): Promise<string> {
  return new Promise((resolve, reject) => {
    let seen = Buffer.alloc(0);
    const timer = clock.setTimer(headerTimeoutMs, () =>
      settle(() => reject(new Error('timed out waiting for the stream header'))),
    );
    const settle = (how: () => void) => {
      timer.cancel();
      socket.off('readable', read);
      socket.off('close', onClose);
      how();
    };
    const onClose = () => settle(() => reject(new Error('the remote node disconnected')));
    const read = () => {
      for (let chunk = socket.read() as Buffer | null; chunk !== null; chunk = socket.read() as Buffer | null) {
        seen = Buffer.concat([seen, chunk]);
      }
      const end = seen.indexOf(10);
      if (end < 0 && seen.length <= lineBytesMax) return;
      settle(() => {
        if (end < 0) return reject(new Error('the stream header is too long'));
        if (end + 1 < seen.length) socket.unshift(seen.subarray(end + 1));
        resolve(seen.subarray(0, end).toString());
      });
    };
    socket.on('readable', read);
    socket.once('close', onClose);
    read();
  });
}

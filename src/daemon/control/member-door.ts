/**
 * Where the peer thread leads the streams that other members open to this machine: to the API, to the control socket's calls, and from clients
 * that have connected to another machine. The first line says which, and whose stream it is; the transport has authenticated that.
 */
import { rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import type { PassedClient } from '../../api/http/connections.ts';
import type { Api } from '../../api/types.ts';
import { decodeJson } from '../../lib/bytes.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { RelayedService } from '../../peer/voter-relay.ts';
import { type MemberRecord, memberKey } from '../../records/cluster-records.ts';
import { roleOf } from '../../rpc/authorize.ts';
import type { ControlServer } from '../../rpc/control-server.ts';
import type { StoreReader } from '../../store/types.ts';
import { agentUser } from '../certificates.ts';

const lineBytesMax = 8_192;
const lineMs = 5_000;

export interface MemberDoorOptions {
  store: StoreReader;
  api: Pick<Api, 'takeMember' | 'takeClient'>;
  control: Pick<ControlServer, 'take'>;
  logger: Logger;
}

export class MemberDoor {
  readonly #options: MemberDoorOptions;
  readonly #server: Server;

  constructor(options: MemberDoorOptions) {
    this.#options = options;
    this.#server = createServer({ allowHalfOpen: true }, (socket) => {
      // The other side may go at any moment.
      socket.on('error', (error) => options.logger.debug({ error: errorMessage(error) }, 'stream from another node failed'));
      this.#open(socket).catch((error: unknown) => {
        options.logger.debug({ error: errorMessage(error) }, 'rejected a stream from another node');
        socket.destroy();
      });
    });
  }

  listen(path: string): Promise<void> {
    rmSync(path, { force: true });
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen(path, resolve);
    });
  }

  /** Takes no more streams. Those that it has passed on are the API's and the control server's to end. */
  close(): void {
    this.#server.close();
  }

  async #open(socket: Socket): Promise<void> {
    const { store, api, control } = this.#options;
    const [service, peer = ''] = (await readLine(socket)).split(' ') as [RelayedService, string?];
    const found = store.get(memberKey(peer));
    const member = found && decodeJson<MemberRecord>(found.value);
    if (!member) throw new Error(`${peer} is not a cluster member`);
    if (service === 'door-control') return control.take(socket, member);
    const role = roleOf(member);
    if (role === 'witness') throw new Error(`${member.nodeName} is a witness and may not use the API`);
    if (service === 'door-api') api.takeMember(socket, { user: agentUser(member), namesUsers: role === 'peer' });
    else await api.takeClient(socket, passedClient(await readLine(socket)));
  }
}

/** Throws when it is malformed. */
function passedClient(line: string): PassedClient {
  const { names, address } = JSON.parse(line) as Partial<PassedClient>;
  const isName = (name: unknown) => typeof name === 'string' && /^[\w.:*-]{1,253}$/.test(name);
  if (!Array.isArray(names) || names.length === 0 || names.length > 100 || !names.every(isName) || typeof address !== 'string') {
    throw new Error('the proxying node did not identify its client');
  }
  return { names, address: address.slice(0, 100) };
}

/** Reads up to the first line feed. The rest stays in the socket, for whoever reads on. */
function readLine(socket: Socket): Promise<string> {
  return new Promise((resolve, reject) => {
    let seen = Buffer.alloc(0);
    const timer = setTimeout(() => settle(() => reject(new Error('timed out waiting for the stream header'))), lineMs);
    const settle = (how: () => void) => {
      clearTimeout(timer);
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

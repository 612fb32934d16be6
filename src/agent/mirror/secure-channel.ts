/**
 * Connections between the machines that have copies of a volume. Both ends prove that they have the same key, which exists for one volume and one
 * term and which only the cluster's API hands from one machine to the other: see docs/user/security.md.
 */
import { createHmac } from 'node:crypto';
import { type AddressInfo, connect as connectPlain } from 'node:net';
import { connect, createServer, type Server, type TLSSocket } from 'node:tls';
import { deferred } from '../../lib/deferred.ts';
import { errorCode } from '../../lib/errors.ts';
import type { Channel } from './messages.ts';
import { packedChannel } from './packed-socket.ts';
import type { Way } from './process-calls.ts';

const cipher = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256' } as const;
const connectMsMax = 3_000;
/** A dead machine is noticed after this time and ten seconds, though nothing is expected of it. */
const keepAliveMs = 5_000;
const connectionsMax = 1_000;
/** Data of one request, or the marks of a very large volume. */
const messageBytesMax = 64 << 20;

/** Names what a key is for. */
export interface Purpose {
  file: string;
  term: number;
}

const nameOf = ({ file, term }: Purpose) => `${file}/${term}`;

export const keyFor = (secret: string, purpose: Purpose): Buffer =>
  createHmac('sha256', Buffer.from(secret, 'hex')).update(nameOf(purpose)).digest();

export async function openChannel<Sent, Received>(
  { host, port, key }: Way,
  purpose: Purpose,
  signal: AbortSignal,
): Promise<Channel<Sent, Received>> {
  const tcp = connectPlain({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveMs });
  const socket = connect({
    ...cipher,
    socket: tcp,
    pskCallback: () => ({ psk: key, identity: nameOf(purpose) }),
    // The key proves who answers.
    checkServerIdentity: () => undefined,
  });
  const ready = deferred<void>();
  const give = (error: Error) => {
    ready.reject(error);
    socket.destroy();
    tcp.destroy();
  };
  const onAbort = () => give(signal.reason as Error);
  signal.addEventListener('abort', onAbort, { once: true });
  const timer = setTimeout(() => give(new Error(`connection to ${host} timed out`)), connectMsMax);
  tcp.on('error', give);
  socket.on('error', give).once('secureConnect', () => ready.resolve());
  try {
    await ready.promise;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', onAbort);
  }
  return packedChannel(socket, messageBytesMax);
}

export class SecureServer {
  readonly #server: Server;
  readonly #purposes = new WeakMap<TLSSocket, Purpose>();

  constructor(secret: string, accept: (purpose: Purpose, channel: Channel<unknown, unknown>) => void) {
    this.#server = createServer({
      ...cipher,
      handshakeTimeout: connectMsMax,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: keepAliveMs,
      pskCallback: (socket, identity) => {
        const [, file = '', term = ''] = /^([a-z0-9][a-z0-9.-]*)\/(\d+)$/i.exec(identity) ?? [];
        const purpose = { file, term: Number(term) };
        this.#purposes.set(socket, purpose);
        return keyFor(secret, purpose);
      },
    });
    this.#server.maxConnections = connectionsMax;
    this.#server.on('secureConnection', (socket) => {
      const purpose = this.#purposes.get(socket);
      if (purpose?.file) accept(purpose, packedChannel(socket, messageBytesMax));
      else socket.destroy();
    });
    // Somebody else has found the port.
    this.#server.on('tlsClientError', (_, socket) => socket.destroy());
  }

  /** Returns the port: another one when this one is taken. */
  async listen(host: string, port: number): Promise<number> {
    try {
      return await this.#listen(host, port);
    } catch (error) {
      if (errorCode(error) !== 'EADDRINUSE') throw error;
      return this.#listen(host, 0);
    }
  }

  #listen(host: string, port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ host, port }, () => {
        this.#server.off('error', reject);
        resolve((this.#server.address() as AddressInfo).port);
      });
    });
  }
}

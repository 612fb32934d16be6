/** Listens for DNS queries on one address, by UDP and TCP. */

import type { Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Logger } from '../../lib/logging/logger.ts';
import type { DnsMetrics } from './metrics.ts';
import type { Resolver } from './resolver.ts';
import { firstMessage, framed, udpSocketFor } from './sockets.ts';

export interface DnsServerOptions {
  address: string;
  /** Default: free ports, since a server on the host may own port 53. */
  port?: number;
  resolver: Resolver;
  metrics: Pick<DnsMetrics, 'answered'>;
  logger: Logger;
}

const connectionsMax = 512;
/** A connection's further queries are read when one of these is answered, and when its client reads. */
const waitingPerConnection = 64;
const idleMs = 10_000;
/** Holds a burst of queries. */
const receiveBytes = 1024 * 1024;

export class DnsServer {
  readonly #options: DnsServerOptions;
  readonly #udp: UdpSocket;
  readonly #tcp: Server;

  constructor(options: DnsServerOptions) {
    this.#options = options;
    this.#udp = udpSocketFor(options.address);
    this.#udp.on('message', (query, { address, port }) =>
      this.#answer(query, { tcp: false, client: address }, (answer) => this.#udp.send(answer, port, address)),
    );
    this.#tcp = createServer({ allowHalfOpen: true }, (socket) => this.#serve(socket));
    this.#tcp.maxConnections = connectionsMax;
  }

  async listen(): Promise<{ udp: number; tcp: number }> {
    const { address, port = 0 } = this.#options;
    // With our lookup function `bind` emits its event at once.
    const bound = once(this.#udp, 'listening');
    this.#udp.bind({ address, port });
    await bound;
    this.#udp.on('error', (error) => this.#options.logger.warn({ error }, 'failed to send a DNS response'));
    this.#udp.setRecvBufferSize(receiveBytes);
    await new Promise<void>((resolve, reject) => this.#tcp.once('error', reject).listen({ host: address, port }, resolve));
    return { udp: this.#udp.address().port, tcp: (this.#tcp.address() as AddressInfo).port };
  }

  close(): void {
    this.#udp.close();
    this.#tcp.close();
  }

  /** Returns a promise if the answer comes later. */
  #answer(
    query: Buffer,
    { tcp, client }: { tcp: boolean; client: string | undefined },
    send: (answer: Buffer) => void,
  ): Promise<void> | undefined {
    const { resolver, metrics, logger } = this.#options;
    const startMs = performance.now();
    const answered = (answer: Buffer) => {
      send(answer);
      metrics.answered(answer, tcp ? 'tcp' : 'udp', performance.now() - startMs);
    };
    // Sending to a client with port 0 fails immediately, which must not end the process.
    const failed = (error: unknown) => logger.warn({ error }, 'failed to answer a DNS query');
    try {
      const answer = resolver.answer(query, { tcp, client });
      if (answer instanceof Promise) return answer.then(answered).catch(failed);
      if (answer) answered(answer);
    } catch (error) {
      failed(error);
    }
    return undefined;
  }

  #serve(socket: Socket): void {
    const origin = { tcp: true, client: socket.remoteAddress };
    let received = Buffer.alloc(0);
    let waiting = 0;
    const proceed = () => {
      for (let query = firstMessage(received); query; query = firstMessage(received)) {
        if (socket.writableNeedDrain || waiting >= waitingPerConnection) return void socket.pause();

        received = received.subarray(2 + query.length);
        const later = this.#answer(query, origin, (answer) => socket.write(framed(answer)));
        if (later) waiting++;
        void later?.then(() => {
          waiting--;
          if (!socket.destroyed) proceed();
        });
      }
      socket.resume();
      // A client may close its side after its last query.
      if (socket.readableEnded && waiting === 0) socket.end();
    };

    socket.setTimeout(idleMs, () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.on('drain', proceed).on('end', proceed);
    socket.on('data', (data: Buffer) => {
      received = Buffer.concat([received, data]);
      proceed();
    });
  }
}

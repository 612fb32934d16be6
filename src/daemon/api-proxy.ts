/**
 * The API's port on a worker. It passes each connection on, as it is, to a machine that holds the state, where TLS begins: a worker sees neither
 * requests nor tokens, and cannot say who asks. A connection ends when that machine is lost; clients open another one.
 */
import { createServer, type Server, type Socket } from 'node:net';
import type { ClusterRelay } from '../cluster/membership/workers/cluster-relay.ts';
import { delay, systemClock } from '../lib/clock.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { join } from '../peer/joined.ts';

/** Each needs a stream to the other machine; the agent has the rest of them (relayStreamsMax). Further clients are turned away. */
export const clientsMax = 600;

/** An answer that comes in several parts does not pause longer, and neither does a client that is about to ask. */
const silentMs = 100;
const lookMs = 10;

export class ClientPassage {
  readonly #relay: Pick<ClusterRelay, 'connect'>;
  readonly #logger: Logger;
  readonly #closeMsMax: number;
  readonly #server: Server;
  readonly #clients = new Set<Socket>();
  /** The time since which each connection is silent, on the monotonic clock. Infinity: its client waits for an answer. */
  readonly #silent = new Map<Socket, number>();
  readonly #closing = new AbortController();
  #names: readonly string[] = [];

  /** `closeMsMax`: how long answers may take when it closes. */
  constructor(relay: Pick<ClusterRelay, 'connect'>, logger: Logger, closeMsMax = 2_000) {
    this.#relay = relay;
    this.#closeMsMax = closeMsMax;
    this.#logger = logger;
    this.#server = createServer(
      { allowHalfOpen: true, noDelay: true, pauseOnConnect: true },
      (client) => void this.#pass(client),
    );
  }

  /** `names`: all by which clients know this machine's API. Returns the port. */
  listen({ host, port, names }: { host: string; port: number; names: readonly string[] }): Promise<number> {
    this.#names = names;
    return new Promise((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ host, port }, () => resolve((this.#server.address() as { port: number }).port));
    });
  }

  /** Takes no more clients, and lets those who have asked something get their answer. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    const beganMs = systemClock.monotonicMs();
    while (this.#clients.size > 0) {
      const nowMs = systemClock.monotonicMs();
      const isOver = (client: Socket) =>
        nowMs - beganMs >= this.#closeMsMax || nowMs - Math.max(this.#silent.get(client) ?? 0, beganMs) >= silentMs;
      for (const client of this.#clients) if (isOver(client)) client.destroy();
      await delay(systemClock, lookMs);
    }
    this.#closing.abort(new Error('the daemon is stopping'));
    await closed;
  }

  async #pass(client: Socket): Promise<void> {
    const gone = new AbortController();
    this.#clients.add(client);
    // It may have asked already.
    this.#silent.set(client, Number.POSITIVE_INFINITY);
    client.once('close', () => {
      this.#clients.delete(client);
      this.#silent.delete(client);
      gone.abort(new Error('the client disconnected'));
    });
    client.on('error', (error) => this.#logger.debug({ error: errorMessage(error) }, 'client connection failed'));
    try {
      if (this.#clients.size > clientsMax) throw new Error(`more than ${clientsMax} clients are connected`);
      const address = client.remoteAddress ?? '';
      const other = await this.#relay.connect('door-clients', AbortSignal.any([gone.signal, this.#closing.signal]));
      other.write(`${JSON.stringify({ names: this.#names, address })}\n`);
      this.#silent.set(client, systemClock.monotonicMs());
      client.on('data', () => this.#silent.set(client, Number.POSITIVE_INFINITY));
      other.on('data', () => this.#silent.set(client, systemClock.monotonicMs()));
      join(client, other, (error) => this.#logger.debug({ error: errorMessage(error) }, 'client connection closed unexpectedly'));
    } catch (error) {
      if (!gone.signal.aborted) this.#logger.warn({ error: errorMessage(error) }, 'failed to proxy an API client connection');
      client.destroy();
    }
  }
}

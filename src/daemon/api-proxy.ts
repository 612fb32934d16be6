/**
 * The API port of a worker. It proxies each TCP connection to a control-plane node, where TLS ends, so a worker sees neither requests nor
 * tokens. A connection ends when that node is lost, and the client reconnects. One that carries a pod's stream waits for the node instead.
 */
import type { Duplex } from 'node:stream';
import type { ClusterRelay } from '../cluster/membership/workers/cluster-relay.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { type Clock, delay } from '../lib/time/clock.ts';
import { join } from '../peer/joined.ts';

/** Each takes one of the relay's streams (relayStreamsMax), and the agent needs the rest. Further clients are rejected. */
export const clientsMax = 600;

/** At shutdown, a connection counts as idle after this silence. */
const silentMs = 100;
const pollIntervalMs = 10;

export class ApiProxy {
  readonly #relay: Pick<ClusterRelay, 'connect'>;
  readonly #logger: Logger;
  readonly #closeMsMax: number;
  readonly #clock: Clock;
  readonly #clients = new Set<Duplex>();
  /** Since when each connection is silent, on the monotonic clock. Infinity while its client waits for a response. */
  readonly #silent = new Map<Duplex, number>();
  readonly #closing = new AbortController();

  /** `closeMsMax`: how long pending responses may take at shutdown. */
  constructor(relay: Pick<ClusterRelay, 'connect'>, clock: Clock, logger: Logger, closeMsMax = 2_000) {
    this.#relay = relay;
    this.#clock = clock;
    this.#closeMsMax = closeMsMax;
    this.#logger = logger;
  }

  /** Closes each connection once its pending response has arrived. The caller closes the port first. */
  async close(): Promise<void> {
    const beganMs = this.#clock.monotonicMs();
    while (this.#clients.size > 0) {
      const nowMs = this.#clock.monotonicMs();
      const isOver = (client: Duplex) =>
        nowMs - beganMs >= this.#closeMsMax || nowMs - Math.max(this.#silent.get(client) ?? 0, beganMs) >= silentMs;
      for (const client of this.#clients) if (isOver(client)) client.destroy();
      await delay(this.#clock, pollIntervalMs);
    }
    this.#closing.abort(new Error('the daemon is stopping'));
  }

  /** `address` is the client's. `names` are those by which clients know this node's API. */
  async accept(client: Duplex, address: string, names: readonly string[]): Promise<void> {
    const gone = new AbortController();
    this.#clients.add(client);
    // It may have sent a request already.
    this.#silent.set(client, Number.POSITIVE_INFINITY);
    client.once('close', () => {
      this.#clients.delete(client);
      this.#silent.delete(client);
      gone.abort(new Error('the client disconnected'));
    });
    client.on('error', (error) => this.#logger.debug({ error: errorMessage(error) }, 'client connection failed'));
    try {
      if (this.#clients.size > clientsMax) throw new Error(`more than ${clientsMax} clients are connected`);
      const other = await this.#relay.connect('door-clients', AbortSignal.any([gone.signal, this.#closing.signal]));
      other.write(`${JSON.stringify({ names, address })}\n`);
      this.#silent.set(client, this.#clock.monotonicMs());
      client.on('data', () => this.#silent.set(client, Number.POSITIVE_INFINITY));
      other.on('data', () => this.#silent.set(client, this.#clock.monotonicMs()));
      join(client, other, (error) => this.#logger.debug({ error: errorMessage(error) }, 'client connection closed unexpectedly'));
    } catch (error) {
      if (!gone.signal.aborted) this.#logger.warn({ error: errorMessage(error) }, 'failed to proxy an API client connection');
      client.destroy();
    }
  }
}

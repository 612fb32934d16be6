/** Remembers the endpoints of a term's replicas. They come from the API, and a writer must be able to reconnect without quorum. */
import { type Clock, delay } from '../../../lib/time/clock.ts';
import type { ReplicaEndpoint } from './process-calls.ts';

/** How long the API may take before the last endpoint is used. */
const responseTimeoutMs = 250;

export class EndpointCache {
  readonly #request: (node: string, signal: AbortSignal) => Promise<ReplicaEndpoint>;
  readonly #clock: Clock;
  readonly #known = new Map<string, ReplicaEndpoint>();
  /** The nodes with a request in flight. */
  readonly #pending = new Set<string>();

  constructor(request: (node: string, signal: AbortSignal) => Promise<ReplicaEndpoint>, clock: Clock) {
    this.#request = request;
    this.#clock = clock;
  }

  /** Queries the node's agent, which also prepares its replica for a resync. */
  async fresh(node: string, signal: AbortSignal): Promise<ReplicaEndpoint> {
    const endpoint = await this.#request(node, signal);
    this.#known.set(node, endpoint);
    return endpoint;
  }

  /** Only for in-sync replicas. */
  freshOrLast(node: string, signal: AbortSignal): Promise<ReplicaEndpoint> {
    const last = this.#known.get(node);
    if (!last) return this.fresh(node, signal);
    if (this.#pending.has(node)) return Promise.resolve(last);

    // If the last endpoint is wrong, the failed connection is reported.
    const response = this.fresh(node, signal)
      .catch(() => last)
      .finally(() => this.#pending.delete(node));
    this.#pending.add(node);
    return Promise.race([response, delay(this.#clock, responseTimeoutMs, signal).then(() => last)]);
  }
}

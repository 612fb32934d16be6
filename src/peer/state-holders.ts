/**
 * Which members hold the state. Only they may take part in Raft, copy the state and reach other nodes' agents; a witness may do the first.
 * This node's list may be stale, so before it refuses a member it queries those that it knows to hold the state.
 */
import type { Clock } from '../lib/time/clock.ts';
import { holdsState, isWitness } from '../records/cluster-records.ts';
import { decodePeerResponse, encodePeerRequest } from '../rpc/peer-requests.ts';
import type { Member } from './peer-protocol.ts';

/** How long a response is cached. */
const responseMs = 5_000;
/** How many are queried at once. */
const requestsMax = 3;

export interface StateHoldersOptions {
  connected: () => readonly string[];
  /** Checks with `peer` whether `about` holds the state. Undefined when it does not respond. */
  request: (peer: string, about: string) => Promise<boolean | undefined>;
  clock: Clock;
}

export class StateHolders {
  readonly #options: StateHoldersOptions;
  #recorded = new Set<string>();
  #witnesses = new Set<string>();
  readonly #requested = new Map<string, { holds: Promise<boolean>; sinceMs: number; result?: boolean }>();

  constructor(options: StateHoldersOptions) {
    this.#options = options;
  }

  setMembers(members: readonly Member[]): void {
    this.#recorded = new Set(members.filter(holdsState).map(({ id }) => id));
    this.#witnesses = new Set(members.filter(isWitness).map(({ id }) => id));
  }

  /** This and the next two use this node's own list. */
  holdsState(peer: string): boolean {
    return this.#recorded.has(peer);
  }

  isWitness(peer: string): boolean {
    return this.#witnesses.has(peer);
  }

  holdsLog(peer: string): boolean {
    return this.#recorded.has(peer) || this.#witnesses.has(peer);
  }

  /** Whether a member takes part in consensus, as far as is known now. If unknown, it queries others for a later call. */
  takesPart(peer: string): boolean {
    if (this.holdsLog(peer)) return true;
    void this.confirm(peer);
    return this.#requested.get(peer)?.result === true;
  }

  /** Never rejects. */
  async confirm(peer: string): Promise<boolean> {
    if (this.#recorded.has(peer)) return true;
    const nowMs = this.#options.clock.monotonicMs();
    for (const [other, { sinceMs }] of this.#requested) if (nowMs - sinceMs >= responseMs) this.#requested.delete(other);
    const known = this.#requested.get(peer);
    if (known) return known.holds;
    const entry: { holds: Promise<boolean>; sinceMs: number; result?: boolean } = { holds: this.#request(peer), sinceMs: nowMs };
    this.#requested.set(peer, entry);
    entry.result = await entry.holds;
    return entry.result;
  }

  async #request(about: string): Promise<boolean> {
    const { connected, request } = this.#options;
    const others = connected().filter((peer) => peer !== about && this.#recorded.has(peer));
    const responds = await Promise.all(others.slice(0, requestsMax).map((peer) => request(peer, about).catch(() => undefined)));
    return responds.includes(true);
  }
}

export const holdsRequest = (peer: string): Uint8Array => encodePeerRequest({ type: 'holds', peer });

export const holdsResponse = (bytes: Uint8Array): boolean => decodePeerResponse('holds', bytes)?.holds === true;

/**
 * How heartbeats travel. They go directly over each link, at half the cost of gossipsub. Gossipsub is the fallback while a live member
 * has no link to this one.
 *
 * In a large cluster, control-plane nodes respond to each heartbeat of a worker with their own. Lease grants share that packet.
 */

import { type Clock, delayUnlessAborted, type Timer } from '../lib/time/clock.ts';
import { isWorker, linksAmong, meshMax } from '../records/links.ts';
import type { Transport } from '../transport/types.ts';
import { frameTypes, typedFrame } from './frame-types.ts';
import type { Heartbeat, Member } from './types.ts';

const topic = 'kontiki/heartbeats/1';

/** Short enough that a new detector learns the loss rate within seconds. */
export const heartbeatMs = 500;
const slowHeartbeatMs = 2 * heartbeatMs;
/** Workers send heartbeats every `slowHeartbeatMs` in a cluster with more members. */
const slowAboveMembers = 50;
/** Workers that send within this time get their responses together. */
const batchMs = 50;
/** How long the responses wait for `prepareResponses`. */
const prepareTimeoutMs = 200;

export interface HeartbeatRouterOptions {
  self: string;
  transport: Pick<Transport, 'connected' | 'send' | 'sendToAll' | 'publish' | 'subscribe' | 'allowLongSilence'>;
  clock: Clock;
  /** The last heartbeat of a member. */
  last: (peer: string) => Heartbeat | undefined;
  isDead: (peer: string) => boolean;
  /** `by`: the peer that delivered it. Returns whether to forward it to members without a link to its sender. */
  onHeartbeat: (from: string, heartbeat: Uint8Array, by: string) => boolean;
  /** Prepares what else is due for the workers that have sent a heartbeat. Never rejects. */
  prepareResponses?: (() => Promise<void>) | undefined;
  /** Called right before the response to a worker. */
  onResponse?: ((to: string) => void) | undefined;
}

export class HeartbeatRouter {
  readonly #options: HeartbeatRouterOptions;
  /** The members that should have a link to this peer. */
  #linked: readonly string[] = [];
  #isWorker = false;
  /** The workers that get heartbeats as responses, and how often. */
  #responded: ReadonlySet<string> = new Set();
  #answeredEveryMs = heartbeatMs;
  #response: Uint8Array | undefined;
  #awaitingResponse = new Set<string>();
  #timer: Timer | undefined;

  constructor(options: HeartbeatRouterOptions) {
    this.#options = options;
  }

  start(): void {
    const { transport, onHeartbeat } = this.#options;
    transport.allowLongSilence((peer) => this.#isSlowWith(peer));
    transport.subscribe(topic, (from, heartbeat, by) => {
      const isMissed = onHeartbeat(from, heartbeat, by);
      this.#respondSoon(from);
      return isMissed;
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  setMembers(members: readonly Member[]): void {
    const { self } = this.#options;
    const own = members.find(({ id }) => id === self);
    this.#linked = linksAmong(members)(self).filter((peer) => peer !== self);
    this.#isWorker = own !== undefined && isWorker(own);
    const isLarge = !this.#isWorker && members.length > meshMax;
    this.#answeredEveryMs = members.length > slowAboveMembers ? slowHeartbeatMs : heartbeatMs;
    this.#responded = new Set(isLarge ? members.flatMap((member) => (isWorker(member) ? member.id : [])) : []);
  }

  /** This peer's heartbeat interval: as short as one of its responders expects. */
  everyMs(): number {
    if (!this.#isWorker) return heartbeatMs;
    const { last, isDead } = this.#options;
    const intervals = this.#linked.flatMap((peer) => (isDead(peer) ? [] : (last(peer)?.answeredEveryMs ?? heartbeatMs)));
    return intervals.length > 0 ? Math.min(slowHeartbeatMs, ...intervals) : heartbeatMs;
  }

  /** Whether that peer is a worker that gets heartbeats as responses. */
  getsResponses(peer: string): boolean {
    return this.#responded.has(peer);
  }

  /** The interval at which that peer's heartbeats arrive here. */
  intervalOf(peer: string): number {
    if (this.#responded.has(peer)) return this.#answeredEveryMs;
    return this.#isWorker ? this.everyMs() : heartbeatMs;
  }

  /** `encode` takes the fields that differ for responses to workers. These have no state to compare, so they get no hashes. */
  send(encode: (other: Partial<Pick<Heartbeat, 'answeredEveryMs' | 'stateHashes'>>) => Uint8Array): void {
    const { transport } = this.#options;
    const heartbeat = encode({});
    const ofResponses = { answeredEveryMs: this.#answeredEveryMs, stateHashes: [] };
    this.#response = this.#responded.size > 0 ? framed(encode(ofResponses)) : undefined;
    if (!this.#reachesAll()) transport.publish(topic, heartbeat);
    else if (!this.#response) transport.sendToAll('gossip', framed(heartbeat));
    else for (const peer of this.#linked) if (!this.#responded.has(peer)) this.sendTo(peer, heartbeat);
  }

  sendTo(peer: string, heartbeat: Uint8Array): void {
    this.#options.transport.send(peer, 'gossip', framed(heartbeat));
  }

  /** Ignores frames of other kinds. */
  receive(from: string, frame: Uint8Array): void {
    if (frame[0] !== frameTypes.heartbeat) return;
    this.#options.onHeartbeat(from, frame.subarray(1), from);
    this.#respondSoon(from);
  }

  /** Whether the slow interval applies to this peer, even while it is silent. */
  #isSlowWith(peer: string): boolean {
    if (!this.#isWorker) return this.#responded.has(peer) && this.#answeredEveryMs > heartbeatMs;
    return (this.#options.last(peer)?.answeredEveryMs ?? heartbeatMs) > heartbeatMs;
  }

  #respondSoon(worker: string): void {
    if (!this.#responded.has(worker)) return;
    this.#awaitingResponse.add(worker);
    this.#timer ??= this.#options.clock.setTimer(batchMs, () => void this.#respondToAll());
  }

  async #respondToAll(): Promise<void> {
    const { transport, clock, prepareResponses, onResponse } = this.#options;
    const awaitingResponse = this.#awaitingResponse;
    this.#awaitingResponse = new Set();
    this.#timer = undefined;
    const timeout = new AbortController();
    await Promise.race([prepareResponses?.(), delayUnlessAborted(clock, prepareTimeoutMs, timeout.signal)]);
    timeout.abort();
    for (const peer of awaitingResponse) {
      onResponse?.(peer);
      if (this.#response) transport.send(peer, 'gossip', this.#response);
    }
  }

  #reachesAll(): boolean {
    const { transport, isDead } = this.#options;
    const connected = new Set(transport.connected());
    // A worker without a link hears other control-plane nodes.
    return this.#linked.every((peer) => connected.has(peer) || this.#responded.has(peer) || isDead(peer));
  }
}

function framed(heartbeat: Uint8Array): Uint8Array {
  return typedFrame(frameTypes.heartbeat, heartbeat);
}

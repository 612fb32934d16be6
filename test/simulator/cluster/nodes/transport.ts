/** Stands in for libp2p, with its timeouts and redial backoff. It has no relays, guests, LAN discovery or clone detection. */
import type { Duplex } from 'node:stream';
import { abortable } from '../../../../src/lib/async/deferred.ts';
import { delay } from '../../../../src/lib/time/clock.ts';
import { dialAny } from '../../../../src/transport/dialer.ts';
import { TransportError } from '../../../../src/transport/errors.ts';
import type * as t from '../../../../src/transport/types.ts';
import { type SimProcess, SimSocket } from '../kernel/index.ts';
import { Flow, type Network } from './network.ts';

/** As in src/transport: frame-stream.ts, link.ts, paths.ts and libp2p-node.ts. */
const tickMs = 1_000;
const silentTicksMax = { usual: 2, long: 5 };
const redialMs = { min: 100, max: 3_000 };
const dialTimeoutMs = 3_000;
const staggerMs = 300;
const handshakeTrips = 4;
/** Gossipsub sends a peer's own messages over all links, but forwards only to its mesh. */
const gossipMeshMax = 12;

const reset = () => new TransportError('StreamReset', 'the stream was reset');

/** One end of a connection. Each end finds out for itself that the connection is lost. */
interface End {
  readonly own: SimTransport;
  other: End;
  readonly flow: Flow;
  readonly streams: Set<SimSocket>;
  isOpen: boolean;
  silentTicks: number;
}

export class SimTransport implements t.Transport {
  readonly id: string;
  readonly #process: SimProcess;
  readonly #network: Network;
  readonly #address: string;
  #members = new Map<string, t.TransportMember>();
  readonly #links = new Map<string, End>();
  readonly #dialing = new Set<string>();
  readonly #refusedBy = new Set<string>();
  readonly #strangers = new Map<string, t.Stranger>();
  readonly #frames = new Map<string, t.FrameHandler>();
  readonly #topics = new Map<string, t.GossipHandler>();
  readonly #services = new Map<string, t.ServiceHandler>();
  readonly #onConnection: ((peer: string, connected: boolean) => void)[] = [];
  readonly #seenGossip = new WeakSet<Uint8Array>();
  #onRequest: t.RequestHandler | undefined;
  #allowsLongSilence = (_peer: string) => false;
  #isClosed = false;

  constructor(network: Network, process: SimProcess, id: string, address: string) {
    this.id = id;
    this.#process = process;
    this.#network = network;
    this.#address = address;
    network.listeners.set(address, this);
    process.onEnd.add((isSilent) => this.#stop(isSilent));
    this.#tick();
  }

  readonly addresses = () => [this.#address];
  readonly connected = () => [...this.#links.keys()];
  readonly connections = () => new Map([...this.#links].map(([peer, { other }]) => [peer, other.own.#address]));
  readonly relaysTo = (peer: string) => (this.#links.has(peer) ? [] : undefined);
  readonly refusedBy = () => [...this.#refusedBy].filter((peer) => this.#members.has(peer));
  readonly onConnection: t.Transport['onConnection'] = (handler) => void this.#onConnection.push(handler);
  readonly onFrame: t.Transport['onFrame'] = (purpose, handler) => void this.#frames.set(purpose, handler);
  readonly subscribe: t.Transport['subscribe'] = (topic, handler) => void this.#topics.set(topic, handler);
  readonly handleStream: t.Transport['handleStream'] = (service, handler) => void this.#services.set(service, handler);
  readonly close = async () => this.#stop(false);
  readonly reconnect = (peer: string) => this.#disconnect(this.#links.get(peer));
  readonly introduce = () => undefined;
  readonly dismiss = () => undefined;
  readonly isGuest = () => false;
  readonly connectedGuests = () => [];
  readonly callGuest = () => undefined;
  readonly cloneSighting = () => undefined;
  readonly isTooOldAt = async () => false;

  takeStrangers(): t.Stranger[] {
    const strangers = [...this.#strangers.values()].filter(({ id }) => !this.#members.has(id));
    this.#strangers.clear();
    return strangers;
  }

  #meet(other: SimTransport): void {
    if (!this.#members.has(other.id)) this.#strangers.set(other.id, { id: other.id, address: other.#address });
  }

  /** Resets all connections, as a restart of a NAT gateway does. */
  dropLinks(): void {
    this.#process.post(() => this.connected().forEach(this.reconnect));
  }

  onRequest(handler: t.RequestHandler): void {
    this.#onRequest = handler;
  }

  allowLongSilence(isAllowed: (peer: string) => boolean): void {
    this.#allowsLongSilence = isAllowed;
  }

  setMembers(members: t.TransportMember[]): void {
    this.#members = new Map(members.filter(({ id }) => id !== this.id).map((member) => [member.id, member]));
    for (const [peer, end] of this.#links) if (!this.#members.has(peer)) this.#disconnect(end);
    for (const peer of this.#members.keys()) void this.#dial(peer);
  }

  send(to: string, purpose: t.Purpose, frame: Uint8Array): boolean {
    const { usage } = this.#process.world;
    usage.frames++;
    usage.frameBytes += frame.length;

    const copy = Buffer.from(frame);
    return this.#deliver(this.#links.get(to), (other) => other.#frames.get(purpose)?.(this.id, copy));
  }

  sendToAll(purpose: t.Purpose, frame: Uint8Array): void {
    for (const to of this.#links.keys()) this.send(to, purpose, frame);
  }

  publish(topic: string, data: Uint8Array): void {
    this.#spread(topic, this.id, Buffer.from(data));
  }

  #spread(topic: string, from: string, data: Uint8Array): void {
    this.#seenGossip.add(data);
    for (const end of this.#links.values().take(from === this.id ? this.#links.size : gossipMeshMax)) {
      this.#deliver(end, (other) => {
        if (other.#seenGossip.has(data)) return;
        other.#seenGossip.add(data);
        if (other.#topics.get(topic)?.(from, data, this.id)) other.#spread(topic, from, data);
      });
    }
  }

  async openStream(to: string, service: string, signal: AbortSignal): Promise<Duplex> {
    const end = this.#link(to);
    const [near, far] = [end, end.other].map((one) => {
      const stream = new SimSocket(one.own.#process, (arrive) => one.own.#deliver(one, arrive));
      stream.resetError = reset;
      one.streams.add(stream.once('close', () => one.streams.delete(stream)));
      // The real transport logs it.
      return stream.on('error', () => undefined);
    }) as [SimSocket, SimSocket];
    SimSocket.connect(near, far);
    const opened = new Promise<Duplex>((resolve, reject) => {
      near.once('error', reject);
      this.#deliver(end, (other) => {
        const handler = other.#services.get(service);
        other.#deliver(end.other, () => (handler ? resolve(near) : reject(new TransportError('NoSuchService', service))));
        handler?.(this.id, far);
      });
    });
    return abortable(opened, signal).catch((error: unknown) => {
      near.destroy();
      throw error;
    });
  }

  async requestFromMember(to: string, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    return this.#exchange(this.#link(to).other.own, request, signal);
  }

  async request(address: string, request: Uint8Array, signal: AbortSignal, peer = ''): Promise<t.TransportResponse> {
    const other = this.#links.get(peer)?.other.own ?? (await abortable(this.#reach(address), signal));
    if (!other) throw new TransportError('RequestFailed', `no connection to ${address}`);
    return { from: other.id, response: await this.#exchange(other, request, signal) };
  }

  #exchange(other: SimTransport, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const [there, back] = [this.#flowTo(other), other.#flowTo(this)];
    const responded = new Promise<Uint8Array>((resolve, reject) => {
      const fail = () => back.send(() => reject(new TransportError('RequestFailed', 'the request got no response')));
      there.send(() => {
        if (!other.#onRequest || other.#isClosed) fail();
        else other.#onRequest(this.id, request).then((response) => back.send(() => resolve(response)), fail);
      });
    });
    return abortable(responded, signal).catch((error: unknown) => {
      throw error instanceof TransportError ? error : new TransportError('RequestFailed', 'the request timed out');
    });
  }

  #flowTo(other: SimTransport): Flow {
    return new Flow(this.#network, this.#process, other.#process);
  }

  #link(to: string): End {
    const end = this.#links.get(to);
    if (!end) throw new TransportError('NotConnected', `no connection to peer ${to}`);
    return end;
  }

  #deliver(end: End | undefined, arrive: (other: SimTransport) => void): boolean {
    if (!end?.isOpen) return false;
    end.flow.send(() => end.other.isOpen && arrive(end.other.own));
    return true;
  }

  /** Takes as long as the handshake, the refusal or the timeout. */
  async #reach(address: string): Promise<SimTransport | undefined> {
    const network = this.#network;
    const { computer, host } = this.#process;
    const target = [...network.world.hosts.values()].find(({ ip }) => address.includes(`/${ip}/`));
    const responds = () => {
      const listener = network.listeners.get(address);
      const isPaused = listener ? listener.#process.isBlocked : false;
      return target !== undefined && network.isOpen(computer, target) && !isPaused;
    };
    if (!responds()) await delay(host.clock, tickMs);
    if (!responds()) return void (await delay(host.clock, dialTimeoutMs - tickMs));
    await delay(host.clock, handshakeTrips * 2 * network.latencyMs(network.path(computer, target!)));
    const other = responds() ? network.listeners.get(address) : undefined;
    if (other) {
      this.#meet(other);
      other.#meet(this);
    }
    return other;
  }

  /** Undefined if the member is at none of its addresses. */
  async #find({ id, addresses }: t.TransportMember): Promise<SimTransport | undefined> {
    const dial = async (address: string) => {
      const other = await this.#reach(address);
      return other?.id === id ? other : Promise.reject(new TransportError('NotConnected', address));
    };
    if (addresses.length === 0) return undefined;
    return dialAny(addresses, dial, this.#process.host.clock, staggerMs).catch(() => undefined);
  }

  async #dial(peer: string): Promise<void> {
    if (this.#dialing.has(peer)) return;
    this.#dialing.add(peer);
    const isWanted = () => !this.#isClosed && this.#members.has(peer) && !this.#links.has(peer);
    for (let waitMs = redialMs.min; isWanted(); waitMs = Math.min(2 * waitMs, redialMs.max)) {
      const other = await this.#find(this.#members.get(peer)!);
      if (!isWanted()) break;
      if (other && !other.#members.has(this.id)) this.#refusedBy.add(peer);
      else if (other) {
        this.#connect(other);
        continue;
      }
      await delay(this.#process.host.clock, waitMs * (0.5 + this.#process.random.float() / 2));
    }
    this.#dialing.delete(peer);
  }

  #connect(other: SimTransport): void {
    const endOf = (own: SimTransport, to: SimTransport) =>
      ({ own, flow: own.#flowTo(to), streams: new Set(), isOpen: true, silentTicks: 0 }) as End;
    const [near, far] = [endOf(this, other), endOf(other, this)];
    [near.other, far.other] = [far, near];
    other.#process.post(() => other.#adopt(far));
    this.#adopt(near);
  }

  #adopt(end: End): void {
    const peer = end.other.own.id;
    if (this.#isClosed || !this.#members.has(peer)) {
      this.#disconnect(end);
      return;
    }
    this.#disconnect(this.#links.get(peer));
    this.#links.set(peer, end);
    this.#refusedBy.delete(peer);
    for (const handler of this.#onConnection) handler(peer, true);
  }

  #disconnect(end: End | undefined): void {
    if (!end?.isOpen) return;
    this.#deliver(end, (other) => other.#disconnect(end.other));
    end.isOpen = false;
    if (!this.#process.isAlive) return;
    for (const stream of end.streams) stream.destroy(reset());
    const peer = end.other.own.id;
    if (this.#links.get(peer) !== end) return;
    this.#links.delete(peer);
    for (const handler of this.#onConnection) handler(peer, false);
    this.#process.host.clock.setTimer(redialMs.min * this.#process.random.float(), () => void this.#dial(peer));
  }

  /** Keepalives are not sent, but their outcome is derived. */
  #tick(): void {
    for (const [peer, end] of this.#links) {
      const other = end.other.own.#process;
      const isHeard = end.other.isOpen && !other.isBlocked && this.#network.isOpen(this.#process.computer, other.computer);
      end.silentTicks = isHeard ? 0 : end.silentTicks + 1;
      if (end.silentTicks > silentTicksMax[this.#allowsLongSilence(peer) ? 'long' : 'usual']) this.#disconnect(end);
    }
    if (!this.#isClosed) this.#process.host.alignedClock.setTimer(tickMs, () => this.#tick());
  }

  #stop(isSilent: boolean): void {
    this.#isClosed = true;
    if (this.#network.listeners.get(this.#address) === this) this.#network.listeners.delete(this.#address);
    for (const end of this.#links.values()) {
      if (isSilent) end.isOpen = false;
      else this.#disconnect(end);
    }
  }
}

/** The Transport over libp2p: a link to each member, gossipsub, service streams and requests. */

import type { Duplex } from 'node:stream';
import { TopicValidatorResult } from '@libp2p/gossipsub';
import type { Connection, Stream } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import { assert } from '../lib/assert.ts';
import { RepeatingTask } from '../lib/async/repeating-task.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { canonical, peerAddress } from '../lib/net/addresses.ts';
import { type Random, systemRandom } from '../lib/random.ts';
import { type Clock, systemClock } from '../lib/time/clock.ts';
import { identityCertificate } from './certificate.ts';
import { CloneGuard, cloneProtocol } from './clones.ts';
import { Connections, withoutPeer } from './connections.ts';
import { Discovery } from './discovery.ts';
import { EnvelopeWriter, readEnvelope } from './envelope.ts';
import { TransportError } from './errors.ts';
import { type Keepalive, readFrames, refuseFrames } from './frame-stream.ts';
import { dialTimeoutMs, Guests } from './guests.ts';
import { HandshakeQueue } from './handshake-queue.ts';
import { readIdentity } from './identity.ts';
import { openLan } from './lan.ts';
import { type CreatedNode, createNode, type Node } from './libp2p-node.ts';
import { frameProtocol, Link, purposes } from './link.ts';
import type { Handshake } from './native-tls.ts';
import { Paths } from './paths.ts';
import { relaysOf } from './relayed-connection.ts';
import { ReleaseCheck } from './release-check.ts';
import { sendRequest } from './requester.ts';
import { Responder, requestOver, requestProtocol, requestTimeoutMs } from './requests.ts';
import { Services, serviceProtocol, serviceStreamsMax } from './services.ts';
import type {
  CloneSighting,
  FrameHandler,
  GossipHandler,
  PeerAddress,
  PeerId,
  Purpose,
  RequestHandler,
  ServiceHandler,
  Stranger,
  Transport,
  TransportMember,
  TransportResponse,
} from './types.ts';

export interface TransportOptions {
  /** Ed25519 key in libp2p's protobuf form, as from generateIdentity. */
  privateKey: Uint8Array;
  /** Multiaddrs, for example /ip4/10.0.0.2/tcp/7420. Port 0 takes any free port. */
  listen: string[];
  /** Further multiaddrs at which others reach this peer, such as the external address of 1:1 NAT. */
  announce?: string[];
  /** Called once if another host already runs with this key. The transport then closes. */
  onCloned?: (otherIp: string) => void;
  logger: Logger;
  clock?: Clock;
  random?: Random;
}

const tickMs = 1000;
/** The earliest stranger is forgotten when there are more. */
const strangersMax = 8;
/** How long addresses are cached. Each heartbeat carries them, and querying the OS costs as much as the rest of it. */
const addressesMs = 10_000;

/** Resolves when the transport listens. Rejects when it cannot listen on an address, or when the key is invalid. */
export async function createTransport(options: TransportOptions): Promise<Transport> {
  const transport = new Libp2pTransport(options);
  await transport.start(options);
  return transport;
}

class Libp2pTransport implements Transport {
  readonly id: PeerId;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #members = new Map<PeerId, TransportMember>();
  readonly #links = new Map<PeerId, Link>();
  /** The members whose links can send. */
  readonly #connected = new Set<PeerId>();
  readonly #connections: Connections;
  /** Not on the aligned clock, whose timers are late on purpose. */
  readonly #handshakes = new HandshakeQueue(systemClock);
  readonly #guests: Guests;
  readonly #services: Services;
  readonly #releases: ReleaseCheck;
  readonly #paths: Paths;
  readonly #announced: readonly string[];
  readonly #servicesForGuests = new Set<string>();
  readonly #responder: Responder;
  readonly #envelopes: EnvelopeWriter;
  readonly #frameHandlers = new Map<Purpose, FrameHandler>();
  /** The keepalive senders for each member's inbound frame streams. */
  readonly #keepalives = new Map<PeerId, Set<Keepalive>>();
  #allowsLongSilence: (peer: PeerId) => boolean = () => false;
  readonly #connectionHandlers: ((peer: PeerId, connected: boolean) => void)[] = [];
  readonly #ticker: RepeatingTask;
  readonly #discovery: Discovery;
  readonly #strangers = new Map<PeerId, Stranger>();
  /** Of the first listening address. */
  readonly #endpoint: { ip: string; port: number };
  #clones: CloneGuard | undefined;
  #libp2p: CreatedNode | undefined;
  #closed = false;
  #addresses: { found: string[]; readMs: number } = { found: [], readMs: Number.NEGATIVE_INFINITY };

  constructor({ privateKey, listen, announce = [], logger, clock = systemClock, random = systemRandom }: TransportOptions) {
    this.id = readIdentity(privateKey).id;
    this.#logger = logger;
    this.#clock = clock;
    this.#random = random;
    this.#announced = announce;
    const nowMs = () => clock.monotonicMs();
    this.#guests = new Guests({ nowMs, dial: (peer, signal) => this.#paths.dialGuest(peer, signal) });
    this.#connections = new Connections({
      id: this.id,
      isMember: (peer) => this.#members.has(peer),
      isGuest: (peer) => this.#guests.has(peer),
      nowMs,
      onOpen: (peer) => this.#links.get(peer)?.wake(),
      isLinkDirect: (peer) => this.#linkTo(peer)?.direct === true,
    });
    this.#services = new Services(
      logger,
      (connection, service) =>
        this.#connections.isMembers(connection) ||
        (this.#connections.isGuests(connection) && this.#servicesForGuests.has(service)),
    );
    this.#releases = new ReleaseCheck(this.#services, clock, logger);
    const [, , ip = '', , port] = listen[0]?.split('/') ?? [];
    this.#endpoint = { ip: canonical(ip), port: Number(port) };
    this.#discovery = new Discovery({
      id: this.id,
      members: this.#members,
      connected: this.#connected,
      openLan: (listener) => openLan(this.#endpoint.ip, listener, logger),
      clock,
      logger,
    });
    this.#paths = new Paths({
      id: this.id,
      libp2p: () => this.#created,
      services: this.#services,
      members: this.#members,
      connected: this.#connected,
      linkTo: (peer) => this.#linkTo(peer),
      hints: (peer) => this.#discovery.hints(peer),
      isGuest: (peer) => this.#guests.has(peer),
      clock,
      random,
      logger,
    });
    this.#responder = new Responder(logger);
    this.#envelopes = new EnvelopeWriter(this.id, clock.wallMs());
    this.#ticker = new RepeatingTask({
      health: undefined,
      clock,
      intervalMs: tickMs,
      run: () => this.#tick(),
      onError: (error) => logger.error({ error }, 'transport tick failed'),
    });
  }

  async start({ privateKey, listen, onCloned }: TransportOptions): Promise<void> {
    const { key } = readIdentity(privateKey);
    const certificate = await identityCertificate(key);
    const clones = new CloneGuard({
      key,
      cert: certificate.cert,
      ip: this.#endpoint.ip,
      isMember: (peer) => this.#members.has(peer),
      connectionsOf: (peer) => this.#connections.ofMember(peer),
      onRefused: (otherIp) => {
        if (this.#closed) return;
        this.close().catch((error: unknown) => this.#logger.warn({ error }, 'failed to close the transport'));
        onCloned?.(otherIp);
      },
      clock: this.#clock,
      logger: this.#logger,
    });
    this.#clones = clones;

    this.#libp2p = await createNode({
      privateKey: key,
      gate: {
        certificate,
        check: async (handshake) => (this.#members.has(handshake.peer) ? clones.check(handshake) : this.#noteStranger(handshake)),
        onRefused: (reason) => void clones.refused(reason),
      },
      listen,
      isMember: (connection) =>
        this.#connections.isMembers(connection) && !this.#releases.refuses(connection.remotePeer.toString()),
      admit: (peer) => !this.#closed && this.#connections.admits(peer),
      admitHandshake: async (address) => this.#isOfMesh(address) || this.#handshakes.admit(),
    });
    const { node } = this.#libp2p;
    node.addEventListener('connection:open', (event) => this.#connections.opened(event.detail));
    node.addEventListener('connection:close', (event) => this.#connections.closed(event.detail));
    for (const purpose of purposes) {
      await node.handle(frameProtocol(purpose), (stream, connection) => this.#acceptFrames(purpose, stream, connection));
    }
    const accept = this.#services.accept.bind(this.#services);
    await node.handle(serviceProtocol, accept, { maxInboundStreams: serviceStreamsMax, maxOutboundStreams: serviceStreamsMax });
    await node.handle(requestProtocol, (stream, connection) => this.#acceptRequest(stream, connection));
    await node.handle(cloneProtocol, (stream, connection) => clones.accept(stream, connection));
    await node.start();
    this.#ticker.start();
  }

  addresses(): string[] {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#addresses.readMs > addressesMs) {
      const found = this.#started.getMultiaddrs().map((address) => withoutPeer(address.toString()));
      this.#addresses = { found: [...new Set([...found, ...this.#announced])], readMs: nowMs };
    }
    return this.#addresses.found;
  }

  setMembers(members: TransportMember[]): void {
    if (this.#closed) return;
    const next = new Map(members.filter(({ id }) => id !== this.id).map((member) => [member.id, member]));
    for (const id of [...this.#members.keys()]) if (!next.has(id)) this.#removeMember(id);
    for (const [id, member] of next) {
      const moved = this.#members.get(id)?.addresses.join() !== member.addresses.join();
      this.#members.set(id, member);
      const link = this.#links.get(id);
      if (!link) {
        this.#paths.add(id);
        this.#links.set(id, this.#newLink(id));
      } else if (moved) link.wake();
    }
  }

  send(to: PeerId, purpose: Purpose, frame: Uint8Array): boolean {
    // Due keepalives share the packet. Consensus frames are too frequent to check each time.
    if (purpose === 'gossip') this.#sendKeepalive('along', to);
    return this.#links.get(to)?.send(purpose, frame) ?? false;
  }

  sendToAll(purpose: Purpose, frame: Uint8Array): void {
    for (const peer of this.#links.keys()) this.send(peer, purpose, frame);
  }

  onFrame(purpose: Purpose, handler: FrameHandler): void {
    this.#frameHandlers.set(purpose, handler);
  }

  allowLongSilence(allowsLongSilence: (peer: PeerId) => boolean): void {
    this.#allowsLongSilence = allowsLongSilence;
  }

  onConnection(handler: (peer: PeerId, connected: boolean) => void): void {
    this.#connectionHandlers.push(handler);
  }

  connected(): PeerId[] {
    return [...this.#connected];
  }

  connections(): ReadonlyMap<PeerId, string> {
    const ends = [...this.#links].flatMap(([peer, { connection }]) =>
      connection ? [[peer, withoutPeer(connection.remoteAddr.toString())] as const] : [],
    );
    return new Map(ends);
  }

  relaysTo(peer: PeerId): PeerId[] | undefined {
    const connection = this.#linkTo(peer);
    return connection && relaysOf(connection);
  }

  reconnect(peer: PeerId): void {
    this.#connections.abortMember(peer, new TransportError('StreamReset', 'reconnecting to the peer'));
  }

  refusedBy(): PeerId[] {
    return [...this.#links].filter(([, link]) => link.refused).map(([id]) => id);
  }

  takeStrangers(): Stranger[] {
    const strangers = [...this.#strangers.values()].filter(({ id }) => !this.#members.has(id));
    this.#strangers.clear();
    return strangers;
  }

  cloneSighting(): CloneSighting | undefined {
    return this.#clones?.sighting;
  }

  publish(topic: string, data: Uint8Array): void {
    if (this.#closed) return;
    // Keepalives share the packets.
    for (const peer of this.#keepalives.keys()) this.#sendKeepalive('along', peer);
    this.#started.services.pubsub.publish(topic, this.#envelopes.write(data)).catch((error: unknown) => {
      // Gossip may lose messages, so senders repeat what matters.
      this.#logger.debug({ topic, error: errorMessage(error) }, 'failed to publish a gossip message');
    });
  }

  subscribe(topic: string, handler: GossipHandler): void {
    const { pubsub } = this.#started.services;
    // Gossipsub forwards accepted messages.
    pubsub.topicValidators.set(topic, (peer, { data }) => this.#onGossip(topic, data, peer.toString(), handler));
    pubsub.subscribe(topic);
  }

  introduce(peer: PeerAddress): void {
    if (!this.#closed && peer.id !== this.id) this.#guests.add(peer);
  }

  dismiss(peer: PeerId): void {
    this.#guests.delete(peer);
    this.#connections.abortGuest(peer, new TransportError('NotMember', `${peer} is no longer a guest`));
  }

  isGuest(peer: PeerId): boolean {
    return this.#guests.has(peer);
  }

  callGuest(peer: PeerId): void {
    if (this.#closed || this.#connections.guests.has(peer)) return;
    this.#guests.dial(peer, AbortSignal.timeout(dialTimeoutMs)).catch((error: unknown) => {
      this.#logger.debug({ peer, error: errorMessage(error) }, 'a guest peer is unreachable');
    });
  }

  connectedGuests(): PeerId[] {
    return [...this.#connections.guests.keys()];
  }

  async openStream(to: PeerId, service: string, signal: AbortSignal): Promise<Duplex> {
    const existing = this.#connections.preferred(to) ?? this.#connections.guests.get(to);
    if (this.#closed) throw new TransportError('NotConnected', `no connection to peer ${to}`, { peer: to });
    const connection = existing ?? (await this.#guests.dial(to, signal));
    try {
      return await this.#services.open(connection, service, signal);
    } catch (error) {
      // The guest has restarted, or its list is full. A new introduction fixes that.
      if (error instanceof TransportError && error.code === 'NotMember' && !this.#members.has(to)) this.dismiss(to);
      // The other end is closing the connection right now.
      if (!(error instanceof Error) || error.name !== 'UnexpectedEOFError') throw error;
      throw new TransportError('NotConnected', `the connection to peer ${to} is closing`, { peer: to }, error);
    }
  }

  handleStream(service: string, handler: ServiceHandler, { forGuests = false } = {}): void {
    if (forGuests) this.#servicesForGuests.add(service);
    this.#services.handle(service, handler);
  }

  request(address: string, request: Uint8Array, signal: AbortSignal, peer?: PeerId): Promise<TransportResponse> {
    const dial = async (to: string, until: AbortSignal) => this.#started.dial(multiaddr(to), { signal: until, force: true });
    const linkTo = (member: PeerId) => this.#linkTo(member);
    const options = { connections: this.#connections, dial, linkTo, clock: this.#clock, logger: this.#logger };
    return sendRequest(options, { address, peer }, request, signal);
  }

  async requestFromMember(to: PeerId, request: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const connection = this.#links.get(to)?.connected ? this.#connections.preferred(to) : undefined;
    if (!connection) throw new TransportError('NotConnected', `no connection to peer ${to}`, { peer: to });
    return await requestOver(connection, request, AbortSignal.any([signal, AbortSignal.timeout(requestTimeoutMs)]), this.#logger);
  }

  isTooOldAt(address: string, signal: AbortSignal): Promise<boolean> {
    const dial = () => this.#started.dial(multiaddr(address), { signal, force: true });
    return this.#releases.isTooOldAt(() => this.#connections.dialForRequest(address, dial), signal);
  }

  onRequest(handler: RequestHandler): void {
    this.#responder.handle(handler);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const reason = new TransportError('Closed', 'the transport is closed');
    await this.#ticker.stop();
    this.#discovery.stop();
    for (const link of this.#links.values()) link.stop(reason);
    for (const peer of this.#links.keys()) this.#paths.remove(peer, reason);
    this.#links.clear();
    this.#connected.clear();
    this.#members.clear();
    this.#services.closeAll(reason);
    this.#connections.abortAll(reason);
    await this.#libp2p?.node.stop();
  }

  get #created(): CreatedNode {
    assert(this.#libp2p, 'the transport has started');
    return this.#libp2p;
  }

  get #started(): Node {
    return this.#created.node;
  }

  /** Whether the address is that of a control-plane node, or of any member of a small cluster. Raft must not wait for workers. */
  #isOfMesh(address: string): boolean {
    const host = `${address.split('/', 3).join('/')}/`;
    const isThere = ({ addresses, findsOwnRelay }: TransportMember) =>
      !findsOwnRelay && addresses.some((own) => own.startsWith(host));
    return this.#members.values().some(isThere);
  }

  /** The members of a cluster usually have the same port. */
  #noteStranger({ peer: id, ip, port }: Handshake): undefined {
    if (ip === undefined || id === this.id || (port === undefined && this.#strangers.has(id))) return;
    this.#strangers.set(id, { id, address: peerAddress(ip, port ?? this.#endpoint.port) });
    if (this.#strangers.size > strangersMax) this.#strangers.delete(this.#strangers.keys().next().value!);
  }

  async #dial(peer: PeerId, signal: AbortSignal): Promise<Connection> {
    if (!this.#members.get(peer)?.findsOwnRelay) return this.#paths.dialMember(peer, signal);
    if (!(await this.#handshakes.admit())) throw new TransportError('NotConnected', 'this node is too busy to dial');
    signal.throwIfAborted();
    return this.#connections.preferred(peer) ?? this.#paths.dialMember(peer, signal);
  }

  #linkTo(peer: PeerId): Connection | undefined {
    return this.#links.get(peer)?.connection;
  }

  #newLink(peer: PeerId): Link {
    const link: Link = new Link({
      peer,
      dialsFirst: this.id < peer,
      clock: this.#clock,
      random: this.#random,
      logger: this.#logger,
      lost: () => this.#links.size - this.#connected.size,
      allowsLongSilence: () => this.#allowsLongSilence(peer),
      existing: () => this.#connections.preferred(peer),
      dial: (signal) => this.#dial(peer, signal),
      admits: (connection) => this.#admits(peer, connection),
      abortAll: (reason) => this.#connections.abortMember(peer, reason),
      onChange: (connected) => {
        // A removed member's link ends a moment later, when it may already have a new one.
        if (this.#links.get(peer) === link) {
          this.#connected[connected ? 'add' : 'delete'](peer);
          this.#paths.linkChanged(peer);
        }
        const relays = link.connection?.direct === false && { relays: relaysOf(link.connection) };
        this.#logger.info({ peer, ...relays }, connected ? 'connected to peer' : 'lost the connection to peer');
        for (const handler of this.#connectionHandlers) handler(peer, connected);
      },
      onMove: () => {
        this.#paths.linkChanged(peer);
        this.#logger.info({ peer }, 'the connection to the peer is direct now');
      },
    });
    return link;
  }

  #removeMember(id: PeerId): void {
    const reason = new TransportError('NotMember', `${id} is no longer a member`);
    this.#members.delete(id);
    this.#links.get(id)?.stop(reason);
    this.#links.delete(id);
    this.#paths.remove(id, reason);
    this.#connected.delete(id);
    this.#connections.abortMember(id, reason);
    this.#clones?.forget(id);
    this.#releases.forget(id);
    this.dismiss(id);
  }

  async #admits(peer: PeerId, connection: Connection): Promise<boolean> {
    const member = this.#members.get(peer);
    return member !== undefined && (await this.#releases.admits(connection, member));
  }

  async #acceptFrames(purpose: Purpose, stream: Stream, connection: Connection): Promise<void> {
    if (!this.#connections.isMembers(connection)) {
      // The refusal makes the other side close the connection.
      await this.#connections.untilIdle(connection);
      return await refuseFrames(stream);
    }
    const from = connection.remotePeer.toString();
    if (!(await this.#admits(from, connection))) return;

    const sign = readFrames(
      stream,
      () => this.#clock.monotonicMs(),
      (frame) => {
        try {
          this.#frameHandlers.get(purpose)?.(from, frame);
        } catch (error) {
          this.#logger.error({ peer: from, purpose, error }, 'failed to handle a frame, resetting its stream');
          throw error;
        }
      },
    );
    const signs = this.#keepalives.get(from) ?? new Set();
    this.#keepalives.set(from, signs.add(sign));
    stream.addEventListener('close', () => {
      signs.delete(sign);
      if (signs.size === 0 && this.#keepalives.get(from) === signs) this.#keepalives.delete(from);
    });
  }

  #sendKeepalive(how: Parameters<Keepalive>[0], peer: PeerId): void {
    for (const sign of this.#keepalives.get(peer) ?? []) sign(how);
  }

  async #acceptRequest(stream: Stream, connection: Connection): Promise<void> {
    this.#connections.requestStarted(connection);
    try {
      await this.#responder.accept(stream, connection);
    } finally {
      this.#connections.requestEnded(connection);
    }
  }

  #onGossip(topic: string, data: Uint8Array, by: PeerId, handler: GossipHandler): TopicValidatorResult {
    const envelope = readEnvelope(data);
    if (!envelope) return TopicValidatorResult.Reject;
    if (envelope.from === this.id) return TopicValidatorResult.Ignore;
    try {
      return handler(envelope.from, envelope.data, by) ? TopicValidatorResult.Accept : TopicValidatorResult.Ignore;
    } catch (error) {
      this.#logger.error({ peer: envelope.from, topic, error }, 'failed to handle a gossip message');
      return TopicValidatorResult.Ignore;
    }
  }

  #tick(): Promise<void> {
    for (const [peer, link] of this.#links) {
      link.tick(this.#allowsLongSilence(peer));
      const connection = link.connected ? this.#connections.preferred(peer) : undefined;
      if (connection) this.#created.meetGossip(connection);
    }
    for (const peer of this.#keepalives.keys()) this.#sendKeepalive(this.#allowsLongSilence(peer) ? 'long' : 'alone', peer);
    this.#connections.tick();
    return this.#discovery.tick();
  }
}

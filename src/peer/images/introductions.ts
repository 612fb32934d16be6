/**
 * Introduces the workers of a large cluster to each other. They have no links (src/records/links.ts), but one may have an image
 * that another needs. The requester queries a control-plane node, which has links to all. That node has the others admit the
 * requester as a transport guest, and sends it their addresses. Their traffic then passes through no other node.
 * Nodes are looked up by name, when their Nodes list the image, or else by the image. The requester waits only briefly.
 */

import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { meshMax } from '../../records/links.ts';
import type { Transport } from '../../transport/types.ts';
import type { Member } from '../peer-protocol.ts';
import { frameOf, type Introduced, introducedMax, type Message, messageOf, namesMax } from './introduction-frames.ts';

/** Longer than three frames take. A later introduction is used the next time. */
const waitMs = { named: 300, searched: 1_000 };
/** Two are enough to agree on a tag's digest. */
const searchedMin = 2;
/** Search results are shared for this long, and for this many images, so that traffic does not grow with the number of requesters. */
const searchMs = 10_000;
const searchesMax = 20;
/** Enough to spread the load. */
const hostsMax = 32;

export interface IntroductionsOptions {
  nodeName: string;
  transport: Pick<Transport, 'id' | 'connected' | 'connectedGuests' | 'introduce' | 'dismiss' | 'isGuest' | 'callGuest'>;
  send: (to: string, frame: Uint8Array) => boolean;
  /** The members, with all addresses at which they may be found. */
  members: () => readonly Member[];
  holdsState: (peer: string) => boolean;
  /** Whether this node has an image, at the request of a control-plane node. */
  hasImage: (image: string, requester: string) => Promise<boolean>;
  clock: Clock;
  random: Random;
}

export type NamedPeer = Pick<Introduced, 'id' | 'nodeName'>;

/** A pending request of this node. */
interface Wait {
  /** The IDs of the nodes introduced so far. */
  met: Set<string>;
  /** The request completes at this many. */
  wanted: number;
  done: PromiseWithResolvers<void>;
}

/** An image that workers search for through this node. */
interface Search {
  atMs: number;
  /** The IDs of the workers that have it. */
  hosts: string[];
  /** The requests by requester ID, with the number of introductions made. */
  seekers: Map<string, { number: number; introduced: number }>;
}

/** A snapshot of the members, shared by hundreds of requests. */
interface Index {
  members: readonly Member[];
  byId: ReadonlyMap<string, Introduced>;
  byName: ReadonlyMap<string, Introduced>;
}

export class Introductions {
  readonly #options: IntroductionsOptions;
  /** The node names of guests, by ID. */
  readonly #names = new Map<string, string>();
  readonly #waits = new Map<number, Wait>();
  readonly #searches = new Map<string, Search>();
  #lastNumber = 0;
  #index: Index | undefined;

  constructor(options: IntroductionsOptions) {
    this.#options = options;
  }

  /** The nodes without a link that can be queried now: the named ones, and those with an open connection. */
  async guests(names: readonly string[]): Promise<NamedPeer[]> {
    const { nodeName, members } = this.#options;
    this.#review();
    // In a small cluster, and on a control-plane node, the member list is complete.
    const known = new Set([nodeName, ...members().map((member) => member.nodeName), ...this.#names.values()]);
    const unknown = names.filter((name) => !known.has(name)).slice(0, namesMax);
    const seek = (number: number): Message => ({ type: 'seek', number, names: unknown });
    if (unknown.length > 0) await this.#request(seek, waitMs.named, Number.POSITIVE_INFINITY);
    const connected = this.#review();
    return this.#named((id, name) => connected.has(id) || names.includes(name));
  }

  /** Workers of a large cluster that have an image, whether or not their Nodes list it. */
  async hosts(image: string): Promise<NamedPeer[]> {
    const met = await this.#request((number) => ({ type: 'search', number, image }), waitMs.searched, searchedMin);
    return this.#named((id) => met.has(id));
  }

  /** Call when a node was unreachable. If it is a guest, it then dials in the other direction. */
  missed(host: string): void {
    const { transport } = this.#options;
    const holder = transport.isGuest(host) && !transport.connectedGuests().includes(host) && this.#holder();
    if (holder) this.#send(holder, { type: 'missed', host });
  }

  receive(from: string, frame: Uint8Array): void {
    const message = messageOf(frame);
    if (!message) return;
    if (message.type === 'seek') this.#introduceNamed(from, message);
    else if (message.type === 'search') this.#introduceHosts(from, message);
    else if (message.type === 'found') this.#found(from, message);
    else if (message.type === 'admitted') this.#pass(from, message);
    else if (message.type === 'missed') this.#send(message.host, { type: 'call', guest: from });
    // A compromised worker must not make introductions.
    else if (this.#options.holdsState(from)) this.#handleFromControlPlane(from, message);
  }

  /** Notifies workers, which may have admitted these peers, of their removal. Control-plane nodes call it. */
  removed(peers: readonly string[]): void {
    for (const peer of peers) for (const to of this.#options.transport.connected()) this.#send(to, { type: 'removed', peer });
  }

  #named(isWanted: (id: string, nodeName: string) => boolean): NamedPeer[] {
    return [...this.#names].flatMap(([id, nodeName]) => (isWanted(id, nodeName) ? { id, nodeName } : []));
  }

  /** Returns the IDs of the nodes introduced meanwhile. */
  async #request(request: (number: number) => Message, timeoutMs: number, wanted: number): Promise<ReadonlySet<string>> {
    const holder = this.#holder();
    const wait: Wait = { met: new Set(), wanted, done: Promise.withResolvers() };
    if (holder === undefined) return wait.met;
    const number = ++this.#lastNumber;
    this.#waits.set(number, wait);
    const timer = this.#options.clock.setTimer(timeoutMs, wait.done.resolve);
    if (!this.#send(holder, request(number))) wait.done.resolve();
    await wait.done.promise;
    timer.cancel();
    this.#waits.delete(number);
    return wait.met;
  }

  /** A control-plane node: this one, or one with a link. */
  #holder(): string | undefined {
    const { transport, holdsState, random } = this.#options;
    const holders = holdsState(transport.id) ? [transport.id] : transport.connected().filter(holdsState);
    return holders[random.int(Math.max(1, holders.length))];
  }

  /** Introduces a worker to the nodes that it has named. */
  #introduceNamed(from: string, { number, names }: Message & { type: 'seek' }): void {
    let count = 0;
    // The worker has listed them in random order.
    for (const name of names) {
      const host = this.#members().byName.get(name);
      if (count < introducedMax && host && this.#admit(host.id, from, number)) count++;
    }
    this.#send(from, { type: 'asked', number, count });
  }

  /** Introduces a node to hosts of an image that it has not found. */
  #introduceHosts(from: string, { number, image }: Message & { type: 'search' }): void {
    const { transport, members, holdsState, clock, random } = this.#options;
    // In a full mesh the requester has already queried every node.
    if (members().length <= meshMax) return void this.#send(from, { type: 'asked', number, count: 0 });
    const nowMs = clock.monotonicMs();
    for (const [other, { atMs }] of this.#searches) if (nowMs - atMs >= searchMs) this.#searches.delete(other);
    let search = this.#searches.get(image);
    if (!search) {
      // The requester's pod retries later.
      if (this.#searches.size >= searchesMax) return;
      search = { atMs: nowMs, hosts: [], seekers: new Map() };
      this.#searches.set(image, search);
      for (const peer of transport.connected()) if (!holdsState(peer)) this.#send(peer, { type: 'find', image });
    }
    const { hosts, seekers } = search;
    const first = random.int(Math.max(1, hosts.length));
    const chosen = [...hosts.slice(first), ...hosts.slice(0, first)].slice(0, introducedMax);
    seekers.set(from, { number, introduced: chosen.length });
    for (const id of chosen) this.#admit(id, from, number);
  }

  #found(from: string, { image }: Message & { type: 'found' }): void {
    const search = this.#searches.get(image);
    if (!search || search.hosts.length >= hostsMax || search.hosts.includes(from)) return;
    search.hosts.push(from);
    for (const [id, seeker] of search.seekers) {
      if (seeker.introduced < introducedMax && this.#admit(from, id, seeker.number)) seeker.introduced++;
    }
  }

  /** Tells the host to admit the guest. Returns false without a link to it. */
  #admit(host: string, id: string, number: number): boolean {
    const guest = this.#members().byId.get(id);
    return guest !== undefined && host !== id && this.#send(host, { type: 'admit', number, guest });
  }

  #pass(from: string, { number, guest }: Message & { type: 'admitted' }): void {
    const { byId } = this.#members();
    const host = byId.get(from);
    if (host && byId.has(guest)) this.#send(guest, { type: 'meet', number, host });
  }

  #handleFromControlPlane(from: string, message: Message): void {
    const { transport, hasImage } = this.#options;
    if (message.type === 'removed') {
      transport.dismiss(message.peer);
    } else if (message.type === 'call') {
      transport.callGuest(message.guest);
    } else if (message.type === 'find') {
      const { image } = message;
      // An error counts as not having it.
      hasImage(image, from).then(
        (has) => has && this.#send(from, { type: 'found', image }),
        () => undefined,
      );
    } else if (message.type === 'admit') {
      this.#introduce(message.guest);
      this.#send(from, { type: 'admitted', number: message.number, guest: message.guest.id });
    } else if (message.type === 'asked' || message.type === 'meet') {
      const wait = this.#waits.get(message.number);
      if (message.type === 'asked' && wait) wait.wanted = message.count;
      if (message.type === 'meet') {
        this.#introduce(message.host);
        wait?.met.add(message.host.id);
      }
      if (wait && wait.met.size >= wait.wanted) wait.done.resolve();
    }
  }

  #introduce({ id, nodeName, addresses }: Introduced): void {
    this.#options.transport.introduce({ id, addresses });
    this.#names.set(id, nodeName);
    this.#review();
  }

  /** Drops expired guests. Returns the remaining ones that have a connection. */
  #review(): ReadonlySet<string> {
    const { transport } = this.#options;
    const connected = new Set(transport.connectedGuests());
    for (const id of this.#names.keys()) if (!connected.has(id) && !transport.isGuest(id)) this.#names.delete(id);
    return connected;
  }

  #members(): Index {
    const members = this.#options.members();
    if (this.#index?.members !== members) {
      const all = members.map(({ id, nodeName, addresses }) => ({ id, nodeName, addresses }));
      const byId = new Map(all.map((member) => [member.id, member]));
      this.#index = { members, byId, byName: new Map(all.map((member) => [member.nodeName, member])) };
    }
    return this.#index;
  }

  #send(to: string, message: Message): boolean {
    const { transport, send } = this.#options;
    if (to !== transport.id) return send(to, frameOf(message));
    // A control-plane node queries itself.
    this.receive(to, frameOf(message));
    return true;
  }
}

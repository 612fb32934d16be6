/** A Transport for peers in one process. Messages arrive in order, after a millisecond of the clock. */
import { duplexPair } from 'node:stream';
import type { Clock } from '../../../src/lib/time/clock.ts';
import { TransportError } from '../../../src/transport/errors.ts';
import type { FrameHandler, GossipHandler, RequestHandler, ServiceHandler, Transport } from '../../../src/transport/types.ts';

interface Endpoint {
  members: Set<string>;
  links: Set<string>;
  frames: Map<string, FrameHandler>;
  topics: Map<string, GossipHandler>;
  services: Map<string, ServiceHandler>;
  onConnection: ((peer: string, connected: boolean) => void)[];
  onRequest?: RequestHandler;
}

export class MemoryNetwork {
  readonly #clock: Clock;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #isolated = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Takes all links of a peer down. */
  isolate(id: string): void {
    this.#isolated.add(id);
    this.#updateLinks();
  }

  /** A peer's address is its ID. There are no relays and no guests. */
  transport(id: string): Transport {
    const own: Endpoint = {
      members: new Set(),
      links: new Set(),
      frames: new Map(),
      topics: new Map(),
      services: new Map(),
      onConnection: [],
    };
    this.#endpoints.set(id, own);
    const linked = (to: string) => {
      if (!own.links.has(to)) throw new TransportError('NotConnected', `no connection to peer ${to}`);
      return this.#endpoints.get(to)!;
    };
    const deliver = (to: string, arrive: (other: Endpoint) => void) => {
      if (own.links.has(to)) this.#clock.setTimer(1, () => own.links.has(to) && arrive(linked(to)));
      return own.links.has(to);
    };
    const requestFromMember = async (to: string, request: Uint8Array) => linked(to).onRequest!(id, request);
    const send: Transport['send'] = (to, purpose, frame) => deliver(to, ({ frames }) => frames.get(purpose)?.(id, frame));
    const unsupported = () => {
      throw new Error('not supported in memory');
    };
    return {
      id,
      addresses: () => [id],
      close: async () => this.isolate(id),
      setMembers: (members) => {
        own.members = new Set(members.map((member) => member.id));
        this.#clock.setTimer(1, () => this.#updateLinks());
      },
      onConnection: (handler) => void own.onConnection.push(handler),
      connected: () => [...own.links],
      connections: () => new Map([...own.links].map((peer) => [peer, '/ip4/127.0.0.1/tcp/1'])),
      relaysTo: (peer) => (own.links.has(peer) ? [] : undefined),
      refusedBy: () => [],
      takeStrangers: () => [],
      cloneSighting: () => undefined,
      reconnect: unsupported,
      allowLongSilence: () => undefined,
      send,
      sendToAll(purpose, frame) {
        for (const to of own.links) send(to, purpose, frame);
      },
      onFrame: (purpose, handler) => void own.frames.set(purpose, handler),
      publish(topic, data) {
        for (const to of own.links) deliver(to, ({ topics }) => topics.get(topic)?.(id, data, id));
      },
      subscribe: (topic, handler) => void own.topics.set(topic, handler),
      async openStream(to, service) {
        const handler = linked(to).services.get(service);
        if (!handler) throw new TransportError('NoSuchService', service);
        const [near, far] = duplexPair();
        handler(id, far);
        return near;
      },
      handleStream: (service, handler) => void own.services.set(service, handler),
      request: async (address, request) => ({ from: address, response: await requestFromMember(address, request) }),
      requestFromMember,
      isTooOldAt: async () => false,
      onRequest(handler) {
        own.onRequest = handler;
      },
      introduce: unsupported,
      dismiss: () => undefined,
      isGuest: () => false,
      connectedGuests: () => [],
      callGuest: unsupported,
    };
  }

  #updateLinks(): void {
    const accepts = (one: string, other: string) => !this.#isolated.has(one) && this.#endpoints.get(one)!.members.has(other);
    const changes: (() => void)[] = [];
    for (const [id, { links, onConnection }] of this.#endpoints) {
      for (const other of this.#endpoints.keys()) {
        const isUp = other !== id && accepts(id, other) && accepts(other, id);
        if (isUp === links.has(other)) continue;
        links[isUp ? 'add' : 'delete'](other);
        changes.push(...onConnection.map((handler) => () => handler(other, isUp)));
      }
    }
    for (const change of changes) change();
  }
}

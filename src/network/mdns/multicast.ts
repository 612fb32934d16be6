/** Announces names directly where no avahi runs: one responder per network, with one socket per IP family. */

import type { Socket } from 'node:dgram';
import { decode, encode, type Packet } from 'dns-packet';
import type { Logger } from '../../lib/logging/logger.ts';
import { bitsOf, type Family, familyOf, firstOf, parseAddress } from '../../lib/net/addresses.ts';
import { mdnsGroup, mdnsPort, openMdnsSocket } from '../../lib/net/mdns-socket.ts';
import type { Random } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { Link } from '../pod/kernel/ip-tool.ts';
import { type Endpoint, Responder } from './responder.ts';
import type { NameState, NameWithAddresses, Publication, Publisher } from './types.ts';

interface Network {
  responder: Responder;
  sockets: Map<Family, Socket>;
}

export class MulticastPublisher implements Publisher {
  readonly #options: { clock: Clock; random: Random; logger: Logger };
  /** Keyed by interface and addresses: a change of addresses needs new sockets. */
  readonly #networks = new Map<string, Promise<Network>>();

  constructor(options: { clock: Clock; random: Random; logger: Logger }) {
    this.#options = options;
  }

  async publish(named: NameWithAddresses, link: Link, onState: (state: NameState) => void): Promise<Publication> {
    const key = [link.ifindex, ...(link.addr_info ?? []).map(({ local }) => local)].join();
    const opened = this.#networks.getOrInsertComputed(key, () => this.#open(link));
    opened.catch(() => this.#networks.delete(key));
    const { responder, sockets } = await opened;
    const end = responder.publish(named, onState);
    return {
      end: async () => {
        end();
        if (!responder.isIdle || this.#networks.get(key) !== opened) return;
        this.#networks.delete(key);
        await closeAll(sockets);
      },
    };
  }

  async close(): Promise<void> {
    const opened = [...this.#networks.values()];
    this.#networks.clear();
    for (const { sockets } of await Promise.all(opened)) await closeAll(sockets);
  }

  async #open(link: Link): Promise<Network> {
    const { clock, random, logger } = this.#options;
    const sockets = new Map<Family, Socket>();
    const send = (packet: Packet, to?: Endpoint) => {
      const message = encode(packet);
      const onError = (error: Error | null) =>
        error && logger.debug({ error, device: link.ifname }, 'failed to send an mDNS message');
      if (to) return sockets.get(familyOf(to.address.split('%')[0]!))?.send(message, to.port, to.address, onError);
      for (const [family, socket] of sockets) socket.send(message, mdnsPort, mdnsGroup(family, link.ifname), onError);
    };
    const responder = new Responder({ send, clock, random });
    for (const family of ['IPv4', 'IPv6'] as const) {
      const own = link.addr_info?.find(
        ({ local, scope }) => familyOf(local) === family && (family === 'IPv6' || scope === 'global'),
      );
      if (!own) continue;
      const socket = await openMdnsSocket(own.local, link.ifname);
      socket.on('error', (error) => logger.warn({ error, device: link.ifname }, 'cannot answer mDNS queries on this interface'));
      socket.on('message', (message, from) => {
        if (!isFrom(link, from.address)) return;
        try {
          responder.receive(decode(message), from);
        } catch (error) {
          logger.debug({ error, from: from.address }, 'failed to parse an mDNS message');
        }
      });
      sockets.set(family, socket);
    }
    return { responder, sockets };
  }
}

async function closeAll(sockets: ReadonlyMap<Family, Socket>): Promise<void> {
  // The last packets have been sent when this returns.
  await Promise.all(
    [...sockets.values()].map((socket) => new Promise<void>((resolve) => setImmediate(() => socket.close(resolve)))),
  );
}

/** A socket also receives from the host's other networks, whose addresses are of no use here. */
function isFrom({ ifname, addr_info = [] }: Link, from: string): boolean {
  const [address = '', device] = from.split('%');
  if (device) return device === ifname;
  const sender = parseAddress(address);
  if (sender === undefined) return false;
  return addr_info.some(({ local, prefixlen }) => {
    const own = parseAddress(local);
    return own !== undefined && bitsOf(own) === bitsOf(sender) && firstOf(own, prefixlen) === firstOf(sender, prefixlen);
  });
}

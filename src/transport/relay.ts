/**
 * Connects two peers through a member that has a link to both. The source opens the service `relay` there and names the target. The relay opens
 * `relayed` on the target, names the source, and copies bytes between the two streams at the speed of their readers. It sees only TLS records.
 * docs/adr/0048-relays.md gives the reasons.
 */
import type { Duplex } from 'node:stream';
import type { Connection, MultiaddrConnection, Upgrader } from '@libp2p/interface';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logging/logger.ts';
import { encodeFrame } from '../lib/streams/frames.ts';
import { decodeJson } from '../lib/text/bytes.ts';
import { readFrame } from './duplex-frame.ts';
import { TransportError } from './errors.ts';
import { noLog } from './libp2p-node.ts';
import { RelayedConnection, relaysOf } from './relayed-connection.ts';
import type { Services } from './services.ts';
import type { PeerId } from './types.ts';

const relayService = 'relay';
const relayedService = 'relayed';

/** The longest path: a worker, a voter at its site, a witness, a voter at the other site, and a worker there. A longer one is refused. */
export const relaysMax = 3;
/** The connections that one member relays at a time. It refuses more, and their sources try another member. */
const forwardedMax = 2_048;
const headerBytesMax = 1_024;
/** The timeout of each step: the header, and the TLS handshake. */
const stepTimeoutMs = 5_000;

/** The source's header. `furtherMax`: how many relays the relay's own link to the target may pass. */
interface Request {
  target: PeerId;
  furtherMax: number;
}

/** The relay's header to each end: the other end and, for the source, the further relays on the path. */
interface Introduction {
  peer: PeerId;
  further: PeerId[];
}

export interface RelayOptions {
  services: Pick<Services, 'open' | 'handle'>;
  upgrader: () => Pick<Upgrader, 'upgradeInbound' | 'upgradeOutbound'>;
  /** The connection of a member's link, while that is up. */
  linkTo: (peer: PeerId) => Connection | undefined;
  /** Whether that peer may connect through a relay. */
  accepts: (peer: PeerId) => boolean;
  logger: Logger;
}

export class Relay {
  readonly #options: RelayOptions;
  #forwarded = 0;

  /** Only members can open the two services. */
  constructor(options: RelayOptions) {
    this.#options = options;
    const serve = (name: string, handle: (from: PeerId, stream: Duplex) => Promise<void>) =>
      options.services.handle(name, (from, stream) => {
        handle(from, stream).catch((error: unknown) => {
          options.logger.debug({ peer: from, service: name, error: errorMessage(error) }, 'no relayed connection was made');
          stream.destroy();
        });
      });
    serve(relayService, (source, stream) => this.#forward(source, stream));
    serve(relayedService, (relay, stream) => this.#accept(relay, stream));
  }

  /** Tries the candidates in order. Rejects with TransportError 'NotConnected' when none can reach the target. */
  async dial(target: PeerId, candidates: readonly PeerId[], furtherMax: number, signal: AbortSignal): Promise<Connection> {
    let cause: unknown;
    for (const relay of candidates) {
      const connection = this.#options.linkTo(relay);
      if (!connection?.direct) continue;
      try {
        return await this.#dialThrough(connection, { target, furtherMax }, signal);
      } catch (error) {
        signal.throwIfAborted();
        cause = error;
      }
    }
    throw new TransportError('NotConnected', `no member can relay to peer ${target}`, { peer: target }, cause);
  }

  async #dialThrough(connection: Connection, request: Request, signal: AbortSignal): Promise<Connection> {
    const { services, upgrader } = this.#options;
    const stream = await services.open(connection, relayService, signal);
    try {
      stream.write(frameOf(request));
      const { further } = await readIntroduction(stream, bounded(signal));
      const relays = [connection.remotePeer.toString(), ...further];
      const raw: MultiaddrConnection = new RelayedConnection(stream, 'outbound', relays, request.target, noLog);
      return await upgrader().upgradeOutbound(raw, { signal: bounded(signal) });
    } catch (error) {
      stream.destroy();
      throw error;
    }
  }

  async #forward(source: PeerId, near: Duplex): Promise<void> {
    const { services, linkTo } = this.#options;
    const signal = AbortSignal.timeout(stepTimeoutMs);
    const { target, furtherMax } = decodeJson<Request>(await readFrame(near, headerBytesMax, signal));
    const connection = target === source ? undefined : linkTo(target);
    const further = connection ? relaysOf(connection) : [];
    const isShort = further.length <= furtherMax && further.length < relaysMax && !further.includes(source);
    if (!connection || !isShort) throw new TransportError('NotConnected', 'no suitable link to the target');
    if (this.#forwarded >= forwardedMax) throw new TransportError('NotConnected', 'too many relayed connections');
    const far = await services.open(connection, relayedService, signal);
    if (near.destroyed) return void far.destroy();
    far.write(frameOf({ peer: source, further: [] }));
    near.write(frameOf({ peer: target, further }));
    this.#forwarded++;
    near.once('close', () => this.#forwarded--);
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.once('close', () => to.destroy());
      from.pipe(to);
    }
  }

  async #accept(relay: PeerId, stream: Duplex): Promise<void> {
    const { accepts, upgrader, linkTo } = this.#options;
    const { peer } = await readIntroduction(stream, AbortSignal.timeout(stepTimeoutMs));
    if (!accepts(peer)) throw new TransportError('NotMember', `${peer} is not a member`);
    const toRelay = linkTo(relay);
    const relays = [...(toRelay ? relaysOf(toRelay) : []), relay];
    const raw = new RelayedConnection(stream, 'inbound', relays, peer, noLog);
    await upgrader().upgradeInbound(raw, { signal: AbortSignal.timeout(stepTimeoutMs) });
  }
}

const bounded = (signal: AbortSignal) => AbortSignal.any([signal, AbortSignal.timeout(stepTimeoutMs)]);

const frameOf = (header: Request | Introduction) => encodeFrame(Buffer.from(JSON.stringify(header)));

const isPeerId = (value: unknown) => typeof value === 'string' && /^[0-9A-Za-z]{1,128}$/.test(value);

/** Rejects with TransportError 'BadFrame' unless it has only peer IDs, which become part of a multiaddr. */
async function readIntroduction(stream: Duplex, signal: AbortSignal): Promise<Introduction> {
  const { peer, further } = decodeJson<Introduction>(await readFrame(stream, headerBytesMax, signal));
  if (!isPeerId(peer) || !Array.isArray(further) || further.length >= relaysMax || !further.every(isPeerId))
    throw new TransportError('BadFrame', 'malformed header from a relay');
  return { peer, further };
}

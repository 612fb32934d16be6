/** A stream through a relay, in the form in which libp2p takes a new connection. TLS and yamux then run on it from end to end. */
import type { Duplex } from 'node:stream';
import type { Connection, Logger, MessageStreamDirection } from '@libp2p/interface';
import { AbstractMultiaddrConnection, type SendResult } from '@libp2p/utils';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { TransportError } from './errors.ts';
import type { PeerId } from './types.ts';

type Pieces = Parameters<AbstractMultiaddrConnection['sendData']>[0];

/** The relays by a connection's remote address. libp2p takes an address with several relays for a direct one, so that names only the first. */
const relaysByAddress = new WeakMap<Multiaddr, PeerId[]>();

export class RelayedConnection extends AbstractMultiaddrConnection {
  /** native-tls.ts takes it over, as it does a TCP socket. */
  readonly socket: Duplex;

  /** libp2p verifies that TLS proves `peer`, since the address ends with it. */
  constructor(socket: Duplex, direction: MessageStreamDirection, relays: PeerId[], peer: PeerId, log: Logger) {
    const remoteAddr = multiaddr(`/p2p/${relays[0]}/p2p-circuit/p2p/${peer}`);
    relaysByAddress.set(remoteAddr, relays);
    super({ remoteAddr, direction, log });
    this.socket = socket;
    socket.on('data', (data: Buffer) => this.onData(data));
    socket.on('drain', () => this.safeDispatchEvent('drain'));
    socket.once('end', () => socket.destroy());
    socket.once('close', () => this.abort(new TransportError('StreamReset', 'the relayed connection was lost')));
  }

  override sendData(pieces: Pieces): SendResult {
    return { sentBytes: pieces.byteLength, canSendMore: this.socket.write(pieces.subarray()) };
  }

  override async sendClose(): Promise<void> {
    this.socket.destroy();
  }

  override sendReset(): void {
    this.socket.destroy();
  }

  override sendPause(): void {
    this.socket.pause();
  }

  override sendResume(): void {
    this.socket.resume();
  }
}

/** The members that a connection passes, from this end to the other. Empty for a direct connection. */
export const relaysOf = ({ remoteAddr }: Connection): PeerId[] => relaysByAddress.get(remoteAddr) ?? [];

/**
 * A watch over WebSocket: each event is a message, text for JSON and binary for Protobuf. Messages from the client are
 * ignored. The connection closes when the watch ends.
 */

import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { protobufType } from '../protobuf/decoding.ts';
import type { RequestLine } from '../requests/exchange.ts';
import { tokenProtocolPrefix } from '../requests/user.ts';
import { acceptWebSocket, normalClosure, offeredProtocols } from '../streams/websocket.ts';
import type { NegotiatedRequest } from './negotiation.ts';
import type { WatchOutput } from './watch-stream.ts';

/** The upgrade request's query and headers, for the watch's options. */
export function negotiatedRequest({ query }: RequestLine, { headers }: IncomingMessage): NegotiatedRequest {
  return {
    query,
    header: (name) => {
      const value = headers[name];
      return Array.isArray(value) ? value.join(', ') : (value ?? '');
    },
  };
}

/** Completes the upgrade. StatusError 400 when the request is not a WebSocket handshake. */
export async function openWatchSocket(upgrade: { request: IncomingMessage; socket: Duplex; head: Buffer }): Promise<WatchOutput> {
  // The protocols have no meaning here: a client that offers some gets the first. One that carries a token does not count.
  const [protocol = ''] = offeredProtocols(upgrade.request).filter((name) => !name.startsWith(tokenProtocolPrefix));
  return new SocketOutput(await acceptWebSocket(upgrade, protocol));
}

class SocketOutput implements WatchOutput {
  readonly messages = true;
  readonly #socket: WebSocket;
  #binary = false;

  constructor(socket: WebSocket) {
    this.#socket = socket;
    socket.on('message', () => {});
    // 'close' follows an error.
    socket.on('error', () => socket.terminate());
  }

  get pendingBytes(): number {
    return this.#socket.bufferedAmount;
  }

  /** The upgrade response already sent the headers. */
  open(_code: number, contentType: string): void {
    this.#binary = contentType.startsWith(protobufType);
  }

  writeAtOnce(event: Buffer): void {
    if (this.#socket.readyState === this.#socket.OPEN) this.#socket.send(event, { binary: this.#binary });
  }

  end(): void {
    this.#socket.close(normalClosure);
  }

  destroy(): void {
    this.#socket.terminate();
  }

  reset(): void {
    this.destroy();
  }
}

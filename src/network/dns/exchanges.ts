/** Sends single queries to upstream servers, by UDP or TCP, and picks out their answers. */

import { randomInt } from 'node:crypto';
import type { Socket } from 'node:dgram';
import { connect } from 'node:net';
import { errorCode } from '../../lib/errors.ts';
import { codeOf, headerBytes, idOf, isFailure, isResponse, type Question, readQuestion } from './message.ts';
import { writeFailure } from './response.ts';
import { firstMessage, framed, udpSocketFor } from './sockets.ts';

export interface Exchange {
  server: string;
  query: Buffer;
  question: Question;
  tcp: boolean;
  /** Called once at most, and never at once. Undefined: the server is unreachable, or has hung up. */
  done: (answer: Buffer | undefined) => void;
}

/** An observer of the queries learns the source port, so the socket is replaced after this many. */
const queriesPerSocket = 256;

/** A connected socket: it receives only the server's packets, and learns of a closed port. */
interface Source {
  socket: Socket;
  /** Keyed by the id that was sent. */
  waiting: Map<number, Exchange>;
  /** The queries that wait for the socket to connect. */
  unsent: Buffer[] | undefined;
  used: number;
}

export class Exchanges {
  readonly #port: number;
  readonly #onHeard: (server: string) => void;
  /** The socket for new queries to each server. */
  readonly #current = new Map<string, Source>();
  /** Also has the replaced sockets that still wait for answers. */
  readonly #open = new Set<Source>();

  /** `onHeard` learns of everything that a server sends, also too late. */
  constructor(port: number, onHeard: (server: string) => void) {
    this.#port = port;
    this.#onHeard = onHeard;
  }

  /** Waits until the returned function is called. */
  start(exchange: Exchange): () => void {
    return exchange.tcp ? this.#byTcp(exchange) : this.#byUdp(exchange);
  }

  /** Later queries get a new socket. The old one keeps its source IP, which the host may have lost. */
  renew(server: string): void {
    const source = this.#current.get(server);
    this.#current.delete(server);
    if (source) this.#closeIfDone(server, source);
  }

  close(): void {
    for (const { socket } of this.#open) socket.close();
    this.#open.clear();
    this.#current.clear();
  }

  #closeIfDone(server: string, source: Source): void {
    if (source.waiting.size === 0 && this.#current.get(server) !== source && this.#open.delete(source)) source.socket.close();
  }

  #byUdp(exchange: Exchange): () => void {
    const { server, query } = exchange;
    const source = this.#current.get(server) ?? this.#connect(server);
    let id = randomInt(65_536);
    while (source.waiting.has(id)) id = (id + 1) % 65_536;
    source.waiting.set(id, exchange);
    if (++source.used === queriesPerSocket) this.renew(server);

    const own = Buffer.from(query);
    own.writeUInt16BE(id, 0);
    if (source.unsent) source.unsent.push(own);
    else this.#send(server, source, own);
    return () => {
      if (source.waiting.get(id) === exchange) source.waiting.delete(id);
      this.#closeIfDone(server, source);
    };
  }

  #send(server: string, source: Source, query: Buffer): void {
    source.socket.send(query, (error) => {
      // The kernel reports a closed port to whichever call comes next. Other errors concern this packet alone.
      if (errorCode(error) === 'ECONNREFUSED') this.#fail(server, source);
      else if (error) this.#abandon(server, source, [idOf(query)]);
    });
  }

  #fail(server: string, source: Source): void {
    this.#abandon(server, source, [...source.waiting.keys()]);
  }

  #abandon(server: string, source: Source, ids: readonly number[]): void {
    if (this.#current.get(server) === source) this.renew(server);
    for (const id of ids) this.#finish(server, source, id, undefined);
  }

  #connect(server: string): Source {
    const source: Source = { socket: udpSocketFor(server), waiting: new Map(), unsent: [], used: 0 };
    this.#current.set(server, source);
    this.#open.add(source);

    source.socket.on('error', () => this.#fail(server, source));
    source.socket.on('message', (message) => {
      this.#onHeard(server);
      if (message.length < headerBytes) return;

      const id = idOf(message);
      const exchange = source.waiting.get(id);
      const answer = exchange && answerIn(message, exchange);
      if (answer) this.#finish(server, source, id, answer);
    });
    source.socket.once('connect', () => {
      if (!this.#open.has(source)) return;
      for (const query of source.unsent!) this.#send(server, source, query);
      source.unsent = undefined;
    });
    // With our lookup function it would fail at once, before the caller waits.
    process.nextTick(() => this.#open.has(source) && source.socket.connect(this.#port, server));
    return source;
  }

  #finish(server: string, source: Source, id: number, answer: Buffer | undefined): void {
    const exchange = source.waiting.get(id);
    source.waiting.delete(id);
    this.#closeIfDone(server, source);
    exchange?.done(answer);
  }

  #byTcp(exchange: Exchange): () => void {
    const { server, query, done } = exchange;
    const socket = connect({ host: server, port: this.#port });
    let isOver = false;
    const cancel = () => {
      isOver = true;
      socket.destroy();
    };
    const end = (answer?: Buffer) => {
      if (isOver) return;
      cancel();
      done(answer);
    };

    let received = Buffer.alloc(0);
    socket.write(framed(query));
    socket.on('data', (data: Buffer) => {
      this.#onHeard(server);
      received = Buffer.concat([received, data]);
      const message = firstMessage(received);
      if (message) end(answerIn(message, exchange));
    });
    socket.on('error', () => end());
    socket.on('end', () => end());
    return cancel;
  }
}

/** The message with the id and the spelling of the query; undefined if it does not answer that query. */
function answerIn(message: Buffer, { query, question }: Exchange): Buffer | undefined {
  if (message.length < headerBytes || !isResponse(message)) return undefined;
  // A server that cannot read a query, or refuses the client, may send a header alone.
  if (message.readUInt16BE(4) === 0 && isFailure(message)) return writeFailure(query, question, codeOf(message));

  // Only a server that saw the query can repeat its question.
  const repeated = readQuestion(message);
  if (repeated?.name !== question.name || repeated.type !== question.type) return undefined;
  message.writeUInt16BE(idOf(query), 0);
  query.copy(message, headerBytes, headerBytes, question.end);
  return message;
}

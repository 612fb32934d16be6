/** Forwards queries for external names to the host's DNS servers, as raw bytes. */

import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { connect, isIPv6 } from 'node:net';
import { BoundedMap } from '../../lib/collections/bounded-map.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { codeOf, idOf, isResponse, type Question, readQuestion } from './message.ts';

export interface ForwarderOptions {
  serversFor: (name: string) => Promise<readonly string[]>;
  clock: Clock;
  port?: number;
}

const port = 53;
/** Each server gets two tries; clients ask again after 5 s. */
const timeoutMs = 1_500;
/** Tries per server. Then the query fails, and the failure is cached for a few seconds. */
const rounds = 2;
/** SERVFAIL, NOTIMP and REFUSED: try the next server, as the host's resolver does. */
const refusals = new Set([2, 4, 5]);
/** After this many consecutive timeouts a server counts as down for `downMs`. One lost packet proves nothing. */
const silencesMax = 3;
const downMs = 30_000;
const notesMax = 1_000;
/** How long a client waits for servers that are down. They are still queried: an offline router resolves local names. */
const downServerTimeoutMs = 400;
const waitingMax = 4_096;
/** An observer of the queries learns the source port, so the socket is replaced after this many. */
const questionsPerSocket = 256;

interface Waiting {
  question: Question;
  done: (answer: Buffer) => void;
}

interface Source {
  socket: Socket;
  waiting: Map<number, Waiting>;
  left: number;
}

export class Forwarder {
  readonly #options: ForwarderOptions;
  /** The socket for new queries to each server. */
  readonly #sources = new Map<string, Source>();
  /** Timeouts since a server's last answer, with their time. See `keysOf`. */
  readonly #silent = new BoundedMap<string, { times: number; atMs: number }>('upstream timeouts', notesMax);
  #waiting = 0;

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  /** The answer with the query's id; undefined when no server answered. */
  async ask(query: Buffer, question: Question, { tcp = false } = {}): Promise<Buffer | undefined> {
    if (this.#waiting >= waitingMax) return undefined;
    this.#waiting += 1;
    try {
      const servers = await this.#options.serversFor(question.name);
      const down = servers.filter((server) => this.#isDown(server, question.name));
      const ask = async (server: string) => {
        const answer = await (tcp ? this.#askByTcp(server, query) : this.#askByUdp(server, query, question));
        this.#note(server, question.name, answer !== undefined);
        answer?.writeUInt16BE(idOf(query), 0);
        return answer;
      };
      let refusal: Buffer | undefined;
      for (let round = 0; round < rounds && !refusal; round++) {
        for (const server of servers) {
          if (down.includes(server)) continue;
          const answer = await ask(server);
          if (answer && !refusals.has(codeOf(answer))) return answer;
          refusal ??= answer;
        }
      }
      const late = down.length > 0 ? await this.#firstOf(down.map(ask)) : undefined;
      return late && !refusals.has(codeOf(late)) ? late : (refusal ?? late);
    } finally {
      this.#waiting -= 1;
    }
  }

  close(): void {
    for (const { socket } of this.#sources.values()) socket.close();
    this.#sources.clear();
  }

  /** The first good answer, or a refusal when there is none in time. Later ones still show that a server is back. */
  #firstOf(asked: readonly Promise<Buffer | undefined>[]): Promise<Buffer | undefined> {
    return new Promise((resolve) => {
      let refusal: Buffer | undefined;
      let left = asked.length;
      const end = (answer: Buffer | undefined) => {
        timer.cancel();
        resolve(answer);
      };
      const timer = this.#options.clock.setTimer(downServerTimeoutMs, () => end(refusal));
      for (const each of asked) {
        void each.then((answer) => {
          left -= 1;
          if (answer && !refusals.has(codeOf(answer))) return end(answer);
          refusal ??= answer;
          if (left === 0) end(refusal);
        });
      }
    });
  }

  #isDown(server: string, name: string): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    return keysOf(server, name).some((key) => {
      const { times, atMs } = this.#silent.get(key) ?? { times: 0, atMs: 0 };
      return times >= silencesMax && nowMs < atMs + downMs;
    });
  }

  #note(server: string, name: string, answered: boolean): void {
    for (const key of keysOf(server, name)) {
      const times = (this.#silent.get(key)?.times ?? 0) + 1;
      if (answered) this.#silent.delete(key);
      else this.#silent.set(key, { times, atMs: this.#options.clock.monotonicMs() });
    }
  }

  #askByUdp(server: string, query: Buffer, question: Question): Promise<Buffer | undefined> {
    const source = this.#source(server);
    let id = randomInt(65_536);
    while (source.waiting.has(id)) id = (id + 1) % 65_536;
    const own = Buffer.from(query);
    own.writeUInt16BE(id, 0);
    return new Promise((resolve) => {
      const end = (answer: Buffer | undefined) => {
        timer.cancel();
        source.waiting.delete(id);
        if (source.left === 0 && source.waiting.size === 0) source.socket.close();
        resolve(answer);
      };
      const timer = this.#options.clock.setTimer(timeoutMs, () => end(undefined));
      source.waiting.set(id, { question, done: end });
      source.socket.send(own, this.#options.port ?? port, server, (error) => error && end(undefined));
    });
  }

  #source(server: string): Source {
    const present = this.#sources.get(server);
    if (present && present.left > 0) {
      present.left -= 1;
      if (present.left === 0) this.#sources.delete(server);
      return present;
    }
    const socket = udpSocketFor(server);
    const source: Source = { socket, waiting: new Map(), left: questionsPerSocket };
    this.#sources.set(server, source);
    socket.on('message', (message, { address }) => {
      if (address !== server || message.length < 12 || !isResponse(message)) return;
      const waiting = source.waiting.get(idOf(message));
      const question = readQuestion(message);
      // Only a server that saw the query can repeat its question.
      if (waiting && question?.name === waiting.question.name && question.type === waiting.question.type) waiting.done(message);
    });
    // Errors while sending are reported to the sender. Other errors end in a timeout.
    socket.on('error', () => {});
    return source;
  }

  #askByTcp(server: string, query: Buffer): Promise<Buffer | undefined> {
    return new Promise((resolve) => {
      const socket = connect({ host: server, port: this.#options.port ?? port });
      const end = (answer?: Buffer) => {
        timer.cancel();
        socket.destroy();
        resolve(answer);
      };
      const timer = this.#options.clock.setTimer(2 * timeoutMs, () => end());
      let received = Buffer.alloc(0);
      socket.on('connect', () => socket.write(framed(query)));
      socket.on('data', (data) => {
        received = Buffer.concat([received, data]);
        if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) return;
        end(received.subarray(2, 2 + received.readUInt16BE(0)));
      });
      socket.on('error', () => end());
      socket.on('end', () => end());
    });
  }
}

/** A server can time out for all names or for one TLD: an offline router still answers for its own. */
const keysOf = (server: string, name: string) => [server, `${server} ${name.slice(name.lastIndexOf('.') + 1)}`];

/** Without its lookup function Node.js would resolve the address for every packet. */
export function udpSocketFor(ip: string): Socket {
  const [type, family] = isIPv6(ip) ? (['udp6', 6] as const) : (['udp4', 4] as const);
  return createSocket({ type, lookup: (address, _, done) => done(null, address, family) });
}

/** Prefixes the length, as TCP requires. */
export function framed(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}

/**
 * Serves images to other nodes; the local peer thread forwards their streams here. It has its own socket because the agent's main
 * socket allows everything, which worker nodes must not do to each other.
 */
import { rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { Readable, Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createZstdCompress } from 'node:zlib';
import { Semaphore } from '../../lib/async/semaphore.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import type { Clock } from '../../lib/time/clock.ts';
import { ByteSource } from '../byte-source.ts';
import { type HeldLayers, type ImageQuery, type LayerHead, parseImageQuery, queryBytesMax, type Requester } from './messages.ts';
import type { ServedImages } from './served-images.ts';
import { Throttle } from './throttle.ts';

export interface ImageShareServerOptions {
  socket: string;
  images: ServedImages;
  /** The combined rate limit for all nodes. */
  bytesPerSecond: number;
  clock: Clock;
  logger: Logger;
}

/** Concurrent layer uploads, in total and per node. The rest are queued: more at once would only delay all of them. */
const sentAtOnce = { all: 6, one: 3 };
/** A receiver that stalls this long loses its slot. */
const stallMs = 30_000;
/** Streams of all kinds. More are refused. */
const streamsMax = 256;
const requestTimeoutMs = 5_000;
const chunkBytes = 256 * 1024;

export class ImageShareServer {
  readonly #options: ImageShareServerOptions;
  readonly #server: Server;
  readonly #slots = new Semaphore(sentAtOnce.all);
  /** Keyed by requester, so bounded by the number of members. */
  readonly #slotsOf = new Map<string, Semaphore>();
  readonly #throttle: Throttle;
  readonly #sockets = new Set<Socket>();
  #busy = 0;

  constructor(options: ImageShareServerOptions) {
    this.#options = options;
    this.#throttle = new Throttle(options.bytesPerSecond, options.clock);
    this.#server = createServer({ allowHalfOpen: true }, (socket) => void this.#serve(socket));
    this.#server.maxConnections = streamsMax;
  }

  listen(): Promise<void> {
    const { socket } = this.#options;
    rmSync(socket, { force: true });
    return new Promise((resolve, reject) => this.#server.once('error', reject).listen(socket, resolve));
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    if (this.#server.listening) await new Promise((resolve) => this.#server.close(resolve));
  }

  /** Never rejects. */
  async #serve(socket: Socket): Promise<void> {
    const { clock, logger } = this.#options;
    this.#sockets.add(socket);
    const gone = new AbortController();
    socket.once('close', () => {
      this.#sockets.delete(socket);
      gone.abort(new Error('the peer disconnected'));
    });
    // Readers and writers get the same error.
    socket.on('error', () => undefined);
    const timer = clock.setTimer(requestTimeoutMs, () => socket.destroy());
    try {
      const source = new ByteSource(socket, () => new Error('the request is truncated'));
      const requester = JSON.parse(String(await source.line(queryBytesMax))) as Requester;
      const request = parseImageQuery(String(await source.line(queryBytesMax)));
      timer.cancel();
      if (!request) throw new Error(`invalid request from ${requester.from}`);
      await this.#respond(request, requester, socket, gone.signal);
      // The requester may leave its side open.
      socket.destroySoon();
    } catch (error) {
      timer.cancel();
      if (!gone.signal.aborted)
        logger.debug({ error: errorMessage(error) }, 'failed to serve an image request from another node');
      socket.destroy();
    }
  }

  async #respond(request: ImageQuery, requester: Requester, socket: Socket, signal: AbortSignal) {
    const { images } = this.#options;
    if ('image' in request) {
      socket.end(lineOf((await images.image(request, requester)) ?? null));
    } else if ('has' in request) {
      socket.end(lineOf(images.has(request.has, requester)));
    } else if ('download' in request) {
      socket.end(lineOf(images.download(request.download, requester) ?? null));
    } else if ('relay' in request) {
      const content = images.relay(request, requester, signal);
      if (!content) return void socket.end(lineOf(null));
      // It takes no slot, since it lasts as long as a download over a slow line.
      socket.write(lineOf({}));
      await this.#pace([content], socket, signal);
    } else if ('layers' in request) {
      const found = await images.layersOf(request.layers, requester, request.onlyPublic);
      const held: HeldLayers = { present: found.flatMap((diffId, at) => (diffId === undefined ? [] : [at])), busy: this.#busy };
      socket.end(lineOf(held));
    } else {
      const [diffId] = await images.layersOf([request.layer], requester);
      if (diffId === undefined) return void socket.end(lineOf(null));
      this.#busy++;
      try {
        const own = this.#slotsOf.get(requester.from) ?? new Semaphore(sentAtOnce.one);
        this.#slotsOf.set(requester.from, own);
        const send = () => this.#send(diffId, request.from, socket, signal);
        await own.run(signal, () => this.#slots.run(signal, send));
      } finally {
        this.#busy--;
      }
    }
  }

  async #send(diffId: string, from: number, socket: Socket, signal: AbortSignal): Promise<void> {
    await this.#options.images.lendLayer(diffId, from, signal, async ({ sizeBytes, content }) => {
      const head: LayerHead = { sizeBytes };
      socket.write(lineOf(head));
      // The fastest level halves the traffic through two daemons and the network, for less CPU than it saves them.
      const packed = createZstdCompress({ chunkSize: chunkBytes, params: { [constants.ZSTD_c_compressionLevel]: 1 } });
      await this.#pace([content, packed], socket, signal);
    });
    // The layer is gone.
    if (socket.writable) socket.end(lineOf(null));
  }

  /** Sends the content, through the transforms, within the rate limit. */
  async #pace([content, ...transforms]: [AsyncIterable<Buffer>, ...Transform[]], socket: Socket, signal: AbortSignal) {
    const stall = () => this.#options.clock.setTimer(stallMs, () => socket.destroy());
    let timer = stall();
    const paced = new Transform({
      transform: (part: Buffer, _encoding, done) => {
        timer.cancel();
        timer = stall();
        this.#throttle.pass(part.length, signal).then(() => done(null, part), done);
      },
    });
    try {
      await pipeline([Readable.from(content, { objectMode: false }), ...transforms, paced, socket], { signal });
    } finally {
      timer.cancel();
    }
  }
}

const lineOf = (response: unknown) => `${JSON.stringify(response)}\n`;

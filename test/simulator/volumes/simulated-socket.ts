/** A TCP connection with finite buffers: a sender waits while its peer does not read, is cut off or has vanished. */

import { Duplex } from 'node:stream';
import type { Random } from '../../../src/lib/random.ts';
import type { Clock } from '../../../src/lib/time/clock.ts';

/** The network between two sockets. */
export interface Route {
  /** The size of the kernel's send buffer, and of the stream's buffers. */
  bufferBytes: number;
  bytesPerSecond(): number;
  /** `down`: packets are sent again later. `lost`: none will ever arrive, not even a reset. */
  state(): 'up' | 'down' | 'lost';
}

const latencyMsMax = 3;
const retransmitMs = 100;
/** A slow link delivers a large message in parts. */
const packetsPerSecondMin = 10;

export class SimulatedSocket extends Duplex {
  readonly #route: Route;
  readonly #random: Random;
  readonly #clock: Clock;
  #peer!: SimulatedSocket;
  #unsent: Buffer = Buffer.alloc(0);
  /** Completes the write that does not fit into the send buffer. */
  #blocked: (() => void) | undefined;
  #isSending = false;
  #isReading = true;
  #end: 'open' | 'unsent' | 'sent' = 'open';

  private constructor(route: Route, random: Random, clock: Clock) {
    super({ allowHalfOpen: false, highWaterMark: route.bufferBytes });
    this.#route = route;
    this.#random = random;
    this.#clock = clock;
  }

  /** `clocks`: those of the two nodes. */
  static pair(route: Route, random: Random, clocks: [Clock, Clock]): [SimulatedSocket, SimulatedSocket] {
    const one = new SimulatedSocket(route, random, clocks[0]);
    const other = new SimulatedSocket(route, random, clocks[1]);
    one.#peer = other;
    other.#peer = one;
    return [one, other];
  }

  override _read(): void {
    this.#isReading = true;
    this.#peer.#send();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    this.#unsent = Buffer.concat([this.#unsent, ...chunks.map(({ chunk }) => chunk)]);
    this.#send();
    if (this.#unsent.length > this.#route.bufferBytes) this.#blocked = done;
    else done();
  }

  override _final(done: () => void): void {
    this.#sendEnd();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    // The kernel still sends what it has accepted, which may end within a message.
    this.#unsent = this.#unsent.subarray(0, this.#route.bufferBytes);
    this.#sendEnd();
    // A peer that waits for buffer space gets a reset.
    this._read();
    done(error);
  }

  #sendEnd(): void {
    if (this.#end === 'open') this.#end = 'unsent';
    this.#send();
  }

  #send(waitMs = 0): void {
    if (this.#isSending || !this.#peer.#isReading) return;
    if (this.#unsent.length === 0 && this.#end !== 'unsent') return;

    const rate = this.#route.bytesPerSecond();
    const bytes = Math.min(this.#unsent.length, this.#route.bufferBytes, Math.ceil(rate / packetsPerSecondMin));
    this.#isSending = true;
    this.#peer.#clock.setTimer(waitMs + this.#random.float() * latencyMsMax + (bytes / rate) * 1_000, () => {
      const state = this.#route.state();
      if (state === 'lost') return;
      if (state === 'up') this.#deliver(bytes);
      this.#isSending = false;
      this.#send(state === 'up' ? 0 : retransmitMs);
    });
  }

  #deliver(bytes: number): void {
    const peer = this.#peer;
    if (bytes === 0) {
      this.#end = 'sent';
      if (!peer.destroyed) peer.push(null);
      return;
    }

    const packet = this.#unsent.subarray(0, bytes);
    this.#unsent = this.#unsent.subarray(bytes);
    if (peer.destroyed) {
      const reset = Object.assign(new Error('connection reset by peer'), { code: 'ECONNRESET' });
      this.#clock.setTimer(latencyMsMax, () => this.destroy(reset));
      return;
    }

    peer.#isReading = peer.push(packet);
    if (!this.#blocked || this.#unsent.length > this.#route.bufferBytes) return;
    this.#clock.setTimer(0, this.#blocked);
    this.#blocked = undefined;
  }
}

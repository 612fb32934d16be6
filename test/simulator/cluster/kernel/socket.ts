/** Byte streams between simulated processes. A writer waits only on those with `bufferBytes`. */
import { Duplex } from 'node:stream';
import type { Listener } from '../../../../src/host/host.ts';
import type { SimProcess } from './process.ts';
import type { SimEvent } from './world.ts';

/** Runs `arrive` in the other process, after all that was sent before. */
export type Carrier = (arrive: () => void) => void;

export const systemError = (code: string, what: string) => Object.assign(new Error(`${code}: ${what}`), { code });

/** As much of a net.Socket as node:http uses. */
export class SimSocket extends Duplex {
  readonly owner: SimProcess;
  readonly #carry: Carrier;
  readonly #bufferBytes: number;
  #bytesInFlight = 0;
  /** Completes the write that has filled the buffer. */
  #blocked: (() => void) | undefined;
  #isReading = true;
  #other: SimSocket | undefined;
  #hasSentEnd = false;
  #hasReceivedEnd = false;
  /** What the other side gets if this one is destroyed early. Unset: the end of the stream, as on a Unix socket. */
  resetError: (() => Error) | undefined;
  timeout = 0;
  #activeAtMs = 0;
  #idleTimer: SimEvent | undefined;
  readonly #ownerEnded = (isSilent: boolean) => void (isSilent || this.#close());

  constructor(owner: SimProcess, carry: Carrier, bufferBytes?: number) {
    super({ allowHalfOpen: true, highWaterMark: bufferBytes });
    this.#bufferBytes = bufferBytes ?? Number.POSITIVE_INFINITY;
    this.owner = owner;
    this.#carry = carry;
    owner.onEnd.add(this.#ownerEnded);
    owner.world.onEnd.add(() => this.#freeParser());
  }

  static connect(one: SimSocket, other: SimSocket): void {
    one.#other = other;
    other.#other = one;
  }

  override _read(): void {
    this.#isReading = true;
    this.#unblockSender();
  }

  #unblockSender(): void {
    const sender = this.#other;
    if (!sender || !this.#isReading || sender.#bytesInFlight > 0 || !sender.#blocked) return;
    this.#carry(sender.#blocked);
    sender.#blocked = undefined;
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    const other = this.#other;
    this.#activeAtMs = this.owner.world.nowMs;
    if (!other) return void done();

    this.#bytesInFlight += bytes.length;
    this.#carry(() => {
      this.#bytesInFlight -= bytes.length;
      other.#activeAtMs = other.owner.world.nowMs;
      if (other.destroyed) return other.#carry(() => this.destroy(systemError('EPIPE', 'write')));
      other.#isReading = other.push(bytes);
      other.#unblockSender();
    });
    if (this.#bytesInFlight + other.readableLength > this.#bufferBytes) this.#blocked = done;
    else done();
  }

  override _final(done: () => void): void {
    this.#close();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.owner.onEnd.delete(this.#ownerEnded);
    this.#idleTimer?.cancel();
    const { resetError } = this;
    if (resetError && !(this.#hasSentEnd && this.#hasReceivedEnd)) this.#carry(() => this.#other?.destroy(resetError()));
    else this.#close();
    done(error);
  }

  #close(): void {
    const other = this.#other;
    if (this.#hasSentEnd || !other) return;
    this.#hasSentEnd = true;
    this.#carry(() => {
      if (other.destroyed || other.#hasReceivedEnd) return;
      other.#hasReceivedEnd = true;
      other.push(null);
      // A net.Socket emits 'end' even if nobody reads it.
      other.read(0);
    });
  }

  setTimeout(ms: number, callback?: () => void): this {
    this.timeout = ms;
    this.#activeAtMs = this.owner.world.nowMs;
    if (callback) this[ms > 0 ? 'once' : 'off']('timeout', callback);
    if (ms > 0 && (this.#idleTimer?.atMs ?? Number.POSITIVE_INFINITY) > this.#activeAtMs + ms) this.#watchIdle();
    return this;
  }

  #watchIdle(): void {
    const { world } = this.owner;
    const check = () => {
      this.#idleTimer = undefined;
      if (this.timeout === 0) return;
      if (this.#activeAtMs + this.timeout > world.nowMs) this.#watchIdle();
      else this.emit('timeout');
    };
    this.#idleTimer?.cancel();
    this.#idleTimer = world.scheduleAt(this.#activeAtMs + this.timeout, check, this.owner, true);
  }

  /** Node.js holds open HTTP parsers, and reuses the others in later worlds. */
  #freeParser(): void {
    const { parser } = this as { parser?: { remove(): void; close(): void } };
    parser?.remove();
    parser?.close();
    // A reader of the killed process may still destroy it.
    this.removeAllListeners().on('error', () => undefined);
  }

  destroySoon(): void {
    if (this.writableFinished) this.destroy();
    else this.end().once('finish', () => this.destroy());
  }

  readonly setNoDelay = () => this;
  readonly setKeepAlive = () => this;
  readonly ref = () => this;
  readonly unref = () => this;
}

const hostAt = ({ world }: SimProcess, path: string) => world.hosts.get(path.split('/')[2] ?? '');

export function listen(owner: SimProcess, path: string, accept: (socket: SimSocket) => void): Listener {
  const { listeners } = owner.computer;
  const listener = { owner, accept };
  const close = () => {
    owner.onEnd.delete(close);
    if (listeners.get(path) === listener) listeners.delete(path);
  };
  listeners.set(path, listener);
  owner.onEnd.add(close);
  return { close };
}

/** Emits 'connect' or 'error', as `net.connect` does. The path may be on another host, which is how users reach an API server. */
export function dial(owner: SimProcess, path: string): SimSocket {
  const listener = hostAt(owner, path)?.listeners.get(path);
  const near = new SimSocket(owner, (arrive) => listener?.owner.post(arrive));
  if (!listener) {
    owner.post(() => near.destroy(systemError('ECONNREFUSED', `connect ${path}`)));
    return near;
  }
  const far = new SimSocket(listener.owner, (arrive) => owner.post(arrive));
  SimSocket.connect(near, far);
  listener.owner.post(() => listener.accept(far));
  owner.post(() => near.emit('connect'));
  return near;
}

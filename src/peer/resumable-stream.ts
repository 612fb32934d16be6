/**
 * One end of a byte stream that outlives the transport stream that carries it. What is sent is kept until the other end has
 * acknowledged it, and is sent again on the next carrier. Positions let the receiver skip what it already has.
 *
 * A carrier is always read, so that acknowledgements never wait behind unread data. Instead they are withheld while the reader is
 * slow, which bounds the memory at both ends to one window.
 */
import { Duplex } from 'node:stream';
import { FrameReader, frameHeaderBytes } from '../lib/streams/frames.ts';
import type { Clock } from '../lib/time/clock.ts';
import { TransportError } from '../transport/errors.ts';

/** A frame is its type, a number of six bytes, and data. The number is a position, or for `hold` 0 or 1. */
const types = { data: 0, end: 1, ack: 2, hold: 3, reset: 4 } as const;
const numberBytes = 6;
const prefixBytes = 1 + numberBytes;
/** A frame fits one write of the transport. */
const frameBytesMax = 64 * 1024 - frameHeaderBytes;
/** Each frame advances the position by this much more than its data, so that a window also limits the number of frames. */
const frameCost = 256;
const ackEveryBytes = 32 * 1024;
/** The window holds one round trip of a gigabit link, within these limits. A writer waits when it is used up. */
const windowBytesMin = 512 * 1024;
export const windowBytesMax = 2 * 1024 * 1024;
const bytesPerMs = 125_000;

type Done = (error?: Error | null) => void;

interface Sent {
  frame: Buffer;
  /** The position after it. */
  end: number;
  sentMs: number;
}

export interface CarrierEvents {
  /** The carrier is lost, and the stream waits for `attach` or `abandon`. */
  onLost(): void;
  /** The other end has responded on a new carrier, or none is needed any more. */
  onSettled(): void;
}

function frameOf(type: number, number = 0, data: Buffer = Buffer.alloc(0)): Buffer {
  const frame = Buffer.allocUnsafe(frameHeaderBytes + prefixBytes + data.length);
  frame.writeUInt32BE(prefixBytes + data.length);
  frame.writeUInt8(type, frameHeaderBytes);
  frame.writeUIntBE(number, frameHeaderBytes + 1, numberBytes);
  data.copy(frame, frameHeaderBytes + prefixBytes);
  return frame;
}

/** Tells the other end that its stream is over. */
export function resetCarrier(carrier: Duplex): void {
  carrier.end(frameOf(types.reset)).resume();
}

export class ResumableStream extends Duplex {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #events: CarrierEvents;
  #carrier: Duplex | undefined;
  #ownHold: 'never' | 'held' | 'released' = 'never';
  #isHeldRemotely = false;

  readonly #unacknowledged: Sent[] = [];
  #sent = 0;
  #delivered = 0;
  #roundTripMs: number | undefined;
  #writing: { rest: Buffer; done: Done } | undefined;
  /** Set when this end has sent its end. Called when that is acknowledged. */
  #finish: Done | undefined;
  #hasFinished = false;

  #received = 0;
  #acknowledged = 0;
  #hasRemoteEnded = false;

  constructor(clock: Pick<Clock, 'monotonicMs'>, events: CarrierEvents) {
    super({ allowHalfOpen: true });
    this.#clock = clock;
    this.#events = events;
  }

  /** Whether it waits for a new carrier when one is lost. The other end may not have learned of a release, so that does not count. */
  get isHeld(): boolean {
    return this.#isHeldRemotely || this.#ownHold !== 'never';
  }

  /** Either end may hold the stream. One that is not held ends with its carrier, so that its user can fail over at once. */
  hold(isHeld: boolean): void {
    this.#ownHold = isHeld ? 'held' : 'released';
    this.#carrier?.write(frameOf(types.hold, Number(isHeld)));
  }

  /** Continues on this carrier, and drops an earlier one. */
  attach(carrier: Duplex): void {
    this.#carrier?.destroy();
    this.#carrier = carrier;
    const isCurrent = () => this.#carrier === carrier;
    const reader = new FrameReader(frameBytesMax, (frame) => isCurrent() && this.#onFrame(frame));
    const onLost = () => isCurrent() && this.#onLost(carrier);

    carrier.on('error', onLost).on('end', onLost).on('close', onLost);
    carrier.once('data', () => isCurrent() && this.#events.onSettled());
    carrier.on('data', (chunk: Buffer) => {
      try {
        reader.push(chunk);
      } catch (error) {
        this.destroy(new TransportError('BadFrame', 'the other end of a stream broke its protocol', {}, error));
      }
    });
    if (carrier.destroyed) return void onLost();

    for (const sent of this.#unacknowledged) {
      // An outage is no round trip.
      sent.sentMs = this.#clock.monotonicMs();
      carrier.write(sent.frame);
    }
    carrier.write(frameOf(types.ack, this.#acknowledged));
    if (this.#ownHold !== 'never') this.hold(this.#ownHold === 'held');
    this.#closeIfComplete();
  }

  /** No carrier will come. If both ends have ended, only the last acknowledgement may be missing, and what has arrived stays readable. */
  abandon(reason: Error): void {
    if (this.#hasRemoteEnded && this.#finish) this.#onAck(this.#sent);
    else this.destroy(reason);
  }

  override _read(): void {
    this.#acknowledge(ackEveryBytes);
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: Done): void {
    this.#writing = { rest: chunk, done };
    this.#flush();
  }

  override _final(done: Done): void {
    this.#finish = done;
    this.#send(types.end, Buffer.alloc(0));
  }

  override _destroy(error: Error | null, done: Done): void {
    if (this.#carrier) resetCarrier(this.#carrier);
    this.#carrier = undefined;
    this.#unacknowledged.length = 0;
    this.#events.onSettled();

    const writing = this.#writing;
    this.#writing = undefined;
    writing?.done(error ?? new TransportError('StreamReset', 'the stream was destroyed'));
    done(error);
  }

  #onLost(carrier: Duplex): void {
    this.#carrier = undefined;
    carrier.destroy();
    if (this.isHeld) this.#events.onLost();
    else this.abandon(new TransportError('StreamReset', 'the stream was reset before its end'));
  }

  #flush(): void {
    const windowBytes = Math.min(Math.max((this.#roundTripMs ?? 0) * bytesPerMs, windowBytesMin), windowBytesMax);
    while (this.#writing && this.#sent - this.#delivered < windowBytes) {
      const { rest, done } = this.#writing;
      const data = rest.subarray(0, frameBytesMax - prefixBytes);
      const isLast = data.length === rest.length;
      this.#writing = isLast ? undefined : { rest: rest.subarray(data.length), done };
      if (data.length > 0) this.#send(types.data, data);
      if (isLast) done();
    }
  }

  #send(type: number, data: Buffer): void {
    const frame = frameOf(type, this.#sent, data);
    this.#sent += data.length + frameCost;
    this.#unacknowledged.push({ frame, end: this.#sent, sentMs: this.#clock.monotonicMs() });
    this.#carrier?.write(frame);
  }

  /** Throws for a frame that no correct peer sends. */
  #onFrame(frame: Buffer): void {
    const type = frame.readUInt8(0);
    const number = frame.readUIntBE(1, numberBytes);
    if (type === types.data || type === types.end) this.#onData(number, type === types.end ? null : frame.subarray(prefixBytes));
    else if (type === types.ack) this.#onAck(number);
    else if (type === types.hold) this.#isHeldRemotely = number === 1;
    else if (type === types.reset) this.abandon(new TransportError('StreamReset', 'the other end has reset the stream'));
    else throw new RangeError(`unknown frame type ${type}`);
  }

  /** `data` is null at the end. */
  #onData(position: number, data: Buffer | null): void {
    if (position < this.#received) return;
    if (position > this.#received || this.#hasRemoteEnded) throw new RangeError(`unexpected data at position ${position}`);
    if (position - this.#acknowledged >= windowBytesMax) throw new RangeError('the window is exceeded');

    this.#received += (data?.length ?? 0) + frameCost;
    this.#hasRemoteEnded = data === null;
    // Nothing follows the end, so there is no reason to withhold its acknowledgement.
    if (data === null) this.#acknowledge(0);
    if (this.push(data)) this.#acknowledge(ackEveryBytes);
    this.#closeIfComplete();
  }

  #acknowledge(bytesMin: number): void {
    if (this.#received - this.#acknowledged < bytesMin) return;
    this.#acknowledged = this.#received;
    this.#carrier?.write(frameOf(types.ack, this.#acknowledged));
  }

  #onAck(position: number): void {
    if (position > this.#sent) throw new RangeError(`position ${position} was never sent`);
    const last = this.#unacknowledged.splice(0, this.#unacknowledged.findLastIndex(({ end }) => end <= position) + 1).at(-1);
    if (last) {
      const tookMs = this.#clock.monotonicMs() - last.sentMs;
      this.#roundTripMs = Math.min(this.#roundTripMs ?? tookMs, tookMs);
      this.#delivered = last.end;
      this.#flush();
    }

    if (this.#finish && !this.#hasFinished && this.#delivered === this.#sent) {
      this.#hasFinished = true;
      this.#finish();
    }
    this.#closeIfComplete();
  }

  #closeIfComplete(): void {
    if (!this.#hasFinished || !this.#hasRemoteEnded) return;
    this.#carrier?.end();
    this.#carrier = undefined;
    this.#events.onSettled();
  }
}

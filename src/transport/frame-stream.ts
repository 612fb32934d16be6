/**
 * One direction of frames between two members, on a stream that lives as long as the connection. The opener sends frames. The
 * other side replies with single bytes: first whether it accepts, later as keepalives. Frames queued in one callback are sent
 * together, which makes many small frames cheap.
 */
import type { Stream, StreamMessageEvent } from '@libp2p/interface';
import { FrameReader, frameHeaderBytes } from '../lib/streams/frames.ts';
import { TransportError } from './errors.ts';
import { updateWindowByHalves } from './stream-window.ts';

/** The limit for the queue of one stream, and for a single frame. Further frames are dropped; Raft and gossip repeat theirs. */
export const queueBytesMax = 8 * 1024 * 1024;
/** How much is passed to the stream at a time. The rest waits in this queue, where it is counted. */
const sendBytesMax = 512 * 1024;
/**
 * The reader's keepalive intervals while frames arrive: with each heartbeat, and alone only when there is none. The standalone
 * interval must span two heartbeats. Otherwise it preempts the next heartbeat's keepalive, and from then on all go alone.
 */
const keepaliveIntervalMs = { along: 400, alone: 900, long: 1_900 } as const;
/** The writer sends an empty frame after this many idle ticks. With one heartbeat per tick, a tick may fall between two. */
const quietTicksMax = { usual: 1, long: 2 } as const;
/**
 * The other side counts as dead after this many silent ticks. Longer in a large cluster: when a busy one is late, all would
 * reconnect to it, which costs far more than the delay.
 */
const silentTicksMax = { usual: 2, long: 5 } as const;

const reply = { refused: 0, accepted: 1, alive: 2 } as const;

export class FrameWriter {
  readonly #stream: Stream;
  readonly #accepted: PromiseWithResolvers<void> = Promise.withResolvers();
  readonly #ended: PromiseWithResolvers<Error> = Promise.withResolvers();
  #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #flushing = false;
  #closed = false;
  #silentTicks = 0;
  /** Ticks since the last frame. */
  #quietTicks = 1;
  /** Whether something was sent after the last keepalive. */
  #awaitsKeepalive = true;

  constructor(stream: Stream) {
    this.#stream = stream;
    updateWindowByHalves(stream);
    this.#accepted.promise.catch(() => {
      // `ended` reports the error too, and callers that wait for the acceptance see it there.
    });
    stream.addEventListener('message', (event) => this.#onReply(event));
    stream.addEventListener('drain', () => this.#flush());
    stream.addEventListener('remoteCloseWrite', () => this.#end(new TransportError('StreamReset', 'the reader closed')));
    stream.addEventListener('close', (event) => {
      this.#end(new TransportError('StreamReset', 'the stream was closed', {}, event.error));
    });
    if (stream.status !== 'open') this.#end(new TransportError('StreamReset', 'the stream was closed'));
  }

  /** Resolves when the other side accepts frames. Rejects with 'NotMember' or 'StreamReset'. */
  get accepted(): Promise<void> {
    return this.#accepted.promise;
  }

  /** Resolves with the reason why no more frames can be sent. Never rejects. */
  get ended(): Promise<Error> {
    return this.#ended.promise;
  }

  /**
   * Returns false without sending when queueBytesMax would be exceeded or the stream has ended. The frame is copied later, so it
   * must not be changed.
   */
  send(frame: Uint8Array): boolean {
    const bytes = frameHeaderBytes + frame.length;
    if (this.#closed || this.#queuedBytes + this.#stream.writeBufferLength + bytes > queueBytesMax) return false;
    this.#queue.push(frame);
    this.#queuedBytes += bytes;
    this.#quietTicks = 0;
    this.#awaitsKeepalive = true;
    if (!this.#flushing) {
      this.#flushing = true;
      queueMicrotask(() => {
        this.#flushing = false;
        this.#flush();
      });
    }
    return true;
  }

  /**
   * Call every second. Ends the stream after silentTicksMax ticks without a due keepalive. Counts ticks instead of time, so that
   * a pause of this process counts only once. `requestsKeepalive`: also request a keepalive when nothing else is sent.
   */
  tick(requestsKeepalive: boolean, allowsLongSilence = false): void {
    if (this.#closed) return;
    const silence = allowsLongSilence ? 'long' : 'usual';
    if (requestsKeepalive && this.#quietTicks >= quietTicksMax[silence]) this.send(new Uint8Array(0));
    this.#quietTicks++;
    if (!this.#awaitsKeepalive) return;
    this.#silentTicks++;
    if (this.#silentTicks > silentTicksMax[silence]) {
      this.close(new TransportError('Silent', 'the peer is not responding'));
    }
  }

  close(reason: Error): void {
    this.#end(reason);
    this.#stream.abort(reason);
  }

  #onReply(event: StreamMessageEvent): void {
    this.#silentTicks = 0;
    this.#awaitsKeepalive = false;
    const first = event.data.subarray(0, 1)[0];
    if (first === reply.refused)
      this.#end(new TransportError('NotMember', 'the peer does not recognize this node as a cluster member'));
    else this.#accepted.resolve();
  }

  #flush(): void {
    while (this.#queue.length > 0 && !this.#closed && !this.#stream.writableNeedsDrain) {
      try {
        this.#stream.send(this.#take());
      } catch (error) {
        this.close(new TransportError('StreamReset', 'the stream accepts no more data', {}, error));
      }
    }
  }

  /** Takes as many frames as fit into one send, but at least one. */
  #take(): Buffer {
    let count = 0;
    let bytes = 0;
    for (const frame of this.#queue) {
      if (count > 0 && bytes + frameHeaderBytes + frame.length > sendBytesMax) break;
      bytes += frameHeaderBytes + frame.length;
      count++;
    }
    const gathered = Buffer.allocUnsafe(bytes);
    let at = 0;
    for (const frame of this.#queue.splice(0, count)) {
      gathered.writeUInt32BE(frame.length, at);
      gathered.set(frame, at + frameHeaderBytes);
      at += frameHeaderBytes + frame.length;
    }
    this.#queuedBytes -= bytes;
    return gathered;
  }

  #end(reason: Error): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#accepted.reject(reason);
    this.#ended.resolve(reason);
  }
}

/** Sends a keepalive if one is due. A standalone one costs both sides as much as a frame, so it is piggybacked if possible. */
export type Keepalive = (how: keyof typeof keepaliveIntervalMs) => void;

/** The reading side: accepts the stream, and passes each frame to `onFrame`. Call the result every second. */
export function readFrames(stream: Stream, nowMs: () => number, onFrame: (frame: Buffer) => void): Keepalive {
  updateWindowByHalves(stream);
  const reader = new FrameReader(queueBytesMax, onFrame);
  let signedMs = nowMs();
  let hasRead = false;
  stream.addEventListener('message', (event) => {
    try {
      hasRead = true;
      reader.push(event.data.subarray());
    } catch (error) {
      stream.abort(error instanceof Error ? error : new Error(String(error)));
    }
  });
  stream.addEventListener('remoteCloseWrite', () => stream.abort(new TransportError('StreamReset', 'the writer closed')));
  stream.send(Uint8Array.of(reply.accepted));
  return (how) => {
    if (!hasRead || nowMs() - signedMs < keepaliveIntervalMs[how] || stream.writeStatus !== 'writable') return;
    hasRead = false;
    signedMs = nowMs();
    stream.send(Uint8Array.of(reply.alive));
  };
}

/** Tells the opener that it is not a member, instead of only resetting the stream. */
export async function refuseFrames(stream: Stream): Promise<void> {
  stream.send(Uint8Array.of(reply.refused));
  await stream.close();
}

/**
 * One end of an upgraded connection that carries frames, with back-pressure in both directions. Data that arrives before `listen`
 * stays in the socket.
 */

import { type Duplex, finished, type Writable } from 'node:stream';
import { drained } from '../../lib/streams/drained.ts';
import type { Status } from '../../machinery/values/status.ts';
import {
  channels,
  encodeFrame,
  type Frame,
  FrameDecoder,
  isClientGone,
  writeFrames,
} from '../../protocols/streams/stream-frames.ts';

export class FrameSocket {
  readonly #socket: Duplex;
  readonly #decoder = new FrameDecoder();
  #closed = false;

  constructor(socket: Duplex) {
    this.#socket = socket;
  }

  /** `onFrame` returns false to pause: see `resumeWith`. `onEnd` is called once, for whatever reason. */
  listen(head: Buffer, onFrame: (frame: Frame) => boolean, onEnd: () => void): void {
    const take = (chunk: Buffer) => {
      try {
        let more = true;
        for (const frame of this.#decoder.push(chunk)) {
          if (isClientGone(frame)) return void this.#socket.destroy();
          more = onFrame(frame) && more;
        }
        if (!more) this.#socket.pause();
      } catch {
        // The frame is too large, so the other end does not speak this protocol.
        this.#socket.destroy();
      }
    };
    const end = () => {
      if (this.#closed) return;
      this.#closed = true;
      onEnd();
    };
    this.#socket.on('data', take);
    this.#socket.on('error', end);
    this.#socket.on('end', end);
    this.#socket.on('close', end);
    if (head.length) take(head);
    // It may have closed before `listen` was called.
    if (this.#socket.destroyed) end();
  }

  /** Reads on when `input` takes more data, or never will. A paused socket would not notice that the client has left. */
  resumeWith(input: Writable | null | undefined): void {
    for (const event of ['drain', 'finish', 'close']) input?.on(event, () => this.#socket.resume());
  }

  /** False: wait for `drained`. */
  send(channel: number, payload: Buffer): boolean {
    if (this.#socket.destroyed || this.#socket.writableEnded) return true;
    return writeFrames(this.#socket, channel, payload);
  }

  /** Whether the client has left. */
  get isClosed(): boolean {
    return this.#closed;
  }

  /** The bytes that wait here for the client. */
  get unsentBytes(): number {
    return this.#socket.writableLength;
  }

  /** Calls `listener` when nothing waits here any more, and nothing will. */
  onClosed(listener: () => void): void {
    finished(this.#socket, { readable: false }, listener);
  }

  drained(): Promise<void> {
    return drained(this.#socket);
  }

  /** Sends the last frame and closes. */
  finish(status: Status): void {
    if (this.#socket.destroyed || this.#socket.writableEnded) return;
    this.#socket.end(encodeFrame(channels.error, Buffer.from(JSON.stringify(status))));
  }
}

/** The status in a session's last frame. */
export function exitStatus(exitCode: number): Status {
  const base = { kind: 'Status', apiVersion: 'v1', metadata: {} } as const;
  if (exitCode === 0) return { ...base, status: 'Success', code: 200 };
  return {
    ...base,
    status: 'Failure',
    reason: 'NonZeroExitCode' as Status['reason'],
    message: `command terminated with non-zero exit code: exit status ${exitCode}`,
    details: { causes: [{ reason: 'ExitCode', message: String(exitCode) }] },
    code: 500,
  };
}

export function failureStatus(message: string): Status {
  return { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', reason: 'InternalError', message, code: 500 };
}

/**
 * Frames between the API and an agent for exec, attach and port-forward, after the HTTP/1.1 upgrade to `kontiki-stream`. A frame has a
 * channel (1 byte), the payload's length (4 bytes, big-endian, at most frameBytesMax), and the payload.
 */
import type { Writable } from 'node:stream';

export const streamUpgrade = 'kontiki-stream';
/** The user who opens the stream, URL-encoded. */
export const streamUserHeader = 'kontiki-user';
export const frameBytesMax = 64 * 1024;
const headerBytes = 5;

export const channels = {
  stdin: 0,
  stdout: 1,
  stderr: 2,
  /** A Status as JSON; the last frame of a session. */
  error: 3,
  /** JSON `{"Width": columns, "Height": rows}`. */
  resize: 4,
  /** The payload is one byte: the channel that its sender has closed (half-close). */
  close: 255,
} as const;

export interface Frame {
  channel: number;
  payload: Buffer;
}

function encodeHeader(channel: number, payloadBytes: number): Buffer {
  const header = Buffer.allocUnsafe(headerBytes);
  header[0] = channel;
  header.writeUInt32BE(payloadBytes, 1);
  return header;
}

/** Encodes one frame. For data, use writeFrames. */
export function encodeFrame(channel: number, payload: Uint8Array): Buffer {
  return Buffer.concat([encodeHeader(channel, payload.length), payload]);
}

/**
 * Writes a payload of any size in as many frames as necessary, without copying it. False: wait for 'drain'. An empty payload has no
 * frame, and `done` is not called for it.
 */
export function writeFrames(to: Writable, channel: number, payload: Uint8Array, done?: (error?: Error | null) => void): boolean {
  to.cork();
  for (let start = 0; start < payload.length; start += frameBytesMax) {
    const part = payload.subarray(start, start + frameBytesMax);
    to.write(encodeHeader(channel, part.length));
    to.write(part, start + part.length === payload.length ? done : undefined);
  }
  to.uncork();
  return !to.writableNeedDrain;
}

/** Splits a byte stream into frames. The data of stdin, stdout and stderr is passed on as it arrives, so that it is not copied. */
export class FrameDecoder {
  /** An incomplete header or control frame. */
  #rest: Buffer = Buffer.alloc(0);
  /** The data frame that is not complete yet. */
  #open = { channel: 0, missingBytes: 0 };

  /** Throws RangeError when a length exceeds the limit. */
  push(chunk: Buffer): Frame[] {
    let bytes = this.#rest.length ? Buffer.concat([this.#rest, chunk]) : chunk;
    const frames: Frame[] = [];
    if (this.#open.missingBytes > 0) {
      const payload = bytes.subarray(0, this.#open.missingBytes);
      frames.push({ channel: this.#open.channel, payload });
      this.#open.missingBytes -= payload.length;
      bytes = bytes.subarray(payload.length);
    }

    while (bytes.length >= headerBytes) {
      const channel = bytes[0] as number;
      const length = bytes.readUInt32BE(1);
      if (length > frameBytesMax) throw new RangeError(`stream frame of ${length} bytes exceeds the limit of ${frameBytesMax}`);
      const payload = bytes.subarray(headerBytes, headerBytes + length);
      if (payload.length < length) {
        if (channel > channels.stderr) break;
        this.#open = { channel, missingBytes: length - payload.length };
      }
      if (payload.length > 0 || length === 0) frames.push({ channel, payload });
      bytes = bytes.subarray(headerBytes + payload.length);
    }
    this.#rest = bytes;
    return frames;
  }
}

/** The API's last frame after its client disconnects. It follows the input, which closing the connection could overtake. */
export const clientGoneFrame: Buffer = encodeFrame(channels.close, Buffer.of(channels.stdout));

export const isClientGone = ({ channel, payload }: Frame): boolean =>
  channel === channels.close && payload[0] === channels.stdout;

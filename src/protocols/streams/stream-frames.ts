/**
 * Frames between the API and an agent for exec, attach and port-forward, after the HTTP/1.1 upgrade to `kontiki-stream`. A frame has a
 * channel (1 byte), the payload's length (4 bytes, big-endian, at most frameBytesMax), and the payload.
 */
export const streamUpgrade = 'kontiki-stream';
/** The user who opens the stream, URL-encoded. */
export const streamUserHeader = 'kontiki-user';
export const frameBytesMax = 64 * 1024;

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

/** Encodes one frame. Larger payloads must be split: see encodeFrames. */
export function encodeFrame(channel: number, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(5 + payload.length);
  frame[0] = channel;
  frame.writeUInt32BE(payload.length, 1);
  frame.set(payload, 5);
  return frame;
}

/** Encodes a payload of any size in as many frames as necessary. */
export function encodeFrames(channel: number, payload: Uint8Array): Buffer[] {
  const frames: Buffer[] = [];
  for (let start = 0; start < payload.length; start += frameBytesMax) {
    frames.push(encodeFrame(channel, payload.subarray(start, start + frameBytesMax)));
  }
  return frames;
}

/** Splits a byte stream into frames. */
export class FrameDecoder {
  #rest: Buffer = Buffer.alloc(0);

  /** Returns the complete frames. Throws RangeError when a length exceeds the limit. */
  push(chunk: Uint8Array): Frame[] {
    let buffer = this.#rest.length
      ? Buffer.concat([this.#rest, chunk])
      : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
    const frames: Frame[] = [];
    while (buffer.length >= 5) {
      const length = buffer.readUInt32BE(1);
      if (length > frameBytesMax) throw new RangeError(`stream frame of ${length} bytes exceeds the limit of ${frameBytesMax}`);
      if (buffer.length < 5 + length) break;
      frames.push({ channel: buffer[0] as number, payload: buffer.subarray(5, 5 + length) });
      buffer = buffer.subarray(5 + length);
    }
    this.#rest = buffer;
    return frames;
  }
}

/** The API's last frame after its client disconnects. It follows the input, which closing the connection could overtake. */
export const clientGoneFrame: Buffer = encodeFrame(channels.close, Buffer.of(channels.stdout));

export const isClientGone = ({ channel, payload }: Frame): boolean =>
  channel === channels.close && payload[0] === channels.stdout;

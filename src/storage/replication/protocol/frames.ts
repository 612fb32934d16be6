/** A frame is a length and a msgpack value. Writes have a fixed layout within that format, so their data needs no new buffer. */

import { Packr, RESERVE_START_SPACE } from 'msgpackr';
import { StorageError } from '../../errors.ts';
import { takeBuffer } from './buffer-pool.ts';
import type { Write } from './messages.ts';

const packr = new Packr({ useRecords: false, moreTypes: true });
const lengthBytes = 4;

/** A map of three entries, up to the data. The frame's length, `at` (float 64) and the data's length (bin 32) are zeros. */
const writeHead = Buffer.from('\0\0\0\0\x83\xa4type\xa5write\xa2at\xcb\0\0\0\0\0\0\0\0\xa4data\xc6\0\0\0\0', 'latin1');
const positionAt = 20;
const dataLengthAt = 34;

export function frameOf(value: unknown): Buffer {
  const frame = packr.pack(value, RESERVE_START_SPACE | lengthBytes);
  frame.writeUInt32LE(frame.length - lengthBytes);
  return frame;
}

export const frameBytesOf = ({ data }: Write): number => writeHead.length + data.length;

export function putWrite(write: Write, target: Buffer, start: number): void {
  target.set(writeHead, start);
  target.writeUInt32LE(frameBytesOf(write) - lengthBytes, start);
  target.writeDoubleBE(write.at, start + positionAt);
  target.writeUInt32BE(write.data.length, start + dataLengthAt);
  target.set(write.data, start + writeHead.length);
}

function isWriteAt(bytes: Buffer, start: number, frameBytes: number): boolean {
  if (frameBytes < writeHead.length) return false;
  for (let index = lengthBytes; index < dataLengthAt; index++) {
    if (writeHead[index] !== 0 && bytes[start + index] !== writeHead[index]) return false;
  }
  return bytes.readUInt32BE(start + dataLengthAt) === frameBytes - writeHead.length;
}

export class FrameReader {
  readonly #bytesMax: number;
  readonly #onValue: (value: unknown) => void;
  /** The beginning of a frame, too short to tell what it is. */
  #head: Buffer | undefined;
  /** The data of `#write`, or else a whole packed value. */
  #body: Buffer | undefined;
  #filled = 0;
  #write: Write | undefined;

  constructor(bytesMax: number, onValue: (value: unknown) => void) {
    this.#bytesMax = bytesMax;
    this.#onValue = onValue;
  }

  get isWithinFrame(): boolean {
    return this.#head !== undefined || this.#body !== undefined;
  }

  /** Keeps no reference to `piece`. Throws if the bytes are no frames. */
  read(piece: Buffer): void {
    const bytes = this.#head ? Buffer.concat([this.#head, piece]) : piece;
    this.#head = undefined;

    let at = this.#fill(bytes, 0);
    while (at < bytes.length) at = this.#fill(bytes, this.#begin(bytes, at));
  }

  /** This and `#fill` return the position after what they have used. */
  #begin(bytes: Buffer, start: number): number {
    const available = bytes.length - start;
    const length = available < lengthBytes ? 0 : bytes.readUInt32LE(start);
    if (length > this.#bytesMax) throw new StorageError('CorruptState', `message too large: ${length} bytes`);
    const frameBytes = lengthBytes + length;

    if (available < Math.min(frameBytes, writeHead.length)) {
      this.#head = Buffer.from(bytes.subarray(start));
      return bytes.length;
    }

    if (isWriteAt(bytes, start, frameBytes)) {
      this.#body = takeBuffer(frameBytes - writeHead.length);
      this.#write = { type: 'write', at: bytes.readDoubleBE(start + positionAt), data: this.#body };
      return start + writeHead.length;
    }

    this.#body = Buffer.allocUnsafe(length);
    return start + lengthBytes;
  }

  #fill(bytes: Buffer, start: number): number {
    const body = this.#body;
    if (!body) return start;

    const copied = bytes.copy(body, this.#filled, start);
    this.#filled += copied;
    if (this.#filled < body.length) return start + copied;

    const value = this.#write ?? packr.unpack(body);
    this.#body = this.#write = undefined;
    this.#filled = 0;
    this.#onValue(value);
    return start + copied;
  }
}

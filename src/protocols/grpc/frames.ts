/** gRPC's frames: a byte for compression, which is never used here, the length in four bytes, and the message. Pure. */
import { GrpcError } from './grpc-error.ts';

const prefixBytes = 5;
/** gRPC's own default. */
const messageBytesMax = 4 * 1024 * 1024;

export function framed(message: Buffer): Buffer {
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Finds the messages in chunks of a stream. */
export class Frames {
  #chunks: Buffer[] = [];
  #size = 0;

  /** The messages that are now complete. GrpcError when one is too long or compressed. */
  *add(chunk: Buffer): Generator<Buffer> {
    this.#chunks.push(chunk);
    this.#size += chunk.length;
    while (this.#size >= prefixBytes) {
      const first = this.#chunks[0]!.length >= prefixBytes ? this.#chunks[0]! : this.#joined();
      const length = first.readUInt32BE(1);
      if (first[0] !== 0) throw new GrpcError('Internal', 'the message is compressed or is not gRPC');
      if (length > messageBytesMax)
        throw new GrpcError('ResourceExhausted', `message of ${length} bytes exceeds the limit of ${messageBytesMax}`);
      const end = prefixBytes + length;
      if (this.#size < end) return;
      const all = this.#joined();
      this.#chunks = [all.subarray(end)];
      this.#size = all.length - end;
      yield all.subarray(prefixBytes, end);
    }
  }

  /** The stream ended in the middle of a message. */
  get isCut(): boolean {
    return this.#size > 0;
  }

  #joined(): Buffer {
    const all = Buffer.concat(this.#chunks);
    this.#chunks = [all];
    return all;
  }
}

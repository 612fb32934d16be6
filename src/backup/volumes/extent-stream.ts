/**
 * Transfers a volume between the CLI and an agent without its zeros. After a magic line, each frame has an offset and
 * zstd-compressed data with a checksum. The last frame has the volume's size and no data, so a truncated stream is detected.
 * A sender that fails ends with its message instead.
 */
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { encodeFrame, framesOf } from '../../lib/streams/frames.ts';
import { peek, without } from '../encryption.ts';
import { TargetError } from '../target.ts';
import { chunkBytes, type Extent } from './extents.ts';

export const streamMagic = Buffer.from('kontiki-extents/v1\n');
const offsetBytes = 8;
const failureOffset = Number.MAX_SAFE_INTEGER;
const compression = { params: { [constants.ZSTD_c_checksumFlag]: 1, [constants.ZSTD_c_compressionLevel]: 1 } };

function frame(offset: number, payload: Uint8Array): Buffer {
  const head = Buffer.alloc(offsetBytes);
  head.writeBigUInt64BE(BigInt(offset));
  return encodeFrame(Buffer.concat([head, payload]));
}

export const extentFrame = ({ offset, data }: Extent): Buffer => frame(offset, zstdCompressSync(data, compression));
export const endFrame = (bytes: number): Buffer => frame(bytes, new Uint8Array());
export const failureFrame = (message: string): Buffer => frame(failureOffset, Buffer.from(message));

export async function* encodeExtents(extents: AsyncIterable<Extent>, bytes: number): AsyncGenerator<Buffer> {
  yield streamMagic;
  for await (const extent of extents) yield extentFrame(extent);
  yield endFrame(bytes);
}

/** A file is sent as a compressed image instead. `whole` yields everything from the start. */
export async function detectExtents(stream: AsyncIterable<Uint8Array>) {
  const { head, whole } = await peek(stream, (read) => read.length >= streamMagic.length);
  return { isExtents: streamMagic.equals(head.subarray(0, streamMagic.length)), whole };
}

/** Returns the size of the volume. TargetError 'Damaged' for a truncated stream. */
export async function decodeExtents(stream: AsyncIterable<Uint8Array>, take: (extent: Extent) => Promise<void>): Promise<number> {
  let bytes: number | undefined;
  for await (const received of framesOf(without(stream, streamMagic.length), 2 * chunkBytes)) {
    const offset = Number(received.readBigUInt64BE());
    const payload = received.subarray(offsetBytes);
    if (offset === failureOffset) throw new TargetError('Server', `the volume cannot be read: ${payload}`);
    if (payload.length === 0) bytes = offset;
    else await take({ offset, data: zstdDecompressSync(payload, { maxOutputLength: chunkBytes }) });
  }

  if (bytes === undefined) throw new TargetError('Damaged', 'the transfer of the volume was interrupted');
  return bytes;
}

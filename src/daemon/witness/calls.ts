/** What a witness calls at machines that hold the state, with as much HTTP as that needs: Node's would cost two megabytes. */
import { addAbortSignal, type Duplex } from 'node:stream';
import { NodeError } from '../../lib/node-error.ts';

const headBytesMax = 8 * 1024;
const jsonBytesMax = 1024 * 1024;

/**
 * Makes a call over a stream to the control calls of another machine. Resolves with the bytes of the answer: by HTTP 1.0 that is all that comes until
 * the stream ends. Throws what the other machine complains of.
 */
export async function callOver(
  stream: Duplex,
  call: string,
  argument: object | undefined,
  signal: AbortSignal,
): Promise<AsyncGenerator<Uint8Array>> {
  // Whoever reads learns of an error, but it may come when nobody does.
  stream.on('error', () => undefined);
  addAbortSignal(signal, stream);
  const body = argument === undefined ? '' : JSON.stringify(argument);
  stream.write(`${call} HTTP/1.0\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`);
  const chunks = stream[Symbol.asyncIterator]() as AsyncIterator<Buffer>;
  let seen = Buffer.alloc(0);
  let end = -1;
  while (end < 0) {
    const { value, done } = await chunks.next();
    if (done || seen.length > headBytesMax) {
      stream.destroy();
      throw new NodeError('NoVoter', 'the remote node is not responding');
    }
    seen = Buffer.concat([seen, value]);
    end = seen.indexOf('\r\n\r\n');
  }
  const [, status] = /^HTTP\/1\.\d (\d{3}) /.exec(seen.toString('latin1', 0, end)) ?? [];
  const bytes = rest(seen.subarray(end + 4), chunks);
  if (status === '200') return bytes;
  const { error } = await jsonOf<{ error?: string }>(bytes);
  throw new NodeError('MemberRefused', error ?? `the remote node returned ${status}`);
}

async function* rest(first: Buffer, chunks: AsyncIterator<Buffer>): AsyncGenerator<Uint8Array> {
  try {
    if (first.length > 0) yield first;
    for (let next = await chunks.next(); !next.done; next = await chunks.next()) yield next.value;
  } finally {
    // It closes the stream.
    await chunks.return?.();
  }
}

export async function jsonOf<T>(bytes: AsyncIterable<Uint8Array>): Promise<T> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  for await (const chunk of bytes) {
    size += chunk.length;
    if (size > jsonBytesMax) throw new NodeError('MemberRefused', `the remote node's response exceeds ${jsonBytesMax} bytes`);
    chunks.push(chunk);
  }
  return JSON.parse(Buffer.concat(chunks).toString()) as T;
}

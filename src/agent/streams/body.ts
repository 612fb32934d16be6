import type { IncomingMessage } from 'node:http';
import { failure } from '../../machinery/status.ts';

/** StatusError 413 for a longer one. */
export async function bodyOf(request: IncomingMessage, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size > bytesMax) throw failure(413, 'RequestEntityTooLarge', `the request body exceeds ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

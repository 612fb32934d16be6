/** Reads request bodies up to a limit, and their content type. */
import { failure, type StatusError } from '../../machinery/values/status.ts';
import type { Exchange } from '../requests/exchange.ts';

/** A larger body gets 413. */
export const bodyBytesMax = 3 * 1024 * 1024;
/** A refused body up to this length is read and dropped. Otherwise its sender would see a reset connection instead of the reason. */
const skippedBytesMax = 32 * 1024 * 1024;

/** StatusError 413 above the limit, and 504 at the request's deadline. */
export async function readBody(exchange: Exchange): Promise<Buffer> {
  const announced = Number(exchange.header('content-length') || Number.NaN);
  if (announced > bodyBytesMax) throw refuse(exchange, announced);

  const body = await new Promise<Buffer>((resolve, reject) => {
    exchange.whenLate((reason) => {
      closeAfterResponse(exchange);
      reject(reason);
    });
    (announced >= 0 ? readAnnounced(exchange) : readUnannounced(exchange)).then(resolve, reject);
  });
  await exchange.observer?.onRequestBody(body);
  return body;
}

/** Reads a body with a Content-Length, which the protocol enforces. An async iterator would cost several times as much. */
function readAnnounced(exchange: Exchange): Promise<Buffer> {
  const { request } = exchange;
  return new Promise((resolve, reject) => {
    // This rejects even when the client disconnected while the request was queued.
    exchange.whenOver(reject);
    const chunks: Buffer[] = [];
    request.on('data', (chunk: Buffer) => chunks.push(chunk));
    request.on('end', () => resolve(chunks.length === 1 ? (chunks[0] as Buffer) : Buffer.concat(chunks)));
    request.on('error', reject);
  });
}

async function readUnannounced(exchange: Exchange): Promise<Buffer> {
  // Such a request has no body, as most deletions.
  if (exchange.request.httpVersionMajor === 1 && exchange.header('transfer-encoding') === '') return Buffer.alloc(0);

  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of exchange.request as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > bodyBytesMax) throw refuse(exchange, Number.POSITIVE_INFINITY);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks, length);
}

function refuse(exchange: Exchange, length: number): StatusError {
  if (length > skippedBytesMax) closeAfterResponse(exchange);
  return failure(413, 'RequestEntityTooLarge', `Request entity too large: limit is ${bodyBytesMax}`);
}

/** HTTP/1.1 cannot reuse a connection on which the rest of a body stays unread. */
function closeAfterResponse(exchange: Exchange): void {
  const { httpVersionMajor, complete } = exchange.request;
  if (httpVersionMajor === 1 && !complete) exchange.setHeader('connection', 'close');
}

/** The media type in lower case, without parameters. */
export function mediaType(header: string): string {
  return (header.split(';')[0] ?? '').trim().toLowerCase();
}

export function unsupportedMediaType(supported: string[]): StatusError {
  const message = `the body of the request was in an unknown format - accepted media types include: ${supported.join(', ')}`;
  return failure(415, 'UnsupportedMediaType', message);
}

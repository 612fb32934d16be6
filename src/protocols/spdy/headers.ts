/**
 * SPDY/3 header blocks: pairs of names and values, compressed with one zlib context for each direction and a fixed dictionary. Source: SPDY
 * Protocol, Draft 3.1, section 2.6.10.
 */
import { constants, createDeflate, createInflate, type Deflate, type Inflate } from 'node:zlib';
import { StreamError } from './errors.ts';

export type SpdyHeaders = Record<string, string>;

/** The connection ends at a larger header block, or at more headers. */
const blockBytesMax = 64 * 1024;
const pairsMax = 256;

/** The first part of the dictionary: words preceded by their length. */
const words = [
  ...'options head post put delete trace accept accept-charset accept-encoding accept-language accept-ranges age'.split(' '),
  ...'allow authorization cache-control connection content-base content-encoding content-language content-length'.split(' '),
  ...'content-location content-md5 content-range content-type date etag expect expires from host if-match'.split(' '),
  ...'if-modified-since if-none-match if-range if-unmodified-since last-modified location max-forwards pragma'.split(' '),
  ...'proxy-authenticate proxy-authorization range referer retry-after server te trailer transfer-encoding'.split(' '),
  ...'upgrade user-agent vary via warning www-authenticate method get status'.split(' '),
  ...['200 OK', 'version', 'HTTP/1.1', 'url', 'public', 'set-cookie', 'keep-alive', 'origin'],
];
/** The rest: frequent values without structure. */
const tail = [
  '100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505',
  '203 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized',
  '403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented503 Service Unavailable',
  'Jan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMT',
  'chunked,text/html,image/png,image/jpg,image/gif,application/xml,application/xhtml+xml,text/plain,text/javascript,',
  'publicprivatemax-age=gzip,deflate,sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0.',
];

/** 1,423 bytes; its Adler-32, which zlib streams name, is e3c6a7c2. */
export const spdyDictionary: Buffer = Buffer.concat([
  ...words.flatMap((word) => [uint32(word.length), Buffer.from(word)]),
  Buffer.from(tail.join('')),
]);

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Finished output may still be inside the stream; reading passes it to the 'data' listener. */
function takeAll(stream: Deflate | Inflate): void {
  while (stream.read() !== null);
}

/** Compresses one direction. Calls must not overlap, and every block must pass through it, in order. */
export class HeaderCompressor {
  readonly #deflate: Deflate = createDeflate({ dictionary: spdyDictionary, flush: constants.Z_SYNC_FLUSH });
  #chunks: Buffer[] = [];

  constructor() {
    this.#deflate.on('data', (chunk: Buffer) => this.#chunks.push(chunk));
  }

  async compress(headers: SpdyHeaders): Promise<Buffer> {
    const pairs = Object.entries(headers);
    const parts = pairs.flat().flatMap((text) => [uint32(Buffer.byteLength(text)), Buffer.from(text)]);
    const deflate = this.#deflate;
    await new Promise<void>((resolve, reject) => {
      deflate.once('error', reject);
      deflate.write(Buffer.concat([uint32(pairs.length), ...parts]), () => {
        deflate.off('error', reject);
        resolve();
      });
    });
    takeAll(deflate);
    const block = Buffer.concat(this.#chunks);
    this.#chunks = [];
    return block;
  }

  close(): void {
    this.#deflate.destroy();
  }
}

/** Decompresses one direction, under the same rules. Rejects with StreamError 'SpdyProtocol'. */
export class HeaderDecompressor {
  readonly #inflate: Inflate = createInflate({ dictionary: spdyDictionary, finishFlush: constants.Z_SYNC_FLUSH });
  #chunks: Buffer[] = [];
  #bytes = 0;
  #failed: StreamError | undefined;

  constructor() {
    this.#inflate.on('data', (chunk: Buffer) => {
      this.#bytes += chunk.length;
      if (this.#bytes <= blockBytesMax) this.#chunks.push(chunk);
      else this.#fail(`a header block is larger than ${blockBytesMax} bytes`);
    });
    this.#inflate.on('error', (error) => this.#fail(`failed to decompress a header block: ${error.message}`));
  }

  async decompress(block: Buffer): Promise<SpdyHeaders> {
    const inflate = this.#inflate;
    await new Promise<void>((resolve) => {
      inflate.once('close', resolve);
      inflate.write(block, () => {
        inflate.off('close', resolve);
        resolve();
      });
    });
    if (this.#failed) throw this.#failed;
    takeAll(inflate);
    const plain = Buffer.concat(this.#chunks);
    this.#chunks = [];
    this.#bytes = 0;
    return parsePairs(plain);
  }

  close(): void {
    this.#inflate.destroy();
  }

  #fail(message: string): void {
    this.#failed ??= new StreamError('SpdyProtocol', message);
    this.#inflate.destroy();
  }
}

function parsePairs(block: Buffer): SpdyHeaders {
  let offset = 0;
  const number = (): number => {
    if (offset + 4 > block.length) throw new StreamError('SpdyProtocol', 'a header block is truncated');
    offset += 4;
    return block.readUInt32BE(offset - 4);
  };
  const text = (): string => {
    const length = number();
    if (offset + length > block.length) throw new StreamError('SpdyProtocol', 'a header block is truncated');
    offset += length;
    return block.toString('utf8', offset - length, offset);
  };
  const count = number();
  if (count > pairsMax)
    throw new StreamError('SpdyProtocol', `a header block of ${count} pairs exceeds the limit of ${pairsMax}`);
  const headers: SpdyHeaders = {};
  for (let i = 0; i < count; i++) headers[text().toLowerCase()] = text();
  return headers;
}

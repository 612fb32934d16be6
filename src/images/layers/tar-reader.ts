/**
 * Reads a tar stream entry by entry, synchronously: a promise for each entry would cost more than unpacking it. Its generators
 * yield when the chunk is used up. Their caller then pushes the next one, or ends the stream, and resumes them.
 */
import { type Reading, readSparseFile } from './sparse-files.ts';
import {
  blockBytes,
  decodeHeader,
  EntryMetadata,
  metadataBytesMax,
  paddingBytes,
  TarError,
  type TarHeader,
} from './tar-format.ts';

type Take = (part: Buffer) => void;

const cutOff = () => new TarError('the archive ends in the middle of an entry');

export class TarReader {
  readonly #literal: Take;
  #chunk: Buffer = Buffer.alloc(0);
  #at = 0;
  #hasEnded = false;
  /** The path of the entry that is being read. */
  #path: string | undefined;
  #bodyBytes = 0;
  #padding = 0;

  /** `literal` receives all bytes in order, except those that `body` passes on. */
  constructor(literal: Take) {
    this.#literal = literal;
  }

  push(chunk: Buffer): void {
    this.#chunk = chunk;
    this.#at = 0;
  }

  end(): void {
    this.#hasEnded = true;
  }

  /** The next entry's header, with pax records and long names applied; undefined at the end. TarError. */
  *next(): Reading<TarHeader | undefined> {
    const last = this.#path;
    this.#path = undefined;
    try {
      const header = yield* this.#next();
      this.#path = header?.path;
      return header;
    } catch (error) {
      if (!(error instanceof TarError)) throw error;
      const where = this.#path ?? (last === undefined ? 'at the beginning' : `after ${last}`);
      throw new TarError(`${where}: ${error.message}`);
    }
  }

  /** Passes on the body of the entry that `next` returned last. */
  *body(take: Take): Reading<void> {
    const length = this.#bodyBytes;
    this.#bodyBytes = 0;
    if ((yield* this.#pass(length, take)) < length) throw cutOff();
  }

  /** Reads to the end of the stream, since the digest also covers data after the end mark. */
  *drain(): Reading<void> {
    yield* this.#pass(Number.POSITIVE_INFINITY, this.#literal);
  }

  *#next(): Reading<TarHeader | undefined> {
    const metadata = new EntryMetadata();
    for (;;) {
      if (this.#bodyBytes > 0) yield* this.body(this.#literal);

      // Some programs leave out the end mark, and all or part of the last padding.
      yield* this.#pass(this.#padding, this.#literal);
      const block = yield* this.#exactly(blockBytes);
      const header = block && decodeHeader(block);
      if (!header) return undefined;

      this.#begin(header.sizeBytes);
      if (EntryMetadata.is(header)) {
        if (this.#bodyBytes > metadataBytesMax) throw new TarError('a header is too large');
        metadata.add(header, yield* this.#read('body', this.#bodyBytes));
        continue;
      }

      metadata.complete(header);
      this.#path = header.path;
      this.#begin(header.sizeBytes);
      const sparse = yield* readSparseFile(header, block, metadata.records, (section) => this.#read(section, blockBytes));
      if (sparse && sparse.storedBytes !== this.#bodyBytes)
        throw new TarError('the size of a sparse file does not match its map');
      if (sparse) Object.assign(header, { type: '0', sparse, sizeBytes: this.#bodyBytes });
      if (header.type === '5') header.sizeBytes = 0;
      return header;
    }
  }

  #begin(sizeBytes: number): void {
    this.#bodyBytes = sizeBytes;
    this.#padding = paddingBytes(sizeBytes);
  }

  *#read(section: 'body' | 'headers', length: number): Reading<Buffer> {
    if (section === 'body') this.#bodyBytes -= length;
    const bytes = this.#bodyBytes < 0 ? undefined : yield* this.#exactly(length);
    if (!bytes) throw cutOff();
    return bytes;
  }

  /** Undefined when the stream ends before the first byte. */
  *#exactly(length: number): Reading<Buffer | undefined> {
    const parts: Buffer[] = [];
    const passed = yield* this.#pass(length, (part) => parts.push(part));
    if (passed === 0 && length > 0) return undefined;
    if (passed < length) throw cutOff();

    const bytes = parts.length === 1 ? parts[0]! : Buffer.concat(parts);
    this.#literal(bytes);
    return bytes;
  }

  /** Returns the number of bytes, which is less than `length` only at the end of the stream. */
  *#pass(length: number, take: Take): Reading<number> {
    let passed = 0;
    while (passed < length) {
      const partBytes = Math.min(length - passed, this.#chunk.length - this.#at);
      if (partBytes === 0) {
        if (this.#hasEnded) break;
        yield;
        continue;
      }

      take(this.#chunk.subarray(this.#at, this.#at + partBytes));
      this.#at += partBytes;
      passed += partBytes;
    }
    return passed;
  }
}
